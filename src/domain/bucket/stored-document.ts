/** Writes a bucket's setting in its stored form: XML with S3's namespace and without a declaration. */
import { writeElement, type XmlContent } from "#base/core/formats/xml.ts";
import { malformed } from "./document-error.ts";

/** Characters that XML 1.0 cannot express, not even as references. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: the expression finds control characters
const UNWRITABLE = /[\u0000-\u0008\u000b\u000c\u000e-\u001f\ufffe\uffff]/;

/** Writes a document. Throws DocumentError if a text has characters that XML cannot express. */
export function storedDocument(root: string, children: readonly (XmlContent | null)[]): Uint8Array {
  if (!children.every(isWritable)) throw malformed("The document has a character that XML cannot write.");

  const inner = children.map(writeElement).join("");
  return new TextEncoder().encode(`<${root} xmlns="http://s3.amazonaws.com/doc/2006-03-01/">${inner}</${root}>`);
}

function isWritable(node: XmlContent | null): boolean {
  if (node === null) return true;
  const [, content] = node;
  return typeof content === "object" ? content.every(isWritable) : !UNWRITABLE.test(String(content));
}
