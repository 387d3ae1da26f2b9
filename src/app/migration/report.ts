/** Tally counts what a pass over buckets found and did. Findings go to its listener at once, and are not kept. */

export interface Finding {
  /** A problem makes the command fail. A note does not. */
  readonly level: "problem" | "note";
  /** Such as `photos/a.jpg` or `user alice`. */
  readonly subject: string;
  readonly versionId?: string | undefined;
  readonly reason: string;
}

export interface TallyListener {
  found(finding: Finding): void;
  /** Reports that a count has changed. */
  progressed(tally: ImportTally): void;
}

const ZERO = {
  buckets: 0,
  /** Versions at the source that have been handled. The next four are among them. */
  versions: 0,
  equal: 0,
  copied: 0,
  /** Tags, retention or hold were copied. */
  updated: 0,
  /** Missing or older at the target, and left so on purpose. */
  skipped: 0,
  /** Versions at the target that the source does not have. */
  removed: 0,
  onlyAtTarget: 0,
  /** Content that was copied or compared. */
  bytes: 0,
  identities: 0,
  problems: 0,
};
export type ImportCounts = typeof ZERO;

export class ImportTally {
  readonly counts: ImportCounts = { ...ZERO };

  constructor(private readonly listener: TallyListener) {}

  add(name: keyof ImportCounts, amount = 1): void {
    this.counts[name] += amount;
    this.listener.progressed(this);
  }

  problem(subject: string, reason: string, versionId?: string): void {
    this.counts.problems++;
    this.listener.found({ level: "problem", subject, versionId, reason });
  }

  note(subject: string, reason: string, versionId?: string): void {
    this.listener.found({ level: "note", subject, versionId, reason });
  }
}
