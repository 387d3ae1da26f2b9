/** What a drive holds, in the terms of a script: short ids, numbers for contents, and a text for traces. */
import { type KeyState, PRECOMMITTED, type Stamp, UNKNOWN_BASIS } from "#store/storage/drive/drive.ts";
import { later } from "#store/storage/drive/key-memory.ts";
import { changedAt } from "#store/storage/xl-meta/version-stamp.ts";
import { versionsIn } from "#store/storage/xl-meta/xl-meta.ts";
import { decodedVersion, type XlVersion } from "#store/storage/xl-meta/xl-meta-container.ts";
import { NOTHING, type Seen } from "../../sim/cluster/key-history.ts";

/** One drive's copy of a version. */
export interface Copy extends Seen {
  /** "null", or "v" and a number. */
  readonly id: string;
  readonly written: Stamp;
  /** Of the last change of its metadata; `written` if there was none. */
  readonly changed: Stamp;
}

const UUID_START = "00000000-0000-4000-8000-";

export function versionIdOf(id: string): string {
  return id === "null" ? id : UUID_START + id.slice(1).padStart(12, "0");
}

function shortIdOf(versionId: string): string {
  return versionId === "null" ? versionId : `v${Number(versionId.slice(UUID_START.length))}`;
}

export function seenIn(metaUsr: ReadonlyMap<string, string>): Seen {
  const numberAt = (name: string): number => Number(metaUsr.get(name) ?? 0);
  return { content: numberAt("content"), tag: numberAt("tag"), note: numberAt("note") };
}

function copyOf(version: XlVersion): Copy {
  const { versionId, writeStamp } = version.header;
  const body = decodedVersion(version);
  const { content, tag, note } = body.type === 1 ? seenIn(body.metaUsr) : NOTHING;
  const changed = later(changedAt(version), writeStamp);
  return { id: shortIdOf(versionId), content, tag, note, written: writeStamp, changed };
}

interface Decoded {
  /** Newest first. */
  readonly copies: readonly Copy[];
  /** Equal for files with equal versions. */
  readonly text: string;
}

const EMPTY: Decoded = { copies: [], text: "{}" };
const DECODED = new WeakMap<Uint8Array, Decoded>();

export function decode(meta: Uint8Array | null): Decoded {
  if (meta === null) return EMPTY;

  let decoded = DECODED.get(meta);
  if (decoded === undefined) {
    const copies = (versionsIn(meta)?.versions ?? []).map(copyOf);
    decoded = { copies, text: `{${copies.map(describeCopy).join(" ")}}` };
    DECODED.set(meta, decoded);
  }
  return decoded;
}

function describeCopy({ id, content, written, tag, note, changed }: Copy): string {
  const patch = changed === written && tag + note === 0 ? "" : `/${tag}/${note}@${changed}`;
  return `${id}=${content}@${written}${patch}`;
}

/** All but the promise. README.md explains the form. */
export function describeState({ stamp, meta, prev, fastQuorum, basis, isRebuilding }: KeyState): string {
  const now = `${isRebuilding === true ? "new " : ""}${stamp}${decode(meta).text}`;
  if (prev === null) return now;

  const terms = fastQuorum === PRECOMMITTED ? "precommitted" : fastQuorum || "";
  const origin = basis === UNKNOWN_BASIS ? " forwarded" : "";
  return `${now}?${terms}${origin} was ${prev.stamp}${decode(prev.meta).text}`;
}
