/** Validates the format.json files of a pool as startup would, without starting the server or writing anything. */
import { FormatError } from "#base/core/format-error.ts";
import { classifyFormats, type FormatReading, parseFormat } from "#store/storage/slot/format.ts";
import type { ReadOnlyFiles } from "./peek-document.ts";

export interface PoolAssessment {
  /** No drive has a format.json: a start would make a new deployment. */
  readonly isNew: boolean;
  readonly deploymentId: string | null;
  /** Why startup would refuse the pool; null = it would accept it. */
  readonly obstacle: string | null;
  /** One sentence for each drive that a start would not use as it is. */
  readonly notes: readonly string[];
}

/**
 * Assesses a pool by its drives' formats, without writing. `drives` are absolute paths in the order of the endpoints.
 */
export function peekFormats(files: ReadOnlyFiles, drives: readonly string[], setSize: number): PoolAssessment {
  const readings = drives.map((drive) => readingAt(files, drive));
  const verdict = classifyFormats(readings, setSize);
  if (verdict.kind === "fresh") return { isNew: true, deploymentId: null, obstacle: null, notes: [] };
  if (verdict.kind !== "ready") return { isNew: false, deploymentId: null, obstacle: verdict.reason, notes: [] };

  const notes = verdict.drives.flatMap((drive, i) => {
    if (drive.kind === "refused") return [`${drives[i]} is not used: ${drive.reason}`];
    if (drive.kind !== "heal") return [];
    return [`${drives[i]} has no format: it is rebuilt from the others if it is mounted and empty`];
  });
  return { isNew: false, deploymentId: verdict.reference.deploymentId, obstacle: null, notes };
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
