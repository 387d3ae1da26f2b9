/** The requests of a script: what each asks for, and how a node's Pools perform it. */
import { Digest } from "#base/codec/checksum.ts";
import { encodeInline } from "#base/codec/inline-shards.ts";
import { NEVER_ABORTED } from "#base/core/cancellation.ts";
import { moveKey } from "#store/erasure/move/move-key.ts";
import { type Rewrite, rewriteVersion } from "#store/erasure/move/rewrite-version.ts";
import { resolveDoubt } from "#store/erasure/protocol/resolve-doubt.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { callDrives } from "#store/erasure/set/write-to-drives.ts";
import { BLOCK_BYTES } from "#store/erasure/shards/write-shards.ts";
import type { CommitRequest, Committed, StoredVersion, VersionChange, VersionPatch } from "#store/erasure/store.ts";
import { StagedShards } from "#store/erasure/write/staged-shards.ts";
import { type KeyState, nameOf } from "#store/storage/drive/drive.ts";
import { later } from "#store/storage/drive/key-memory.ts";
import { TRANSITION_STATUS_KEY } from "#store/storage/xl-meta/xl-meta-header.ts";
import { type Action, type KeyOperation, NOTHING, type Seen } from "../../sim/cluster/key-history.ts";
import { KEY } from "./memory-drive.ts";
import { codec, type Node } from "./node.ts";
import type { Chore, RequestKind, Turn } from "./script.ts";
import { type Copy, seenIn, versionIdOf } from "./views.ts";
import type { World } from "./world.ts";
import { START_MS } from "./world.ts";

type ActionOf<Kind> = Extract<Action, { kind: Kind }>;
type Plan = Pick<CommitRequest, "reads" | "decide">;

export interface Result {
  /** One for each of `partsOf` the action. */
  readonly outcomes: readonly KeyOperation["outcome"][];
  readonly seen: Seen | null;
}

const BODY = new Uint8Array(24).fill(7);
const DIGESTS = new Digest(codec, 0).final();
const DAY_MS = 86_400_000;

/** Gives each write a number of its own, and each new version an id. */
export class Actions {
  readonly ids = ["null"];
  private numbers = 0;

  /** The action of a client who has seen `versions`, newest first. */
  of(kind: RequestKind, pick: number, versions: readonly Copy[]): Action {
    const latest = versions[0] ?? { id: "null", content: 0 };
    const { id } = versions[pick % versions.length] ?? latest;
    const several = versions.filter((_, i) => versions.length < 3 || i !== pick % 4).map((one) => one.id);
    const removal = { kind: "remove", id, over: null, isPlain: false } as const;
    const name = pick % 2 === 0 ? "tag" : "note";

    switch (kind) {
      case "get":
        return { kind, id: pick < 4 ? null : id };
      case "put":
        return this.put("null", null);
      case "put-if":
        return this.put("null", latest.content);
      case "put-version":
        return this.put(this.newId(), null);
      case "put-version-if":
        return this.put(this.newId(), latest.content);
      case "put-dated":
        return { ...this.put(id, null), age: 100 * pick + this.numbers };
      case "mark":
        return { kind, id: this.newId() };
      case "tag":
        return { kind, name, value: this.newNumber() };
      case "tag-several":
        return { kind: "tag", name, value: this.newNumber(), ids: several.length > 0 ? several : [id] };
      case "remove":
        return removal;
      case "remove-if":
        return { ...removal, id: latest.id, over: latest.content };
      case "remove-plainly":
        return { ...removal, id: "null", isPlain: true };
      case "remove-several":
        return { ...removal, id: several[0] ?? id, also: several.slice(1) };
      case "expire":
        return id === "null" && latest.id === "null" ? removal : { ...removal, whileLatest: latest.id };
    }
  }

  private put(id: string, over: number | null): ActionOf<"put"> {
    return { kind: "put", id, content: this.newNumber(), over };
  }

  private newNumber(): number {
    this.numbers++;
    return this.numbers;
  }

  private newId(): string {
    const id = `v${this.ids.length}`;
    this.ids.push(id);
    return id;
  }
}

/** The ids of a request that names several versions; null = it is another request. */
function severalIn(action: Action): readonly string[] | null {
  if (action.kind === "tag") return action.ids ?? null;
  return action.kind === "remove" && action.also !== undefined ? [action.id, ...action.also] : null;
}

/** To a client, each version that a request names is an operation of its own. */
export function partsOf(action: Action): readonly Action[] {
  const partFor = (id: string): Action =>
    action.kind === "tag" ? { ...action, ids: [id] } : { kind: "remove", id, over: null, isPlain: false };
  return severalIn(action)?.map(partFor) ?? [action];
}

/** New versions go to the pool of `drive`. Throws as Store. */
export async function perform(node: Node, action: Action, drive: number): Promise<Result> {
  const { pools, world } = node;
  if (action.kind === "get") {
    const found = await pools.readVersion(
      KEY.bucket,
      KEY.path,
      action.id === null ? undefined : versionIdOf(action.id),
    );
    return { outcomes: ["ok"], seen: found === null ? NOTHING : seenIn(found.metaUsr) };
  }

  const set = chooseSet(node, world.poolOf(drive));
  const several = severalIn(action);
  if (several !== null) return await changeSeveral(node, action, several.map(versionIdOf));

  const isPlainRemoval = action.kind === "remove" && action.isPlain;
  const begin = (): Promise<Committed | null> => commit(node, { ...planOf(action, set, world), isPlainRemoval });
  const committed = await (isPlainRemoval && world.shape.pools === 1
    ? withLocalDrive(set, drive % set.size, world.drive(drive).state, begin)
    : begin());
  if (committed !== null && action.kind !== "remove") world.acknowledged.add(committed.stamp);
  return { outcomes: [committed === null ? "refused" : "ok"], seen: null };
}

/** Safety does not depend on the choice of a pool, so the script makes it. */
function chooseSet({ pools }: Node, pool: number): ErasureSet {
  const set = pools.activeSets[pool] as ErasureSet;
  pools.chooser.choose = () => Promise.resolve(set);
  return set;
}

/** A plain removal guesses the key's state from a drive of its own node, before its first wait. */
function withLocalDrive<T>(set: ErasureSet, position: number, state: KeyState, begin: () => T): T {
  // A drive under rebuild has no quick path.
  if (state.isRebuilding === true) return begin();
  Object.assign(set, { byNode: [position, ...set.byNode.filter((other) => other !== position)] });

  const own = set.drives[position] as { local: unknown };
  own.local = {
    readNow() {
      own.local = null;
      return state;
    },
  };
  const begun = begin();
  own.local = null;
  return begun;
}

function commit({ pools }: Node, plan: Plan & Pick<CommitRequest, "isPlainRemoval">): Promise<Committed | null> {
  return pools.commit({ bucket: KEY.bucket, key: KEY.path, signal: NEVER_ABORTED, ...plan });
}

function planOf(action: Exclude<Action, { kind: "get" }>, set: ErasureSet, world: World): Plan {
  if (action.kind === "tag") {
    return { reads: "latest", decide: (latest) => (isObject(latest) ? patchOf(action, latest.versionId) : null) };
  }

  const versionId = versionIdOf(action.id);
  if (action.kind === "mark") return { reads: "latest", decide: () => ({ kind: "delete-marker", versionId }) };

  const { over } = action;
  const isMet = (found: StoredVersion | null): boolean => over === null || contentOf(found) === over;
  if (action.kind === "remove") {
    const removal = { kind: "delete-version", versionId } as const;
    if (action.whileLatest !== undefined) return expiryOf(removal, versionIdOf(action.whileLatest));
    return { reads: { versionId }, decide: (found) => (found !== null && isMet(found) ? removal : null) };
  }

  const metaUsr = new Map([["content", String(action.content)]]);
  const time = action.age === undefined ? {} : { modTimeNs: BigInt(START_MS - action.age * DAY_MS) * 1_000_000n };
  const staged = stage(set, world.shape.empty > 0);
  const put = { kind: "put", versionId, staged, metaUsr, metaSys: new Map(), ...time } as const;
  return { reads: over === null ? "none" : "latest", decide: (latest) => (isMet(latest) ? put : null) };
}

function expiryOf(removal: VersionChange & { kind: "delete-version" }, latestId: string): Plan {
  const decide: Plan["decide"] = (latest, versionOf) =>
    latest?.versionId === latestId && versionOf(removal.versionId) !== null ? removal : null;
  return { reads: "latest", decide };
}

/** One commit takes only the versions that the same drives hold. The others count as failed. */
async function changeSeveral(node: Node, action: Action, versionIds: readonly string[]): Promise<Result> {
  let found: readonly string[] = [];
  const decide: Plan["decide"] = (_, versionOf) => {
    found = versionIds.filter((id) => (action.kind === "tag" ? isObject(versionOf(id)) : versionOf(id) !== null));
    if (found.length === 0) return null;
    if (action.kind !== "tag") return { kind: "delete-versions", versionIds: found };
    return { kind: "patch-versions", patches: found.map((id) => patchOf(action, id)) };
  };
  const committed = await commit(node, { reads: { versionId: versionIds[0] as string }, decide });

  const done = committed?.removed ?? committed?.patched ?? [];
  const outcomes = versionIds.map((id) => {
    if (done.includes(id)) return "ok";
    return found.includes(id) ? "failed" : "refused";
  });
  return { outcomes, seen: null };
}

function patchOf({ name, value }: ActionOf<"tag">, versionId: string): VersionPatch & { kind: "patch" } {
  return { kind: "patch", versionId, metaUsr: new Map([[name, String(value)]]) };
}

function isObject(version: StoredVersion | null): version is StoredVersion {
  return version?.isDeleteMarker === false;
}

function contentOf(version: StoredVersion | null): number {
  return version === null ? 0 : seenIn(version.metaUsr).content;
}

function stage(set: ErasureSet, isEmpty: boolean): StagedShards {
  const body = isEmpty ? new Uint8Array(0) : BODY;
  const parts = [{ number: 1, sizeBytes: body.length, actualBytes: body.length }];

  const parity = set.standardParity;
  const inline = encodeInline(codec, body, { k: set.dataShards, m: parity, blockBytes: BLOCK_BYTES });
  const content = { classParity: parity, dist: set.distribution(KEY), parts, digests: DIGESTS };
  const shards = { op: "", dataDir: set.resources.rng.uuid(), parity, holders: set.positions, inline };
  return new StagedShards(set, content, shards);
}

// ---- work that no client sees

/** Works on the pool of `drive`. Throws QuorumError or DriveError. */
export async function performChore(node: Node, chore: Chore, { drive, pick }: Turn): Promise<void> {
  const { pools, world } = node;
  const pool = world.poolOf(drive);
  const set = pools.activeSets[pool] as ErasureSet;

  if (chore === "heal") return await heal(node, set, pick % 2 === 0);
  if (chore === "fence") return await fence(set);
  if (chore === "tier") return await sendToTier(node);
  if (chore === "resolve") {
    using _ = await pools.locks.acquire(nameOf(KEY));
    await resolveDoubt(set, KEY);
  } else if (world.shape.pools > 1) {
    chooseSet(node, (pool + 1) % world.shape.pools);
    await moveKey(pools, KEY, set, { pace: () => Promise.resolve() });
  }
}

/**
 * It also rebuilds a drive that was replaced before it began, as heal/drives/rebuild.ts would. `isLastKey`: the rebuild
 * ends with this key.
 */
async function heal({ pools, world, failures }: Node, set: ErasureSet, isLastKey: boolean): Promise<void> {
  const replaced = world.drives.findIndex(({ isRebuilding }) => isRebuilding);
  const isRebuild = replaced >= 0 && world.poolOf(replaced) === set.poolIndex && !world.isPassed;
  const failuresBefore = failures.length;
  const { isUndecided, lacking } = await healKey(set, KEY, pools.locks, { deep: false, isRebuild });

  const isMissed = (index: number): boolean =>
    lacking.includes(index % set.size) || failures.includes(index, failuresBefore);
  const isBehind = world.drives.some(({ isRebuilding }, index) => isRebuilding && isMissed(index));
  if (isRebuild && !isUndecided && !isBehind) world.isPassed = true;
  if (isLastKey) world.endRebuild();
}

/** Writes the version "null" again, without its data. */
async function sendToTier({ pools }: Node): Promise<void> {
  const edit: Rewrite["edit"] = (_version, _metaUsr, metaSys) => {
    metaSys.set(TRANSITION_STATUS_KEY, Buffer.from("complete"));
    return true;
  };
  await rewriteVersion(pools, { bucket: KEY.bucket, key: KEY.path, versionId: "null", data: null, edit });
}

/** Stands for any request that raises the promises of some drives, and gets no further. */
async function fence(set: ErasureSet): Promise<void> {
  const states = await callDrives(set, (drive) => drive.read(KEY));
  const highest = states.reduce((most, state) => later(most, state.ok ? state.value.promised : 0n), 0n);
  const stamp = set.resources.stamps.above(highest);
  await callDrives(set, (drive) => drive.fence(KEY, stamp));
}
