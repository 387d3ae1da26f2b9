/** Validates the format.json files of a pool as startup would, without starting the server or writing anything. */
import { FormatError } from "#base/core/format-error.ts";
import { rebuildFlagPath } from "#store/storage/repair/rebuild-flag.ts";
import { BRING_BACK } from "#store/storage/slot/empty-slot.ts";
import { classifyFormats, type FormatReading, parseFormat } from "#store/storage/slot/format.ts";
import { canRebuild } from "#store/storage/slot/use-drive.ts";
import type { ReadOnlyFiles } from "./peek-document.ts";

export interface PoolAssessment {
  /** No drive has a format.json: a start would make a new deployment. */
  readonly isNew: boolean;
  readonly deploymentId: string | null;
  /** Why startup would refuse the pool, or could not serve one of its sets; null = it would accept it. */
  readonly obstacle: string | null;
  /** One sentence for each drive that a start would not use as it is. */
  readonly notes: readonly string[];
}

/**
 * Assesses a pool by its drives' formats, without writing. `drives` are absolute paths in the order of the endpoints.
 * `acceptsLoss`: the start would have `--accept-loss`.
 */
export function peekFormats(
  files: ReadOnlyFiles,
  drives: readonly string[],
  setSize: number,
  acceptsLoss: boolean,
): PoolAssessment {
  const readings = drives.map((drive) => readingAt(files, drive));
  const verdict = classifyFormats(readings, setSize);
  if (verdict.kind === "fresh") return { isNew: true, deploymentId: null, obstacle: null, notes: [] };
  if (verdict.kind !== "ready") return { isNew: false, deploymentId: null, obstacle: verdict.reason, notes: [] };

  const isIntact = drives.map(
    (path, i) => verdict.drives[i]?.kind === "accepted" && files.read(rebuildFlagPath(path)) === null,
  );
  const isRebuildable = (position: number): boolean => {
    const first = position - (position % setSize);
    return canRebuild(isIntact.slice(first, first + setSize).filter(Boolean).length, setSize);
  };

  const notes: string[] = [];
  const unused: string[] = [];
  for (const [i, drive] of verdict.drives.entries()) {
    if (drive.kind === "refused") notes.push(`${drives[i]} is not used: ${drive.reason}`);
    if (drive.kind !== "heal") continue;

    const unformatted = `${drives[i]} has no format`;
    if (isRebuildable(i)) notes.push(`${unformatted}: it is rebuilt from the others if it is mounted and empty`);
    else if (acceptsLoss) notes.push(`${unformatted}: it is formatted, and the objects of its set may be lost`);
    else unused.push(`${unformatted}, and too few drives of its set are intact to rebuild it`);
  }

  const obstacle = unused.length === 0 ? null : `${unused.join("; ")}. ${BRING_BACK}`;
  return { isNew: false, deploymentId: verdict.reference.deploymentId, obstacle, notes };
}

/** Reads the format of the drive at an absolute path. */
export function readingAt(files: ReadOnlyFiles, drive: string): FormatReading {
  const bytes = files.read(`${drive}/.minio.sys/format.json`);
  if (bytes === null) return { kind: "unformatted" };

  try {
    return { kind: "format", format: parseFormat(bytes).format };
  } catch (error) {
    if (!(error instanceof FormatError)) throw error;
    return { kind: "corrupt", reason: error.message };
  }
}
