/**
 * Reads and writes the headers of server-side encryption. Source: docs/reference/s3.md §4.14.
 */
import { createHash } from "node:crypto";
import { withoutArn } from "#domain/bucket/encryption.ts";
import type { Encryption, EncryptionInfo } from "#domain/object/context/types.ts";
import { invalidArgument, WireError } from "../wire/wire-error.ts";
import type { Call } from "./call.ts";

const PREFIX = "x-amz-server-side-encryption";
const KMS_KEY = `${PREFIX}-aws-kms-key-id`;
/** The three headers that transfer a customer's key (SSE-C), for the object and for the source of a copy. */
const CUSTOMER_KEY = {
  object: customerHeaders(PREFIX),
  "copy-source": customerHeaders("x-amz-copy-source-server-side-encryption"),
} as const;
const KEY_BYTES = 32;
const ARN = "arn:aws:kms:";

function customerHeaders(prefix: string) {
  return {
    algorithm: `${prefix}-customer-algorithm`,
    key: `${prefix}-customer-key`,
    md5: `${prefix}-customer-key-md5`,
  } as const;
}

/**
 * Returns the encryption that a new object asks for. undefined means the bucket's default. Throws a WireError if the
 * encryption headers are invalid or contradict each other.
 */
export function encryptionFrom(call: Call): Encryption | undefined {
  const key = customerKeyFrom(call);
  const algorithm = call.parameterAsSent(PREFIX);
  const keyId = call.parameter(KMS_KEY);
  const context = call.parameterAsSent(`${PREFIX}-context`);

  if (algorithm === undefined) {
    if (call.parameterAsSent(KMS_KEY) !== undefined || context !== undefined) {
      throw invalidArgument("A KMS key or context needs x-amz-server-side-encryption: aws:kms.", PREFIX);
    }
    return key === undefined ? undefined : { kind: "SSE-C", key };
  }

  if (key !== undefined) {
    throw invalidArgument(
      "Server Side Encryption with Customer provided key is incompatible with the encryption method specified",
      PREFIX,
      algorithm,
    );
  }

  if (algorithm === "AES256") {
    if (keyId !== undefined) {
      throw invalidArgument("x-amz-server-side-encryption: AES256 takes no KMS key.", PREFIX, algorithm);
    }
    return { kind: "SSE-S3" };
  }

  if (algorithm !== "aws:kms") {
    throw invalidArgument("The encryption method specified is not supported", PREFIX, algorithm);
  }

  const named = withoutArn((keyId ?? "").trim());
  if (keyId !== undefined && named === "") throw invalidArgument("The id of the KMS key is empty.", KMS_KEY);
  return { kind: "SSE-KMS", keyId: keyId === undefined ? null : named, context: context ?? "" };
}

/**
 * Returns the customer's key, or undefined if there is none. Throws unless all three headers are valid and the request
 * came over TLS.
 */
export function customerKeyFrom(call: Call, of: keyof typeof CUSTOMER_KEY = "object"): Uint8Array | undefined {
  const names = CUSTOMER_KEY[of];
  const algorithm = call.parameterAsSent(names.algorithm);
  const encoded = call.parameterAsSent(names.key);
  const md5 = call.parameterAsSent(names.md5);
  if (algorithm === undefined && encoded === undefined && md5 === undefined) return undefined;

  if (!call.request.isTls) {
    throw new WireError(
      "InvalidRequest",
      "Requests specifying Server Side Encryption with Customer provided keys must be made over a secure connection.",
    );
  }
  if (algorithm !== "AES256") {
    throw invalidArgument(
      "Requests specifying Server Side Encryption with Customer provided keys must provide a valid encryption algorithm.",
      PREFIX,
    );
  }

  if (encoded === undefined) {
    throw invalidArgument(
      "Requests specifying Server Side Encryption with Customer provided keys must provide an appropriate secret key.",
      PREFIX,
    );
  }
  const key = new Uint8Array(Buffer.from(encoded, "base64"));
  if (key.length !== KEY_BYTES) {
    throw invalidArgument("The secret key was invalid for the specified algorithm.", PREFIX);
  }

  if (md5 === undefined) {
    throw invalidArgument(
      "Requests specifying Server Side Encryption with Customer provided keys must provide the client calculated MD5 of the secret key.",
      PREFIX,
    );
  }
  if (createHash("md5").update(key).digest("base64") !== md5) {
    throw invalidArgument("The calculated MD5 hash of the key did not match the hash that was provided.", PREFIX);
  }
  return key;
}

/** Returns the customer's key of a request that reads an object. Throws if the request has other encryption headers. */
export function readingKeyFrom(call: Call): Uint8Array | undefined {
  if (call.request.headers.has(PREFIX) || call.request.headers.has(KMS_KEY)) {
    throw new WireError(
      "BadRequest",
      "Of the encryption headers, requests that read an object can only have those of a customer key.",
    );
  }
  return customerKeyFrom(call);
}

export function encryptionHeaders(info: EncryptionInfo | null): Record<string, string> {
  if (info === null) return {};
  if (info.kind === "SSE-S3") return { [PREFIX]: "AES256" };
  if (info.kind === "SSE-C") {
    return {
      [`${PREFIX}-customer-algorithm`]: "AES256",
      ...(info.customerKeyMd5 === "" ? {} : { [`${PREFIX}-customer-key-MD5`]: info.customerKeyMd5 }),
    };
  }
  return {
    [PREFIX]: "aws:kms",
    [KMS_KEY]: info.keyId.startsWith(ARN) ? info.keyId : `${ARN}${info.keyId}`,
    ...(info.context === "" ? {} : { [`${PREFIX}-context`]: info.context }),
  };
}
