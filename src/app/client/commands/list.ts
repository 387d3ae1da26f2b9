/** The commands `ls` and `stat`. */
import { basename } from "node:path";
import { bytesText } from "#base/core/formats/bytes-text.ts";
import { entriesIn, statOf } from "#base/sys/user-files.ts";
import { type Call, ClientError } from "../call.ts";
import {
  bucketsOf,
  type Entry,
  eachBucket,
  hasKeys,
  isFolder,
  pagesOf,
  pastObject,
  plainEtag,
  uploadsAt,
  walk,
} from "../listing.ts";
import { asAsked, folderPrefix, type LocalPath, placeInBucket, placeOf, type RemotePath } from "../places.ts";

/** The headers that `stat` shows as metadata. */
const SHOWN_HEADER =
  /^(?:cache-control|expires|content-(?!length|security)|x-amz-(?:meta|object-lock|server-side|storage|tagging))/;

export async function list(call: Call): Promise<void> {
  if (call.operands.length === 0) await listPlace(call, ".");
  await call.forEachOperand((operand) => listPlace(call, operand));
}

async function listPlace(call: Call, operand: string): Promise<void> {
  const place = asAsked(call, placeOf(call, operand));
  if (call.has("incomplete") && (place.kind === "local" || place.atMs !== undefined || call.has("versions"))) {
    throw new ClientError("--incomplete needs an alias, and excludes --versions and --rewind");
  }

  // A name that is a folder means its content. Any other is the beginning of keys.
  const isNamedFolder =
    place.kind === "remote" &&
    place.key !== folderPrefix(place.key) &&
    (await hasEntries(call, place, `${place.key}/`));
  const listed = isNamedFolder ? { ...place, key: `${place.key}/` } : place;
  const entries = listed.kind === "local" ? localEntries(call, listed) : remoteEntries(call, listed);
  const url = listed.kind === "local" ? listed.path : urlOf(listed);

  let totalObjects = 0;
  let totalSize = 0;
  for await (const versions of byKey(entries)) {
    for (const [index, entry] of versions.entries()) {
      if (entry.problem !== undefined) {
        await call.leaveOut(entry.key, entry.problem);
        continue;
      }

      await show(call, entry, url, versions.length - index);
      totalObjects++;
      totalSize += entry.size;
    }
  }

  if (!call.has("summarize")) return;
  const lines = ["", `Total Size: ${bytesText(totalSize)}`, `Total Objects: ${totalObjects}`];
  await call.print(call.has("json") ? [JSON.stringify({ totalObjects, totalSize })] : lines);
}

async function hasEntries(call: Call, place: RemotePath, prefix: string): Promise<boolean> {
  if (!call.has("incomplete")) return await hasKeys(place, prefix, call.has("versions") ? "versions" : "current");

  const first = await uploadsAt({ ...place, key: prefix }).next();
  return first.done !== true;
}

function urlOf({ server, bucket, key }: RemotePath): string {
  return `${server.alias.url}/${folderPrefix(bucket)}${key}`;
}

async function* localEntries(call: Call, place: LocalPath): AsyncGenerator<Entry> {
  const found = await statOf(place.path);
  if (found === null) throw new ClientError("there is no such alias, file or folder");

  if (!found.isDirectory()) yield { key: basename(place.path), size: found.size, modTimeMs: found.mtimeMs };
  else yield* call.has("recursive") ? walk(place, "follow") : await entriesIn(place.path, "follow");
}

/** Yields the entries to list from a server. Keys are relative to the last slash of the place. */
async function* remoteEntries(call: Call, named: RemotePath): AsyncGenerator<Entry> {
  const isRecursive = call.has("recursive");
  if (named.bucket === "" && !isRecursive) {
    return yield* (await bucketsOf(named.server)).map((bucket) => ({ ...bucket, key: `${bucket.key}/` }));
  }

  const scope = call.has("versions") ? "versions" : "current";
  const request = { scope, prefix: named.key, delimiter: isRecursive ? undefined : "/" } as const;
  const modTimeMs = call.shell.clock.nowMs();

  for (const place of await eachBucket(named)) {
    const above = named.bucket === "" ? `${place.bucket}/` : "";
    const relative = (key: string): string => above + (key.slice(named.key.lastIndexOf("/") + 1) || "/");

    if (call.has("incomplete")) {
      for await (const upload of uploadsAt(place, request.delimiter)) yield { ...upload, key: relative(upload.key) };
      continue;
    }

    for await (const { entries, folders } of pagesOf(place, request)) {
      for (const entry of entries) yield { ...entry, key: relative(entry.key), size: entry.size || 0 };
      for (const folder of folders) yield { key: relative(folder), size: 0, modTimeMs };
    }
  }
}

/** Groups the versions of each key. Versions are numbered from the oldest, which comes last. */
async function* byKey(entries: AsyncIterable<Entry>): AsyncGenerator<Entry[]> {
  const versions: Entry[] = [];
  for await (const entry of entries) {
    if (versions.length > 0 && versions[0]?.key !== entry.key) yield versions.splice(0);
    versions.push(entry);
  }
  yield versions;
}

async function show(call: Call, entry: Entry, url: string, versionOrdinal: number): Promise<void> {
  const { key, size, modTimeMs, isMarker, storageClass } = entry;
  const versionId = call.has("versions") || call.text("rewind") ? entry.versionId : undefined;

  const version = versionId && `${versionId} v${versionOrdinal} ${isMarker === true ? "DEL" : "PUT"}`;
  const columns = [`[${timeText(modTimeMs)}]`, sizeText(size).padStart(6), storageClass, version, key];
  await call.say(columns.filter(Boolean).join(" "), {
    type: key.endsWith("/") ? "folder" : "file",
    lastModified: new Date(modTimeMs),
    size,
    key,
    etag: plainEtag(entry.etag),
    url,
    versionId,
    versionOrdinal,
    isDeleteMarker: isMarker || undefined,
    storageClass,
  });
}

/** Formats a size as one word, such as `1.5KiB` or `67MiB`, because scripts count the columns. */
export function sizeText(bytes: number): string {
  const [number = "", unit] = bytesText(bytes).split(" ");
  return `${Number(number) < 10 ? number : Math.round(Number(number))}${unit}`;
}

function timeText(ms: number): string {
  return `${new Date(ms || 0).toISOString().slice(0, 19).replace("T", " ")} UTC`;
}

export interface ObjectHead extends Pick<Entry, "key" | "size" | "modTimeMs"> {
  /** Undefined if the current version was asked for. */
  readonly versionId: string | undefined;
  readonly headers: ReadonlyMap<string, string>;
}

/** Fetches the size, time and headers of an object, or returns null if there is no such object. */
export async function headOf(place: RemotePath): Promise<ObjectHead | null> {
  const object = await pastObject(place);
  if (object === null) return null;

  const { server, bucket, key, versionId } = object;
  const { signal } = server.shell;
  const headers = await server.retry(() => server.bucket(bucket).head(key, { versionId, signal }));
  if (headers === null) return null;

  const modTimeMs = Date.parse(headers.get("last-modified") ?? "");
  return { key, versionId, size: Number(headers.get("content-length")), modTimeMs, headers };
}

export async function stat(call: Call): Promise<void> {
  await call.forEachOperand(async (operand) => {
    const place = asAsked(call, placeInBucket(call, operand));
    if (place.key === "") return await statBucket(call, place);

    const object = await headOf(place);
    if (object !== null) return await statObject(call, object);
    if (place.versionId !== undefined || !(await isFolder(place))) {
      throw new ClientError("the object does not exist");
    }

    const name = `${basename(place.key)}/`;
    const fields = { name, lastModified: new Date(call.shell.clock.nowMs()), size: 0, etag: "", type: "folder" };
    await call.say(labelled({ Name: name, Type: "folder" }), fields);
  });
}

async function statObject(call: Call, { key, size, modTimeMs, headers }: ObjectHead): Promise<void> {
  const name = basename(key);
  const etag = plainEtag(headers.get("etag"));
  const versionID = headers.get("x-amz-version-id");
  const replicationStatus = headers.get("x-amz-replication-status");
  const metadata = [...headers]
    .filter(([header]) => SHOWN_HEADER.test(header))
    .map(([header, value]) => [capitalized(header), Buffer.from(value, "latin1").toString()] as const);

  const facts = { Name: name, Date: timeText(modTimeMs), Size: bytesText(size), ETag: etag, VersionID: versionID };
  const lines = [
    ...labelled({ ...facts, Type: "file", "Replication Status": replicationStatus, Metadata: "" }),
    ...metadata.map(([header, value]) => `  ${header}: ${value}`),
  ];
  await call.say(lines, {
    name,
    lastModified: new Date(modTimeMs),
    size,
    etag,
    type: "file",
    metadata: Object.fromEntries(metadata),
    versionID,
    replicationStatus,
  });
}

/** Prints a bucket's name and location, which every user of the bucket may see. */
async function statBucket(call: Call, { server, bucket }: RemotePath): Promise<void> {
  const { headers } = await server.call({ method: "HEAD", bucket });
  const location = headers.get("x-amz-bucket-region") || "us-east-1";

  const lines = labelled({ Name: bucket, Type: "folder", Location: location });
  await call.say(lines, { name: `${bucket}/`, size: 0, type: "folder", location });
}

function capitalized(header: string): string {
  return header.replace(/(?<=^|-)[a-z]/g, (letter) => letter.toUpperCase());
}

function labelled(facts: Readonly<Record<string, string | undefined>>): string[] {
  const known = Object.entries(facts).filter(([, value]) => value !== undefined);
  return known.map(([label, value]) => `${label.padEnd(10)}: ${value}`.trimEnd());
}
