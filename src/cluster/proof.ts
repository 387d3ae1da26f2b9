/**
 * Proof: what happens on a connection before the first frame. Each side shows that it knows a secret of the cluster,
 * for this connection alone. Who dials shows it first; before that the other side says nothing but a random number, and
 * takes so many bytes and no more. Under TLS the proof is bound to the connection, so that nobody can stand in between.
 *   dialler: 8 bytes of greeting, its number   acceptor: its number
 *   dialler: a proof for each of two secrets    acceptor: its own, with the secret that both know
 */
import { createHmac, scrypt, timingSafeEqual } from "node:crypto";
import type { Clock } from "../sys/clock.ts";
import type { Connection, ConnectionEnd } from "../sys/connection.ts";
import type { Rng } from "../sys/rng.ts";

const GREETING = new TextEncoder().encode("sherd\0\0\x01");
const BYTES = 32;
const SECRETS_MAX = 2;
const PROOF_MS = 5_000;
/** Each guess of a password from what was overheard costs 64 MiB and a tenth of a second. */
const HARD = { N: 65_536, r: 8, p: 1, maxmem: 128 * 1024 * 1024 } as const;

/** One or two keys: while a secret is changed, the new one and the old. */
export type ClusterKeys = readonly [Uint8Array, Uint8Array?];

export function clusterKey(secret: string): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    scrypt(secret, "sherd cluster", BYTES, HARD, (error, key) => (error == null ? resolve(key) : reject(error)));
  });
}

export interface ProofOptions {
  readonly keys: ClusterKeys;
  readonly role: "dialler" | "acceptor";
  /** Known to both ends of this connection alone; empty without TLS. */
  readonly binding: Uint8Array;
  readonly clock: Clock;
  readonly rng: Rng;
}

/** The connection when the other side has proved that it belongs to the cluster; null = it has not, and is cut off. */
export function proved(connection: Connection, options: ProofOptions): Promise<Connection | null> {
  return new Promise((resolve) => {
    const proof = new Proof(connection, options, resolve);
    connection.start(proof);
    proof.begin();
  });
}

class Proof implements Connection, ConnectionEnd {
  private end: ConnectionEnd | null = null;
  private stage: "number" | "proof" | "proved" | "over" = "number";
  private isClosed = false;
  private readonly own: Uint8Array;
  /** Both numbers, the dialler's first. */
  private numbers: Uint8Array = new Uint8Array(0);
  private gathered: Uint8Array = new Uint8Array(0);
  private readonly stop: () => void;

  constructor(
    private readonly connection: Connection,
    private readonly options: ProofOptions,
    private readonly settle: (proved: Connection | null) => void,
  ) {
    this.own = options.rng.fill(new Uint8Array(BYTES));
    this.stop = options.clock.after(PROOF_MS, () => this.fail());
  }

  begin(): void {
    if (this.options.role === "dialler") this.connection.write(joined(GREETING, this.own));
  }

  // ---- ConnectionEnd

  received(bytes: Uint8Array): void {
    if (this.end !== null) {
      this.end.received(bytes);
      return;
    }
    const isDialler = this.options.role === "dialler";
    // Who dials has to wait for each answer; frames may come right behind the acceptor's proof.
    if (!isDialler && this.gathered.length + bytes.length > this.wantedBytes) this.fail();
    if (this.stage === "over") return;
    this.gathered = joined(this.gathered, bytes);
    while (this.isAsked && this.gathered.length >= this.wantedBytes) {
      const part = this.gathered.subarray(0, this.wantedBytes);
      this.gathered = this.gathered.subarray(part.length);
      if (isDialler) this.dial(part);
      else this.accept(part);
    }
  }
  drained(): void {
    this.end?.drained();
  }
  closed(): void {
    this.isClosed = true;
    if (this.end === null) this.fail();
    else this.end.closed();
  }

  // ---- the conversation

  private get isAsked(): boolean {
    return this.stage === "number" || this.stage === "proof";
  }
  private get wantedBytes(): number {
    if (this.options.role === "dialler") return BYTES;
    return this.stage === "number" ? GREETING.length + BYTES : SECRETS_MAX * BYTES;
  }

  private dial(part: Uint8Array): void {
    const [first, second = first] = this.options.keys;
    if (this.stage === "number") {
      this.numbers = joined(this.own, part);
      this.stage = "proof";
      this.connection.write(joined(this.proofOf(first, "dialler"), this.proofOf(second, "dialler")));
    } else if ([first, second].some((key) => isSame(part, this.proofOf(key, "acceptor")))) this.succeed();
    else this.fail();
  }

  private accept(part: Uint8Array): void {
    if (this.stage === "number") {
      if (!isSame(part.subarray(0, GREETING.length), GREETING)) {
        this.fail();
        return;
      }
      this.numbers = joined(part.subarray(GREETING.length), this.own);
      this.stage = "proof";
      this.connection.write(this.own);
      return;
    }
    const shown = [part.subarray(0, BYTES), part.subarray(BYTES)];
    const key = this.options.keys.find(
      (known) => known !== undefined && shown.some((proof) => isSame(proof, this.proofOf(known, "dialler"))),
    );
    if (key === undefined) {
      this.fail();
      return;
    }
    this.connection.write(this.proofOf(key, "acceptor"));
    this.succeed();
  }

  /** Nobody can use it for another role, another connection, or a second time. */
  private proofOf(key: Uint8Array, role: "dialler" | "acceptor"): Uint8Array {
    const hmac = createHmac("sha256", key);
    return hmac.update(role).update(this.numbers).update(this.options.binding).digest();
  }

  private succeed(): void {
    this.stage = "proved";
    this.stop();
    this.connection.pause(); // until somebody takes the frames
    this.settle(this);
  }
  private fail(): void {
    if (!this.isAsked) return;
    this.stage = "over";
    this.stop();
    this.connection.close();
    this.settle(null);
  }

  // ---- Connection, for who uses it afterwards

  start(end: ConnectionEnd): void {
    queueMicrotask(() => {
      this.end = end;
      if (this.isClosed) {
        end.closed();
        return;
      }
      if (this.gathered.length > 0) end.received(this.gathered);
      this.connection.resume();
    });
  }
  get unsentBytes(): number {
    return this.connection.unsentBytes;
  }
  get isFull(): boolean {
    return this.connection.isFull;
  }
  write(bytes: Uint8Array): void {
    this.connection.write(bytes);
  }
  pause(): void {
    this.connection.pause();
  }
  resume(): void {
    this.connection.resume();
  }
  close(): void {
    this.connection.close();
  }
}

function joined(...parts: readonly Uint8Array[]): Uint8Array {
  return new Uint8Array(Buffer.concat(parts));
}

function isSame(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && timingSafeEqual(a, b);
}
