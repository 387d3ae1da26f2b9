/**
 * The other nodes of a cluster, as seen during startup. Determines which drives are local, forwards requests about the
 * formats of remote drives, and waits until enough of them are online.
 */

import type { NodesSeen } from "#api/admin/nodes-seen.ts";
import type { PoolLayout } from "#app/config/endpoints.ts";
import { isUrl, type NodeEndpoints } from "#app/config/node-endpoints.ts";
import { isFulfilled } from "#base/core/fan-out.ts";
import type { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import { withTimeout } from "#base/core/timeout.ts";
import type { SharedDisk } from "#base/sys/disk.ts";
import { Cluster, ClusterError, type ClusterOptions } from "#store/cluster/cluster.ts";
import { type DrivePosition, type OwnFormats, RemotePosition, serveFormatRpcs } from "#store/cluster/format-rpc.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { setHealth } from "#store/erasure/set/health.ts";
import { isOnline } from "#store/erasure/set/quorum.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { driveOf } from "#store/storage/drive/paths.ts";
import { SiblingShards } from "#store/storage/files/sibling-shards.ts";
import { OwnerError } from "#store/storage/slot/drive-owners.ts";
import {
  inspectRoot,
  type RemoteSlot,
  type Root,
  readFormatForPeer,
  type SlotFolder,
} from "#store/storage/slot/drive-root.ts";
import type { DriveFormat } from "#store/storage/slot/format.ts";
import { formatRefusal, prepareDrive } from "#store/storage/slot/fresh-pool.ts";
import { StartError } from "#store/storage/slot/open-pool.ts";
import { type DriveDeps, type OtherNodes, tmpFormat } from "#store/storage/slot/use-drive.ts";
import { type PeerCounts, StartPace } from "./start-pace.ts";

/** Poll intervals for the state of the peers, and for the number of drives online. Neither takes a call. */
const POLL_MS = { peers: 250, drives: 50 } as const;
/** A wait at startup is logged only after this many ms. */
const LOG_AFTER_MS = 2_000;
/** While nodes are missing, what else the start waits for is logged only after this many ms. */
const REASON_AFTER_MS = 30_000;
/** Once there is a read quorum, how long to keep waiting for connected peers that are still starting. */
const GRACE_MS = 5_000;
/** How long to wait for a set without a read quorum if another set has one (ADR 0046). */
const LOST_SET_MS = 30_000;

export interface PeerNodesOptions extends ClusterOptions {
  readonly layouts: readonly PoolLayout[];
  readonly endpoints: NodeEndpoints;
  /** Aborts all waits. */
  readonly stop: AbortSignal | undefined;
}

export class PeerNodes implements OtherNodes, NodesSeen {
  readonly cluster: Cluster;
  /**
   * Resolves if this node turns out to be a different host than it assumed. A startup in progress then throws
   * ClusterError.
   */
  readonly identityMismatched: Promise<"restart">;
  private readonly places: ReadonlyMap<string, DrivePosition>;
  /** The drives of this node, each with the index of the process that owns it. Empty until `find` has resolved. */
  private owners: ReadonlyMap<string, number> = new Map();
  /** For the drives of this node's other processes. */
  private readonly shardReaders = new Map<string, SiblingShards>();

  private readonly pace = new StartPace();
  private isStarting = true;
  private logged = "";
  private waitsFor = "";
  private sinceMs = 0;
  private waitingSinceMs: number | null = null;
  private loggedMissing = 0;
  private identityMismatch: string | null = null;

  constructor(private readonly options: PeerNodesOptions) {
    this.cluster = new Cluster({ ...options, isStarting: () => this.isStarting });
    this.identityMismatched = this.cluster.identityMismatched.then((message) => {
      options.log.warn("restarting after node address mismatch", { message });
      this.identityMismatch = message;
      return "restart";
    });
    this.places = new Map(
      options.layouts.flatMap(({ endpoints }, pool) =>
        endpoints.map((endpoint, position) => [endpoint, { pool, position }]),
      ),
    );
  }

  get spareBuffers(): SpareBuffers {
    return this.options.spareBuffers;
  }

  /**
   * Resolves once this node knows which drives are local. Throws OwnerError if the server is stopped first, and
   * ClusterError if a host has the wrong identity.
   */
  async find(): Promise<void> {
    let isFound = false;
    let why = "none of the hosts in the arguments is this node. If it cannot reach itself by name, pass --node";
    const canBeOneNode = (names: readonly string[]): boolean => {
      const twice = this.duplicatePath(names);
      if (twice !== null) why = `${names.join(" and ")} both resolve to this node and use the same directory ${twice}`;
      return twice === null;
    };

    const finding = this.cluster.start(canBeOneNode).then(() => {
      isFound = true;
    });
    while (!isFound) {
      this.logWait(why);
      await this.unlessStopped(withTimeout(this.options.clock, POLL_MS.peers, finding));
    }

    // In turn, so that a process that crashes takes as few drives as possible from each set. Both slots of a drive go
    // to one process, which counts its space and does the last renames of the resize. Further processes get none.
    const here = [...this.places.keys()].filter((endpoint) => this.isOnThisNode(endpoint));
    const drives = [...new Set(here.map(driveOf))];
    const { processes } = this.cluster.place;
    this.owners = new Map(here.map((endpoint) => [endpoint, drives.indexOf(driveOf(endpoint)) % processes]));
  }

  /** Records that clients are being served. From now on a peer that does not respond is given up quickly. */
  started(): void {
    this.isStarting = false;
  }

  /** Returns a path that more than one of these hosts uses, or null. */
  private duplicatePath(names: readonly string[]): string | null {
    const { hostOf, pathOf } = this.options.endpoints;
    const paths = [...this.places.keys()].filter((endpoint) => names.includes(hostOf(endpoint).name)).map(pathOf);
    return paths.find((path, i) => paths.indexOf(path) !== i) ?? null;
  }

  /** Whether this process owns the drive. */
  isOwn(endpoint: string): boolean {
    return this.owners.get(endpoint) === (this.options.own?.index ?? 0);
  }

  private isOnThisNode(endpoint: string): boolean {
    return this.cluster.isSelf(this.options.endpoints.hostOf(endpoint).name);
  }

  pathOf(endpoint: string): string {
    return this.options.endpoints.pathOf(endpoint);
  }

  /** Returns the node number of each host of these drives. A node with several host names appears once per name. */
  nodesWith(drives: readonly string[]): readonly number[] {
    const { cluster } = this;
    return this.hostsOf(drives).map((name) => (cluster.isSelf(name) ? cluster.nodeNumber : cluster.node(name).number));
  }

  /** The names of the hosts of these drives, each once, in the order of the drives. */
  hostsOf(drives: readonly string[]): readonly string[] {
    return [...new Set(drives.map((endpoint) => this.options.endpoints.hostOf(endpoint).name))];
  }

  // ---- what `mc admin info` shows

  others(): ReturnType<NodesSeen["others"]> {
    return this.cluster.otherNodes();
  }

  get traffic(): PeerNodesOptions["traffic"] {
    return this.options.traffic;
  }

  placeOf(endpoint: string): ReturnType<NodesSeen["placeOf"]> {
    const { hostOf, pathOf } = this.options.endpoints;
    return { node: this.isOnThisNode(endpoint) ? this.cluster.name : hostOf(endpoint).name, path: pathOf(endpoint) };
  }

  // ---- OtherNodes

  remote(endpoint: string, known?: DriveFormat): RemoteSlot | null {
    if (this.isOwn(endpoint)) return null;
    const { cluster } = this;
    const owner = this.owners.get(endpoint);
    const node =
      owner === undefined ? cluster.node(this.options.endpoints.hostOf(endpoint).name) : cluster.sibling(owner);

    const place = this.places.get(endpoint) as DrivePosition;
    const poolThere = (): number => cluster.poolIndexAt(node, place.pool);
    return new RemotePosition(node, { ...place, endpoint, known }, poolThere, this.shardReaders.get(endpoint));
  }

  /** Waits until the next attempt to open the store is due, and logs `why`. Throws like `find`. */
  async wait(why: string): Promise<void> {
    do {
      this.logWait(why);
      await this.unlessStopped(this.options.clock.sleep(POLL_MS.peers));
    } while (!this.pace.claimAttempt(this.peerCounts()));
  }

  private peerCounts(): PeerCounts {
    const others = this.cluster.others.filter(({ isSelf }) => !isSelf);
    const connected = others.filter(({ isConnected }) => isConnected);
    const serving = connected.filter(({ remote }) => remote.hasOpened);
    return { all: others.length, connected: connected.length, serving: serving.length };
  }

  /** Lets this process read shard files from the drives of the node's other processes. Call before they are opened. */
  readSiblingsWith(disk: SharedDisk): void {
    for (const endpoint of this.owners.keys()) {
      if (this.isOwn(endpoint)) continue;
      this.shardReaders.set(endpoint, new SiblingShards(disk.lane(), this.pathOf(endpoint), this.options.clock));
    }
  }

  /** Registers handlers for peers' requests to read or prepare the format of a drive. They go on to its owner. */
  registerHandlers(disk: SharedDisk, deps: Pick<DriveDeps, "allowRootDrive" | "clock" | "rng">): void {
    const own = this.options.layouts.map(({ endpoints }) => endpoints.filter((endpoint) => this.owners.has(endpoint)));
    const folderOf = (endpoint: string): SlotFolder => ({ endpoint, path: this.pathOf(endpoint), disk: disk.lane() });

    const at = ({ pool, position }: DrivePosition): string => {
      const endpoint = this.options.layouts[pool]?.endpoints[position];
      if (endpoint === undefined || !this.owners.has(endpoint)) {
        throw new Error(`drive ${position + 1} is not on this node`);
      }
      return endpoint;
    };

    const places: OwnFormats = {
      readFormat: async (place) =>
        await (this.remote(at(place))?.readFormat() ?? readFormatForPeer(folderOf(at(place)))),
      prepareFormat: async (place, format) => {
        // New nodes that lack --resize-from may see only empty slots in the new pool, and would make it another store.
        if (this.options.layouts[place.pool]?.resize !== undefined) {
          return "its node has --resize-from: add it here too";
        }

        const endpoint = at(place);
        const sibling = this.remote(endpoint);
        if (sibling !== null) return await sibling.prepareFormat(format);

        const roots = await Promise.all((own[place.pool] ?? []).map(folderOf).map(inspectRoot));
        const refusal = await formatRefusal(deps, roots, format.sets.flat().length);
        if (refusal !== null) return refusal.message;

        const root = roots.find((one) => one.endpoint === endpoint) as Root;
        if (root.reading.kind !== "unformatted") return "it is not empty";
        return await prepareDrive(deps, { root, format, tmp: tmpFormat(deps.rng, root.path) });
      },
    };
    serveFormatRpcs(this.cluster, places, deps.clock);
  }

  // ---- ClusterHosts

  get isSingleNode(): boolean {
    return ![...this.places.keys()].some(isUrl);
  }

  serve(deploymentId: string, own: readonly Drive[]): void {
    this.cluster.belongsTo(deploymentId);
    this.cluster.serve(own);
  }

  requireLevel(floor: number): void {
    this.cluster.requireLevel(floor);
  }

  renumber(numbers: ReadonlyMap<string, number>): void {
    this.cluster.renumber((name) => numbers.get(name) as number);
  }

  requirePools(areRequired: readonly boolean[]): void {
    this.cluster.requirePools(areRequired);
  }

  /**
   * Waits for a read quorum. Then waits briefly for peers that are still starting and for a write quorum
   * (ADR 0043).
   */
  async awaitQuorum(sets: readonly ErasureSet[]): Promise<void> {
    const { clock } = this.options;
    let readableMs: number | null = null;
    let partlyReadableMs: number | null = null;

    // Only the node's own drives tell whether it is a copy (copy-guard.ts).
    while (!this.reachesOwnDrive()) await this.wait("no other process of this node has opened its drives yet");

    for (;;) {
      const lacking = sets.find((set) => !setHealth(set).readable);
      if (lacking === undefined) {
        readableMs ??= clock.elapsedMs();
        const isWhole = sets.every((set) => set.drives.every(isOnline));
        const knowsTime = this.cluster.time.isKnown || !this.others().some(({ isConnected }) => isConnected);
        const isEnough = isWhole || (sets.every((set) => setHealth(set).writable) && !this.isPeerStarting());
        if ((knowsTime && isEnough) || clock.elapsedMs() - readableMs > GRACE_MS) return;
        this.logMissingNodes();
      } else {
        this.logWait(describeOffline(lacking));
        if (sets.some((set) => setHealth(set).readable)) partlyReadableMs ??= clock.elapsedMs();
        if (partlyReadableMs !== null && clock.elapsedMs() - partlyReadableMs > LOST_SET_MS) return;
      }
      await this.unlessStopped(clock.sleep(POLL_MS.drives));
    }
  }

  /** Whether this process owns a drive, or another process of this node serves one. */
  private reachesOwnDrive(): boolean {
    const isOpenAt = (owner: number): boolean => this.cluster.sibling(owner).remote.drives.length > 0;
    const owners = [...this.owners.values()];
    return owners.includes(this.options.own?.index ?? 0) || owners.some(isOpenAt);
  }

  /** Returns whether a connected peer, or another process of this node, does not serve its drives yet. */
  private isPeerStarting(): boolean {
    const { others, name: own } = this.cluster;
    return others.some(({ name, remote, isConnected }) => (isConnected || name === own) && !remote.hasOpened);
  }

  /** Says how many nodes are there, since that is what a start mostly waits for. Other reasons follow later. */
  private logWait(why: string): void {
    const { clock, log } = this.options;
    if (why !== this.waitsFor) this.sinceMs = clock.elapsedMs();
    this.waitsFor = why;
    this.logMissingNodes();

    const delayMs = this.missingNodes().length > 0 ? REASON_AFTER_MS : LOG_AFTER_MS;
    if (!this.isFirstProcess || why === this.logged || clock.elapsedMs() - this.sinceMs < delayMs) return;
    this.logged = why;
    log.info("waiting for peers", { message: why });
  }

  private logMissingNodes(): void {
    const { clock, log } = this.options;
    this.waitingSinceMs ??= clock.elapsedMs();
    if (!this.isFirstProcess || clock.elapsedMs() - this.waitingSinceMs < LOG_AFTER_MS) return;

    const missing = this.missingNodes();
    if (missing.length === 0 || missing.length === this.loggedMissing) return;
    this.loggedMissing = missing.length;

    const all = this.others().length + 1;
    log.info("waiting for nodes", { message: `${all - missing.length} of ${all}`, missing: missing.join(",") });
  }

  /** Returns the names of the disconnected nodes. The list is empty until this node knows which host it is. */
  private missingNodes(): string[] {
    const others = this.cluster.nodeNumber < 0 ? [] : this.others();
    return others.filter(({ isConnected }) => !isConnected).map(({ name }) => name);
  }

  private get isFirstProcess(): boolean {
    return (this.options.own?.index ?? 0) === 0;
  }

  private refuseLevel(): void {
    const { levelRefused } = this.cluster;
    if (isFulfilled(levelRefused)) throw new StartError("WrongLevel", Bun.peek(levelRefused) as string);
  }

  private async unlessStopped(work: Promise<unknown>): Promise<void> {
    if (this.identityMismatch !== null) throw new ClusterError("WrongHost", this.identityMismatch);
    this.refuseLevel();

    const { stop } = this.options;
    const stopped = Promise.withResolvers<never>();
    const end = (): void => stopped.reject(new OwnerError("Stopped", "stopped while waiting for other nodes"));

    if (stop?.aborted === true) end();
    stop?.addEventListener("abort", end, { once: true });
    try {
      await Promise.race([work, stopped.promise]);
    } finally {
      stop?.removeEventListener("abort", end);
    }
  }
}

function describeOffline(set: ErasureSet): string {
  const offline = set.drives.flatMap((drive) => (drive === null || isOnline(drive) ? [] : [drive.endpoint]));
  return `no read quorum: ${offline.join(", ")} ${offline.length === 1 ? "is" : "are"} offline`;
}
