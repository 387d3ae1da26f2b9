/** Says in plain words why an outbound connection has failed. The runtime's own texts are written for programmers. */
import { messageOf } from "#base/core/message-of.ts";

export interface ConnectionFailure {
  /** "closed": the other end accepted the connection and ended it. "tls": it does not speak TLS as expected. */
  readonly kind: "refused" | "unresolved" | "unroutable" | "closed" | "untrusted" | "tls" | "other";
  readonly text: string;
}

/** By the `code` of the error. The first match counts. */
const FAILURES: readonly (ConnectionFailure & { readonly code: RegExp })[] = [
  { code: /^(?:ECONNREFUSED|ConnectionRefused)$/, kind: "refused", text: "connection refused" },
  { code: /ENOTFOUND|EAI_/, kind: "unresolved", text: "the name cannot be resolved" },
  { code: /^E(?:HOST|NET)UNREACH$/, kind: "unroutable", text: "there is no route to it" },
  { code: /^(?:ECONNRESET|EPIPE|ConnectionClosed)$/, kind: "closed", text: "it closed the connection" },
  { code: /CERT_HAS_EXPIRED/, kind: "untrusted", text: "its certificate has expired" },
  { code: /ALTNAME|HOSTNAME_MISMATCH/, kind: "untrusted", text: "its certificate is for another name" },
  { code: /SELF_SIGNED|UNABLE_TO_/, kind: "untrusted", text: "its certificate is not from a trusted authority" },
  { code: /WRONG_VERSION|^EPROTO$|^ERR_SSL|^UNKNOWN_CERTIFICATE/, kind: "tls", text: "the TLS handshake failed" },
];

export function connectionFailureOf(error: unknown): ConnectionFailure {
  const code = error instanceof Error && "code" in error ? String(error.code) : "";
  return FAILURES.find((failure) => failure.code.test(code)) ?? { kind: "other", text: messageOf(error) };
}
