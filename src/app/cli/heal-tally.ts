/** Sums up the results of `sherd heal`, on a running server or on stopped drives. Pure. */
import { counted } from "#base/core/formats/counted.ts";

/** One bucket, or one version of an object or of a setting. `before` and `after` have the state of each drive. */
export interface HealedItem {
  /** "bucket", "bucket-metadata" or "object". */
  readonly type: string;
  readonly bucket: string;
  readonly key: string;
  readonly versionId: string;
  /** Why it could not be checked or healed; "" = no error. */
  readonly detail: string;
  readonly before: readonly string[];
  readonly after: readonly string[];
}

/** "damaged": it can be read, but an online drive still lacks it. "failed": it has an error, or is unreadable. */
export type Outcome = "intact" | "healed" | "damaged" | "failed";

export class HealTally {
  /** Keys, and their versions, in the users' buckets. */
  objects = 0;
  versions = 0;
  /** Items of any type. */
  healed = 0;
  damaged = 0;
  failed = 0;
  /** Items that an offline drive should have. They may have one of the outcomes above too. */
  unchecked = 0;
  private lastName = "";
  private lastVersionId = "";

  add(item: HealedItem): Outcome {
    if (item.type === "object") {
      // The versions of a key arrive together. Keys that the caller may not list all have the same name, but no key
      // has the same version twice.
      const name = `${item.bucket}/${item.key}`;
      if (name !== this.lastName || item.versionId === this.lastVersionId) this.objects++;
      this.lastName = name;
      this.lastVersionId = item.versionId;
      this.versions++;
    }

    const outcome = outcomeOf(item);
    if (outcome !== "intact") this[outcome]++;
    if (item.after.includes("offline")) this.unchecked++;
    return outcome;
  }

  /** Whether every drive has everything that was checked. */
  get isComplete(): boolean {
    return this.damaged + this.failed + this.unchecked === 0;
  }

  get counts() {
    const { objects, versions, healed, damaged, failed, unchecked } = this;
    return { objects, versions, healed, damaged, failed, unchecked };
  }

  /** Returns, for example, "1,200 objects (1,300 versions) checked: 2 healed, 0 still damaged, 0 failed." */
  text(isDryRun: boolean): string {
    const number = (count: number): string => count.toLocaleString("en-US");
    const checked = `${counted(this.objects, "object")} (${counted(this.versions, "version")}) checked`;
    const damage = isDryRun
      ? `${number(this.damaged)} to heal`
      : `${number(this.healed)} healed, ${number(this.damaged)} still damaged`;

    const lines = [`${checked}: ${damage}, ${number(this.failed)} failed.`];
    if (this.unchecked > 0) lines.push("Some drives are offline, so their shards were not checked. Run sherd status.");
    if (isDryRun) lines.push("Nothing was changed.");
    return lines.join("\n");
  }
}

/** Whether a drive in this state is online and lacks an intact copy. */
export function isDamaged(state: string): boolean {
  return state !== "ok" && state !== "offline";
}

function outcomeOf({ detail, before, after }: HealedItem): Outcome {
  if (detail !== "") return "failed";
  if (after.some(isDamaged)) return "damaged";
  return after.some((state, i) => state === "ok" && isDamaged(before[i] ?? "ok")) ? "healed" : "intact";
}
