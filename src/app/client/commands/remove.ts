/** The command `rm`. */
import { UsageError } from "#app/config/usage-error.ts";
import { forEachLimit, mapLimit } from "#base/core/map-limit.ts";
import { isRefusal } from "#base/remote/errors.ts";
import type { ListScope } from "#base/remote/list-page.ts";
import { type Call, ClientError, type Fields } from "../call.ts";
import { unless } from "../connection.ts";
import { type Entry, eachBucket, hasKeys, pagesOf, uploadsAt } from "../listing.ts";
import { folderPrefix, nameOf, type RemotePath, remotePlaceOf } from "../places.ts";
import { headOf } from "./list.ts";

const BATCH_ENTRIES = 256;
const REMOVALS_AT_ONCE = 16;

type Removal = Pick<Entry, "key" | "versionId">;
type Report = (line: string, fields: Fields) => Promise<void>;

export async function remove(call: Call): Promise<void> {
  const isMany = call.has("recursive") || call.has("versions");
  if (isMany && !call.has("force")) throw new UsageError("--recursive and --versions need --force");
  if (isMany && call.text("version-id") !== undefined) throw new UsageError("--version-id is for one version");
  if (call.text("version-id") === "") throw new UsageError("--version-id is empty");
  if (call.has("incomplete") && (call.has("versions") || call.text("version-id") !== undefined)) {
    throw new UsageError("--incomplete excludes --versions and --version-id");
  }

  await call.forEachOperand(async (operand) => {
    const named = remotePlaceOf(call, operand);
    if (named.key === "" && !call.has("recursive")) throw new UsageError("name an object, or give --recursive");
    if (named.bucket === "" && !call.has("dangerous")) throw new UsageError("emptying all buckets needs --dangerous");

    for (const place of await eachBucket(named)) {
      if (call.has("incomplete")) await abortUploads(call, place);
      else if (isMany) await removeListed(call, place);
      else await removeObject(call, place);
    }
  });
}

/** Aborts the unfinished uploads of exactly this key, and with --recursive the uploads in the folder of this name. */
async function abortUploads(call: Call, place: RemotePath): Promise<void> {
  const isRecursive = call.has("recursive");
  const isOfAge = call.ageFilter();
  let isFound = false;

  await forEachLimit(uploadsAt(place), REMOVALS_AT_ONCE, async (upload) => {
    const isMeant = upload.key === place.key || (isRecursive && upload.key.startsWith(folderPrefix(place.key)));
    isFound ||= isMeant;
    if (!isMeant || !isOfAge(upload)) return;

    const object = { ...place, key: upload.key };
    await call.attempt(nameOf(object), () => abortUpload(call, object, upload.uploadId));
  });

  if (!isFound && !isRecursive) throw new ClientError("this key has no unfinished upload; a folder needs --recursive");
}

async function abortUpload(call: Call, place: RemotePath, uploadId: string): Promise<void> {
  // Without an id, a server could take the request for a delete of the object.
  if (uploadId === "") throw new ClientError("the server has listed an upload without an id");

  const { server, bucket, key } = place;
  const dryRun = call.has("dry-run");
  if (!dryRun) await unless("NoSuchUpload", server.call({ method: "DELETE", bucket, key, query: { uploadId } }));

  const line = `${dryRun ? "Would remove" : "Removed"} an unfinished upload of \`${nameOf(place)}\`.`;
  await call.say(line, { key: nameOf(place), deleteMarker: false, versionID: "", modTime: null, dryRun });
}

async function removeObject(call: Call, place: RemotePath): Promise<void> {
  const versionId = call.text("version-id");
  const hasAge = (call.text("older-than") ?? call.text("newer-than")) !== undefined;

  // A delete marker has no head, and can be removed all the same.
  try {
    if (versionId === undefined || hasAge) {
      const object = await headOf({ ...place, versionId });
      if (object === null) throw new ClientError("the object does not exist; a folder needs --recursive");
      if (!call.ageFilter()(object)) return;
    }
  } catch (error) {
    // Nor has an object with SSE-C, for a caller without its key.
    if (hasAge || !isRefusal(error, 400)) throw error;
  }

  const removal = versionId === undefined ? { key: place.key } : { key: place.key, versionId };
  await removeAll(call, place, [removal], (line, fields) => call.say(line, fields));
}

async function removeListed(call: Call, place: RemotePath): Promise<void> {
  const scope = call.has("versions") ? "versions" : "current";
  const isOfAge = call.ageFilter();
  let isFound = false;

  async function* chosen(): AsyncGenerator<Entry> {
    for await (const entry of entriesToRemove(place, scope, call.has("recursive"))) {
      isFound = true;
      if (isOfAge(entry)) yield entry;
    }
  }
  await removeAll(call, place, chosen(), (line, fields) => call.say(line, fields));

  // `mc` would remove logs-old/ for `logs`. A script that means that must not seem to have worked.
  if (!isFound && place.key !== folderPrefix(place.key) && (await hasKeys(place, place.key, scope))) {
    throw new ClientError("no object or folder has this name; keys that only begin with it are not removed");
  }
}

/** Yields the object of exactly this key, and what is in the folder of this name. Only "versions" have ids. */
export async function* entriesToRemove(
  place: RemotePath,
  scope: ListScope,
  isRecursive: boolean,
): AsyncGenerator<Entry> {
  const folder = folderPrefix(place.key);

  for await (const { entries } of pagesOf(place, { scope, prefix: place.key })) {
    for (const entry of entries) {
      const { key, size, modTimeMs } = entry;
      const isMeant = key === place.key || (isRecursive && key.startsWith(folder));
      if (isMeant) yield scope === "versions" ? entry : { key, size, modTimeMs };
    }
  }
}

/** Removes keys or versions of the place's bucket. One that fails is reported, and does not stop the others. */
export async function removeAll(
  call: Call,
  place: RemotePath,
  removals: AsyncIterable<Removal> | Iterable<Removal>,
  report: Report | null,
): Promise<void> {
  const batch: Removal[] = [];
  const flush = async (): Promise<void> => {
    await mapLimit(batch.splice(0), REMOVALS_AT_ONCE, (removal) => {
      const object = { ...place, key: removal.key };
      return call.attempt(nameOf(object), () => removeOne(call, object, removal, report));
    });
  };

  // The latest entry stays until the next has come: a listing of versions continues from it.
  for await (const removal of removals) {
    if (batch.length === BATCH_ENTRIES) await flush();
    batch.push(removal);
  }
  await flush();
}

async function removeOne(call: Call, place: RemotePath, { versionId }: Removal, report: Report | null): Promise<void> {
  const { server, bucket, key } = place;
  const dryRun = call.has("dry-run");
  const response = dryRun ? null : await server.call({ method: "DELETE", bucket, key, query: { versionId } });

  const deleteMarker = response?.headers.get("x-amz-delete-marker") === "true";
  const versionID = versionId ?? response?.headers.get("x-amz-version-id") ?? "";
  const verb = deleteMarker && versionId === undefined ? "Created delete marker" : "Removed";
  const version = versionID === "" ? "" : ` (versionId=${versionID})`;

  const line = `${dryRun ? "Would remove" : verb} \`${nameOf(place)}\`${version}.`;
  await report?.(line, { key: nameOf(place), deleteMarker, versionID, modTime: null, dryRun });
}
