/**
 * The KMS API (`/minio/kms/v1/…`) and the older KMS paths of the admin API: reports the state of the KMS, lists, checks
 * and creates master keys. Policies allow it by `kms:…` actions on a key. Source: docs/reference/admin.md §3.5.
 */

import { GlobBuilder } from "#base/core/formats/glob.ts";
import { redactUrls } from "#base/core/formats/url-secrets.ts";
import { withTimeout } from "#base/core/timeout.ts";
import type { KeyScanLine } from "#base/observe/status/key-usage.ts";
import { isUnrestricted } from "#domain/iam/principal.ts";
import { hasMasterKey, type Kms, KmsError } from "#domain/kms/kms.ts";
import { type AdminCall, type AdminReply, emptyReply, jsonReply, linesReply } from "./call.ts";
import type { RunningKeyScan } from "./context.ts";
import { AdminError } from "./errors.ts";

const KEY_NAME = /^[A-Za-z0-9_-]{1,80}$/;
const NAMES = { builtin: "SecretKey", kes: "MinIO KES", vault: "Vault" } as const;
const NEVER = "0001-01-01T00:00:00Z";
const PROGRESS_MS = 1_000;

function kmsOf({ context }: AdminCall): Kms {
  const { kms } = context.node.objects.transforms;
  if (kms === null) {
    throw new AdminError("NotImplemented", "Server side encryption specified but KMS is not configured.");
  }
  return kms;
}

/** Checks a `kms:…` action. On the older paths, the admin action that was already checked suffices. */
function requireKmsAction(call: AdminCall, action: string, keyId = ""): void {
  if (call.isKmsApi && !call.mayDo({ action: `kms:${action}`, resource: `arn:minio:kms:::${keyId}` })) {
    throw new AdminError("AccessDenied", "Access Denied.");
  }
}

async function translated<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    if (!(cause instanceof KmsError)) throw cause;
    throw new AdminError(CODES[cause.code], cause.message, {}, { cause });
  }
}

const CODES = {
  KeyNotFound: "KMS.NotFoundException",
  KeyExists: "XMinioKMSKeyExists",
  CannotDecrypt: "InvalidRequest",
  Unavailable: "ServiceUnavailable",
  AccessDenied: "AccessDenied",
  NotSupported: "NotImplemented",
} as const;

export async function kmsStatus(call: AdminCall): Promise<AdminReply<"GET /minio/kms/v1/status">> {
  requireKmsAction(call, "Status");
  const kms = kmsOf(call);
  const { endpoints } = await kms.status();
  return jsonReply({
    name: NAMES[kms.kind],
    "default-key-id": kms.defaultKeyId,
    endpoints: Object.fromEntries(
      endpoints.map(({ endpoint, online }) => [redactUrls(endpoint), online ? "online" : "offline"]),
    ),
    state: { KeyStoreReachable: endpoints.some(({ online }) => online) },
  });
}

export function kmsVersion(call: AdminCall): Promise<AdminReply> {
  requireKmsAction(call, "Version");
  kmsOf(call); // throws without a KMS
  return Promise.resolve(jsonReply({ version: call.context.server.version }));
}

export async function createKmsKey(call: AdminCall): Promise<AdminReply> {
  const keyId = call.parameter("key-id");
  requireKmsAction(call, "CreateKey", keyId);
  call.requireWritable();
  if (!KEY_NAME.test(keyId)) {
    throw new AdminError("InvalidArgument", "A key's name has up to 80 letters, digits, hyphens and underscores.");
  }

  await translated(() => kmsOf(call).createKey(keyId));
  return emptyReply();
}

/** Lists the master keys that match the pattern and that the caller may see. */
export async function listKmsKeys(call: AdminCall): Promise<AdminReply<"GET /minio/kms/v1/key/list">> {
  const pattern = call.optional("pattern") || "*";
  requireKmsAction(call, "ListKeys");

  const prefix = pattern.slice(0, /[*?]|$/.exec(pattern)?.index);
  const glob = new GlobBuilder().pattern(pattern).build();
  const names = await translated(() => kmsOf(call).listKeys(prefix));
  return jsonReply(
    names.filter((name) => glob.matches(name)).map((name) => ({ createdAt: NEVER, createdBy: "", name })),
  );
}

/** Checks a master key: makes a data key and decrypts it again. */
export async function kmsKeyStatus(call: AdminCall): Promise<AdminReply<"GET /minio/kms/v1/key/status">> {
  const kms = kmsOf(call);
  const keyId = call.optional("key-id") || kms.defaultKeyId;
  requireKmsAction(call, "KeyStatus", keyId);

  const context = new Map([["MinIO admin API", "KMSKeyStatusHandler"]]);
  const made = await attempt(() => kms.generateKey(keyId, context));
  if ("error" in made) return jsonReply({ "key-id": keyId, "encryption-error": made.error });

  const { plaintext, ciphertext } = made.value;
  const opened = await attempt(() => kms.decryptKey(keyId, ciphertext, context));
  const isSame = "value" in opened && Buffer.compare(opened.value, plaintext) === 0;
  plaintext.fill(0);

  if (isSame) return jsonReply({ "key-id": keyId });
  const error = "error" in opened ? opened.error : "The generated and the decrypted data key do not match.";
  return jsonReply({ "key-id": keyId, "decryption-error": error });
}

/** Scans the store, and reports what needs each master key. */
export function keyUsage(call: AdminCall): Promise<AdminReply<"POST sherd/key-usage">> {
  kmsOf(call); // throws without a KMS

  const lines = scanLines(call, (signal) => call.context.keyScans.usage(signal));
  return Promise.resolve(linesReply(lines, "application/x-ndjson"));
}

/** Moves everything from one master key to the default key, and then reports like `keyUsage`. */
export async function retireKey(call: AdminCall): Promise<AdminReply<"POST sherd/retire-key">> {
  // The move changes objects and settings in every bucket, whatever their policies say.
  if (!isUnrestricted(call.principal)) throw new AdminError("AccessDenied", "Only root can retire a master key.");

  const kms = kmsOf(call);
  const name = call.parameter("key-id");
  if (name === kms.defaultKeyId) {
    const advice = "Make another key the default key, and restart the server.";
    throw new AdminError("InvalidArgument", `The default key ${name} cannot be retired. ${advice}`);
  }
  if (!(await translated(() => hasMasterKey(kms, name)))) {
    throw new AdminError("KMS.NotFoundException", `The server does not have the master key ${name}.`);
  }

  const lines = scanLines(call, (signal) => call.context.keyScans.retire(name, signal));
  return linesReply(lines, "application/x-ndjson");
}

/** Yields the progress every second, and then the result. The scan stops if the client leaves or loses permission. */
async function* scanLines(
  call: AdminCall,
  start: (signal: AbortSignal) => RunningKeyScan,
): AsyncGenerator<KeyScanLine> {
  const abort = new AbortController();
  const { progress, result } = start(abort.signal);

  try {
    for (;;) {
      const keys = await withTimeout(call.node.clock, PROGRESS_MS, result);
      call.request.signal.throwIfAborted();
      call.confirm();

      const line = { ...progress, lastFailure: isUnrestricted(call.principal) ? progress.lastFailure : "" };
      yield keys === null ? line : { ...line, keys };
      if (keys !== null) return;
    }
  } finally {
    abort.abort();
  }
}

/** Returns the KMS's error as a value. Only a missing key is thrown. */
async function attempt<T>(work: () => Promise<T>): Promise<{ readonly value: T } | { readonly error: string }> {
  try {
    return { value: await work() };
  } catch (error) {
    if (!(error instanceof KmsError)) throw error;
    if (error.code === "KeyNotFound") {
      throw new AdminError("KMS.NotFoundException", error.message, {}, { cause: error });
    }
    return { error: error.message };
  }
}
