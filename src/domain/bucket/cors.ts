/**
 * CORS rules of a bucket: parses the document, and finds the rule for a browser's request. Origins and headers may
 * contain one `*`, which stands for any text. Source: docs/reference/s3.md §4.19; AWS's rules.
 */
import { FormatError } from "#base/core/format-error.ts";
import { allChildren, parseXmlDocument, textOf, type XmlContent, type XmlElement } from "#base/core/formats/xml.ts";
import { DocumentError, malformed } from "./document-error.ts";
import { storedDocument } from "./stored-document.ts";

const RULES_MAX = 100;
const ID_MAX = 255;
export const CORS_METHODS = ["GET", "PUT", "POST", "DELETE", "HEAD"] as const;

export interface CorsRule {
  readonly id: string;
  readonly origins: readonly string[];
  readonly methods: readonly string[];
  /** Header names as they are in the document. They are compared without regard to case. */
  readonly headers: readonly string[];
  readonly exposed: readonly string[];
  /** Seconds, or null if the rule does not say. */
  readonly maxAge: number | null;
}

/** Parses a CORSConfiguration element. Throws DocumentError if it is invalid. */
export function parseCors(root: XmlElement): readonly CorsRule[] {
  const rules = allChildren(root, "CORSRule").map(ruleOf);
  if (rules.length === 0 || rules.length > RULES_MAX) throw malformed(`Between 1 and ${RULES_MAX} rules are needed.`);
  return rules;
}

/**
 * Parses the stored document. Returns null if there is none. One that is invalid here, which Silo may have stored, has
 * no rules: it allows no origin, and leaves the bucket usable.
 */
export function parseStoredCors(document: Uint8Array | undefined): readonly CorsRule[] | null {
  if (document === undefined) return null;

  try {
    return parseCors(parseXmlDocument(document, "CORSConfiguration"));
  } catch (error) {
    if (error instanceof DocumentError || error instanceof FormatError) return [];
    throw error;
  }
}

function ruleOf(element: XmlElement): CorsRule {
  const texts = (name: string): string[] => allChildren(element, name).map((e) => e.text.trim());
  const origins = texts("AllowedOrigin");
  const methods = texts("AllowedMethod");
  const headers = texts("AllowedHeader");
  const exposed = texts("ExposeHeader");
  if (origins.length === 0 || methods.length === 0) throw malformed("A rule needs an origin and a method.");

  const id = textOf(element, "ID") ?? "";
  if (id.length > ID_MAX) throw malformed(`An ID has at most ${ID_MAX} characters.`);

  for (const method of methods) {
    if (!(CORS_METHODS as readonly string[]).includes(method)) {
      throw invalid(`Found unsupported HTTP method in CORS config. Unsupported method is ${method}`);
    }
  }
  for (const header of headers) {
    if (!/^[A-Za-z0-9!#$%&'*+\-.^_`|~]+$/.test(header)) {
      throw invalid(`AllowedHeader "${header}" contains invalid character.`);
    }
  }
  for (const pattern of [...origins, ...headers]) {
    if (pattern !== "" && !isHeaderText(pattern)) throw invalid("An origin or header is invalid.");
    if (pattern.split("*").length > 2) throw invalid(`"${pattern}" can not have more than one wildcard.`);
  }
  for (const header of exposed) {
    if (!/^[A-Za-z0-9\-_.]+$/.test(header)) throw invalid(`ExposeHeader "${header}" contains invalid character.`);
  }

  const age = textOf(element, "MaxAgeSeconds");
  // AWS accepts negative numbers, too; browsers take them for 0.
  if (age !== undefined && !/^-?\d{1,9}$/.test(age)) throw malformed("MaxAgeSeconds is not a number.");
  return { id, origins, methods, headers, exposed, maxAge: age === undefined ? null : Number(age) };
}

function isHeaderText(text: string): boolean {
  return /^[\x21-\x7e]+$/.test(text);
}

function invalid(message: string): DocumentError {
  return new DocumentError("InvalidRequest", message);
}

/** Encodes CORS rules as the stored XML document. Throws DocumentError for a character that XML cannot hold. */
export function storedCors(rules: readonly CorsRule[]): Uint8Array {
  const all = (name: string, texts: readonly string[]): XmlContent[] => texts.map((text) => [name, text]);
  const nodes = rules.map(
    (rule): XmlContent => [
      "CORSRule",
      [
        rule.id === "" ? null : ["ID", rule.id],
        ...all("AllowedOrigin", rule.origins),
        ...all("AllowedMethod", rule.methods),
        ...all("AllowedHeader", rule.headers),
        ...all("ExposeHeader", rule.exposed),
        rule.maxAge === null ? null : ["MaxAgeSeconds", rule.maxAge],
      ],
    ],
  );
  return storedDocument("CORSConfiguration", nodes);
}

export interface CorsMatch {
  readonly rule: CorsRule;
  /** "*", or the origin of the request. */
  readonly allowOrigin: string;
}

/** Returns the first rule that allows the origin, the method and all headers (in lower case). Null if there is none. */
export function matchCors(
  rules: readonly CorsRule[],
  origin: string,
  method: string,
  headers: readonly string[],
): CorsMatch | null {
  for (const rule of rules) {
    const pattern = rule.origins.find((p) => matches(p, origin));
    if (pattern === undefined || !rule.methods.includes(method)) continue;

    const allowsHeaders = headers.every((header) => rule.headers.some((one) => matches(one.toLowerCase(), header)));
    if (allowsHeaders) return { rule, allowOrigin: pattern === "*" ? "*" : origin };
  }
  return null;
}

function matches(pattern: string, text: string): boolean {
  const star = pattern.indexOf("*");
  if (star < 0) return pattern === text;

  const before = pattern.slice(0, star);
  const after = pattern.slice(star + 1);
  return text.length >= before.length + after.length && text.startsWith(before) && text.endsWith(after);
}
