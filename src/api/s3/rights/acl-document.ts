/**
 * Reads and writes access control lists as S3 transfers them: the AccessControlPolicy document, canned ACLs and
 * `x-amz-grant-*` headers. Grantees must exist. Throws WireError: MalformedACLError, InvalidArgument, InvalidRequest,
 * UnresolvableGrantByEmailAddress.
 */

import { escapeXml } from "#base/core/formats/xml.ts";
import {
  type Acl,
  CANNED,
  cannedAcl,
  GRANTS_MAX,
  GROUPS,
  type Grant,
  isGroup,
  PERMISSIONS,
  type Permission,
} from "#domain/bucket/acl.ts";
import { type Accounts, ROOT_ACCOUNT_ID, ROOT_DISPLAY_NAME } from "#domain/iam/principal.ts";
import type { Call } from "../call/call.ts";
import { S3_ERRORS } from "../wire/errors.ts";
import { WireError } from "../wire/wire-error.ts";
import { child, childrenOf, childText, parseXml, type XmlElement } from "../wire/xml.ts";

export const GRANT_HEADERS: readonly (readonly [string, Permission])[] = [
  ["x-amz-grant-read", "READ"],
  ["x-amz-grant-write", "WRITE"],
  ["x-amz-grant-read-acp", "READ_ACP"],
  ["x-amz-grant-write-acp", "WRITE_ACP"],
  ["x-amz-grant-full-control", "FULL_CONTROL"],
];

export interface AclOwners {
  readonly owner: string;
  readonly bucketOwner: string;
}

/**
 * Returns the ACL that headers or a form's fields ask for, or null if they ask for none. Throws a WireError for an
 * unknown canned ACL, for invalid or too many grants, and for a canned ACL together with grants.
 */
export function aclFromHeaders(
  call: Pick<Call, "parameter">,
  accounts: Accounts,
  { owner, bucketOwner }: AclOwners,
): Acl | null {
  const canned = call.parameter("x-amz-acl");
  const grants = grantsFrom(call, accounts);
  if (canned === undefined) return grants.length === 0 ? null : { owner, grants: bounded(grants) };

  if (grants.length > 0) {
    throw new WireError("InvalidRequest", "Specifying both Canned ACLs and Header Grants is not allowed");
  }
  return cannedAcl(cannedName(canned), owner, bucketOwner);
}

function grantsFrom(call: Pick<Call, "parameter">, accounts: Accounts): Grant[] {
  const grants: Grant[] = [];
  for (const [header, permission] of GRANT_HEADERS) {
    const value = call.parameter(header);
    if (value === undefined) continue;
    for (const grantee of granteesOf(value, accounts, header)) grants.push({ grantee, permission });
  }
  return grants;
}

function cannedName(canned: string): (typeof CANNED)[number] {
  const name = CANNED.find((known) => known === canned);
  if (name === undefined) {
    throw new WireError("InvalidArgument", "", { argumentName: "x-amz-acl", argumentValue: canned.slice(0, 128) });
  }
  return name;
}

/** Parses grantees: `id="…", uri="…", emailAddress="…"`. */
function granteesOf(given: string, accounts: Accounts, header: string): string[] {
  return given.split(",").map((item) => {
    const equals = item.indexOf("=");
    const kind = item.slice(0, Math.max(0, equals)).trim().toLowerCase();
    const value = item
      .slice(equals + 1)
      .trim()
      .replaceAll('"', "");

    if (kind === "id") return accountOf(value, accounts, "id");
    if (kind === "uri") return groupOf(value, "uri");
    if (kind === "emailaddress") return mailOf(value, accounts);
    throw new WireError("InvalidArgument", "Argument format not recognized", {
      argumentName: header,
      argumentValue: item.trim().slice(0, 128),
    });
  });
}

/**
 * Returns the canonical id if the account exists. `argumentName` is AWS's name for the place of the id in the request.
 */
function accountOf(id: string, accounts: Accounts, argumentName = "CanonicalUser/ID"): string {
  if (id === ROOT_ACCOUNT_ID || accounts.accountById(id) !== null) return id;
  throw new WireError("InvalidArgument", "Invalid id", {
    argumentName,
    argumentValue: id.slice(0, 128),
  });
}

function groupOf(uri: string, argumentName = "Group/URI"): string {
  if (GROUPS.includes(uri)) return uri;
  throw new WireError("InvalidArgument", "Invalid group uri", {
    argumentName,
    argumentValue: uri.slice(0, 128),
  });
}

function mailOf(address: string, accounts: Accounts): string {
  const account = accounts.accountByName(address);
  if (account !== null && address.includes("@")) return account.canonicalId;
  throw new WireError(
    "UnresolvableGrantByEmailAddress",
    "The e-mail address you provided does not match any account on record.",
  );
}

function bounded(grants: Grant[]): Grant[] {
  if (grants.length > GRANTS_MAX) {
    throw new WireError("MalformedACLError", `A list can have at most ${GRANTS_MAX} grants.`);
  }
  return grants;
}

/** Parses an AccessControlPolicy document. Throws AccessDenied if it names another owner than the current one. */
export function aclFromDocument(bytes: Uint8Array, accounts: Accounts, owner: string): Acl {
  const root = documentOf(bytes);
  const list = child(root, "AccessControlList");
  const ownerElement = child(root, "Owner");
  if (list === undefined || ownerElement === undefined) throw malformed();

  const named = childText(ownerElement, "ID");
  if (named !== undefined && accountOf(named, accounts) !== owner) {
    throw new WireError("AccessDenied", S3_ERRORS.AccessDenied.message);
  }

  const grants = childrenOf(list, "Grant").map((grant): Grant => {
    const grantee = child(grant, "Grantee");
    const permission = PERMISSIONS.find((p) => p === childText(grant, "Permission"));
    if (grantee === undefined || permission === undefined) throw malformed();
    return { grantee: granteeOf(grantee, accounts), permission };
  });
  return { owner, grants: bounded(grants) };
}

function documentOf(bytes: Uint8Array): XmlElement {
  try {
    return parseXml(bytes, "AccessControlPolicy");
  } catch (cause) {
    if (cause instanceof Error) throw new WireError("MalformedACLError", malformed().message, {}, { cause });
    throw cause;
  }
}

function granteeOf(grantee: XmlElement, accounts: Accounts): string {
  const id = childText(grantee, "ID");
  if (id !== undefined) return accountOf(id, accounts);

  const uri = childText(grantee, "URI");
  if (uri !== undefined) return groupOf(uri);

  const mail = childText(grantee, "EmailAddress");
  if (mail !== undefined) return mailOf(mail, accounts);

  throw malformed();
}

function malformed(): WireError {
  return new WireError(
    "MalformedACLError",
    "The XML you provided was not well-formed or did not validate against our published schema",
  );
}

/**
 * Returns an AccessControlPolicy document. `groupsFirst` lists groups before accounts, as clients of Ceph expect. AWS
 * begins with the owner's grant.
 */
export function aclDocument({ owner, grants }: Acl, accounts: Accounts, groupsFirst: boolean): string {
  const account = (id: string): string =>
    `<ID>${escapeXml(id)}</ID><DisplayName>${escapeXml(displayNameOf(id, accounts))}</DisplayName>`;
  const grantee = (name: string): string =>
    isGroup(name)
      ? `<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="Group"><URI>${escapeXml(name)}</URI></Grantee>`
      : `<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser">${account(name)}</Grantee>`;

  const groups = grants.filter((g) => isGroup(g.grantee));
  const others = grants.filter((g) => !isGroup(g.grantee));
  const list = (groupsFirst ? [...groups, ...others] : grants).map(
    (g) => `<Grant>${grantee(g.grantee)}<Permission>${g.permission}</Permission></Grant>`,
  );
  return `<?xml version="1.0" encoding="UTF-8"?>\n<AccessControlPolicy xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Owner>${account(owner)}</Owner><AccessControlList>${list.join("")}</AccessControlList></AccessControlPolicy>`;
}

/** Returns the display name of an account, or "" if it no longer exists. */
export function displayNameOf(id: string, accounts: Accounts): string {
  return id === ROOT_ACCOUNT_ID ? ROOT_DISPLAY_NAME : (accounts.accountById(id)?.displayName ?? "");
}
