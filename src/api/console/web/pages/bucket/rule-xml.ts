/**
 * Reads and changes one lifecycle, replication or notification rule. Changes are made in a copy of the rule's own XML,
 * so that the elements which a form does not show are kept.
 */
import { childrenOf, element, parseXml, textOf } from "../../api/xml.ts";
import { xmlOf } from "./documents.ts";

/** Returns the XML of a copy of the rule, after `change` has worked on it. */
export function changed(rule: Element, change: (copy: Element) => void): string {
  const copy = parseXml(xmlOf(rule));
  change(copy);
  return xmlOf(copy);
}

/** Sets the text at a path of child names, and creates the elements that are missing. */
export function setText(parent: Element, path: readonly string[], text: string): void {
  const child = (at: Element, name: string) => childrenOf(at, name)[0] ?? at.appendChild(parseXml(element(name, "")));
  path.reduce(child, parent).textContent = text;
}

/** Replaces all children with this name by the elements in `xmls`, at the place of the first. */
export function replaceChildren(parent: Element, name: string, xmls: readonly string[]): void {
  const old = childrenOf(parent, name);
  for (const xml of xmls) parent.insertBefore(parseXml(xml), old[0] ?? null);
  for (const child of old) child.remove();
}

/** Returns the prefix of a lifecycle or replication rule. `mc` writes empty Prefix elements beside the real one. */
export function prefixOf(rule: Element): string {
  return textOf(rule, "Prefix") || textOf(rule, "Filter", "And", "Prefix") || textOf(rule, "Filter", "Prefix");
}

/** Returns the conditions of a rule's filter other than the prefix, without the empty ones that some clients write. */
export function conditionsOf(rule: Element): Element[] {
  const filters = childrenOf(rule, "Filter");
  return [...filters, ...filters.flatMap((filter) => childrenOf(filter, "And"))]
    .flatMap(({ children }) => [...children])
    .filter(({ localName }) => localName !== "And" && localName !== "Prefix")
    .filter(isSet);
}

function isSet(condition: Element): boolean {
  const { localName, textContent, parentElement: parent } = condition;
  if (localName === "Tag") return textOf(condition, "Key") !== "";
  if (textContent !== "0") return textContent !== "";

  // "Larger than 0" spares empty files. The server ignores it only where it stands beside others without an And.
  const siblings = [...(parent?.children ?? [])].filter(
    (one) => !/^(?:And|Tag)$/.test(one.localName) || one.children.length > 0,
  );
  return localName === "ObjectSizeGreaterThan" && (parent?.localName === "And" || siblings.length === 1);
}

/** Returns the Filter element for a prefix and the XML of other conditions. */
export function filterXml(prefix: string, conditions: readonly string[]): string {
  const all = prefix === "" && conditions.length > 0 ? conditions : [element("Prefix", prefix), ...conditions];
  return element("Filter", all.length > 1 ? [element("And", all)] : all);
}

/** Sets the prefix of a replication rule, and keeps its other conditions. */
export function setPrefix(rule: Element, prefix: string): void {
  if (prefix === prefixOf(rule)) return;
  // A replication rule without a Filter has the first schema, whose defaults differ.
  if (childrenOf(rule, "Filter").length === 0) {
    setText(rule, ["Prefix"], prefix);
    return;
  }

  replaceChildren(rule, "Prefix", []);
  replaceChildren(rule, "Filter", [filterXml(prefix, conditionsOf(rule).map(xmlOf))]);
}

/** Returns the XML with one element on each line. The text of elements is not changed. */
export function indented(node: Element, margin = ""): string {
  if (node.children.length === 0) return margin + xmlOf(node);
  const lines = [...node.children].map((child) => indented(child, `${margin}  `));
  return [`${margin}<${node.localName}>`, ...lines, `${margin}</${node.localName}>`].join("\n");
}

/** Returns typed XML as it is sent, or null unless it is one element called `name`. */
export function typedRule(text: string, name: string): string | null {
  if (!isBalanced(text)) return null;

  try {
    const root = parseXml(text);
    return root.localName === name ? xmlOf(root) : null;
  } catch {
    return null;
  }
}

/** Finds the usual mistakes before the browser's parser does, whose error page violates the content security policy. */
function isBalanced(text: string): boolean {
  let rest = text.replace(/<!--.*?-->|&#?\w+;/gs, "").trim();
  const innermost = /<(\w+)[^<>]*\/>|<(\w+)(?: [^<>]*)?>[^<&]*<\/\2>/g;
  while (rest.search(innermost) >= 0) rest = rest.replace(innermost, ".");
  return rest === ".";
}
