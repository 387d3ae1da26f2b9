/**
 * Citations in comments and documents can be followed: each named document exists in the repository, with the named
 * section or heading, and so does each decision (`ADR 0008`). Sections of public documents (`RFC 9110 §13`) are not
 * checked. A guide for operators cites no decision.
 */
import { posix } from "node:path";
import type { Violation } from "./rules.ts";
import { commentsOf, lineAt, type SourceFile } from "./source-text.ts";

/** What can be cited of one document. */
interface Headings {
  /** Numbers of its numbered headings: "7.2". */
  readonly sections: ReadonlySet<string>;
  /** As links name headings: "72-bucket-settings". */
  readonly anchors: ReadonlySet<string>;
}

export interface Library {
  /** By path from the repository's root. */
  readonly documents: ReadonlyMap<string, Headings>;
  /** Numbers of the decisions in docs/internals/adr. */
  readonly decisions: ReadonlySet<string>;
}

const HEADING = /^#+ +(.+?) *$/gm;
const DOCUMENT = /(?<![\w./:-])[\w./-]+\.md\b/g;
const SECTION = /§ ?(\d+(?:\.\d+)*)/g;
/** What a section belongs to: the document before it, with other sections of the same in between. */
const SOURCE = /([\w./-]+\.md|RFC \d+|draft-[\w-]+)[`\s]*(?:§ ?[\d.]+[\s,]*(?:and|to)?\s*)*$/;
const DECISION = /\bADR \d{4}(?:(?:, | and | to )\d{4})*/g;
const GUIDE = /^docs\/(?!internals\/|README\.md)/;
const DECISION_IN_ANY_FORM = /\bADRs?\b|\badr\//g;
const LINK = /\]\(([\w./-]*)#([^)\s]+)\)/g;

export function libraryOf(documents: readonly SourceFile[]): Library {
  const decisions = documents.flatMap(({ path }) => /^docs\/internals\/adr\/(\d{4})-/.exec(path)?.[1] ?? []);
  return {
    documents: new Map(documents.map(({ path, text }) => [path, headingsOf(text)])),
    decisions: new Set(decisions),
  };
}

function headingsOf(text: string): Headings {
  const titles = [...text.matchAll(HEADING)].map((match) => match[1] as string);
  return {
    sections: new Set(titles.flatMap((title) => /^\d+(?:\.\d+)*(?= )/.exec(title)?.[0] ?? [])),
    anchors: new Set(titles.map(anchorOf)),
  };
}

/** As GitHub names a heading. */
function anchorOf(title: string): string {
  return title
    .toLowerCase()
    .replace(/[^\p{L}\p{N}\s_-]/gu, "")
    .replaceAll(" ", "-");
}

/** Line ends within a comment become blanks, so that a citation may continue in the next line; every offset is kept. */
function joinLines(text: string): string {
  return text.replace(/\n[ \t]*(?:\*(?!\/)|\/\/|#)?/g, (end) => " ".repeat(end.length));
}

export function checkCitations(file: SourceFile, library: Library): Violation[] {
  const isDocument = file.path.endsWith(".md");
  const isCode = /\.(?:tsx?|c|h|inc)$/.test(file.path);
  const text = joinLines(isCode ? commentsOf(file) : file.text);
  const found: Violation[] = [];
  const fail = (offset: number, message: string): void => {
    found.push({ rule: "citation", path: file.path, line: lineAt(file.text, offset), message });
  };
  const places = isDocument ? ["", posix.dirname(file.path), "docs", "docs/internals", "docs/reference"] : [""];
  const headings = (name: string): Headings | undefined =>
    places.map((place) => library.documents.get(posix.join(place, name))).find((found) => found !== undefined);

  for (const { 0: name, index } of text.matchAll(DOCUMENT))
    if (headings(name) === undefined) fail(index, `there is no document ${name}; name it from the repository's root`);
  for (const { 1: section = "", index } of text.matchAll(SECTION)) {
    const source = SOURCE.exec(text.slice(Math.max(0, index - 200), index))?.[1];
    if (source !== undefined && !source.endsWith(".md")) continue;
    if (source === undefined && !isDocument) fail(index, `§${section} of what? Write docs/<name>.md §${section}`);
    const cited = headings(source ?? file.path);
    if (cited !== undefined && !cited.sections.has(section)) fail(index, `${source ?? file.path} has no §${section}`);
  }
  for (const { 0: cited, index } of text.matchAll(DECISION))
    for (const number of cited.match(/\d{4}/g) ?? [])
      if (!library.decisions.has(number)) fail(index, `there is no ADR ${number}`);
  if (GUIDE.test(file.path))
    for (const { index } of text.matchAll(DECISION_IN_ANY_FORM))
      fail(index, "a guide cites no ADR; say what the operator needs to know");
  if (isDocument)
    for (const { 1: name = "", 2: anchor = "", index } of file.text.matchAll(LINK)) {
      const target = name === "" ? file.path : posix.join(posix.dirname(file.path), name);
      if (library.documents.get(target)?.anchors.has(anchor) === false)
        fail(index, `${name === "" ? file.path : name} has no heading #${anchor}`);
    }
  return found;
}
