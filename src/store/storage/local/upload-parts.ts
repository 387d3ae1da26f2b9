/**
 * The upload attempts of each part in an upload's data directory (docs/internals/format.md §6.3). The newest has
 * MinIO's name, `part.N`, with its record `part.N.meta`. Older ones are kept as `sent.N.<time>`, because an attempt
 * that reached few drives must not destroy one that was acknowledged. A shard without its record does not exist.
 */

import { good } from "#base/core/fan-out.ts";
import { unlessMalformed } from "#base/core/format-error.ts";
import type { Pace } from "#base/core/pace.ts";
import { type Disk, Errno, Ignore, type Step, step } from "#base/sys/disk.ts";
import type { DriveOutcome, PartAttempts, PartNumbers } from "../drive/drive.ts";
import type { DriveFiles } from "../files/drive-files.ts";
import { decodePartMeta } from "../xl-meta/part-meta.ts";

const READS_AT_ONCE = 64;

/** When the part was sent, in ns since 1970. A record that cannot be read is older than all others. */
export function sentNs(record: Uint8Array): bigint {
  return unlessMalformed(() => decodePartMeta(record).modTime) ?? 0n;
}

/** The file name of an attempt that is not the current one. */
export function asideName(number: number, ns: bigint): string {
  return `sent.${number}.${ns}`;
}

interface Named {
  readonly name: string;
  readonly number: number;
  readonly isInPlace: boolean;
}

/** The attempts that have both a shard and a record. */
async function attemptsIn(files: DriveFiles, directory: string): Promise<DriveOutcome<Named[]>> {
  const entries = await files.readDirectory(directory);
  if (!entries.ok) return entries.error.code === "NotFound" ? good([]) : entries;

  const names = new Set(entries.value.map((e) => e.name));
  const found: Named[] = [];
  for (const name of names) {
    const [, kind, number] = /^(part|sent)\.(\d+)(?:\.\d+)?$/.exec(name) ?? [];
    if (kind === undefined || !names.has(`${name}.meta`)) continue;
    found.push({ name, number: Number(number), isInPlace: kind === "part" });
  }
  return good(found);
}

/** Reads the part records in an upload's data directory, by part number. A missing directory has no parts. */
export async function readParts(
  { files, pace }: { readonly files: DriveFiles; readonly pace: Pace },
  directory: string,
  only?: PartNumbers,
): Promise<DriveOutcome<ReadonlyMap<number, PartAttempts>>> {
  const found = await attemptsIn(files, directory);
  if (!found.ok) return found;
  const wanted = found.value
    .filter(({ number }) => only === undefined || (number >= only.first && number <= only.last))
    .sort((a, b) => a.number - b.number);

  const parts = new Map<number, { inPlace: Uint8Array | null; aside: Uint8Array[] }>();
  for (let at = 0; at < wanted.length; at += READS_AT_ONCE) {
    if (at > 0) await pace.pause(); // records in the page cache are read on this thread

    const group = wanted.slice(at, at + READS_AT_ONCE);
    const read = await Promise.all(group.map((one) => files.readSmall(`${directory}/${one.name}.meta`)));
    for (const [i, outcome] of read.entries()) {
      if (!outcome.ok) return outcome; // a record that cannot be read must not count as absent
      if (outcome.value === null) continue;

      const { number, isInPlace } = group[i] as Named;
      const part = parts.get(number) ?? { inPlace: null, aside: [] };
      parts.set(number, part);
      if (isInPlace) part.inPlace = outcome.value;
      else part.aside.push(outcome.value);
    }
  }
  return good(parts);
}

/**
 * Steps that hard-link the current attempt under its `sent.` name. On a file system without links the attempt is
 * dropped.
 */
export function keepAside(directory: string, number: number, ns: bigint): Step[] {
  const place = `${directory}/part.${number}`;
  const aside = `${directory}/${asideName(number, ns)}`;
  return [step.link(place, aside, Ignore.any), step.link(`${place}.meta`, `${aside}.meta`, Ignore.any)];
}

/** Durably makes the wanted attempt of each part the current one. Returns the errno: ENOENT if the drive lacks one. */
export async function placeAttempts(
  { files, disk, pace }: { readonly files: DriveFiles; readonly disk: Disk; readonly pace: Pace },
  directory: string,
  wanted: ReadonlyMap<number, bigint>,
): Promise<number> {
  const numbers = [...wanted.keys()];
  let hasMoved = false;
  for (let at = 0; at < numbers.length; at += READS_AT_ONCE) {
    if (at > 0) await pace.pause();

    const group = numbers.slice(at, at + READS_AT_ONCE);
    const read = await Promise.all(group.map((number) => files.readSmall(`${directory}/part.${number}.meta`)));
    for (const [i, outcome] of read.entries()) {
      const number = group[i] as number;
      const sent = wanted.get(number) as bigint;
      if (!outcome.ok) return Errno.EIO;
      if (outcome.value !== null && sentNs(outcome.value) === sent) continue;

      const place = `${directory}/part.${number}`;
      const aside = `${directory}/${asideName(number, sent)}`;
      const shard = files.newTmpPath();
      const record = files.newTmpPath();
      const steps = [
        step.link(aside, shard),
        step.link(`${aside}.meta`, record),
        ...(outcome.value === null ? [] : keepAside(directory, number, sentNs(outcome.value))),
        step.unlink(`${place}.meta`, Ignore.enoent),
        step.rename(shard, place),
        step.rename(record, `${place}.meta`),
      ];

      const { error } = await disk.run(steps, true);

      if (error !== 0) return error;
      hasMoved = true;
    }
  }

  return hasMoved ? await files.syncDirectories([directory]) : 0;
}
