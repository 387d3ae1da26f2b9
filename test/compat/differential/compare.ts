/**
 * Compares two responses to the same request. A response is flattened into named fields: headers, paths of XML elements
 * and paths in JSON. Values that each server chooses for itself (ids, tokens, times) are compared by their role.
 */
import { createHash } from "node:crypto";
import { readXml, type XmlElement } from "#base/core/formats/xml-reader.ts";
import type { Answer } from "../../support/server.ts";

export interface Received extends Answer {
  /** The body of an admin response, decrypted and parsed. */
  readonly json?: unknown;
}

type Fields = Map<string, string[]>;

/** Headers that describe the connection or the length of what is compared anyway. */
const TRANSPORT = /^(?:date|connection|keep-alive|transfer-encoding|content-length)$/;
const EXPOSED = "access-control-expose-headers";
/** The Fetch standard's safelist of response headers, and the headers of CORS itself. */
const NEVER_HIDDEN =
  /^(?:cache-control|content-(?:language|length|type)|expires|last-modified|pragma|access-control-.*)$/;
/** Fields whose value is different in every response, or for every server. Only their presence is compared. */
const VOLATILE = /(?:x-amz-request-id|x-amz-id-2|RequestId|HostId|SecretAccessKey|SessionToken|AccessKeyId)$/;
/** Fields that hold an id of the server's choice, which later requests send back. */
const ID = /(?:version-id|VersionId|VersionIdMarker|UploadId|UploadIdMarker|ContinuationToken)$/;
/** Lists whose order has no meaning. */
const UNORDERED = /\/Tag\/|\[\]/;
const ISO_TIME = /\b20[2-9]\d-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z/g;
const HTTP_TIME = /\w{3}, \d\d \w{3} 20[2-9]\d \d\d:\d\d:\d\d GMT/g;

/** Pairs each id of sherd with the id that MinIO gave to the same thing. */
export class Ids {
  private readonly ofMinio = new Map<string, string>();

  /** Rewrites a part of a request, which has sherd's ids, for MinIO. */
  translated(text: string): string {
    let result = text;
    for (const [ours, theirs] of this.ofMinio)
      result = result.replace(new RegExp(`(?<=[=>])${RegExp.escape(encodeURIComponent(ours))}(?=$|[&<])`, "g"), () =>
        encodeURIComponent(theirs),
      );
    return result;
  }

  /** Whether two ids name the same thing. An id that is new is paired. A token is paired again each time. */
  match(ours: string, theirs: string, isToken: boolean): boolean {
    if ([ours, theirs].some((id) => id === "" || id === "null")) return false;
    const isNew = !this.ofMinio.has(ours) && !this.ofMinio.values().some((id) => id === theirs);
    if (isToken || isNew) this.ofMinio.set(ours, theirs);
    return this.ofMinio.get(ours) === theirs;
  }
}

/** Returns one line for each difference: `field: sherd's value | MinIO's value`. A missing value is "-". */
export function differences(method: string, ours: Received, theirs: Received, ids: Ids): string[] {
  const [status, other] = [statusOf(ours), statusOf(theirs)];
  const lines = status === other ? [] : [`status: ${status} | ${other}`];
  // Browsers take any success of a preflight request alike, and go on to its headers.
  const isPassedPreflight = method === "OPTIONS" && ours.status < 300 && theirs.status < 300;
  if (status !== other && !isPassedPreflight) return lines;

  const [left, right] = [fieldsOf(method, ours), fieldsOf(method, theirs)];
  for (const name of new Set([...left.keys(), ...right.keys()])) {
    const [a = [], b = []] = [left.get(name), right.get(name)];
    if (UNORDERED.test(name)) for (const values of [a, b]) values.sort();
    const isSame = (value: string, i: number): boolean =>
      value === b[i] || VOLATILE.test(name) || (ID.test(name) && ids.match(value, b[i] ?? "", name.endsWith("Token")));
    if (a.length !== b.length || !a.every(isSame)) lines.push(`${name}: ${shown(a)} | ${shown(b)}`);
  }
  return lines;
}

function statusOf({ status, code, json }: Received): string {
  const found = code ?? (json as { Code?: string } | null | undefined)?.Code;
  return status < 400 || found === undefined ? String(status) : `${status} ${found}`;
}

function shown(values: readonly string[]): string {
  return values.length === 0 ? "-" : values.map((value) => JSON.stringify(value)).join(",");
}

function fieldsOf(method: string, answer: Received): Fields {
  const fields: Fields = new Map();
  addHeaders(fields, method, answer);

  const { text, json = /^\{/.test(text) ? JSON.parse(text) : null } = answer;
  if (text.includes(":message-type")) addEvents(fields, answer.body);
  else if (typeof json === "string") add(fields, "text", json);
  else if (json !== null) addJson(fields, "json ", json);
  else if (text.startsWith("<")) addDocument(fields, readXml(text));
  else if (text !== "")
    add(fields, "body", text.length <= 40 ? text : createHash("md5").update(answer.body).digest("hex"));
  return fields;
}

/**
 * Adds the headers as `object header NAME` if the response serves an object, as `error header NAME` for an error or a
 * 304, and otherwise as `header NAME`. A known difference can then excuse a header for one kind of response only.
 */
function addHeaders(fields: Fields, method: string, { status, headers }: Received): void {
  const isObject = (method === "GET" || method === "HEAD") && status < 300 && headers.has("etag");
  let kind = status >= 400 || status === 304 ? "error header" : "header";
  if (isObject) kind = "object header";

  for (const [name, value] of headers) {
    const isSize = name === "content-length" && method === "HEAD" && isObject;
    if (isSize || !(TRANSPORT.test(name) || name === EXPOSED)) add(fields, `${kind} ${name}`, value);
  }

  if (method === "OPTIONS" || !headers.has("access-control-allow-origin")) return;
  for (const name of hiddenHeaders(headers)) add(fields, "hidden from pages", name);
}

/** Returns the headers that a page of another origin cannot read. The servers' lists are compared by this effect. */
function hiddenHeaders(headers: Received["headers"]): string[] {
  const exposed = (headers.get(EXPOSED) ?? "").toLowerCase().split(/\s*,\s*/);
  if (exposed.includes("*")) return [];
  return [...headers.keys()].filter((name) => !exposed.includes(name) && !NEVER_HIDDEN.test(name)).sort();
}

function add(fields: Fields, name: string, value: string): void {
  const plain = value
    .replace(ISO_TIME, "(time)")
    .replace(HTTP_TIME, "(time)")
    .replace(/127\.0\.0\.1:\d+/g, "(host)");
  fields.set(name, [...(fields.get(name) ?? []), plain]);
}

/** The root's name is a field of its own, so that the rest is compared even if it differs. */
function addDocument(fields: Fields, root: XmlElement): void {
  add(fields, "xml root", root.name);
  addXml(fields, "xml ", { ...root, name: root.name.replace(/^./, (first) => first.toUpperCase()) });
}

/** Adds the records and errors of an event stream of S3 Select. How they are divided into frames is left out. */
function addEvents(fields: Fields, stream: Buffer): void {
  let records = "";
  for (let at = 0; at < stream.length; at += stream.readUInt32BE(at)) {
    const payloadAt = at + 12 + stream.readUInt32BE(at + 4); // two lengths and a CRC come before the headers
    const headers = stream.toString("latin1", at + 12, payloadAt);
    if (headers.includes("Records")) records += stream.toString("utf8", payloadAt, at + stream.readUInt32BE(at) - 4);
    if (headers.includes(":error-code")) add(fields, "body error", "yes");
  }
  add(fields, "body", records);
}

function addXml(fields: Fields, above: string, { name, text, children }: XmlElement): void {
  if (children.length === 0) add(fields, above + name, text);
  for (const child of children) addXml(fields, `${above}${name}/`, child);
}

function addJson(fields: Fields, path: string, value: unknown): void {
  if (Array.isArray(value) && value.length > 0) for (const item of value) addJson(fields, `${path}[]`, item);
  else if (typeof value === "object" && value !== null && Object.keys(value).length > 0)
    for (const [key, item] of Object.entries(value)) addJson(fields, `${path}.${key}`, item);
  else add(fields, path, typeof value === "string" ? value : JSON.stringify(value));
}
