/** The counters of a rebuild, and its lines in the log. */
import type { Log } from "#base/observe/log.ts";
import type { Clock } from "#base/sys/clock.ts";

const LOG_EVERY_MS = 10_000;

export class HealProgress {
  /** Numbers of keys that were examined, healed and failed, of keys with a lost version, and bytes written. */
  keys = 0;
  healed = 0;
  failed = 0;
  lost = 0;
  bytes = 0;
  /** Buckets that were made on a drive that lacked them. */
  bucketsMade = 0;
  /** The key examined last. */
  bucket = "";
  key = "";
}

/** Writes the log lines of a rebuild: its start, its progress every 10 s, and its end. */
export class RebuildLog {
  private readonly startedMs: number;
  private loggedMs: number;

  /** Logs the start of a rebuild. `fields` are added to every line. */
  constructor(
    private readonly log: Log,
    private readonly clock: Clock,
    private readonly fields: Readonly<Record<string, string | number>>,
  ) {
    this.startedMs = clock.elapsedMs();
    this.loggedMs = this.startedMs;
    log.info("rebuild started", fields);
  }

  progress(progress: HealProgress): void {
    if (this.clock.elapsedMs() - this.loggedMs < LOG_EVERY_MS) return;
    this.loggedMs = this.clock.elapsedMs();
    this.log.info("rebuild progress", { ...this.fields, ...progress, seconds: this.seconds });
  }

  end({ keys, healed, failed, lost, bytes, bucketsMade }: HealProgress): void {
    const facts = { ...this.fields, keys, healed, failed, lost, bytes, bucketsMade, seconds: this.seconds };
    if (failed === 0) this.log.info("rebuild finished", facts);
    else this.log.warn("rebuild finished, some keys failed", facts);
  }

  private get seconds(): number {
    return Math.round((this.clock.elapsedMs() - this.startedMs) / 1000);
  }
}
