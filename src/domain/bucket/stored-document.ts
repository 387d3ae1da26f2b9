/** Writes a bucket's setting in its stored form: XML with S3's namespace and without a declaration. */
import { writeElement, type XmlContent, type XmlElement } from "#base/core/formats/xml.ts";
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

/** Spaces in these elements are part of the value. */
const VERBATIM = ["Prefix", "Key", "Value"];
/** The elements that may be repeated, each with its parent. */
const REPEATABLE = ["ReplicationConfiguration/Rule", "Rule/Transition", "Rule/NoncurrentVersionTransition", "And/Tag"];

/**
 * Returns a client's rules in a form that means the same to MinIO, which would not take " Disabled " for "Disabled".
 * Throws DocumentError for a repeated element, of which sherd would read the first and MinIO the last.
 */
export function unambiguous(element: XmlElement): XmlElement {
  const seen = new Set<string>();
  for (const { name } of element.children) {
    if (seen.has(name) && !REPEATABLE.includes(`${element.name}/${name}`)) {
      throw malformed(`The element ${name.slice(0, 64)} is repeated.`);
    }
    seen.add(name);
  }

  const text = VERBATIM.includes(element.name) ? element.text : element.text.trim();
  return { ...element, text, children: element.children.map(unambiguous) };
}
