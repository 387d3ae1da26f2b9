/**
 * Converts any error to S3's code, status, message and XML document. Unexpected errors become InternalError. Source:
 * docs/reference/s3.md §5.
 */

import { excerptOf } from "#base/core/formats/excerpt.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { HttpError } from "#base/http/error.ts";
import { DocumentError } from "#domain/bucket/document-error.ts";
import { IamError } from "#domain/iam/iam-error.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import { SelectError } from "#domain/select/values/errors.ts";
import { ReplicationError } from "#features/replication/errors.ts";
import {
  DOCUMENT_ERRORS,
  FIXED_MESSAGE_CODES,
  OBJECT_ERRORS,
  QUORUM_ERRORS,
  REPLICATION_ERRORS,
  S3_ERRORS,
  type S3Code,
} from "./errors.ts";
import { WireError } from "./wire-error.ts";
import { type XmlNode, xmlDocument } from "./xml.ts";

/** Returns the S3 error code for anything thrown. Unexpected errors map to InternalError. */
export function errorCodeOf(error: unknown): S3Code {
  if (error instanceof WireError) return error.code;
  if (error instanceof ObjectError) {
    const namesMarker = error.code === "DeleteMarker" && error.detail["named"] === true;
    return namesMarker ? "MethodNotAllowed" : OBJECT_ERRORS[error.code];
  }
  if (error instanceof DocumentError) return DOCUMENT_ERRORS[error.code];
  if (error instanceof SelectError) return error.code;
  if (error instanceof ReplicationError) return REPLICATION_ERRORS[error.code];
  if (error instanceof QuorumError) return QUORUM_ERRORS[error.code];
  if (error instanceof IamError && error.code === "NotLoaded") return "XMinioServerNotInitialized";
  if (error instanceof HttpError && error.code === "Revoked") return "AccessDenied";
  if (error instanceof HttpError && error.code === "Overloaded") return "SlowDown";
  if (error instanceof HttpError) return error.code === "BodyTimeout" ? "RequestTimeout" : "IncompleteBody";
  return "InternalError";
}

/** Returns the message to send to the client: AWS's fixed text for some codes, otherwise the error's own. */
export function errorMessageOf(error: unknown): string {
  const code = errorCodeOf(error);
  if (FIXED_MESSAGE_CODES.has(code) || !(error instanceof Error)) return S3_ERRORS[code].message;
  return excerptOf(error.message);
}

/**
 * Returns the error's own message if the response's `Message` is AWS's fixed text. undefined if it adds nothing, or if
 * it is an internal error, whose details clients must not see.
 */
function causeOf(error: unknown): string | undefined {
  const code = errorCodeOf(error);
  if (code === "InternalError" || !FIXED_MESSAGE_CODES.has(code) || !(error instanceof Error)) return undefined;
  return plain(error.message) === plain(S3_ERRORS[code].message) ? undefined : error.message;
}

function plain(text: string): string {
  return text.replace(/\.$/, "");
}

/** Returns the HTTP status of an S3 error code. */
export function errorStatusOf(code: S3Code): number {
  return S3_ERRORS[code].status;
}

/** Elements that some errors have, and the names of their values in an error's detail. */
const DETAILS: readonly (readonly [element: string, detail: string])[] = [
  ["ActualObjectSize", "actualObjectSize"],
  ["RangeRequested", "rangeRequested"],
  ["LocationConstraint", "locationConstraint"],
  ["MissingHeaderName", "missingHeaderName"],
  ["ArgumentName", "argumentName"],
  ["ArgumentValue", "argumentValue"],
  ["Method", "method"],
  ["ResourceType", "resourceType"],
  ["UploadId", "uploadId"],
  ["VersionId", "versionId"],
  ["TagKey", "tagKey"],
  ["TagValue", "tagValue"],
  ["Content-MD5", "contentMd5"],
  ["ExpectedDigest", "expectedDigest"],
  ["CalculatedDigest", "calculatedDigest"],
  ["ClientComputedContentSHA256", "clientSha256"],
  ["S3ComputedContentSHA256", "computedSha256"],
  ["PartNumber", "partNumber"],
  ["ETag", "etag"],
  ["Condition", "condition"],
  ["ProposedSize", "proposedSize"],
  ["MinSizeAllowed", "minSizeAllowed"],
  ["MaxSizeAllowed", "maxSizeAllowed"],
  ["AWSAccessKeyId", "awsAccessKeyId"],
  ["HeadersNotSigned", "headersNotSigned"],
  ["X-Amz-Expires", "xAmzExpires"],
  ["Expires", "expires"],
  ["RequestTime", "requestTime"],
  ["ServerTime", "serverTime"],
  ["MaxAllowedSkewMilliseconds", "maxSkewMs"],
  ["StringToSign", "stringToSign"],
  ["SignatureProvided", "signatureProvided"],
  ["StringToSignBytes", "stringToSignBytes"],
  ["CanonicalRequest", "canonicalRequest"],
  ["CanonicalRequestBytes", "canonicalRequestBytes"],
];

export function errorDocument(
  error: unknown,
  where: {
    readonly bucket: string;
    readonly key: string;
    readonly resource: string;
    readonly requestId: string;
    readonly hostId: string;
    readonly method: string;
  },
): string {
  const optional = (name: string, value: unknown): XmlNode | null =>
    value === undefined || (value === "" && name !== "ArgumentValue") ? null : [name, excerptOf(String(value))];

  const given =
    error instanceof WireError || error instanceof ObjectError || error instanceof DocumentError ? error.detail : {};
  const isMarker = given["named"] === true && errorCodeOf(error) === "MethodNotAllowed";
  const detail = isMarker ? { method: where.method, resourceType: "DeleteMarker" } : given;

  return xmlDocument(
    "Error",
    [
      ["Code", errorCodeOf(error)],
      ["Message", errorMessageOf(error)],
      optional("Cause", causeOf(error)),
      optional("Key", detail["key"] ?? where.key),
      optional("BucketName", detail["bucket"] ?? where.bucket),
      ["Resource", excerptOf(where.resource)],
      optional("Region", detail["region"]),
      ["RequestId", where.requestId],
      ["HostId", where.hostId],
      ...DETAILS.map(([element, name]) => optional(element, detail[name])),
    ],
    null,
  );
}
