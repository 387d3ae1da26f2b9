/** Parses XML documents from clients and drives (`xml-reader.ts`), and writes XML. */
import { FormatError } from "../format-error.ts";
import { type XmlElement as Element, readXml, readXmlInPieces } from "./xml-reader.ts";

export type XmlElement = Element;

/** Parses a document and checks the name of its root. Throws FormatError. */
export function parseXmlDocument(bytes: Uint8Array, root: string): XmlElement {
  return named(readXml(utf8(bytes)), root);
}

/**
 * Parses a long document in pieces and awaits `pause` between them. Throws FormatError unless the document is
 * well-formed XML in UTF-8 with this root.
 */
export async function parseLongXmlDocument(
  bytes: Uint8Array,
  root: string,
  pause: () => Promise<void>,
): Promise<XmlElement> {
  return named(await readXmlInPieces(utf8(bytes), pause), root);
}

/**
 * Other names that SDKs give to a root element, and that AWS and MinIO accept. Examples are early releases of version 3
 * of the AWS SDK for JavaScript (aws/aws-sdk-js-v3#2139), and the Dart SDK (agilord/aws_client#413).
 */
const ROOT_OF_ALIAS: ReadonlyMap<string, string> = new Map([
  ["CompletedMultipartUpload", "CompleteMultipartUpload"],
  ["MultipartUpload", "CompleteMultipartUpload"],
]);

function named(found: XmlElement, root: string): XmlElement {
  const name = ROOT_OF_ALIAS.get(found.name) ?? found.name;
  if (name !== root) throw new FormatError(`The document's root must be ${root}.`);
  return found;
}

function utf8(bytes: Uint8Array): string {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    throw new FormatError("The document is not UTF-8.");
  }
}

/** Returns the first child element with this local name. */
export function firstChild(parent: XmlElement, name: string): XmlElement | undefined {
  return parent.children.find((c) => c.name === name);
}

/** Returns the trimmed text of the first child with this name, or undefined if there is no such child. */
export function textOf(parent: XmlElement, name: string): string | undefined {
  return firstChild(parent, name)?.text.trim();
}

/** Returns all child elements with this local name, in document order. */
export function allChildren(parent: XmlElement, name: string): XmlElement[] {
  return parent.children.filter((c) => c.name === name);
}

/** An element to be written: its name and its content. */
export type XmlContent = readonly [name: string, content: string | number | boolean | readonly (XmlContent | null)[]];

/** Serializes an element, escaping its text. Null serializes to "". */
export function writeElement(node: XmlContent | null): string {
  if (node === null) return "";

  const [name, content] = node;
  if (typeof content === "object") return `<${name}>${content.map(writeElement).join("")}</${name}>`;
  return `<${name}>${escapeXml(String(content))}</${name}>`;
}

/** Converts a parsed element back for writing. The text of an element without children keeps its spaces. */
export function contentOf(element: XmlElement): XmlContent {
  return [element.name, element.children.length > 0 ? element.children.map(contentOf) : element.text];
}

/**
 * Escapes text for an element's content. Characters that XML 1.0 cannot express become U+FFFD, as in MinIO's output.
 */
export function escapeXml(text: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what is escaped
  if (!/[&<>"'\u0000-\u001f\u007f\ud800-\udfff\ufffe\uffff]/.test(text)) return text;

  // biome-ignore lint/suspicious/noControlCharactersInRegex: as above
  return text.toWellFormed().replace(/[&<>"'\u0000-\u001f\u007f\ufffe\uffff]/g, (c) => {
    switch (c) {
      case "&":
        return "&amp;";
      case "<":
        return "&lt;";
      case ">":
        return "&gt;";
      case '"':
        return "&#34;";
      case "'":
        return "&#39;";
      case "\t":
      case "\n":
      case "\r":
      case "\u007f":
        return `&#x${c.charCodeAt(0).toString(16).toUpperCase()};`;
      default:
        return "\ufffd";
    }
  });
}
