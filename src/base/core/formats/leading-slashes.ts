/** Computes the key under which a server that drops leading slashes, such as MinIO, stores an object. */

/**
 * Returns the key under which MinIO stores an object. If the text begins with a slash, MinIO also merges repeated
 * slashes inside it: `/a//b` is `a/b`. Other keys are unchanged.
 */
export function keyAsOnMinio(text: string): string {
  return text.startsWith("/") ? text.replace(/\/+/g, "/").slice(1) : text;
}
