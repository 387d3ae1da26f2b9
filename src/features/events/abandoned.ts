/** Removes the journals of targets that are no longer configured. They are kept for a while, in case one returns. */
import { DOCUMENT as EVENT, parseEvent } from "./event.ts";
import { JOURNAL_FOLDER, type JournalStore } from "./journal.ts";

const KEPT_MS = 30 * 86_400_000;

/**
 * Removes the segments that are older than KEPT_MS from every folder that `isInUse` does not claim. Returns how many
 * events they had. Throws QuorumError.
 */
export async function removeAbandoned(
  store: JournalStore,
  isInUse: (folder: string) => boolean,
  nowMs: number,
  signal: AbortSignal,
): Promise<number> {
  const list = (folder: string): Promise<readonly string[]> => store.listDocuments(folder, () => true);

  let removed = 0;
  for (const target of await list(JOURNAL_FOLDER)) {
    const mustStay = (): boolean => signal.aborted || isInUse(target.slice(JOURNAL_FOLDER.length));
    if (mustStay()) continue;

    for (const node of await list(`${target}/`)) {
      for (const path of (await list(`${node}/`)).toSorted()) {
        const bytes = await store.readDocument(path);
        if (bytes === null) continue;

        const lines = Buffer.from(bytes).toString().split("\n");
        if (lines.some((line) => EVENT.isNewer(Buffer.from(line)))) continue;
        if (mustStay() || nowMs - (parseEvent(lines.at(-1) ?? "")?.timeMs ?? 0) < KEPT_MS) break;

        await store.changeDocument(path, (now) => (now !== null && Buffer.compare(now, bytes) === 0 ? null : now));
        removed += lines.length;
      }
    }
  }
  return removed;
}
