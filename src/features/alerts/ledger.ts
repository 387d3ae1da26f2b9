/**
 * AlertLedger holds, for each receiver, what it has been told and what still waits for it. Processes exchange their
 * copies, so it survives the loss of the leader without a quorum. A document keeps it over a restart of all nodes.
 */
import { z } from "zod";
import { OperatingError } from "#base/core/errors.ts";
import { type DocumentStore, documentType, NewerDocumentError } from "#base/core/formats/document-type.ts";
import { STORE_STATES } from "#base/observe/status/status-summary.ts";
import { ALERT } from "./alert.ts";
import { NOTHING_ANNOUNCED } from "./damper.ts";

const PATH = "config/sherd-alerts.json";

export const ENTRIES = z.array(
  z.object({
    /** The name of the receiver. */
    name: z.string(),
    announced: z.object({
      state: z.enum(STORE_STATES),
      recoveredMs: z.number(),
      relapses: z.number(),
      kinds: z.array(z.string()),
    }),
    /** Oldest first. */
    pending: z.array(ALERT),
    /** Why the last attempt failed. Null after one that succeeded. */
    failure: z.string().nullable(),
    /** When the receiver last accepted an alert, and when the entry last changed, in ms since 1970. Both only grow. */
    sentMs: z.number(),
    changedMs: z.number(),
  }),
);
export type LedgerEntry = z.infer<typeof ENTRIES>[number];

/** @storedFormat */
export const DOCUMENT = documentType({
  name: PATH,
  version: 1,
  schema: z.object({ entries: ENTRIES }),
  ifDamaged: "empty",
});

export class AlertLedger {
  private readonly entries = new Map<string, LedgerEntry>();
  private isRead = false;
  private isSaved = true;

  constructor(
    private readonly documents: DocumentStore,
    private readonly nowMs: () => number,
    /** Whether a receiver of this name may exist. */
    private readonly isKept: (name: string) => boolean,
  ) {}

  get all(): LedgerEntry[] {
    return [...this.entries.values()];
  }

  of(name: string): LedgerEntry {
    const empty = { name, announced: NOTHING_ANNOUNCED, pending: [], failure: null, sentMs: 0, changedMs: 0 };
    return this.entries.get(name) ?? empty;
  }

  update(name: string, change: Partial<LedgerEntry>): void {
    const entry = this.of(name);
    this.set({ ...entry, ...change, changedMs: Math.max(entry.changedMs + 1, this.nowMs()) });
  }

  /** Takes the entries that are newer than its own. */
  merge(entries: readonly LedgerEntry[]): void {
    for (const entry of entries) if (this.isKept(entry.name) && isNewer(entry, this.of(entry.name))) this.set(entry);
  }

  /**
   * Drops the entries of removed receivers. Otherwise a receiver that gets the name of an earlier one would get its
   * alerts.
   */
  forgetRemoved(): void {
    for (const name of this.entries.keys()) {
      if (this.isKept(name)) continue;
      this.entries.delete(name);
      this.isSaved = false;
    }
  }

  /** Merges the document, unless that has been done. If the drives fail, it does nothing and may be called again. */
  async read(): Promise<void> {
    if (this.isRead) return;

    try {
      const stored = await DOCUMENT.at(this.documents, PATH).read();
      this.merge(stored?.entries ?? []);
      this.isRead = true;
    } catch (error) {
      if (!(error instanceof OperatingError)) throw error;
      // Alerts are sent without a document of a newer release, and `save` reports it.
      this.isRead = error instanceof NewerDocumentError;
    }
  }

  /** Writes the document if something has changed. If the drives fail, it does nothing and may be called again. */
  async save(): Promise<void> {
    if (this.isSaved || !this.isRead) return;

    // Before the write, so that a change during it is saved next time.
    this.isSaved = true;
    try {
      await DOCUMENT.at(this.documents, PATH).change(() => ({ entries: this.all }));
    } catch (error) {
      this.isSaved = false;
      if (!(error instanceof OperatingError) || error instanceof NewerDocumentError) throw error;
    }
  }

  private set(entry: LedgerEntry): void {
    this.entries.set(entry.name, entry);
    this.isSaved = false;
  }
}

/**
 * Returns whether an entry supersedes the known entry. After a partition, the side that has reached the receiver last
 * wins, because its entry is what the receiver believes. Otherwise a node that was cut off would deliver its view, that
 * nothing can be read, when it is back.
 */
function isNewer(entry: LedgerEntry, known: LedgerEntry): boolean {
  return entry.sentMs === known.sentMs ? entry.changedMs > known.changedMs : entry.sentMs > known.sentMs;
}
