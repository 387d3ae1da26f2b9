/**
 * The subdirectories of a directory, as the union of what a set's drives list. The three functions differ in which
 * drives must respond.
 */
import { compareKeys } from "../../core/key-order.ts";
import { QuorumError } from "../../core/quorum-error.ts";
import type { DirectoryEntry, DriveOutcome } from "../../storage/drive/drive.ts";
import type { ErasureSet } from "./erasure-set.ts";
import { listersOf, pollDrives, queryDrives } from "./query-drives.ts";
import { readQuorum } from "./quorum.ts";

type Listed = DriveOutcome<readonly DirectoryEntry[]>;

/**
 * For repairs: queries and waits for every drive, and returns the names in key order. Throws QuorumError if no drive
 * responds.
 */
export async function namesOnAll(set: ErasureSet, bucket: string, path: string): Promise<readonly string[]> {
  const outcomes = await set.each((drive) => drive.readDirectory(bucket, path));
  if (outcomes.every((outcome) => entriesIn(outcome) === null)) {
    const explanation = `no drive of set ${set.setIndex + 1} lists ${bucket}/${path}`;
    throw new QuorumError("ReadQuorum", explanation, { responses: 0 });
  }

  const responses = outcomes.flatMap((outcome) => entriesIn(outcome) ?? []);
  return [...directories(responses)].sort(compareKeys);
}

/** For listings: queries enough drives to see every committed key. Throws QuorumError if fewer respond. */
export async function namesOnQuorum(set: ErasureSet, bucket: string, path: string): Promise<ReadonlySet<string>> {
  const needed = readQuorum(set.size);
  const listed = await queryDrives(set, {
    needed: listersOf(set),
    ofAll: false,
    call: (drive) => drive.readDirectory(bucket, path),
    extract: entriesIn,
  });

  const responses = listed.length;
  if (responses < needed) {
    const explanation = `${responses} of ${needed} needed drives list ${bucket}/${path}`;
    throw new QuorumError("ReadQuorum", explanation, { responses, needed });
  }

  return directories(listed.flat());
}

/** For best-effort searches: the names on the drives that respond in time, however few. */
export async function namesInTime(set: ErasureSet, bucket: string, path: string): Promise<ReadonlySet<string>> {
  const listed: DirectoryEntry[] = [];
  await pollDrives(
    set,
    (drive) => drive.readDirectory(bucket, path),
    (_, outcome) => {
      listed.push(...(entriesIn(outcome) ?? []));
    },
  );
  return directories(listed);
}

/** The entries that a drive lists: none if it lacks the directory, null if it could not be read. */
function entriesIn(outcome: Listed): readonly DirectoryEntry[] | null {
  if (outcome.ok) return outcome.value;
  return outcome.error.code === "NotFound" ? [] : null;
}

function directories(entries: readonly DirectoryEntry[]): Set<string> {
  const names = new Set<string>();
  for (const { name, isDirectory } of entries) if (isDirectory) names.add(name);
  return names;
}
