/**
 * Election picks the one process that sends alerts, and keeps the copies of the ledger equal. Unlike a lease, it
 * needs no quorum, because a lost quorum is what must be reported. So each side of a partition has a leader (ADR 0136).
 */
import { z } from "zod";
import { PEER_TOPIC, type Peer, type Peers } from "#base/core/peers.ts";
import { RpcTopic } from "#base/core/rpc-topic.ts";
import type { Clock } from "#base/sys/clock.ts";
import { type AlertLedger, ENTRIES } from "./ledger.ts";

/** A leader acts only after this many rounds: one that was merely slow to respond has been noticed by then. */
const SETTLING_ROUNDS = 3;

/** "idle": the process has no receivers, or does not serve. */
const ROLE = z.enum(["idle", "follower", "leader"]);
type Role = z.infer<typeof ROLE>;

const EXCHANGE = new RpcTopic(PEER_TOPIC.alerts, {
  request: z.object({ entries: ENTRIES }),
  response: z.object({ role: ROLE.catch("idle"), entries: ENTRIES }),
});

export class Election {
  private role: Role = "idle";
  private ledRounds = 0;
  private leader: Peer | null = null;

  constructor(
    private readonly peers: Peers,
    private readonly clock: Clock,
    private readonly ledger: AlertLedger,
  ) {
    EXCHANGE.handle(peers, ({ entries }) => {
      ledger.merge(entries);
      return { role: this.role, entries: ledger.all };
    });
  }

  /** Whether this process sends the alerts. */
  get isInCharge(): boolean {
    return this.role === "leader" && (this.ledRounds >= SETTLING_ROUNDS || this.peers.others.length === 0);
  }

  /**
   * Runs one round of the election. A leader stays until it stops responding. Then the lowest number follows it, and of
   * two leaders that one stays.
   */
  async round(): Promise<void> {
    if (this.role === "idle") this.role = "follower";
    // While all is well, a follower makes one call, however many nodes there are.
    if (this.leader !== null && (await this.exchange([this.leader]))[0]?.role === "leader") return;

    const own = this.peers.place.number;
    const others = await this.exchange(this.peers.others);
    const isLeading = this.role === "leader";
    const leader = others.find(({ peer, role }) => role === "leader" && (!isLeading || peer.number < own));
    const isOutranked = !isLeading && others.some(({ peer, role }) => role === "follower" && peer.number < own);

    this.leader = leader?.peer ?? null;
    this.role = leader === undefined && !isOutranked ? "leader" : "follower";
    this.ledRounds = this.role === "leader" ? this.ledRounds + 1 : 0;
  }

  /** Passes the ledger on at once, so that a successor neither repeats nor misses an alert. */
  async publish(): Promise<void> {
    await this.exchange(this.peers.others);
  }

  /** Withdraws from the election until the next round. */
  withdraw(): void {
    this.role = "idle";
    this.ledRounds = 0;
    this.leader = null;
  }

  private async exchange(peers: readonly Peer[]): Promise<{ readonly peer: Peer; readonly role: Role }[]> {
    const responses = await EXCHANGE.broadcast(peers, { entries: this.ledger.all }, this.clock);
    for (const response of responses) this.ledger.merge(response?.entries ?? []);

    return peers.map((peer, i) => ({ peer, role: responses[i]?.role ?? "idle" }));
  }
}
