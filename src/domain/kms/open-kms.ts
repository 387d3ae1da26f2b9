/**
 * Opens the KMS that the options name: the built-in one, KES or Vault. At most one may be configured. Throws KmsError.
 */

import { trimEndOf } from "#base/core/formats/trim.ts";
import { redactUrls } from "#base/core/formats/url-secrets.ts";
import { openHttpClient } from "#base/sys/net/http-client.ts";
import { PrivateKeyError } from "#base/sys/net/private-key.ts";
import type { TrustStore } from "#base/sys/net/trust-store.ts";
import { BuiltinKms, type KmsDeps } from "./builtin-kms.ts";
import { identityOfApiKey } from "./kes-api-key.ts";
import { KesKms } from "./kes-kms.ts";
import { type Kms, KmsError } from "./kms.ts";
import { VaultKms } from "./vault-kms.ts";

export interface KmsOptions {
  readonly kmsSecretKey: string | null;
  readonly kesEndpoint: string | null;
  readonly kesKeyName: string | null;
  readonly kesApiKey: string | null;
  readonly kesCertFile: string | null;
  readonly kesKeyFile: string | null;
  /** Password of the key file if it is encrypted. */
  readonly kesKeyPassword?: string | null;
  readonly kesCaPath: string | null;
  readonly vaultEndpoint: string | null;
  readonly vaultToken: string | null;
  readonly vaultKeyName: string | null;
  readonly vaultMount: string;
  readonly vaultCaPath: string | null;
  /** Whether all new objects must be encrypted, which needs a KMS. */
  readonly kmsAutoEncryption?: boolean;
}

interface OpenKmsDeps extends KmsDeps {
  readonly trust: TrustStore;
}

/**
 * Creates the configured KMS, or returns null if there is none. Servers are not contacted, because they may start
 * later. Throws KmsError if the settings are invalid, incomplete or contradictory.
 */
export async function openKms(options: KmsOptions, deps: OpenKmsDeps): Promise<Kms | null> {
  const configured = [options.kmsSecretKey !== null, options.kesEndpoint !== null, options.vaultEndpoint !== null];
  if (configured.filter(Boolean).length > 1) {
    throw refused("only one of MINIO_KMS_SECRET_KEY, MINIO_KMS_KES_ENDPOINT and SHERD_KMS_VAULT_ENDPOINT may be set");
  }

  if (options.kesEndpoint !== null) return await openKes(options, options.kesEndpoint, deps.trust);
  if (options.vaultEndpoint !== null) return await openVault(options, options.vaultEndpoint, deps);
  if (options.kmsSecretKey === null) {
    refuseLeftoverOptions(options);
    return null;
  }

  const kms = BuiltinKms.parse(options.kmsSecretKey, deps);
  if (kms === null)
    throw refused(
      "MINIO_KMS_SECRET_KEY must be NAME:KEY, where KEY is base64 of 32 bytes, or several with different names",
    );
  return kms;
}

/** Refuses KMS settings whose main setting is missing, because the operator wants encryption and would not get it. */
function refuseLeftoverOptions(options: KmsOptions): void {
  const { kesKeyName, kesApiKey, kesCertFile, kesKeyFile } = options;
  if ([kesKeyName, kesApiKey, kesCertFile, kesKeyFile].some((value) => value !== null)) {
    throw refused("MINIO_KMS_KES_ENDPOINT must name the KES servers of the other MINIO_KMS_KES_… settings");
  }
  if (options.vaultToken !== null || options.vaultKeyName !== null) {
    throw refused("SHERD_KMS_VAULT_ENDPOINT must be set with the token and the key's name");
  }
  if (options.kmsAutoEncryption === true) {
    throw refused("MINIO_KMS_AUTO_ENCRYPTION needs a KMS: MINIO_KMS_SECRET_KEY, or a server");
  }
}

async function openKes(options: KmsOptions, endpoint: string, trust: TrustStore): Promise<Kms> {
  const endpoints = endpoint
    .split(",")
    .map((e) => checkedUrl(e.trim()))
    .filter((e) => e !== "");

  if (options.kesKeyName === null) throw refused("MINIO_KMS_KES_KEY_NAME must name the default master key");
  if ((options.kesCertFile === null) !== (options.kesKeyFile === null)) {
    throw refused("MINIO_KMS_KES_CERT_FILE and MINIO_KMS_KES_KEY_FILE must be set together");
  }
  if (options.kesApiKey !== null && options.kesCertFile !== null) {
    throw refused("MINIO_KMS_KES_API_KEY and MINIO_KMS_KES_CERT_FILE are mutually exclusive");
  }

  const identity = options.kesApiKey === null ? null : identityOfApiKey(options.kesApiKey);
  if (identity === null && options.kesApiKey !== null) {
    throw refused("MINIO_KMS_KES_API_KEY must be an API key of KES: kes:v1: and base64 of 33 bytes");
  }

  const keyPassword = options.kesKeyPassword ?? null;
  const files = { certFile: options.kesCertFile, keyFile: options.kesKeyFile, keyPassword, caFile: options.kesCaPath };
  return new KesKms(endpoints, options.kesKeyName, await clientOf(files, trust, identity));
}

async function openVault(options: KmsOptions, endpoint: string, { rng, trust }: OpenKmsDeps): Promise<Kms> {
  if (options.vaultToken === null || options.vaultKeyName === null) {
    throw refused("SHERD_KMS_VAULT_TOKEN and SHERD_KMS_VAULT_KEY_NAME must be set with the endpoint");
  }

  const { vaultToken: token, vaultKeyName: defaultKeyId, vaultMount: mount } = options;
  const call = await clientOf({ certFile: null, keyFile: null, caFile: options.vaultCaPath }, trust);
  return new VaultKms({ endpoint: checkedUrl(endpoint), token, mount, defaultKeyId }, call, rng);
}

async function clientOf(...given: Parameters<typeof openHttpClient>): ReturnType<typeof openHttpClient> {
  try {
    return await openHttpClient(...given);
  } catch (cause) {
    if (cause instanceof PrivateKeyError) throw refused(`the client key for KES: ${cause.message}`);
    throw new KmsError("NotSupported", `a file for the KMS cannot be read: ${String(cause)}`, {}, { cause });
  }
}

function checkedUrl(text: string): string {
  if (!URL.canParse(text) || !/^https?:\/\//.test(text)) {
    throw refused(`the KMS endpoint ${redactUrls(text)} is not a URL`);
  }
  return trimEndOf(text, "/");
}

function refused(why: string): KmsError {
  return new KmsError("NotSupported", `${why}.`);
}
