/**
 * QuorumLocks: cluster locks (ADR 0044). A node holds a lock when a majority of its voters have granted one round of
 * its requests. It times the lease by its own monotonic clock, from before it sent them. A voter that restarts forgets
 * its grants, so two nodes may briefly hold the same lock. Data safety never depends on a lock.
 */

import { z } from "zod";
import { crash } from "#base/core/assert.ts";
import {
  type GrantedLock,
  LEASE_MS,
  type LockClaim,
  type LockSpec,
  type NodeLocks,
  STANDING_LEASE_MS,
} from "#base/core/locks.ts";
import { nodeNumbers, nodeOfPeer, PEER_TOPIC, type Peers, peerAt, processOfPeer } from "#base/core/peers.ts";
import { RpcTopic } from "#base/core/rpc-topic.ts";
import { type Clock, untilNextTick } from "#base/sys/clock.ts";
import type { Rng } from "#base/sys/rng.ts";
import { type LockRequest, LockTable } from "./lock-table.ts";

const RENEW_MS = 500;
/** The interval of an idle connection's pings (call-client.ts), so that both leave together. */
const STANDING_RENEW_MS = 2_000;
/** The holder releases a lease this long before its voters expire it. */
const EARLY_MS = 300;
/** Grants that one node lists. */
const LISTED_MAX = 500;

const NONE = z.object({});
const CLAIM = z.object({ name: z.string(), purpose: z.string(), id: z.string(), node: z.int(), quorum: z.int() });
const ACQUIRE = new RpcTopic(PEER_TOPIC.requestLock, {
  request: CLAIM.extend({
    ticket: z.int(),
    round: z.int(),
    isHeld: z.boolean(),
    isStanding: z.boolean(),
  }),
  response: z.object({ isGranted: z.boolean(), ticket: z.int() }),
});
const NOTIFY = new RpcTopic(PEER_TOPIC.lockTurn, {
  request: z.object({ id: z.string(), round: z.int(), voter: z.int(), isGranted: z.boolean() }),
  response: NONE,
});
const RELEASE = new RpcTopic(PEER_TOPIC.releaseLock, { request: CLAIM.pick({ name: true, id: true }), response: NONE });
const LIST = new RpcTopic(PEER_TOPIC.listLocks, {
  request: NONE,
  response: z.array(CLAIM.extend({ ageMs: z.number() })),
});

export class QuorumLocks implements NodeLocks {
  private readonly table: LockTable;
  /** The claims of this node, by id. */
  private readonly claims = new Map<string, Claim>();
  /** The highest ticket that this node has seen (a Lamport clock). */
  private ticket = 0;

  constructor(
    private readonly peers: Peers,
    private readonly clock: Clock,
    private readonly rng: Rng,
  ) {
    this.table = new LockTable(clock, (request, isGranted) => this.call(request, isGranted));

    ACQUIRE.handle(peers, (request) => this.vote(request));
    NOTIFY.handle(peers, ({ id, round, voter, isGranted }) => {
      this.claims.get(id)?.onNotify(voter, round, isGranted);
      return {};
    });
    RELEASE.handle(peers, ({ name, id }) => {
      this.table.release(name, id);
      return {};
    });
    LIST.handle(peers, () => this.table.grants().slice(0, LISTED_MAX));
  }

  /** Claims that this node has made or votes on. */
  get size(): number {
    return this.claims.size + this.table.size;
  }

  claim({ name, purpose, voters, isAnnounced, isStanding = false }: LockSpec): LockClaim {
    const id = this.rng.uuid();
    const quorum = Math.floor(voters.length / 2) + 1;
    this.ticket++;
    const fixed = { name, purpose, id, node: this.peers.place.number, quorum, ticket: this.ticket, isStanding };
    const informed = isAnnounced === true ? this.withFurtherProcesses(voters) : voters;

    const claim = new Claim(this.clock, {
      voters,
      informed,
      quorum,
      leaseMs: isStanding ? STANDING_LEASE_MS : LEASE_MS,
      renewMs: isStanding ? STANDING_RENEW_MS : RENEW_MS,
      send: (voter, round, isHeld) => this.send(voter, { ...fixed, round, isHeld }),
      release: () => {
        this.claims.delete(id);
        this.table.release(name, id);
        for (const voter of informed) {
          const peer = peerAt(this.peers, voter);
          if (peer !== null) RELEASE.call(peer, { name, id }).catch(crash);
        }
      },
    });

    this.claims.set(id, claim);
    claim.send();
    return claim;
  }

  /**
   * Returns the voters and the further processes of their nodes. A node has one vote, that of its first process,
   * however many it runs.
   */
  private withFurtherProcesses(voters: readonly number[]): readonly number[] {
    const further = nodeNumbers(this.peers).filter((one) => processOfPeer(one) > 0 && voters.includes(nodeOfPeer(one)));
    return [...voters, ...further];
  }

  claimants(name: string): readonly number[] {
    return this.table.claimants(name);
  }

  async list(): Promise<readonly GrantedLock[]> {
    const { others, place } = this.peers;
    const responses = await LIST.broadcast(others, {}, this.clock);
    const lists = others.map(({ number }, i) => ({ voter: number, grants: responses[i] }));
    lists.push({ voter: place.number, grants: this.table.grants() });

    const found = new Map<string, GrantedLock>();
    for (const { voter, grants } of lists.sort((a, b) => a.voter - b.voter)) {
      if (processOfPeer(voter) !== 0) continue;

      for (const grant of grants ?? []) {
        const { ageMs = 0, grantedBy = [] } = found.get(grant.id) ?? {};
        found.set(grant.id, { ...grant, ageMs: Math.max(ageMs, grant.ageMs), grantedBy: [...grantedBy, voter] });
      }
    }

    return [...found.values()].sort((a, b) => b.ageMs - a.ageMs);
  }

  stop(): void {
    for (const claim of this.claims.values()) claim[Symbol.dispose]();
    this.table.clear();
  }

  private async send(voter: number, request: LockRequest): Promise<boolean> {
    const peer = peerAt(this.peers, voter);
    const response = peer === null ? this.vote(request) : await ACQUIRE.call(peer, request);
    this.ticket = Math.max(this.ticket, response?.ticket ?? 0);
    return response?.isGranted === true;
  }

  private vote(request: LockRequest): { isGranted: boolean; ticket: number } {
    this.ticket = Math.max(this.ticket, request.ticket);
    return { isGranted: this.table.request(request), ticket: this.ticket };
  }

  /**
   * Notifies a claim that this voter has granted or revoked its lock. A lost notification only costs time: the claim
   * repeats its request by itself.
   */
  private call({ node, id, round }: LockRequest, isGranted: boolean): void {
    const voter = this.peers.place.number;
    const peer = peerAt(this.peers, node);
    if (peer === null) queueMicrotask(() => this.claims.get(id)?.onNotify(voter, round, isGranted));
    else NOTIFY.call(peer, { id, round, voter, isGranted }).catch(crash);
  }
}

interface Voting {
  readonly voters: readonly number[];
  /** The voters, and the peers that only learn of the claim. */
  readonly informed: readonly number[];
  readonly quorum: number;
  readonly leaseMs: number;
  /** Once the lock is held. */
  readonly renewMs: number;
  send(voter: number, round: number, isHeld: boolean): Promise<boolean>;
  release(): void;
}

class Claim implements LockClaim {
  private readonly outcome = Promise.withResolvers<boolean>();
  private readonly ending = new AbortController();
  readonly granted = this.outcome.promise;
  readonly lost = this.ending.signal;
  private round = 0;
  private sentMs = 0;
  /** The voters that have granted this round. */
  private readonly grants = new Set<number>();
  private stopRenewal: (() => void) | null = null;
  /** Null until the lock is held. */
  private stopLease: (() => void) | null = null;

  constructor(
    private readonly clock: Clock,
    private readonly voting: Voting,
  ) {}

  /** Begins a round. Grants of earlier rounds do not count any more. */
  send(): void {
    const round = ++this.round;
    this.sentMs = this.clock.elapsedMs();
    this.grants.clear();

    this.stopRenewal?.();
    const renewalMs = this.stopLease === null ? RENEW_MS : untilNextTick(this.clock, this.voting.renewMs);
    this.stopRenewal = this.clock.after(renewalMs, () => this.send());

    for (const voter of new Set(this.voting.informed)) {
      this.voting.send(voter, round, this.stopLease !== null).then((isGranted) => {
        if (isGranted) this.onNotify(voter, round, true);
      }, crash);
    }
  }

  /**
   * Handles a voter's notification. A voter grants a round, or revokes its grant in favour of an earlier claim. A
   * holder ignores a revocation.
   */
  onNotify(voter: number, round: number, isGranted: boolean): void {
    if (round !== this.round || this.lost.aborted || !this.voting.voters.includes(voter)) return;
    if (isGranted) this.count(voter);
    else if (this.stopLease === null) this.send();
  }

  private count(voter: number): void {
    const { voters, quorum, leaseMs } = this.voting;
    this.grants.add(voter);

    const leftMs = this.sentMs + leaseMs - EARLY_MS - this.clock.elapsedMs();
    if (leftMs <= 0 || voters.filter((one) => this.grants.has(one)).length < quorum) return;

    this.stopLease?.();
    this.stopLease = this.clock.after(leftMs, () => this[Symbol.dispose]());
    this.outcome.resolve(true);
  }

  [Symbol.dispose](): void {
    if (this.lost.aborted) return;

    this.stopRenewal?.();
    this.stopLease?.();

    this.outcome.resolve(false);
    this.ending.abort();
    this.voting.release();
  }
}
