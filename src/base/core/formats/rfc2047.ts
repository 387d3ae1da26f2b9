/** Decodes header values that are not ASCII: raw UTF-8, Latin-1, or the encoded words of RFC 2047. */

/** Decodes user metadata. Clients send UTF-8, either raw or encoded by RFC 2047. */
export function decodeMetadata(value: string): string {
  const text = headerText(value);
  return text.includes("=?") ? decodeRfc2047(text) : text;
}

/**
 * Decodes a header value as UTF-8, or as Latin-1 if it is not valid UTF-8. Header values arrive with one character for
 * each byte.
 */
export function headerText(value: string): string {
  if (!/[\u0080-\u00ff]/.test(value)) return value;
  const text = Buffer.from(value, "latin1").toString("utf8");
  return text.includes("\ufffd") ? value : text;
}

function decodeRfc2047(text: string): string {
  return text.replace(/=\?utf-8\?([qb])\?([^?]*)\?=(?:\s+(?==\?))?/gi, (_, coding: string, data: string) => {
    if (coding.toLowerCase() === "b") return Buffer.from(data, "base64").toString("utf8");

    const raw = data
      .replaceAll("_", " ")
      .replace(/=([0-9A-F]{2})/gi, (__, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));
    return Buffer.from(raw, "latin1").toString("utf8");
  });
}
