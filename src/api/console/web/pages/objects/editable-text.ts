/** Turns the bytes of a file into the text of a text area and back, without changing what was not edited. Pure. */

const BYTE_ORDER_MARK = "\ufeff";

/** What a text area would lose. */
export interface TextFormat {
  readonly hasByteOrderMark: boolean;
  readonly lineEnd: "\n" | "\r\n";
}

/** Returns the text with "\n" between its lines. Throws an Error that says why the file cannot be edited. */
export function decodeText(bytes: Uint8Array): { readonly text: string; readonly format: TextFormat } {
  let stored: string;
  try {
    stored = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch (cause) {
    throw new Error("This file is not valid UTF-8 text, so saving it here would damage it.", { cause });
  }

  if (stored.includes("\0")) throw new Error("This file is not text, so saving it here would damage it.");

  const format: TextFormat = {
    hasByteOrderMark: stored.startsWith(BYTE_ORDER_MARK),
    lineEnd: stored.includes("\r\n") ? "\r\n" : "\n",
  };

  const text = stored.slice(format.hasByteOrderMark ? 1 : 0).replace(/\r\n?/g, "\n");
  if (encodeText(text, format) !== stored)
    throw new Error("This file has unusual or mixed line endings, which saving it here would change.");

  return { text, format };
}

/** Returns the text to store. */
export function encodeText(text: string, { hasByteOrderMark, lineEnd }: TextFormat): string {
  return (hasByteOrderMark ? BYTE_ORDER_MARK : "") + text.replaceAll("\n", lineEnd);
}
