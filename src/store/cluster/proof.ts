/**
 * The handshake of a connection between nodes (ADR 0068). Each side proves that it knows a cluster secret and holds its
 * process's private key. The dialler proves first, so an attacker who dials learns nothing from which to guess the
 * secret. The proofs cover the whole transcript and, under TLS, the session's exported secret. Without TLS the
 * connection is then encrypted with keys that only these two processes can derive.
 *
 * 1. dialler: greeting, wire versions, nonce
 * 2. acceptor: greeting, wire versions, nonce, public key, has AES
 * 3. dialler: public key, has AES, a proof for each of two secrets, a proof of its private key
 * 4. acceptor: one proof of the common secret and of its private key
 *
 * The dialler's greeting names one process of the node. Any other process ends the handshake with its own greeting.
 *
 * These messages never change, so that any two releases get through them. What follows has the highest wire version
 * that both speak. If there is none, they tell each other their builds, the dialler first, and close the connection.
 */
import { createECDH, createHmac, type ECDH, scrypt, timingSafeEqual } from "node:crypto";
import { type Build, buildName, highestCommon, rangeText } from "#base/core/build.ts";
import { bad, good, type Outcome } from "#base/core/fan-out.ts";
import type { VersionRange } from "#base/core/versions.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Connection, ConnectionEnd } from "#base/sys/connection.ts";
import type { Rng } from "#base/sys/rng.ts";
import type { LinkKeys } from "#store/storage/files/native-link.ts";
import { type RecordCiphers, SealedConnection } from "./sealed-connection.ts";

/** No HTTP request begins with this byte, so no HTTP proxy passes a handshake on. */
export const FIRST_BYTE = 0xf5;
/**
 * The purpose of a connection. "tunnel": the acceptor is to forward its bytes (relay.ts). "relayed": it runs through
 * such a tunnel, so its ends share no TLS session. "link": it is to carry shard files (shard-links.ts), never uses TLS,
 * and its secret is the acceptor's link key.
 */
export type ConnectionRoute = (typeof ROUTES)[number];
const ROUTES = ["direct", "tunnel", "relayed", "link"] as const;
/** Frozen, like the rest of the handshake. */
const HANDSHAKE_VERSION = 3;
const GREETING = greetingOf(0);
/** The byte of a dialler's greeting that has the route in its lowest bits, and the index of the process above them. */
const PURPOSE_AT = 6;
const ROUTE_BITS = 2;
/** The greetings of an acceptor that is not the process named: the node has that process, or it does not. */
const DIAL_AGAIN = greetingOf(0xff);
const DO_NOT_DIAL_AGAIN = greetingOf(0xfe);
const BYTES = 32;
/** The lowest and the highest wire version: u16, big-endian. */
const RANGE_BYTES = 4;
/** The release and commit of a build, padded with zeros. */
const BUILD_BYTES = 96;
/** A compressed point of P-256, and one byte that says whether AES is fast there. */
const OFFER_BYTES = 33 + 1;
const SECRETS_MAX = 2;
const PROOF_MS = 5_000;
/** scrypt parameters: each offline guess from a recorded handshake costs 64 MiB and a tenth of a second. */
const HARD = { N: 65_536, r: 8, p: 1, maxmem: 128 * 1024 * 1024 } as const;

const OTHER_PROTOCOL = "it does not speak this protocol: it is a proxy, a single server or another program";
/** The beginning of a message that names both ranges. */
export const NO_COMMON_VERSION = "no common wire version";
const NO_TLS = "it does not use TLS, and this node does";
const OTHER_SECRET = "cluster secret mismatch";
/** The peer is busy, or has stopped. That says nothing about its secret. */
export const NO_RESPONSE = "no response to the handshake";
/** Neither is a fault of the peer. The kernel picks the process that accepts a connection to a shared port. */
export const OTHER_PROCESS = "other processes of the node respond, but not this one";
const NO_SUCH_PROCESS = "the node no longer runs this process";

export interface ClusterKey {
  readonly bytes: Uint8Array;
  /** Derived from the root credentials, which are known outside of the nodes too. */
  readonly isOfRoot: boolean;
}
/** One or two keys: while a secret is changed, the new one and the old. */
export type ClusterKeys = readonly [ClusterKey, ClusterKey?];

/** Derives a 32-byte cluster key from a secret with scrypt, off the JavaScript thread. */
export function clusterKey(secret: string, isOfRoot = false): Promise<ClusterKey> {
  return new Promise((resolve, reject) => {
    scrypt(secret, "sherd cluster", BYTES, HARD, (error, bytes) =>
      error == null ? resolve({ bytes, isOfRoot }) : reject(error),
    );
  });
}

/** The key pair of one run of a node. It is never stored, so recorded traffic stays secret when a password leaks. */
export class ProcessKey {
  private readonly pair: ECDH = createECDH("prime256v1");
  readonly publicKey: Uint8Array;

  constructor(rng: Rng) {
    this.pair.setPrivateKey(rng.fill(new Uint8Array(BYTES)).fill(1, 0, 1)); // above zero, below the order of the group
    this.publicKey = this.pair.getPublicKey(null, "compressed");
  }

  /** The public key as text. */
  get id(): string {
    return Buffer.from(this.publicKey).toString("hex");
  }

  /**
   * Computes the secret that this key pair shares with the owner of `publicKey`. Returns null if `publicKey` is no
   * point of the curve.
   */
  secretWith(publicKey: Uint8Array): Uint8Array | null {
    try {
      return this.pair.computeSecret(publicKey);
    } catch {
      return null;
    }
  }
}

export interface NodeCredentials {
  readonly keys: ClusterKeys;
  readonly processKey: ProcessKey;
  readonly ciphers: RecordCiphers;
  readonly build: Build;
}

export interface ProofOptions extends NodeCredentials {
  readonly role: "dialler" | "acceptor";
  /** Chosen by the dialler. Default: "direct". */
  readonly route?: ConnectionRoute;
  /** The index of the process that the dialler wants, or that the acceptor is. Default: 0. */
  readonly process?: number | undefined;
  /** How many processes the acceptor's node runs. Default: 1. */
  readonly processes?: number | undefined;
  /** Known to both ends of this connection alone; empty without TLS. */
  readonly binding: Uint8Array;
  /** For an acceptor: its port has TLS, so only a link may come without. */
  readonly requiresTls?: boolean | undefined;
  /** For an acceptor: the secret of links. Absent: it takes none now. */
  readonly linkKey?: ClusterKey | undefined;
  readonly clock: Clock;
  readonly rng: Rng;
  /** Called when bytes arrive later that the peer did not send. The connection is closed then. */
  readonly forged: () => void;
}

export interface ProvedPeer {
  /** Paused until it is started. */
  readonly connection: Connection;
  /** The `id` of the peer's ProcessKey. */
  readonly id: string;
  /** The secret that both know. */
  readonly key: ClusterKey;
  readonly route: ConnectionRoute;
  /** The highest that both speak. */
  readonly wireVersion: number;
  /** For a link, whose records the codec seals. `connection` is then not encrypted. Otherwise null. */
  readonly linkKeys: LinkKeys | null;
}

function greetingOf(purpose: number): Uint8Array {
  return new Uint8Array([FIRST_BYTE, ...new TextEncoder().encode("sherd"), purpose, HANDSHAKE_VERSION]);
}

function bindingOf(route: ConnectionRoute, { binding }: ProofOptions): Uint8Array {
  return route === "relayed" ? new Uint8Array(0) : binding;
}

/** Runs the handshake. If it fails, the connection is closed, and the error says what is wrong with the peer. */
export async function proved(connection: Connection, options: ProofOptions): Promise<Outcome<ProvedPeer>> {
  const wire = new HandshakeWire(connection);
  const cancel = options.clock.after(PROOF_MS, () => wire.abort());
  const agreed = await (options.role === "dialler" ? dial(wire, options) : accept(wire, options));
  cancel();
  if (typeof agreed === "string") {
    connection.close();
    return bad(new Error(wire.isAborted ? NO_RESPONSE : agreed));
  }

  const wireVersion = highestCommon(options.build.wire, agreed.versions);
  if (wireVersion === null) return bad(await incompatibility(sealed(wire, agreed, options), agreed.versions, options));

  const id = Buffer.from(publicKeyIn(agreed.offer)).toString("hex");
  const { key, route } = agreed;
  if (route === "link")
    return good({ connection: wire, id, key, route, wireVersion, linkKeys: recordKeys(agreed, options) });

  const hasTls = bindingOf(route, options).length > 0;
  return good({
    connection: hasTls ? wire : sealed(wire, agreed, options),
    id,
    key,
    route,
    wireVersion,
    linkKeys: null,
  });
}

/** Exchanges the names of the builds with a peer that has proved itself, and closes the connection. */
async function incompatibility(connection: Connection, versions: VersionRange, options: ProofOptions): Promise<Error> {
  const { role, build, clock } = options;
  const own = Buffer.alloc(BUILD_BYTES);
  own.write(buildName(build));

  const wire = new HandshakeWire(connection);
  const cancel = clock.after(PROOF_MS, () => wire.abort());
  if (role === "dialler") wire.write(own);
  const other = await wire.read(BUILD_BYTES);
  if (role === "acceptor") {
    wire.write(own);
    await wire.read(1); // closing first could discard it
  }
  cancel();
  wire.close();

  const name =
    other === null
      ? "unknown build"
      : Buffer.from(other)
          .toString()
          .replace(/[^ -~]/g, "");
  const there = `it speaks ${rangeText(versions)} (${name})`;
  return new Error(`${NO_COMMON_VERSION}: ${there}, this node ${rangeText(build.wire)} (${buildName(build)})`);
}

interface Agreement {
  readonly route: ConnectionRoute;
  readonly key: ClusterKey;
  /** The keys and nonce that the peer offered. */
  readonly offer: Uint8Array;
  /** The wire versions of the peer. */
  readonly versions: VersionRange;
  /** Both ranges of versions, so that nobody in between can lower them, both nonces, both offers and the binding. */
  readonly transcript: Uint8Array;
  /** The shared secret of the two process keys. */
  readonly shared: Uint8Array;
}

/** Returns the reason as a string on failure. */
async function dial(wire: HandshakeWire, options: ProofOptions): Promise<Agreement | string> {
  const { route = "direct", process = 0 } = options;
  const purpose = ROUTES.indexOf(route) | (process << ROUTE_BITS);
  const opening = Buffer.concat([greetingOf(purpose), rangeOf(options), options.rng.fill(new Uint8Array(BYTES))]);
  wire.write(opening);

  const greeting = await wire.read(GREETING.length);
  if (greeting === null) return NO_RESPONSE;
  if (isSame(greeting, DIAL_AGAIN)) return OTHER_PROCESS;
  if (isSame(greeting, DO_NOT_DIAL_AGAIN)) return NO_SUCH_PROCESS;

  const response = isSame(greeting, GREETING) ? await wire.read(RANGE_BYTES + BYTES + OFFER_BYTES) : null;
  if (response === null) return OTHER_PROTOCOL;
  const offer = response.subarray(RANGE_BYTES + BYTES);
  const shared = options.processKey.secretWith(publicKeyIn(offer));
  if (shared === null) return OTHER_PROTOCOL;

  const own = offerOf(options);
  const transcript = Buffer.concat([opening, response, own, bindingOf(route, options)]);
  const [first, second = first] = options.keys;
  const proofs = [first.bytes, second.bytes, shared].map((key) => mac(key, "dialler", transcript));
  wire.write(Buffer.concat([own, ...proofs]));

  const proof = await wire.read(BYTES);
  const key = [first, second].find(({ bytes }) => isSame(proof, mac(bytes, "acceptor", transcript, shared)));
  return key === undefined ? OTHER_SECRET : { route, key, offer, versions: rangeAt(response, 0), transcript, shared };
}

/** Returns the reason as a string on failure. */
async function accept(wire: HandshakeWire, options: ProofOptions): Promise<Agreement | string> {
  const opening = await wire.read(GREETING.length + RANGE_BYTES + BYTES);
  const purpose = opening?.[PURPOSE_AT] ?? 0;
  const route = ROUTES[purpose % 2 ** ROUTE_BITS];
  if (opening === null && !wire.hasMore) return NO_RESPONSE;
  if (opening === null || wire.hasMore || route === undefined) return OTHER_PROTOCOL;
  if (!isSame(opening.subarray(0, GREETING.length), greetingOf(purpose))) return OTHER_PROTOCOL;
  if (route !== "link" && options.requiresTls === true && options.binding.length === 0) return NO_TLS;

  const wantedProcess = purpose >> ROUTE_BITS;
  if (route !== "tunnel" && wantedProcess !== (options.process ?? 0)) {
    wire.write(wantedProcess < (options.processes ?? 1) ? DIAL_AGAIN : DO_NOT_DIAL_AGAIN);
    await wire.read(1); // closing first could discard the greeting on its way through a tunnel
    return OTHER_PROCESS;
  }

  if (route === "link" && options.linkKey === undefined) return NO_RESPONSE;
  const secrets = route === "link" ? [options.linkKey] : options.keys;

  const response = Buffer.concat([rangeOf(options), options.rng.fill(new Uint8Array(BYTES)), offerOf(options)]);
  wire.write(Buffer.concat([GREETING, response]));
  const message = await wire.read(OFFER_BYTES + (SECRETS_MAX + 1) * BYTES);
  if (message === null && !wire.hasMore) return NO_RESPONSE;
  if (message === null || wire.hasMore) return "it did not authenticate";

  const offer = message.subarray(0, OFFER_BYTES);
  const proofAt = (i: number): Uint8Array => message.subarray(OFFER_BYTES + i * BYTES, OFFER_BYTES + (i + 1) * BYTES);
  const transcript = Buffer.concat([opening, response, offer, bindingOf(route, options)]);

  // The dialler's order of secrets decides, as it does on the dialler's side.
  const [key] = [proofAt(0), proofAt(1)].flatMap((proof) =>
    secrets.filter((known) => known !== undefined && isSame(proof, mac(known.bytes, "dialler", transcript))),
  );
  if (key === undefined) return OTHER_SECRET;

  // Only now, so that an unauthenticated peer cannot make this node do curve arithmetic.
  const shared = options.processKey.secretWith(publicKeyIn(offer));
  if (shared === null || !isSame(proofAt(SECRETS_MAX), mac(shared, "dialler", transcript))) {
    return "it presented the public key of another process";
  }

  wire.write(mac(key.bytes, "acceptor", transcript, shared));
  return { route, key, offer, versions: rangeAt(opening, GREETING.length), transcript, shared };
}

function sealed(wire: Connection, agreed: Agreement, options: ProofOptions): Connection {
  const { ciphers, forged } = options;
  return new SealedConnection(wire, { ...recordKeys(agreed, options), ciphers, forged });
}

function recordKeys({ key, offer, transcript, shared }: Agreement, { role, ciphers }: ProofOptions): LinkKeys {
  const keyFrom = (sender: string): Uint8Array => mac(key.bytes, `records of the ${sender}`, transcript, shared);
  return {
    isAes: ciphers.hasAes && offer.at(-1) === 1,
    sendKey: keyFrom(role),
    receiveKey: keyFrom(role === "dialler" ? "acceptor" : "dialler"),
  };
}

function rangeOf({ build }: NodeCredentials): Uint8Array {
  const range = Buffer.alloc(RANGE_BYTES);
  range.writeUInt16BE(build.wire.lowest, 0);
  range.writeUInt16BE(build.wire.highest, 2);
  return range;
}

function rangeAt(message: Uint8Array, at: number): VersionRange {
  const bytes = Buffer.from(message);
  return { lowest: bytes.readUInt16BE(at), highest: bytes.readUInt16BE(at + 2) };
}

function offerOf({ processKey, ciphers }: NodeCredentials): Uint8Array {
  return new Uint8Array([...processKey.publicKey, Number(ciphers.hasAes)]);
}

function publicKeyIn(offer: Uint8Array): Uint8Array {
  return offer.subarray(0, -1);
}

function mac(key: Uint8Array, label: string, ...parts: readonly Uint8Array[]): Uint8Array {
  return createHmac("sha256", key).update(`${label}\0`).update(Buffer.concat(parts)).digest();
}

function isSame(a: Uint8Array | null, b: Uint8Array): boolean {
  return a?.length === b.length && timingSafeEqual(a, b);
}

/**
 * Reads the handshake's messages, and is an ordinary Connection afterwards. The connection is paused between reads,
 * which bounds the memory that an unauthenticated peer can use.
 */
export class HandshakeWire implements Connection, ConnectionEnd {
  isAborted = false;
  private end: ConnectionEnd | null = null;
  private isClosed = false;
  private gathered: Uint8Array = new Uint8Array(0);
  private wake: () => void = () => undefined;

  constructor(private readonly connection: Connection) {
    connection.start(this);
  }

  /** Reads exactly `bytes` bytes. Returns null if the connection ends before that many bytes have arrived. */
  async read(bytes: number): Promise<Uint8Array | null> {
    while (this.gathered.length < bytes && !this.isClosed) {
      await new Promise<void>((resolve) => {
        this.wake = resolve;
        this.connection.resume();
      });
    }
    if (this.gathered.length < bytes) return null;

    const message = this.gathered.subarray(0, bytes);
    this.gathered = this.gathered.subarray(bytes);
    return message;
  }

  get hasMore(): boolean {
    return this.gathered.length > 0;
  }

  abort(): void {
    this.isAborted = true;
    this.connection.close();
    this.closed();
  }

  // ---- ConnectionEnd

  received(bytes: Uint8Array): void {
    if (this.end !== null) {
      this.end.received(bytes);
      return;
    }

    this.gathered = Buffer.concat([this.gathered, bytes]);
    this.connection.pause();
    this.wake();
  }

  drained(): void {
    this.end?.drained();
  }

  closed(): void {
    this.isClosed = true;
    this.wake();
    this.end?.closed();
  }

  // ---- Connection

  start(end: ConnectionEnd): void {
    queueMicrotask(() => {
      this.end = end;
      if (this.isClosed) {
        end.closed();
        return;
      }

      this.connection.resume();
      if (this.hasMore) end.received(this.gathered);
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
