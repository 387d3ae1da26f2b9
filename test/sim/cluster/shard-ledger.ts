/**
 * ShardLedger: which drives have accepted which version. It watches the drives themselves, so it checks the invariant
 * "spare shards at the acknowledgement" without trusting the coordinator's count.
 */
import { present } from "#base/core/assert.ts";
import type { Change, Drive, LocalAccess, ObjectPath } from "#store/storage/drive/drive.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { headerOf } from "#store/storage/xl-meta/xl-meta-header.ts";
import { decodeVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import type { Content } from "./key-history.ts";

/** One erasure coding of a content. */
interface Coding {
  readonly versionId: string;
  readonly content: Content;
  readonly dataShards: number;
  readonly drives: number;
  readonly pool: number;
  /** The ids of the drives. */
  readonly holders: Set<string>;
}

export class ShardLedger {
  /** Keys of which no client removes a version. A drive may drop one only after it was copied with a spare shard. */
  readonly kept = new Set<string>();
  /** The violations of that rule. */
  readonly problems: string[] = [];
  /** By key, and by the stamp of the put. */
  private readonly codings = new Map<string, Map<bigint, Coding>>();
  /** By key: the stamps of all changes but heals that any drive has accepted. */
  private readonly stamps = new Map<string, Set<bigint>>();

  constructor(private readonly poolOf: (endpoint: string) => number) {}

  /** Records from now on what the guard of a drive accepts. */
  watch(guard: Drive): void {
    const drive = guard as Drive & LocalAccess;
    const [commit, commitNow, rollForward] = [
      drive.commit.bind(drive),
      drive.commitNow.bind(drive),
      drive.rollForward.bind(drive),
    ];
    drive.commit = async (key, change, terms) => {
      const answer = await commit(key, change, terms);
      if (answer.ok && answer.value.accepted) this.note(drive, key, change, terms.stamp);
      return answer;
    };
    drive.commitNow = (key, change, terms, waiter) =>
      commitNow(key, change, terms, {
        onResponded: (answer) => {
          if (answer.ok && answer.value.accepted) this.note(drive, key, change, terms.stamp);
          waiter.onResponded(answer);
        },
      });
    drive.rollForward = async (key, fence, stamp, change) => {
      const answer = await rollForward(key, fence, stamp, change);
      if (answer.ok && answer.value) this.note(drive, key, change, stamp);
      return answer;
    };
  }

  private note(drive: Drive, { bucket, path }: ObjectPath, change: Change, stamp: bigint): void {
    if (bucket !== "bucket") return;
    if (change.kind === "delete-version") this.checkDrop(drive, path, [change.versionId]);
    if (change.kind === "delete-versions") this.checkDrop(drive, path, change.versionIds);
    if (change.kind !== "replace") this.stamps.set(path, new Set(this.stamps.get(path)).add(stamp));
    const healed = change.kind === "replace" ? XlMeta.decode(change.meta).versions : [];
    for (const { body } of change.kind === "put" ? [change] : healed) {
      const version = decodeVersion(body);
      if (version.type !== 1) continue;
      const { dataShards, parityShards, metaUsr } = version;
      const { writeStamp, versionId } = headerOf(version);
      const ofKey = this.codings.get(path) ?? new Map<bigint, Coding>();
      const coding = ofKey.get(writeStamp) ?? {
        versionId,
        content: Number(metaUsr.get("content")),
        dataShards,
        drives: dataShards + parityShards,
        pool: this.poolOf(drive.endpoint),
        holders: new Set(),
      };
      coding.holders.add(drive.id);
      this.codings.set(path, ofKey.set(writeStamp, coding));
    }
  }

  private checkDrop({ id, endpoint }: Drive, key: string, versionIds: readonly string[]): void {
    if (!this.kept.has(key)) return;

    const byAge = [...(this.codings.get(key) ?? [])].sort(([a], [b]) => Number(a - b)).map(([, coding]) => coding);
    for (const versionId of versionIds) {
      const codings = byAge.filter((coding) => coding.versionId === versionId);
      const own = codings.findLastIndex(({ holders }) => holders.has(id));
      const isSafe = ({ holders, dataShards, drives }: Coding): boolean =>
        holders.size >= dataShards + (drives < 4 ? 0 : 1);
      if (own < 0 || codings.slice(own + 1).some(isSafe)) continue;
      this.problems.push(`${endpoint} dropped ${key}?${versionId}, of which no later copy has a spare shard`);
    }
  }

  /** Called when a put is acknowledged. Returns what is wrong with its redundancy; null = nothing. */
  shortage(key: string, content: Content): string | null {
    const all = [...(this.codings.get(key) ?? [])].filter(([, coding]) => coding.content === content);
    // A mover may have begun its copy before the writer has heard of its quorum.
    const own = all.filter(([, { pool }]) => pool === all[0]?.[1].pool).sort(([a], [b]) => Number(a - b));
    const [lastStamp, last] = present(own.at(-1), "a coding");

    // The put takes effect, another replaces it, and only the drives that missed that one accept a re-encoding.
    const [writeStamp] = own.findLast(([, { holders, dataShards }]) => holders.size >= dataShards) ?? [lastStamp];
    const others = [...(this.stamps.get(key) ?? [])].filter((stamp) => own.every(([ownStamp]) => ownStamp !== stamp));
    const isReplaced = others.some((stamp) => stamp > writeStamp);
    if (isReplaced || last.drives < 4 || last.holders.size > last.dataShards) return null;
    return `content ${content} of ${key} was acknowledged with ${last.holders.size} shards, and needs ${last.dataShards + 1}`;
  }
}
