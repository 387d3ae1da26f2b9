/**
 * Peers: the other nodes of the store, and what nodes ask each other beside the calls to their drives. Answers save
 * time or keep memories alike. No data depend on them, so every caller gets along without an answer.
 */
import type { Outcome } from "./fan-out.ts";

/** Numbers are never given anew: nodes of two versions talk to each other during an update. */
export const PEER_TOPIC = {
  /** Documents have changed: read the register now. */
  changes: 1,
  /** What is at the place of a drive? */
  readFormat: 2,
  /** A first format is to be written aside on a drive. */
  prepareFormat: 3,
  /** A lock is claimed or renewed. */
  requestLock: 4,
  /** A claim is granted now, or is to give way. */
  lockTurn: 5,
  releaseLock: 6,
  listLocks: 7,
  /** Which drives are behind, as far as the node knows? */
  healReport: 8,
  /** Which keys do they lack? */
  damagedKeys: 9,
  /** The heals that operators have started on the node. */
  runningHeals: 10,
  stopHeal: 11,
  pollHeal: 12,
  /** What drives have missed is in somebody's way: give it to them now. */
  replayHints: 13,
  /** An administrator wants all nodes to restart or to stop. */
  service: 14,
  /** Does the node have a working direct link to the named host? */
  reaches: 40,
} as const;
export type PeerTopic = (typeof PEER_TOPIC)[keyof typeof PEER_TOPIC];

export const REQUEST_BYTES_MAX = 1024 * 1024;

export interface Peer {
  /** The host and port by which the operator named the node. */
  readonly name: string;
  readonly isConnected: boolean;
  /** Fails when the connection is lost, when the node does not know the topic, and when it takes too long. */
  ask(topic: PeerTopic, request: Uint8Array): Promise<Outcome<Uint8Array>>;
}

export interface Peers {
  /** This node among all: its number counts from 0. The others are in the same order. */
  readonly place: { readonly number: number; readonly count: number };
  /** All nodes but this one, also those that do not answer. */
  readonly others: readonly Peer[];
  /** The time for stamps, which is never far ahead of most other nodes. Default: the clock of this node. */
  readonly time?: { nowNs(): bigint; nowMs(): number };
  /** Answers what other nodes ask about a topic. A topic has one answerer. If it throws, its question fails. */
  answer(topic: PeerTopic, answerer: (request: Uint8Array, from: string) => Promise<Uint8Array>): void;
}

/** The node with this number. Null for this node, and for a number that no node has. */
export function peerAt({ place, others }: Peers, node: number): Peer | null {
  return node === place.number ? null : (others[node < place.number ? node : node - 1] ?? null);
}

/** For a node that is alone. */
export const NO_PEERS: Peers = { place: { number: 0, count: 1 }, others: [], answer: () => undefined };
