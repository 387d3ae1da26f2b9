/**
 * AdminCall is a request to the admin API: its caller, the permission checks, and the encryption of bodies. Encrypted
 * requests and responses use the caller's secret key. Every check uses the caller's current permissions, because a
 * client can delay its body and a change can wait for other changes. Source: docs/reference/admin.md §1, §2.
 */

import type { Cancellation } from "#base/core/cancellation.ts";
import { OperatingError } from "#base/core/errors.ts";
import { notAllowed } from "#base/core/formats/destinations.ts";
import { parseStrictJson, RepeatedNameError } from "#base/core/formats/strict-json.ts";
import type { HeaderList } from "#base/http/response.ts";
import type { ResponseOf } from "#base/responses/admin-responses.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { isObject, type JsonObject } from "#domain/iam/documents.ts";
import type { IamChange, IamWriter } from "#domain/iam/iam-change.ts";
import { SealError } from "#domain/iam/password-envelope.ts";
import { evaluate } from "#domain/iam/policy/policy.ts";
import type { ConditionValues } from "#domain/iam/policy/policy-text.ts";
import type { PolicyTurns } from "#domain/iam/policy/policy-turns.ts";
import {
  type FoundIdentity,
  findAgain,
  isUnrestricted,
  type Principal,
  type RequestOrigin,
  ROOT_ACCOUNT_ID,
} from "#domain/iam/principal.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { isBucketName } from "#domain/object/context/names.ts";
import { type EqualRequest, isAllowed, mayListVersions, type UserRights } from "#domain/object/context/user-rights.ts";
import type { Node } from "#features/node.ts";
import type { AdminContext } from "./context.ts";
import { AdminError } from "./errors.ts";

/** Limit for encrypted JSON: 256 KiB, and what encryption adds. */
const SEALED_BYTES_MAX = 262_272;
const PLAIN_BYTES_MAX = 1024 * 1024;

/** Actions on buckets and objects are not among them: `AdminCall.rights` decides those, with the bucket's policy. */
export type AdminAction = `admin:${string}` | `kms:${string}`;

/** Is shown in place of a key that the caller may not list. */
export const HIDDEN_KEY = "(hidden)";

export interface AdminRequest {
  /** The key that signed the request, as of the time the headers arrived. */
  readonly signer: FoundIdentity;
  /** Address of the client. */
  readonly address: string;
  readonly origin: RequestOrigin;
  /** Whether the client asks for responses that are encrypted with PBKDF2, since browsers have no Argon2. */
  readonly wantsPbkdf2?: boolean;
  readonly query: readonly (readonly [string, string])[];
  valuesFor(principal: Principal): ConditionValues;
  readonly signal: Cancellation;
  body(bytesMax: number): Promise<Uint8Array>;
  /** Reads and drops the body, without verifying it, for as long as `isWanted` holds. */
  discardBody(isWanted: () => boolean): Promise<void>;
}

/** What the handler of a route such as "GET info" returns. */
export type AdminReply<Route extends string = ""> = Reply<ResponseOf<Route>>;

/** `Shape` is that of the body's JSON, or of each of its lines. It exists only for the compiler. */
export type Shaped<Shape> = { readonly shape?: Shape };

export interface Reply<Shape> extends Shaped<Shape> {
  readonly status: number;
  readonly headers: HeaderList;
  /**
   * An iterable is streamed: each piece is flushed before the next is requested, and an empty piece is skipped. The
   * headers leave with the first piece, so an error before it is still an error response. A producer that waits must
   * end when `request.signal` is cancelled.
   */
  readonly body: Uint8Array | string | AsyncIterable<Uint8Array | string>;
  /** Marks a live stream, whose client is disconnected if it does not read while the server stops. */
  readonly isLive?: boolean;
}

/** With "own account", the caller has none of the permissions of an administrator, whatever its policies say. */
export type AdminScope = "all" | "own account";

export class AdminCall {
  /** The actions of `require`, which `confirm` checks again. */
  private readonly required: string[] = [];
  /** Whether the request has begun a change of identities. */
  changesIdentities = false;

  constructor(
    readonly context: AdminContext,
    readonly request: AdminRequest,
    /** Names that the path contains, in order. */
    readonly names: readonly string[],
    /** Whether the request came through the KMS API, where `kms:…` actions are checked. */
    readonly isKmsApi = false,
    private readonly scope: AdminScope = "all",
  ) {}

  get node(): Node {
    return this.context.node;
  }

  /**
   * The caller's current identity. Throws AccessDenied if its key has been revoked or its secret has changed. Throws
   * AccessDenied if the key is no longer valid.
   */
  get principal(): Principal {
    const found = findAgain(this.context.iam, this.request.signer);
    if (found === null) throw new AdminError("AccessDenied", "Access Denied.");
    return found.principal;
  }

  /** Values for the conditions of policies. */
  get values(): ConditionValues {
    return this.request.valuesFor(this.principal);
  }

  /** Name of the caller's user: for a service account or session, of the user to whom it belongs. */
  get ownUser(): string {
    const { parentUser, userName } = this.request.signer.principal;
    return parentUser === "" ? userName : parentUser;
  }

  // ---- parameters

  optional(name: string): string {
    return this.request.query.find(([key]) => key === name)?.[1] ?? "";
  }

  all(name: string): string[] {
    return this.request.query.filter(([key]) => key === name).map(([, value]) => value);
  }

  /** Returns a required query parameter. Throws InvalidRequest if the parameter is missing or empty. */
  parameter(name: string): string {
    const value = this.optional(name);
    if (value === "") throw new AdminError("InvalidRequest", `The parameter ${name} is missing.`);
    return value;
  }

  // ---- permission

  /**
   * Whether the caller may do `action`, written without "admin:". With `unlessDenied`, it is allowed unless a policy
   * denies it: that is for actions on the caller's own account.
   */
  may(action: string, unlessDenied = false, values: ConditionValues = this.values): boolean {
    if (this.scope === "own account" && !unlessDenied) return false;
    return this.mayDo({ action: `admin:${action}`, resource: "" }, unlessDenied, values);
  }

  mayDo(
    what: { readonly action: AdminAction; readonly resource: string },
    unlessDenied = false,
    values: ConditionValues = this.values,
  ): boolean {
    return mayDo(this.context.policyTurns, this.principal, { ...what, values }, unlessDenied);
  }

  /** Checks that the caller `may` do the action now. Throws AccessDenied otherwise. */
  requireNow(action: string, unlessDenied = false, values?: ConditionValues): void {
    if (!this.may(action, unlessDenied, values)) throw new AdminError("AccessDenied", "Access Denied.");
  }

  /** Checks an action that the operation implies but needs no Allow for. Throws AccessDenied if a policy denies it. */
  requireNotDenied(action: string): void {
    const { policies, sessionPolicy } = this.principal;
    const question = { action: `admin:${action}`, resource: "", principalNames: [], values: this.values };
    const all = sessionPolicy === null ? policies : [...policies, sessionPolicy];
    const turns = this.context.policyTurns;
    if (turns.decide(() => evaluate(all, question, turns.budget), "deny") === "deny") {
      throw new AdminError("AccessDenied", "Access Denied.");
    }
  }

  /** Checks an action now, and again at each `confirm`. Throws AccessDenied if the caller may not do the action. */
  require(action: string): void {
    this.requireNow(action);
    this.required.push(action);
  }

  /**
   * Checks that the caller's key is still valid and still has the required actions. Throws AccessDenied otherwise.
   * Called inside every change.
   */
  confirm(): void {
    if (isUnrestricted(this.principal)) return;
    for (const action of this.required) this.requireNow(action);
  }

  /**
   * Checks that the server accepts writes. Throws ServiceUnavailable under `--read-only`. Operations call it if their
   * writes bypass the store, which refuses all others.
   */
  requireWritable(): void {
    if (this.context.server.isReadOnly) throw new AdminError("ServiceUnavailable", "The server is read-only.");
  }

  /** Checks that the operator allows this URL as a destination. Throws AccessDenied otherwise. */
  requireDestination(url: string): void {
    if (!this.node.destinations.allows(url)) throw new AdminError("AccessDenied", notAllowed(url));
  }

  // ---- permission on buckets and objects

  /** What the caller may do through S3, as of now. */
  get rights(): UserRights {
    return this.context.rightsOf(this.principal, this.request.origin);
  }

  /** Checks that the caller may send this request to the S3 API. Throws AccessDenied otherwise. */
  requireRequest(request: EqualRequest): void {
    if (isAllowed(this.rights, request)) return;

    const { action, bucket } = request;
    const name = typeof bucket === "string" ? bucket : bucket.name;
    throw new AdminError("AccessDenied", `Access Denied: this needs ${action} on ${name}.`);
  }

  /**
   * Checks that the caller may list the keys with this prefix, for operations whose response names keys. Throws
   * AccessDenied otherwise.
   */
  requireListing(bucket: Bucket, prefix: string): void {
    if (!mayListVersions(this.rights, bucket, prefix)) {
      throw new AdminError("AccessDenied", `Access Denied: this needs s3:ListBucket on ${bucket.name}.`);
    }
  }

  /**
   * Returns whether the caller may list a prefix of the bucket `name`. Returns false if the bucket's settings cannot be
   * read, because the bucket policy may deny the listing.
   */
  async mayList(name: string, prefix: string): Promise<boolean> {
    if (this.rights.mayEverything) return true;

    try {
      const bucket = isBucketName(name) ? await this.node.objects.buckets.get(name) : null;
      return await this.rights.inTurn(() => mayListVersions(this.rights, bucket ?? name, prefix));
    } catch (error) {
      if (error instanceof OperatingError) return false;
      throw error;
    }
  }

  /** Returns the key, or HIDDEN_KEY. For reports about the whole store, which an operator needs without the names. */
  async shownKey(bucket: string, key: string): Promise<string> {
    return key === "" || (await this.mayList(bucket, key)) ? key : HIDDEN_KEY;
  }

  /** Like `shownKey`, for `bucket/key`. Any other name is returned as it is. */
  async shownPath(path: string): Promise<string> {
    const [bucket = "", ...segments] = path.split("/");
    if (segments.length === 0 || !isBucketName(bucket)) return path;
    return `${bucket}/${await this.shownKey(bucket, segments.join("/"))}`;
  }

  /** Like `shownKey`, for a text that may name any key of the bucket. The bucket "" stands for all buckets. */
  async shownText(bucket: string, text: string): Promise<string> {
    if (text === "") return text;

    const mayList = bucket === "" ? await this.mayListAll() : await this.mayList(bucket, "");
    return mayList ? text : HIDDEN_KEY;
  }

  /** Returns whether the caller may list the keys of every bucket, or false if the buckets cannot be listed. */
  async mayListAll(): Promise<boolean> {
    if (this.rights.mayEverything) return true;

    try {
      for await (const { name } of this.node.objects.buckets.list()) {
        if (!(await this.mayList(name, ""))) return false;
      }
      return true;
    } catch (error) {
      if (error instanceof OperatingError) return false;
      throw error;
    }
  }

  /** Applies `shownKey` to each row. */
  async withShownKeys<Row extends { readonly bucket: string; readonly key: string }>(
    rows: readonly Row[],
  ): Promise<Row[]> {
    const shown: Row[] = [];
    for (const row of rows) shown.push({ ...row, key: await this.shownKey(row.bucket, row.key) });
    return shown;
  }

  // ---- changes

  /** A writer for identity changes on the caller's behalf. Each change starts with `confirm`. */
  get writer(): IamWriter {
    this.changesIdentities = true;
    const { accessKey, groups } = this.principal;
    return this.context.iam.writerFor({ user: this.ownUser, accessKey, groups, confirm: () => this.confirm() });
  }

  /** Runs one identity change. All checks that read identities must be inside `work`. */
  change<T>(work: (change: IamChange) => Promise<T>): Promise<T> {
    return this.writer.change(work);
  }

  /** Returns a context in which changes of buckets begin with `confirm`, and with `check` if it is given. */
  objects(check?: (current: Bucket) => void): ObjectContext {
    const confirm = (current: Bucket): void => {
      this.confirm();
      check?.(current);
    };
    return { ...this.node.objects, confirm, rights: () => this.rights };
  }

  // ---- request and response bodies

  async body(bytesMax: number): Promise<Uint8Array> {
    const body = await this.request.body(bytesMax);
    this.confirm();
    return body;
  }

  /** Reads the body as a JSON object. Throws XMinioAdminConfigBadJSON if the body is anything else. */
  async json(bytesMax = PLAIN_BYTES_MAX): Promise<JsonObject> {
    return objectOf(await this.body(bytesMax));
  }

  /** Decrypts the body with the caller's secret key. Throws XMinioAdminConfigBadJSON if decryption fails. */
  async opened(): Promise<Uint8Array> {
    const body = await this.body(SEALED_BYTES_MAX);
    try {
      return await this.node.envelope.open(this.request.signer.secretKey, body, this.request.signal);
    } catch (cause) {
      if (!(cause instanceof SealError)) throw cause;
      throw new AdminError("XMinioAdminConfigBadJSON", `The body cannot be decrypted: ${cause.message}`, {}, { cause });
    }
  }

  /**
   * Decrypts the body and parses it as a JSON object. Throws XMinioAdminConfigBadJSON if either step fails. See
   * `fieldsIn` for `restrictions`.
   */
  async openedJson(restrictions?: readonly string[]): Promise<JsonObject> {
    return objectOf(await this.opened(), restrictions);
  }

  async sealed<Shape>(value: Shape): Promise<Reply<Shape>> {
    return await this.sealedText<Shape>(JSON.stringify(value));
  }

  async sealedText<Shape>(text: string & Shaped<Shape>): Promise<Reply<Shape>> {
    const { signer, signal, wantsPbkdf2 } = this.request;
    const method = wantsPbkdf2 === true ? "sealFast" : "seal";
    const body = await this.node.envelope[method](signer.secretKey, new TextEncoder().encode(text), signal);
    return { status: 200, headers: [["Content-Type", "application/json"]], body };
  }
}

/** Evaluates the policies of the caller and its session. Bucket policies do not apply to the admin API. */
export function mayDo(
  turns: PolicyTurns,
  principal: Principal,
  what: { readonly action: AdminAction; readonly resource: string; readonly values: ConditionValues },
  unlessDenied = false,
): boolean {
  if (isUnrestricted(principal)) return true;

  const isRoots = principal.canonicalId === ROOT_ACCOUNT_ID;
  if (!isRoots && principal.policies.length === 0) return false;

  const question = { ...what, principalNames: [] };
  const verdictOf = (policies: Principal["policies"]) =>
    turns.decide(() => evaluate(policies, question, turns.budget), "deny");
  const verdict = isRoots ? "allow" : verdictOf(principal.policies);
  if (verdict === "deny") return false;

  // A restricted key needs an Allow of its session policy even for actions on its own account.
  if (principal.sessionPolicy !== null && verdictOf([principal.sessionPolicy]) !== "allow") return false;
  return unlessDenied || verdict === "allow";
}

export function jsonReply<Shape>(value: Shape, contentType = "application/json"): Reply<Shape> {
  return { status: 200, headers: [["Content-Type", contentType]], body: JSON.stringify(value) };
}

/** Streams a line of JSON for each value. */
export function linesReply<Shape>(values: AsyncIterable<Shape>, contentType = "application/json"): Reply<Shape> {
  async function* lines(): AsyncGenerator<string> {
    for await (const value of values) yield `${JSON.stringify(value)}\n`;
  }
  return { status: 200, headers: [["Content-Type", contentType]], body: lines() };
}

export function emptyReply(status = 200, headers: HeaderList = []): Reply<never> {
  return { status, headers, body: "" };
}

function objectOf(bytes: Uint8Array, restrictions?: readonly string[]): JsonObject {
  let value: unknown;
  try {
    value = parseStrictJson(new TextDecoder("utf-8", { fatal: true }).decode(bytes));
  } catch (cause) {
    const message = cause instanceof RepeatedNameError ? cause.message : "The JSON is malformed.";
    throw new AdminError("XMinioAdminConfigBadJSON", message, {}, { cause });
  }
  return fieldsIn(value, restrictions);
}

/**
 * Returns an object of a request whose fields are found in any case, as MinIO finds them. To ignore `TargetUser` would
 * make a key of root's. An object that describes a key names its `restrictions`, and any other field that looks like
 * one is refused. Throws AdminError.
 */
export function fieldsIn(value: unknown, restrictions?: readonly string[]): JsonObject {
  const refusal = (message: string): AdminError => new AdminError("XMinioAdminConfigBadJSON", message);
  if (!isObject(value)) throw refusal("A JSON object is needed.");

  const fields = new Map(Object.entries(value).map(([name, field]) => [folded(name), field]));
  if (fields.size < Object.keys(value).length) throw refusal("Two names differ only in case.");

  for (const [name, field] of fields) {
    if (restrictions === undefined || !isRestriction(name, field) || restrictions.map(folded).includes(name)) continue;
    throw refusal(`The field ${JSON.stringify(name.slice(0, 64))} is none of ${restrictions.join(", ")}.`);
  }

  return new Proxy(value, {
    get: (target, name) => fields.get(folded(String(name))) ?? Reflect.get(target, name),
    has: (_, name) => fields.has(folded(String(name))),
  });
}

/** Folds the case of a field name. It goes by way of upper case, because Go also takes the long s (U+017F) for an s. */
function folded(name: string): string {
  return name.toUpperCase().toLowerCase();
}

function isRestriction(name: string, field: unknown): boolean {
  if (name === "status" && (field === "on" || field === "enabled")) return false; // the Python SDK sends it
  return field !== null && /polic|statement|expir|status/.test(name);
}

/** Returns a boolean field, or false if it is absent. Throws XMinioAdminConfigBadJSON for another type. */
export function flagField(object: JsonObject, name: string): boolean {
  const value = object[name] ?? false;
  if (typeof value !== "boolean") throw new AdminError("XMinioAdminConfigBadJSON", `${name} is not true or false.`);
  return value;
}

/** Returns a string field, or "" if it is absent. Throws XMinioAdminConfigBadJSON for another type. */
export function textField(object: JsonObject, name: string): string {
  const value = object[name];
  if (value === undefined || value === null) return "";
  if (typeof value !== "string") throw new AdminError("XMinioAdminConfigBadJSON", `${name} must be a string.`);
  return value;
}

/** Returns a list of strings, or [] if the field is absent. Throws XMinioAdminConfigBadJSON for another type. */
export function textsField(object: JsonObject, name: string): string[] {
  const value = object[name] ?? [];
  if (!Array.isArray(value) || !value.every((entry) => typeof entry === "string")) {
    throw new AdminError("XMinioAdminConfigBadJSON", `${name} must be a list of strings.`);
  }
  return value;
}
