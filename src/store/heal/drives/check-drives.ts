/** The dry run of a heal: verifies every shard of every key, and changes nothing. */
import { messageOf } from "#base/core/message-of.ts";
import type { Log } from "#base/observe/log.ts";
import { inspectKey } from "#store/erasure/repair/inspect-key.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { isOnline } from "#store/erasure/set/quorum.ts";
import { type PassJob, runOnce } from "#store/jobs/job-run.ts";
import { walkKeys } from "#store/jobs/walk-keys.ts";
import type { ObjectPath } from "#store/storage/drive/drive.ts";
import { decodeKey } from "#store/storage/drive/key-path.ts";

const KEYS_AT_ONCE = 4;
const READ_AHEAD = 32;

export interface Checked {
  keys: number;
  /** Keys that a drive lacks or has damaged, and keys or sets that could not be checked. */
  damaged: number;
  unchecked: number;
  offlineDrives: number;
}

/** Logs each key that needs healing. `onKey` gets the number of keys so far. */
export async function checkDrives(
  sets: readonly ErasureSet[],
  { log, signal, onKey }: { readonly log: Log; readonly signal: AbortSignal; readonly onKey: (keys: number) => void },
): Promise<Checked> {
  const offlineDrives = sets.flatMap(({ drives }) => drives).filter((drive) => !isOnline(drive)).length;
  const checked: Checked = { keys: 0, damaged: 0, unchecked: 0, offlineDrives };

  const onFailure = ({ bucket, path }: ObjectPath, error: unknown): void => {
    checked.unchecked++;
    log.warn("key cannot be checked", { bucket, key: decodeKey(path), message: messageOf(error) });
  };

  const check = async (set: ErasureSet, key: ObjectPath): Promise<void> => {
    checked.keys++;
    onKey(checked.keys);

    const { lacking, dangling } = await inspectKey(set, key, { deep: true });
    const positions = new Set([...lacking, ...dangling.map(({ position }) => position)]);
    if (positions.size === 0) return;

    checked.damaged++;
    const drives = [...positions].map((position) => set.drives[position]?.endpoint).join(" ");
    log.warn("key needs healing", { bucket: key.bucket, key: decodeKey(key.path), drives });
  };

  const checkSet = async (set: ErasureSet): Promise<void> => {
    const job: PassJob = {
      set,
      concurrency: KEYS_AT_ONCE,
      entries: (pass) => walkKeys(set, pass, { buckets: false, readAhead: READ_AHEAD }),
      visit: ({ key }) => check(set, key),
    };
    await runOnce(job, { signal, onFailure }).catch((error: unknown) => onFailure({ bucket: "", path: "" }, error));
  };

  await Promise.all(sets.map(checkSet));
  return checked;
}
