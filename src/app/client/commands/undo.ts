/**
 * The command `undo`. Unlike MinIO's `mc`, it never removes a version that has content: it reverts an upload by adding
 * a copy of the earlier version, or a delete marker.
 */
import { UsageError } from "#app/config/usage-error.ts";
import { assert } from "#base/core/assert.ts";
import { Glob } from "#base/core/formats/glob.ts";
import { allChildren, textOf } from "#base/core/formats/xml.ts";
import { forEachLimit } from "#base/core/map-limit.ts";
import { type Call, ClientError } from "../call.ts";
import { Copier, FILES_AT_ONCE } from "../copier.ts";
import type { Entry } from "../listing.ts";
import { nameOf, placeInBucket, type RemotePath } from "../places.ts";
import { entriesToRemove } from "./remove.ts";

/** The last changes of one key. */
interface History {
  /** The versions and delete markers to revert, newest first. */
  readonly changes: [Entry, ...Entry[]];
  /** What was current before these changes. Undefined if the key did not exist. */
  earlier?: Entry;
}

export async function undo(call: Call): Promise<void> {
  const isRecursive = call.has("recursive");
  const count = call.integer("last-changes") ?? 1;
  const action = call.text("action")?.toUpperCase();

  if (isRecursive && !call.has("force")) throw new UsageError("--recursive needs --force");
  if (count === 0) throw new UsageError("--last must be at least 1");
  if (action !== undefined && action !== "PUT" && action !== "DELETE")
    throw new UsageError("--action is PUT or DELETE");
  if (action !== undefined && count > 1) throw new UsageError("--action cannot be combined with --last above 1");

  const place = placeInBucket(call, call.operand(0));
  if (place.key === "" && !isRecursive) throw new UsageError("name an object, or give --recursive");

  const unversioned = await unversionedKeys(place);
  const histories = historiesOf(entriesToRemove(place, "versions", isRecursive), count);
  const copier = new Copier(call);
  let isFound = false;

  await forEachLimit(histories, FILES_AT_ONCE, async (history) => {
    const [{ key, isMarker }] = history.changes;
    if (action !== undefined && action !== (isMarker === true ? "DELETE" : "PUT")) return;
    isFound = true;

    const object = { ...place, key };
    await call.attempt(nameOf(object), async () => {
      if (unversioned.some((glob) => glob.matches(key))) throw new ClientError("this key is excluded from versioning");

      if (!call.has("dry-run")) await revert(copier, object, history);
      for (const change of history.changes) await report(call, place, change);
    });
  });

  if (!isFound) throw new ClientError(`${call.operand(0)} has no such change to undo`);
}

/**
 * Returns the patterns of the keys whose content a write or a delete would destroy. Throws if that is true of all keys.
 */
async function unversionedKeys({ server, bucket }: RemotePath): Promise<Glob[]> {
  const xml = await server.setting(bucket, "versioning", "VersioningConfiguration");
  if (textOf(xml, "Status") !== "Enabled") throw new ClientError("undo needs a bucket with versioning enabled");

  const patterns = allChildren(xml, "ExcludedPrefixes").map((excluded) => `${textOf(excluded, "Prefix") ?? ""}*`);
  if (textOf(xml, "ExcludeFolders") === "true") patterns.push("*/");
  return patterns.map((pattern) => Glob.of(pattern));
}

/** Yields a key only after the listing has passed the key, so that reverting it cannot affect later pages. */
async function* historiesOf(versions: AsyncIterable<Entry>, count: number): AsyncGenerator<History> {
  let history: History | undefined;

  for await (const version of versions) {
    if (history === undefined || history.changes[0].key !== version.key) {
      if (history !== undefined) yield history;
      history = { changes: [version] };
    } else if (history.changes.length < count) {
      history.changes.push(version);
    } else {
      history.earlier ??= version;
    }
  }

  if (history !== undefined) yield history;
}

async function revert(copier: Copier, object: RemotePath, { changes, earlier }: History): Promise<void> {
  const { server, bucket, key } = object;

  if (changes.every(({ isMarker }) => isMarker)) {
    for (const { versionId, isMarker } of changes) {
      assert(isMarker === true && versionId !== undefined, "undo removes only delete markers");
      await server.call({ method: "DELETE", bucket, key, query: { versionId } });
    }
  } else if (earlier !== undefined && earlier.isMarker !== true) {
    await copier.copyObject({ ...object, versionId: earlier.versionId }, object, earlier.size);
  } else if (changes[0].isMarker !== true) {
    await server.call({ method: "DELETE", bucket, key });
  }
}

async function report(call: Call, named: RemotePath, change: Entry): Promise<void> {
  const { versionId, isMarker } = change;
  const key = change.key.slice(named.key.lastIndexOf("/") + 1);
  const url = `${named.server.alias.url}/${named.bucket}/${change.key}`;

  const verb = call.has("dry-run") ? "Would revert" : "Reverted";
  const what =
    isMarker === true ? `the delete of \`${key}\`` : `the upload of \`${key}\`, which is kept as version ${versionId}`;
  await call.say(`${verb} ${what}.`, { url, key, versionId, isDeleteMarker: isMarker || undefined });
}
