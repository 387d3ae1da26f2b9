/**
 * Peers are the other nodes of the cluster, and the RPCs between nodes other than drive operations. These RPCs save
 * time or keep caches consistent. Durability never depends on them, so every caller must cope with a missing response.
 */
import type { Outcome } from "./fan-out.ts";

/** RPC topic numbers. Never reuse one: nodes of different versions talk to each other during a rolling update. */
export const PEER_TOPIC = {
  /** Metadata has changed: reread the change register now. */
  changes: 1,
  /** Reads the format of the drive at a position. */
  readFormat: 2,
  /** Stages the initial format on a drive. */
  prepareFormat: 3,
  /** A lock is claimed or renewed. */
  requestLock: 4,
  /** Notifies a claimant that its lock is granted, or that it must yield. */
  lockTurn: 5,
  releaseLock: 6,
  listLocks: 7,
  /** Reports which drives are behind, as far as the node knows. */
  healReport: 8,
  /** Lists the keys that those drives are missing. */
  damagedKeys: 9,
  /** Lists the admin heals running on the node. */
  runningHeals: 10,
  stopHeal: 11,
  pollHeal: 12,
  /** Missed writes are blocking an operation: replay the hints now. */
  replayHints: 13,
  /** An administrator has requested that all nodes restart or stop. */
  service: 14,
  /** A read needs the removals that drives have missed of one key: replay them now. */
  replayRemovals: 15,
  /** For how long are caches valid that have applied the change register up to these positions? */
  cacheLease: 16,
  /** Replication queues have new entries. */
  wakeReplication: 30,
  /** Reports what the node has sent to replication targets, and received. */
  replicationTraffic: 31,
  /** Does the node have a working direct connection to the named host? */
  reaches: 40,
  /** Which pools does the node name, and which does it read? */
  poolMembership: 50,
  /** Reports the levels of the process's build, and has it keep out builds below a level. */
  level: 150,
  /** Lifecycle has removed versions: apply the commit logs, so that their files go. */
  applyLogs: 70,
  /** Reports the buckets whose transitions fail on the node. */
  failingTransitions: 75,
  /** Fetches the queued records of live subscriptions, and renews their leases. */
  pollFeed: 90,
  /** Reports the state of the node's drives, network interface and scanner. */
  sampleNode: 91,
  /** Starts a speed test, or fetches its result. */
  speedTest: 92,
  /** Bytes for the network speed test, which the receiver only counts. */
  speedFiller: 93,
  /** Fetches the last hour of the node's metric history. */
  recentMetrics: 110,
  /** Fetches the events that the node has logged since it started. */
  recentEvents: 118,
  /** Fetches the last hour of the node's traffic by bucket. */
  recentBucketTraffic: 119,
  /** Exchanges what the receivers of alerts have been told, and says whether the node sends the alerts. */
  alerts: 140,
  /** An administrator has confirmed that the clock is right. */
  acceptClock: 170,
  /** Applies the commit logs, and responds when that is done. */
  flushLogs: 171,
} as const;
export type PeerTopic = (typeof PEER_TOPIC)[keyof typeof PEER_TOPIC];

export const REQUEST_BYTES_MAX = 1024 * 1024;

/** The most processes that a node can run (ADR 0113). */
export const PROCESSES_MAX = 32;
/** Above the number of every node. */
const PROCESS_STRIDE = 10_000;

/** The number of a node's process among all peers. The first process, 0, has the number of its node. */
export function peerNumber(node: number, process: number): number {
  return node + process * PROCESS_STRIDE;
}

/** The number of the node to which the peer with this number belongs. */
export function nodeOfPeer(number: number): number {
  return number % PROCESS_STRIDE;
}

/** The index of the peer with this number among the processes of its node. */
export function processOfPeer(number: number): number {
  return Math.floor(number / PROCESS_STRIDE);
}

/** One process of a node. Most nodes have only one. */
export interface Peer {
  /** The host and port by which the operator named the node. All its processes have the same name. */
  readonly name: string;
  /** See `peerNumber`. It stays the same when pools are added or removed, so the numbers of a store may have gaps. */
  readonly number: number;
  readonly isConnected: boolean;
  /** Sends a request. Fails if the connection is lost, the peer does not know the topic, or the request times out. */
  request(topic: PeerTopic, request: Uint8Array): Promise<Outcome<Uint8Array>>;
}

export interface Peers {
  /** The number of this node (see `Peer.number`), and how many peers there are, itself included. */
  readonly place: { readonly number: number; readonly count: number };
  /** All other processes of all nodes, including offline ones. It changes when a node restarts with more or fewer. */
  readonly others: readonly Peer[];
  /** The time source for stamps, which is never far ahead of the majority of nodes. Default: this node's clock. */
  readonly time?: { nowNs(): bigint; nowMs(): number; refusal?(): string | null };
  /**
   * Watches the peers more closely. For the next minute, a peer that freezes is noticed within five seconds even if
   * nothing calls it.
   */
  watch?(): void;
  /** Registers the handler for a topic. Each topic has one handler. If it throws, the request fails. */
  handle(topic: PeerTopic, handler: (request: Uint8Array, from: string) => Promise<Uint8Array>): void;
}

/** The node with this number. Null for this node, and for a number that no node has. */
export function peerAt({ others }: Peers, node: number): Peer | null {
  return others.find(({ number }) => number === node) ?? null;
}

/** The numbers of all nodes, this one included, in ascending order. */
export function nodeNumbers({ place, others }: Peers): number[] {
  return [place.number, ...others.map(({ number }) => number)].sort((a, b) => a - b);
}

/** How many connected peers have a lower number. Work that all would do at once is left to the node with rank 0. */
export function rankOf({ place, others }: Peers): number {
  return others.filter(({ number, isConnected }) => isConnected && number < place.number).length;
}

/** The processes of the other nodes, without those of this one. */
export function onOtherNodes({ place, others }: Peers): readonly Peer[] {
  return others.filter(({ number }) => nodeOfPeer(number) !== nodeOfPeer(place.number));
}

/**
 * The numbers of the processes that this node may have run earlier and does not run now, in ascending order. Its first
 * process takes over what they have left, so for the others the list is empty.
 */
export function retiredPeers(peers: Peers): number[] {
  const { number } = peers.place;
  if (processOfPeer(number) !== 0) return [];

  const processes = 1 + peers.others.length - onOtherNodes(peers).length;
  return Array.from({ length: PROCESSES_MAX - processes }, (_, i) => peerNumber(number, processes + i));
}

/** The peers of a single node. */
export const NO_PEERS: Peers = { place: { number: 0, count: 1 }, others: [], handle: () => undefined };
