/**
 * The headers that keep a copy encrypted. S3 does not carry encryption over to a copy unless the request asks for it.
 */

export const ENCRYPTION_HEADER = "x-amz-server-side-encryption";
const KEY_HEADER = `${ENCRYPTION_HEADER}-aws-kms-key-id`;

/**
 * Picks the SSE-S3 or SSE-KMS headers from the response to a GET or HEAD. A key's name is valid on that server only.
 */
export function encryptionHeadersOf(headers: ReadonlyMap<string, string>): Record<string, string> {
  return Object.fromEntries([...headers].filter(([name]) => name === ENCRYPTION_HEADER || name === KEY_HEADER));
}
