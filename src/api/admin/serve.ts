/**
 * Handles the requests of the admin API: checks version, operation, authentication and permission, and calls the
 * handler. Errors are JSON. `observe/served-request.ts` has what is common to all APIs. Source: docs/reference/admin.md
 * §1.
 */

import { excerptOf } from "#base/core/formats/excerpt.ts";
import type { HeaderList } from "#base/http/response.ts";
import type { HttpExchange, HttpRequest } from "#base/http/server.ts";
import { operationNamed } from "#base/observe/served-operation.ts";
import { type ErrorResponse, ServedRequest, type ServingDeps, type Surface } from "#base/observe/served-request.ts";
import { IamError } from "#domain/iam/iam-error.ts";
import { isSuspended } from "#domain/iam/principals.ts";
import { SettingsError } from "#features/settings/errors.ts";
import { SiteError } from "#features/sites/errors.ts";
import { AdminCall, type AdminReply, type AdminRequest, type AdminScope } from "./call.ts";
import type { AdminContext } from "./context.ts";
import { ADMIN_ERRORS, AdminError, IAM_ERRORS } from "./errors.ts";
import { type AdminOperation, findAdminOperation } from "./operations.ts";

const PREFIX = "/minio/admin/";
const VERSION = "v3";
const KMS_PREFIX = "/minio/kms/";
const KMS_VERSION = "v1";
const PARENT_SEGMENT = /\/\.\.(?:\/|$)/;

export interface AdminOptions extends ServingDeps {
  readonly context: AdminContext;
  readonly hostId: string;
  /** Authenticates a request like S3 does. */
  readonly authenticate: (request: HttpRequest) => AdminRequest;
  /** Converts errors that are not AdminError, IamError or SettingsError. */
  readonly describe: (error: unknown) => ErrorFacts;
}

interface ErrorFacts {
  readonly code: string;
  readonly status: number;
  readonly message: string;
}

/** Whether a raw request path belongs to the admin API or the KMS API. */
export function isAdminPath(rawPath: string): boolean {
  return rawPath.startsWith(PREFIX) || rawPath.startsWith(KMS_PREFIX);
}

/**
 * Returns the part of the admin API that a request is for, or that a browser's preflight request announces. A path
 * without an operation counts as "admin".
 */
export function adminApiOf({ method, rawPath, headers }: HttpRequest): AdminOperation["api"] {
  const announced = method === "OPTIONS" ? headers.get("access-control-request-method") : undefined;
  try {
    return operationOf({ method: announced ?? method, rawPath }).operation.api;
  } catch (error) {
    if (error instanceof AdminError) return "admin";
    throw error;
  }
}

/** Serves one admin or KMS request. Errors are sent to the client as JSON (docs/reference/admin.md §1). */
export function serveAdmin(exchange: HttpExchange, options: AdminOptions, scope: AdminScope): Promise<void> {
  const served = new ServedRequest(exchange, options);
  return served.serve(new AdminSurface(options, served, scope));
}

class AdminSurface implements Surface {
  readonly family = "admin";
  private readonly headers: HeaderList;

  constructor(
    private readonly options: AdminOptions,
    private readonly served: ServedRequest,
    private readonly scope: AdminScope,
  ) {
    this.headers = [
      ["Server", "sherd"],
      ["x-amz-request-id", served.id],
      ["x-amz-id-2", options.hostId],
    ];
  }

  async handle(): Promise<number> {
    const { response } = this.served.exchange;
    const { status, headers, body, isLive } = await run(this.served, this.options, this.scope);
    const allHeaders = [...headers, ...this.headers];
    if (typeof body === "string" || body instanceof Uint8Array) {
      await response.send(status, allHeaders, body);
      return status;
    }

    const sink = response.start(status, allHeaders, null);
    const { feeds } = this.options.context.node.observers;
    for await (const piece of body) {
      const write = sink.write(typeof piece === "string" ? Buffer.from(piece) : piece);
      await (isLive === true ? feeds.awaitWrite(write, () => response.destroy()) : write);
    }
    await response.end();
    return status;
  }

  refusal(error: unknown): ErrorResponse {
    const { options, served } = this;
    const { code, status, message } = factsOf(error, options);
    const body = {
      Code: code,
      Message: excerptOf(message),
      Resource: served.exchange.request.rawPath,
      RequestId: served.id,
      HostId: options.hostId,
    };

    const headers: HeaderList = [["Content-Type", "application/json"], ...this.headers];
    const about = error instanceof AdminError ? error.detail : {};
    return { status, code, headers, body: JSON.stringify(body), about };
  }
}

/** Finds the operation of a request, and the names in its path. Throws AdminError. */
function operationOf(request: Pick<HttpRequest, "method" | "rawPath">) {
  const api = request.rawPath.startsWith(KMS_PREFIX) ? "kms" : "admin";
  const path = request.rawPath.slice((api === "kms" ? KMS_PREFIX : PREFIX).length);

  const slash = path.indexOf("/");
  const version = slash < 0 ? path : path.slice(0, slash);
  const served = api === "kms" ? KMS_VERSION : VERSION;
  if (version !== served) {
    throw new AdminError(
      "XMinioAdminVersionMismatch",
      `This server has version ${served} of the ${api} API, not ${version.slice(0, 20)}.`,
    );
  }

  // A proxy that blocks this API by its path resolves ".." first, and would take the request for one to a bucket.
  if (PARENT_SEGMENT.test(decoded(path))) throw new AdminError("InvalidRequest", 'The path must not contain "..".');

  const found = findAdminOperation(request.method, decoded(path.slice(slash + 1)), api);
  if (found === null) throw new AdminError("NoSuchAdminOperation", "There is no such admin operation.");
  return { ...found, api };
}

async function run(served: ServedRequest, options: AdminOptions, scope: AdminScope): Promise<AdminReply> {
  const { request } = served.exchange;
  const { operation, names, api } = operationOf(request);
  const name = `${api}.${operation.path[0]}`;
  served.named(operationNamed(name, operation.minioName ?? minioNameOf(name)));

  const call = new AdminCall(options.context, options.authenticate(request), names, api === "kms", scope);
  served.exchange.signedBy(call.ownUser, call.request.signer.principal.accessKey);
  served.caller = call.request.signer.principal;
  if (isSuspended(call.request.signer.principal)) throw new AdminError("AccessDenied", "Access Denied.");
  if (operation.action !== null) call.require(operation.action);

  try {
    return await operation.run(call);
  } finally {
    if (call.changesIdentities) await options.context.iam.options.register.awaitRevocations();
  }
}

/** MinIO names most operations after their path: `admin.set-config-kv` is SetConfigKV. */
function minioNameOf(name: string): string {
  const words = name.replace(/^admin\./, "").split(/[-.]/);
  return words.map(capitalized).join("");
}

function capitalized(word: string): string {
  const isAcronym = /^(?:kv|kms|iam|idp)$/.test(word);
  return isAcronym ? word.toUpperCase() : word.charAt(0).toUpperCase() + word.slice(1);
}

function decoded(path: string): string {
  try {
    return decodeURIComponent(path);
  } catch (cause) {
    throw new AdminError("InvalidRequest", "The path is not encoded correctly.", {}, { cause });
  }
}

function factsOf(error: unknown, options: AdminOptions): ErrorFacts {
  if (error instanceof AdminError || error instanceof SettingsError) {
    return { code: error.code, status: ADMIN_ERRORS[error.code], message: error.message };
  }
  if (error instanceof SiteError) {
    return factsOf(new AdminError("XMinioSiteReplicationInvalidRequest", error.message), options);
  }
  if (error instanceof IamError) {
    const code = IAM_ERRORS[error.code];
    return { code, status: ADMIN_ERRORS[code], message: error.message };
  }
  return options.describe(error);
}
