/**
 * Default encryption of a bucket: checks the client's document, and reads the stored one. Source: docs/reference/s3.md
 * §4.14.
 */
import {
  allChildren,
  escapeXml,
  firstChild,
  textOf,
  type XmlContent,
  type XmlElement,
} from "#base/core/formats/xml.ts";
import { DocumentError, invalidElement, malformed } from "./document-error.ts";
import { storedDocument } from "./stored-document.ts";

/**
 * Checks a document and returns it as it is stored. `keyId` is the master key that must exist, or null for the server's
 * default key. Throws DocumentError if the document is invalid or unsupported.
 */
export function storedEncryption(root: XmlElement): { readonly document: Uint8Array; readonly keyId: string | null } {
  const rules = allChildren(root, "Rule");
  const [rule] = rules;
  const byDefault = rule === undefined ? undefined : firstChild(rule, "ApplyServerSideEncryptionByDefault");
  if (rules.length !== 1 || rule === undefined || byDefault === undefined) {
    throw malformed("An encryption configuration has one rule with a default.");
  }

  const algorithm = textOf(byDefault, "SSEAlgorithm");
  const keyId = textOf(byDefault, "KMSMasterKeyID");
  if (algorithm !== "AES256" && algorithm !== "aws:kms") {
    throw malformed("The encryption algorithm must be AES256 or aws:kms.");
  }
  if (algorithm === "AES256" && keyId !== undefined) {
    throw invalidElement(
      "a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms or aws:kms:dsse",
      "ApplyServerSideEncryptionByDefault",
    );
  }

  const nodes = [
    ["SSEAlgorithm", algorithm] as const,
    keyId === undefined ? null : (["KMSMasterKeyID", keyId] as const),
  ];
  const document = storedDocument("ServerSideEncryptionConfiguration", [
    ["Rule", [["ApplyServerSideEncryptionByDefault", nodes], bucketKeyOf(rule), blockedTypesOf(rule)]],
  ]);
  return { document, keyId: keyId === undefined ? null : withoutArn(keyId) };
}

const KMS_WITHOUT_KEY = /(?<=<SSEAlgorithm>aws:kms<\/SSEAlgorithm>)(?!<KMSMasterKeyID>)/;
const DEFAULT_KEY = /<!--default--><KMSMasterKeyID>[^<]*<\/KMSMasterKeyID>/;

/**
 * Adds the default key to an SSE-KMS rule without a key. MinIO serves no request for a bucket whose rule has aws:kms
 * and no key. So such a rule gets the present default key, behind a comment by which sherd knows to ignore it. MinIO
 * drops the comment if the rule is put there.
 */
export function withDefaultKey(document: Uint8Array, defaultKeyId: string): Uint8Array {
  const key = `<!--default--><KMSMasterKeyID>${escapeXml(defaultKeyId)}</KMSMasterKeyID>`;
  const text = Buffer.from(document).toString();
  return Buffer.from(text.replace(KMS_WITHOUT_KEY, () => key));
}

/** The inverse of `withDefaultKey`: the document as its author meant it. */
export function withoutDefaultKey(document: Uint8Array): Uint8Array {
  return Buffer.from(Buffer.from(document).toString().replace(DEFAULT_KEY, ""));
}

const KEY_ID = /(?<=<KMSMasterKeyID>)[^<]*/;

/** Returns the stored document with another master key, or null if the document does not name `oldKeyId`. */
export function withReplacedKey(document: Uint8Array, oldKeyId: string, newKeyId: string): Uint8Array | null {
  const text = Buffer.from(document).toString();
  const named = KEY_ID.exec(text)?.[0].trim();
  if (named === undefined || withoutArn(named) !== escapeXml(oldKeyId)) return null;

  const prefix = named.startsWith(ARN) ? ARN : "";
  return Buffer.from(text.replace(KEY_ID, () => prefix + escapeXml(newKeyId)));
}

/**
 * Validates and returns the BucketKeyEnabled element. On AWS a bucket key only saves calls of the KMS. It is stored
 * because tools wait until they read it back.
 */
function bucketKeyOf(rule: XmlElement): XmlContent | null {
  const isEnabled = textOf(rule, "BucketKeyEnabled")?.toLowerCase();
  if (isEnabled === undefined) return null;
  if (isEnabled !== "true" && isEnabled !== "false") throw malformed("BucketKeyEnabled must be true or false.");
  return ["BucketKeyEnabled", isEnabled];
}

/** Accepts only a list that blocks nothing, because nothing would enforce another. */
function blockedTypesOf(rule: XmlElement): XmlContent | null {
  const lists = allChildren(rule, "BlockedEncryptionTypes");
  const types = lists.flatMap((list) => allChildren(list, "EncryptionType")).map(({ text }) => text.trim());
  if (types.some((type) => type !== "NONE")) {
    const instead = "Deny the condition key s3:x-amz-server-side-encryption-customer-algorithm in a bucket policy.";
    throw new DocumentError("NotImplemented", `BlockedEncryptionTypes can only be NONE. ${instead}`);
  }
  return types.length === 0 ? null : ["BlockedEncryptionTypes", [["EncryptionType", "NONE"]]];
}

export type BucketEncryption =
  | { readonly algorithm: "AES256" }
  | {
      readonly algorithm: "aws:kms";
      /** Null for the server's default key. */
      readonly keyId: string | null;
    };

/** Reads the stored document. Throws if the algorithm is unknown, because data must not be stored unencrypted then. */
export function defaultEncryption(document: Uint8Array): BucketEncryption {
  const text = new TextDecoder().decode(document).replace(DEFAULT_KEY, "");
  const algorithm = /<SSEAlgorithm>([^<]*)<\/SSEAlgorithm>/.exec(text)?.[1]?.trim();
  const keyId = /<KMSMasterKeyID>([^<]*)<\/KMSMasterKeyID>/.exec(text)?.[1]?.trim() ?? "";

  if (algorithm === "AES256") return { algorithm };
  if (algorithm === "aws:kms") return { algorithm, keyId: keyId === "" ? null : withoutArn(keyId) };
  throw new Error("the bucket's stored default encryption names no known algorithm");
}

const ARN = "arn:aws:kms:";

/** Removes the ARN prefix, with which clients may write a key id. */
export function withoutArn(keyId: string): string {
  return keyId.startsWith(ARN) ? keyId.slice(ARN.length) : keyId;
}
