/**
 * RequestValues provides the values of a request for conditions and variables of policies. Values are computed when a
 * policy asks for them. Keys: docs/reference/s3.md §4.15.
 */

import type { Client } from "#base/core/client-queue.ts";
import { networkOf } from "#base/core/formats/network-of.ts";
import type { HttpRequest } from "#base/http/server.ts";
import { ACCOUNT_NUMBER } from "#domain/iam/policy/account.ts";
import { type ConditionValues, UNKNOWN } from "#domain/iam/policy/policy-text.ts";
import { arnOf, type Principal, ROOT_ACCOUNT_ID } from "#domain/iam/principal.ts";
import type { RequestHeaders } from "#domain/object/context/user-rights.ts";
import { decodeTags, tagsOfHeader } from "../wire/header-text.ts";
import type { AuthOptions, Identity } from "./authenticate.ts";

export type ServerFacts = Pick<AuthOptions, "region" | "nowMs" | "onUnknownValue">;

export interface RequestFacts {
  readonly request: Pick<HttpRequest, "headers" | "remoteAddress" | "isTls" | "clientConnection">;
  readonly query: ReadonlyMap<string, string>;
  readonly identity: Pick<Identity, "principal" | "authType" | "signatureVersion" | "signedAtMs">;
  readonly server: ServerFacts;
  /** See `Operation.createsObject`. */
  readonly createsObject?: boolean | undefined;
  /** Returns a header's value. Presigned URLs can have it in the query. */
  readonly parameter: (name: string) => string | undefined;
}

type Values = readonly string[] | undefined;

const PAYLOAD_HASH = "x-amz-content-sha256";
const DEFAULT_REGION = "us-east-1";
const DAY_MS = 86_400_000;
const EXISTING_TAG = "s3:existingobjecttag/";
const REQUEST_TAG = "s3:requestobjecttag/";

const NO_TAGS: ReadonlyMap<string, string> = new Map();

export class RequestValues implements ConditionValues {
  /** Values that were computed already, by condition key. null until a policy asks for the first one. */
  private found: Map<string, Values> | null = null;
  private existingTags = NO_TAGS;
  private requestTags: ReadonlyMap<string, string> | null = null;
  private copySource: string | undefined = undefined;
  /** Object lock headers that are replaced by values of the body. */
  private lock: ReadonlyMap<string, string> | null = null;
  /** The version in question, if the query does not name it. */
  private versionId: string | undefined = undefined;
  /** The headers of an equal request, which replace those of the real one. */
  private headers: RequestHeaders | null = null;
  /** The canonical id of the resource's owner. Null if all users belong to one account. */
  private owner: string | null = null;

  constructor(private readonly facts: RequestFacts) {}

  /** The caller, as queues that are fair between users see it. */
  get client(): Client {
    const { parentUser, userName, accessKey } = this.facts.identity.principal;
    const address = this.facts.request.remoteAddress;
    return { user: parentUser || userName || networkOf(address), key: accessKey, address };
  }

  /** Returns values for the same request and a resource of this owner, on a server where each user is an account. */
  withOwner(owner: string): RequestValues {
    const values = this.again(this.facts);
    values.owner = owner;
    return values;
  }

  /** Returns values for the same request and an object with these tags. */
  withExistingTags(tagging: string): RequestValues {
    const values = this.again(this.facts);
    values.existingTags = new Map(decodeTags(tagging));
    return values;
  }

  /** Returns values for the same request and this version, for example that of a copy's source. "" names none. */
  withVersion(versionId: string): RequestValues {
    const values = this.again(this.facts);
    values.versionId = versionId;
    return values;
  }

  /** Returns values for the same request as if it listed this prefix. */
  withPrefix(prefix: string): RequestValues {
    return this.again({ ...this.facts, query: new Map([["prefix", prefix]]) });
  }

  /**
   * Returns values for another request of the same client, which has these headers and no query. What a client adds to
   * a request on many objects has no effect on each of them, so it must not satisfy a condition either.
   */
  withHeaders(headers: RequestHeaders, action: string): RequestValues {
    const parameter = (name: string): string | undefined =>
      name === PAYLOAD_HASH ? this.facts.parameter(name) : headers[name];

    const createsObject = action === "s3:PutObject" ? (this.facts.createsObject ?? true) : undefined;
    const values = new RequestValues({ ...this.facts, query: new Map(), parameter, createsObject });
    values.headers = headers;
    values.copySource = headers["x-amz-copy-source"];
    return values;
  }

  /** Returns values for the same request, whose caller's groups or claims may have changed. */
  withPrincipal(principal: Principal): RequestValues {
    return this.again({ ...this.facts, identity: { ...this.facts.identity, principal } });
  }

  private again(facts: RequestFacts): RequestValues {
    const values = new RequestValues(facts);
    values.existingTags = this.existingTags;
    values.requestTags = this.requestTags;
    values.copySource = this.copySource;
    values.lock = this.lock;
    values.versionId = this.versionId;
    values.headers = this.headers;
    values.owner = this.owner;
    return values;
  }

  /** Sets the source of a copy as "bucket/key". */
  setCopySource(source: string): void {
    this.copySource = source;
    this.found = null;
  }

  /** Sets tags that came in the body or in a form's field instead of the header. */
  setRequestTags(tags: readonly (readonly [string, string])[]): void {
    this.requestTags = new Map(tags);
    this.found = null;
  }

  /**
   * Sets object lock values that came in the body. The keys are the names of the corresponding headers,
   * `x-amz-object-lock-…`.
   */
  setLock(lock: ReadonlyMap<string, string>): void {
    this.lock = lock;
    this.found = null;
  }

  get(key: string): Values {
    this.found ??= new Map();
    if (this.found.has(key)) return this.found.get(key);

    const values = this.find(key);
    if (values === UNKNOWN) this.facts.server.onUnknownValue?.(key, this.facts.request.remoteAddress);
    this.found.set(key, values);
    return values;
  }

  private find(key: string): Values {
    if (key.startsWith(EXISTING_TAG)) return one(this.existingTags.get(key.slice(EXISTING_TAG.length)));
    if (key.startsWith(REQUEST_TAG)) return one(this.tagsOfRequest().get(key.slice(REQUEST_TAG.length)));
    if (key.startsWith("aws:")) return this.global(key.slice("aws:".length));
    if (key.startsWith("s3:")) return this.ofS3(key.slice("s3:".length));

    const claim = this.facts.identity.principal.claims.get(key);
    return typeof claim === "string" ? [claim] : claim;
  }

  private global(name: string): Values {
    const { request } = this.facts;
    const { region, nowMs } = this.facts.server;

    switch (name) {
      case "sourceip":
        return request.clientConnection.isAddressKnown ? [request.remoteAddress] : UNKNOWN;
      case "securetransport":
        return request.clientConnection.isSchemeKnown ? [String(request.isTls)] : UNKNOWN;
      case "useragent":
        return one(request.headers.get("user-agent"));
      case "referer":
        return one(request.headers.get("referer"));
      case "currenttime":
        return [new Date(nowMs()).toISOString()];
      case "epochtime":
        return [String(Math.floor(nowMs() / 1000))];
      case "requestedregion":
        return [region || DEFAULT_REGION];
      case "resourceaccount":
        return [this.accountOf(this.owner ?? ROOT_ACCOUNT_ID)];
      case "viaawsservice":
        return ["false"];
      default:
        return this.ofCaller(name);
    }
  }

  private ofCaller(name: string): Values {
    const { principal } = this.facts.identity;
    if (name === "principaltype") return [PRINCIPAL_TYPES[principal.kind]];
    if (principal.kind === "anonymous") return name === "principalaccount" ? ["anonymous"] : undefined;

    switch (name) {
      case "username":
      case "userid":
        return [principal.parentUser || principal.userName];
      case "groups":
        return principal.groups.length === 0 ? undefined : principal.groups;
      case "principalarn":
        return [arnOf(principal)];
      case "principalaccount":
        return [this.accountOf(principal.canonicalId)];
      case "principalisawsservice":
        return ["false"];
      case "multifactorauthpresent":
        return principal.kind === "sts" ? ["false"] : undefined;
      case "tokenissuetime":
        return principal.issuedMs === undefined ? undefined : [new Date(principal.issuedMs).toISOString()];
      case "federatedprovider":
        return providerOf(principal);
      default:
        return undefined;
    }
  }

  private accountOf(canonicalId: string): string {
    return this.owner === null || canonicalId === ROOT_ACCOUNT_ID ? ACCOUNT_NUMBER : canonicalId;
  }

  private ofS3(name: string): Values {
    const { query, identity, parameter } = this.facts;
    const { region, nowMs } = this.facts.server;
    switch (name) {
      case "prefix":
      case "delimiter":
      case "max-keys":
        return one(query.get(name));
      case "versionid":
        return one((this.versionId ?? query.get("versionId"))?.toLowerCase() || undefined);
      case "signatureversion":
        return one(identity.signatureVersion === "" ? undefined : identity.signatureVersion);
      case "signatureage":
        return identity.signedAtMs === null ? undefined : [String(Math.max(0, nowMs() - identity.signedAtMs))];
      case "authtype":
        return one(identity.authType === "" ? undefined : identity.authType);
      case "requestobjecttagkeys": {
        const keys = [...this.tagsOfRequest().keys()];
        return keys.length === 0 ? undefined : keys;
      }
      case "object-lock-mode":
      case "object-lock-legal-hold":
        return one(this.lockValue(`x-amz-${name}`)?.toUpperCase()); // as it is stored
      case "object-lock-retain-until-date":
        return one(this.lockValue(`x-amz-${name}`));
      case "object-lock-remaining-retention-days":
        return daysUntil(this.lockValue("x-amz-object-lock-retain-until-date"), nowMs());
      case "locationconstraint":
        return one(region === "" ? undefined : region); // buckets are made in no other
      case "resourceaccount":
        return this.global(name);
      case "tlsversion": {
        const { tlsVersion } = this.facts.request.clientConnection;
        return tlsVersion === null ? UNKNOWN : one(tlsVersion || undefined);
      }
      case "objectcreationoperation":
        return one(this.facts.createsObject?.toString());
      case "if-match":
        return one(this.header(name));
      case "if-none-match":
        // With an ETag that no object has, the header would pass a write-once policy and still let the write replace.
        return this.header(name) === "*" ? ["*"] : undefined;
      case "x-amz-copy-source":
        return one(this.copySource);
      default:
        return name.startsWith("x-amz-") ? one(parameter(name)) : undefined;
    }
  }

  private header(name: string): string | undefined {
    // An empty condition has no effect, so it must not satisfy a policy that demands a condition.
    return (this.headers === null ? this.facts.request.headers.get(name) : this.headers[name]) || undefined;
  }

  private lockValue(header: string): string | undefined {
    // A replica clears a lock by empty headers.
    return (this.lock === null ? this.facts.parameter(header) : this.lock.get(header)) || undefined;
  }

  private tagsOfRequest(): ReadonlyMap<string, string> {
    this.requestTags ??= new Map(tagsOfHeader(this.facts.parameter("x-amz-tagging") ?? ""));
    return this.requestTags;
  }
}

/** Returns the values of a request that proves its caller by a token instead of a signature. */
export function unsignedValues(request: HttpRequest, principal: Principal, server: ServerFacts): RequestValues {
  const identity = { principal, authType: "", signatureVersion: "", signedAtMs: null } as const;
  return new RequestValues({ request, query: new Map(), identity, server, parameter: () => undefined });
}

const PRINCIPAL_TYPES: Readonly<Record<Principal["kind"], string>> = {
  anonymous: "Anonymous",
  root: "Account",
  user: "User",
  "service-account": "User",
  sts: "AssumedRole",
};

function one(value: string | undefined): Values {
  return value === undefined ? undefined : [value];
}

/** Returns the ARN that AWS would give to the caller's OpenID provider. */
function providerOf({ claims }: Principal): Values {
  const issuer = claims.get("jwt:iss");
  if (typeof issuer !== "string") return undefined;
  return [`arn:aws:iam::${ACCOUNT_NUMBER}:oidc-provider/${issuer.replace(/^https?:\/\//, "")}`];
}

function daysUntil(date: string | undefined, nowMs: number): Values {
  const ms = date === undefined ? Number.NaN : Date.parse(date);
  return Number.isNaN(ms) ? undefined : [String(Math.max(0, Math.ceil((ms - nowMs) / DAY_MS)))];
}
