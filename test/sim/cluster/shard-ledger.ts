/**
 * ShardLedger: which drives have accepted which version. It watches the drives themselves, so it checks the invariant
 * "spare shards at the acknowledgement" without trusting the coordinator's count.
 */
import type { PoolLayout } from "#app/config/endpoints.ts";
import { present } from "#base/core/assert.ts";
import type { Change, CommitResponse, Drive, LocalAccess, ObjectPath } from "#store/storage/drive/drive.ts";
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

/** The votes for one change other than a heal. The sets contain drive ids. */
interface Votes {
  readonly isPut: boolean;
  readonly quorum: number;
  /** The drives that have accepted the change and have not rolled it back. */
  readonly holders: Set<string>;
  /** The drives that count for a removal because they lack its version. */
  readonly absent: Set<string>;
  isSettled: boolean;
}

type Pool = Pick<PoolLayout, "endpoints">;

export class ShardLedger {
  /** Keys of which no client removes a version. A drive may drop one only after it was copied with a spare shard. */
  readonly kept = new Set<string>();
  /** The violations of that rule. */
  readonly problems: string[] = [];
  /** By key, and by the stamp of the put. */
  private readonly codings = new Map<string, Map<bigint, Coding>>();
  /** By key, and by the stamp of the change. */
  private readonly votes = new Map<string, Map<bigint, Votes>>();
  /** A resize adds sets that are in none of the configured pools. */
  private readonly setSizes = new WeakMap<Drive, number>();

  constructor(private readonly pools: () => readonly Pool[]) {}

  /** Records from now on what the guard of a drive accepts. */
  watch(guard: Drive, setSize: number): void {
    this.setSizes.set(guard, setSize);

    const drive = guard as Drive & LocalAccess;
    const [commit, commitNow, rollForward] = [
      drive.commit.bind(drive),
      drive.commitNow.bind(drive),
      drive.rollForward.bind(drive),
    ];
    drive.commit = async (key, change, terms) => {
      const answer = await commit(key, change, terms);
      if (answer.ok) this.noteResponse(drive, key, { change, stamp: terms.stamp }, answer.value);
      return answer;
    };
    drive.commitNow = (key, change, terms, waiter) =>
      commitNow(key, change, terms, {
        onResponded: (answer) => {
          if (answer.ok) this.noteResponse(drive, key, { change, stamp: terms.stamp }, answer.value);
          waiter.onResponded(answer);
        },
      });
    drive.rollForward = async (key, fence, stamp, change) => {
      const answer = await rollForward(key, fence, stamp, change);
      if (answer.ok && answer.value) this.note(drive, key, change, stamp);
      return answer;
    };
    this.watchDecisions(drive);
  }

  /** The wrappers return the drive's own promises, so that they do not change the order of a seed's events. */
  private watchDecisions(drive: Drive): void {
    const rollBack = drive.rollBack.bind(drive);
    const settle = drive.settle.bind(drive);

    drive.rollBack = (key, fence, stamp) => {
      const response = rollBack(key, fence, stamp);
      response.then(
        (answer) => {
          if (answer.ok && answer.value) this.votes.get(key.path)?.get(stamp)?.holders.delete(drive.id);
        },
        () => undefined, // the caller receives the same rejection
      );
      return response;
    };
    drive.settle = (key, stamp, isResolved) => {
      const votes = this.votes.get(key.path)?.get(stamp);
      if (votes?.holders.has(drive.id)) votes.isSettled = true;
      return settle(key, stamp, isResolved);
    };
  }

  private poolOf(endpoint: string): number {
    return this.pools().findIndex(({ endpoints }) => endpoints.includes(endpoint));
  }

  private votesFor(drive: Drive, path: string, change: Change, stamp: bigint): Votes {
    const setSize = present(this.setSizes.get(drive), "the size of the drive's set");
    const ofKey = this.votes.get(path) ?? new Map<bigint, Votes>();
    const votes = ofKey.get(stamp) ?? {
      isPut: change.kind === "put",
      quorum: writeQuorumOf(change, setSize),
      holders: new Set(),
      absent: new Set(),
      isSettled: false,
    };
    this.votes.set(path, ofKey.set(stamp, votes));
    return votes;
  }

  private noteResponse(
    drive: Drive,
    key: ObjectPath,
    { change, stamp }: { readonly change: Change; readonly stamp: bigint },
    response: CommitResponse,
  ): void {
    const isRemoval = change.kind === "delete-version" || change.kind === "delete-versions";
    if (response.accepted) {
      this.note(drive, key, change, stamp);
    } else if (isRemoval && response.reason === "missing" && key.bucket === "bucket") {
      this.votesFor(drive, key.path, change, stamp).absent.add(drive.id);
    }
  }

  private note(drive: Drive, { bucket, path }: ObjectPath, change: Change, stamp: bigint): void {
    if (bucket !== "bucket") return;
    if (change.kind === "delete-version") this.checkDrop(drive, path, [change.versionId]);
    if (change.kind === "delete-versions") this.checkDrop(drive, path, change.versionIds);
    if (change.kind !== "replace") this.votesFor(drive, path, change, stamp).holders.add(drive.id);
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
    const others = [...(this.votes.get(key) ?? [])].filter(([stamp]) => own.every(([ownStamp]) => ownStamp !== stamp));
    const isReplaced = others.some(([stamp, votes]) => stamp > writeStamp && hasQuorum(votes));
    if (isReplaced || last.drives < 4 || last.holders.size > last.dataShards) return null;
    return `content ${content} of ${key} was acknowledged with ${last.holders.size} shards, and needs ${last.dataShards + 1}`;
  }
}

/** W of docs/internals/protocol.md. The ledger computes W itself, so that it does not share a bug of the store. */
function writeQuorumOf(change: Change, drives: number): number {
  const majority = Math.floor(drives / 2) + 1;
  if (change.kind === "put") return Math.max(majority, headerOf(decodeVersion(change.body)).ecM);
  return drives >= 4 ? Math.ceil(drives / 2) + 1 : majority;
}

/**
 * True if W drives count for the change. For a patch or removal, a resolver also counts drives that never got the
 * change (steps S5 and S7). The ledger cannot see those votes, so it accepts the SETTLE that follows them.
 */
function hasQuorum({ isPut, quorum, holders, absent, isSettled }: Votes): boolean {
  if (isSettled && !isPut) return true;
  return holders.size > 0 && holders.union(absent).size >= quorum;
}
