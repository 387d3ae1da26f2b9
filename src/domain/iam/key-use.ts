/**
 * KeyUse tracks the day on which each service account was last presented, so that forgotten keys can be found. Requests
 * only add to a set in memory. `save` merges that set into one document that all nodes share, once per key and day.
 */
import { z } from "zod";
import { documentType, type SealedDocuments } from "#base/core/formats/document-type.ts";

const PATH = "config/sherd-history/key-use.json";
const DAY_MS = 86_400_000;
/** Days are counted from 1970, in UTC. */
const STORED = z.object({ sinceDay: z.number(), days: z.array(z.tuple([z.string(), z.number()])) });
/** @storedFormat */
export const DOCUMENT = documentType({ name: PATH, version: 1, schema: STORED, ifDamaged: "empty" });

export interface LastUses {
  /** The start of the day on which recording began. */
  readonly sinceMs: number;
  /** Returns the start of the last day on which a key was used, or null if no use is recorded. */
  of(accessKey: string): number | null;
}

export class KeyUse {
  /** The keys that were used since the last `save`. */
  private unsaved = new Set<string>();
  private saved = { day: -1, keys: new Set<string>() };

  constructor(
    private readonly documents: SealedDocuments,
    private readonly exists: (accessKey: string) => boolean,
  ) {}

  note(accessKey: string): void {
    this.unsaved.add(accessKey);
  }

  /**
   * Stores the uses since the last call as those of today, and drops deleted keys. Throws QuorumError if too few drives
   * respond.
   */
  async save(nowMs: number): Promise<void> {
    const day = Math.floor(nowMs / DAY_MS);
    if (day !== this.saved.day) this.saved = { day, keys: new Set() };

    const keys = this.unsaved.difference(this.saved.keys);
    this.unsaved = new Set();
    if (keys.size === 0) return;

    try {
      await DOCUMENT.at(this.documents, PATH).change((stored) => {
        const { sinceDay, days } = usesIn(stored, day);
        for (const key of keys) days.set(key, day);
        return { sinceDay, days: [...days].filter(([key]) => this.exists(key)) };
      });
    } catch (error) {
      for (const key of keys) if (this.exists(key)) this.unsaved.add(key);
      throw error;
    }

    for (const key of keys) this.saved.keys.add(key);
  }

  /**
   * Returns the stored uses, and those that this node has not saved yet. Throws QuorumError if too few drives respond.
   */
  async read(nowMs: number): Promise<LastUses> {
    const today = Math.floor(nowMs / DAY_MS);
    const { sinceDay, days } = usesIn(await DOCUMENT.at(this.documents, PATH).read(), today);
    for (const key of this.unsaved) days.set(key, today);
    return { sinceMs: sinceDay * DAY_MS, of: (key) => (days.has(key) ? (days.get(key) ?? 0) * DAY_MS : null) };
  }
}

/** Returns the recorded days of use. Without a document, recording begins today. */
function usesIn(stored: z.infer<typeof STORED> | null, today: number): { sinceDay: number; days: Map<string, number> } {
  return { sinceDay: stored?.sinceDay ?? today, days: new Map(stored?.days) };
}
