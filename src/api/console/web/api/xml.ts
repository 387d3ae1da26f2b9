/** Reads and writes the XML of the S3 API with the browser's own parser. */

interface TrustedTypes {
  createPolicy(name: string, rules: { createHTML(text: string): string }): { createHTML(text: string): string };
}

/** DOMParser requires trusted types. This policy stays private, and its documents are never inserted into the page. */
const policy = (globalThis as { trustedTypes?: TrustedTypes }).trustedTypes?.createPolicy("xml", {
  createHTML: (text) => text,
});

/** Returns the root element. Throws SyntaxError if the text is not XML. */
export function parseXml(text: string): Element {
  const source = text.trimStart(); // long operations send spaces to keep the connection open
  const document = new DOMParser().parseFromString(policy?.createHTML(source) ?? source, "application/xml");
  if (document.querySelector("parsererror") !== null) throw new SyntaxError("The response is not valid XML.");
  return document.documentElement;
}

/** Returns the direct children with this name. */
export function childrenOf(parent: Element | null | undefined, name: string): Element[] {
  const found: Element[] = [];
  for (let child = parent?.firstElementChild; child; child = child.nextElementSibling)
    if (child.localName === name) found.push(child);
  return found;
}

/** Returns the text at a path of child names, or "". */
export function textOf(parent: Element | undefined, ...path: string[]): string {
  return path.reduce((at: Element | undefined, name) => childrenOf(at, name)[0], parent)?.textContent ?? "";
}

/** Returns the texts of the direct children with this name. */
export function textsOf(parent: Element, name: string): string[] {
  return childrenOf(parent, name).map(({ textContent }) => textContent ?? "");
}

/** Returns the text of the first descendant with this name, or "". */
export function findText(node: Element | null, name: string): string {
  return node?.getElementsByTagName(name)[0]?.textContent ?? "";
}

/** Returns the XML of an element. A string or number is escaped; an array holds the XML of the children. */
export function element(name: string, content: string | number | boolean | readonly string[]): string {
  const inner = typeof content === "object" ? content.join("") : escapeXml(String(content));
  return `<${name}>${inner}</${name}>`;
}

function escapeXml(text: string): string {
  return text.replace(/[&<>\r\n\t]/g, (sign) => `&#${sign.charCodeAt(0)};`);
}
