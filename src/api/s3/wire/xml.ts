/**
 * Parses and builds XML documents of requests and responses. Elements to build are nested arrays of [name, text or
 * children]. Text is escaped, and characters that XML 1.0 does not allow become references. Throws WireError.
 */
import { FormatError } from "#base/core/format-error.ts";
import {
  allChildren,
  type XmlElement as Element,
  firstChild,
  parseLongXmlDocument,
  parseXmlDocument,
  textOf,
  writeElement,
  type XmlContent,
} from "#base/core/formats/xml.ts";
import { WireError } from "./wire-error.ts";

const S3_NAMESPACE = "http://s3.amazonaws.com/doc/2006-03-01/";
export const XML_DECLARATION = '<?xml version="1.0" encoding="UTF-8"?>\n';
const PIECE_CHARACTERS = 32 * 1024;

export type XmlNode = XmlContent;

export function xmlDocument(
  root: string,
  children: readonly (XmlNode | null)[],
  namespace: string | null = S3_NAMESPACE,
): string {
  const attribute = namespace === null ? "" : ` xmlns="${namespace}"`;
  return `${XML_DECLARATION}<${root}${attribute}>${children.map(writeElement).join("")}</${root}>`;
}

/**
 * Builds a document like `xmlDocument`, with elements that are already XML between `before` and `after`. Long lists use
 * it because it is faster.
 */
export function xmlListing(
  root: string,
  before: readonly (XmlNode | null)[],
  elements: string,
  after: readonly (XmlNode | null)[],
): string {
  const head = before.map(writeElement).join("");
  const tail = after.map(writeElement).join("");
  return `${XML_DECLARATION}<${root} xmlns="${S3_NAMESPACE}">${head}${elements}${tail}</${root}>`;
}

/** Builds a document like `xmlDocument`, without its declaration. A piece is built only when it is asked for. */
export function* xmlInPieces(root: string, children: readonly (XmlNode | null)[]): Generator<string> {
  let piece = `<${root} xmlns="${S3_NAMESPACE}">`;
  for (const node of children) {
    piece += writeElement(node);
    if (piece.length < PIECE_CHARACTERS) continue;

    yield piece;
    piece = "";
  }
  yield `${piece}</${root}>`;
}

/** Parses a short document whose root has this name. Throws a WireError if the document is malformed. */
export function parseXml(bytes: Uint8Array, root: string): XmlElement {
  try {
    return parseXmlDocument(bytes, root);
  } catch (cause) {
    throw wireErrorOf(cause);
  }
}

/**
 * Parses a document of any length whose root has this name. Calls `pause` between its pieces. Throws a WireError if the
 * document is malformed.
 */
export async function parseLongXml(bytes: Uint8Array, root: string, pause: () => Promise<void>): Promise<XmlElement> {
  try {
    return await parseLongXmlDocument(bytes, root, pause);
  } catch (cause) {
    throw wireErrorOf(cause);
  }
}

function wireErrorOf(cause: unknown): unknown {
  return cause instanceof FormatError ? new WireError("MalformedXML", cause.message, {}, { cause }) : cause;
}

/** The element type and functions under the names that handlers use. */
export type XmlElement = Element;
export const child = firstChild;
export const childText = textOf;
export const childrenOf = allChildren;
