/** ChunkedReader gives the same bytes, trailers and errors with and without flows and batches of digests. */
import { dlopen, FFIType, ptr } from "bun:ffi";
import { expect, test } from "bun:test";
import { closeSync, readSync, writeSync } from "node:fs";
import type { ChunkSigner } from "#api/s3/auth/authenticate.ts";
import { ChunkedReader } from "#api/s3/call/aws-chunked.ts";
import { WireError } from "#api/s3/wire/wire-error.ts";
import { EMPTY_SHA256, hmacHex, sha256Hex } from "#base/core/sigv4.ts";
import type { ByteSource, ChunkDecoding, Scatter } from "#base/core/streams/byte-stream.ts";
import { fill, inOnePiece } from "#base/core/streams/fill.ts";
import { step } from "#base/sys/disk.ts";
import { flowStep } from "#base/sys/flow-threads.ts";
import type { Rng } from "#base/sys/rng.ts";
import { DigestBatches } from "#store/erasure/set/digest-batches.ts";
import { seededRng } from "../../../support/seeded.ts";
import { flowDeps } from "../../base/http/flow-deps.ts";

const { codec, threads } = flowDeps();
/** Shared by all bodies, as in a server. So bodies that fail leave their pieces behind for the next body. */
const sharedBatches = new DigestBatches(threads);
const { i32, pointer } = FFIType;
const libc = dlopen("libc.so.6", { socketpair: { args: [i32, i32, i32, pointer], returns: i32 } });
const [AF_UNIX, SOCK_STREAM] = [1, 1];

const SIGNER: ChunkSigner = { key: Buffer.alloc(32, 7), date: "20260101T000000Z", scope: "a/b", seed: "0".repeat(64) };
const TRAILER = { name: "x-amz-checksum-crc32", value: "AAAAAA==" };
const SEEDS = Array.from({ length: 60 }, (_, seed) => seed);

const below = (rng: Rng, limit: number): number => Math.floor(rng.next() * limit);

/** A socket that has the whole body. Each read and each flow stops at a random place, as if the client paused there. */
class SplitSource implements ByteSource, Disposable {
  flowBytes = 0;
  private readonly pair = new Int32Array(new ArrayBuffer(8));
  private restBytes: number;

  constructor(
    wire: Uint8Array,
    private readonly rng: Rng,
    private readonly hasFlows: boolean,
  ) {
    expect(libc.symbols.socketpair(AF_UNIX, SOCK_STREAM, 0, ptr(this.pair))).toBe(0);
    this.restBytes = writeSync(this.pair[1] as number, wire);
    expect(this.restBytes).toBe(wire.length);
  }

  private arrivedBytes(most: number): number {
    return Math.min(this.restBytes, 1 + below(this.rng, this.rng.next() < 0.3 ? 100 : most));
  }

  next(): Promise<Uint8Array | null> {
    if (this.restBytes === 0) return Promise.resolve(null);

    const piece = new Uint8Array(this.arrivedBytes(200));
    this.restBytes -= readSync(this.pair[0] as number, piece);
    return Promise.resolve(piece);
  }

  receive(into: Scatter, from: number, chunks?: ChunkDecoding): Promise<number> | null {
    return this.hasFlows && this.restBytes > 0 ? this.receiveByFlow(into, from, chunks as ChunkDecoding) : null;
  }

  private async receiveByFlow(into: Scatter, from: number, chunks: ChunkDecoding): Promise<number> {
    await chunks.prepare();

    const arrivedBytes = this.arrivedBytes(20_000);
    chunks.rawBytesLeft = arrivedBytes;
    const socket = step.use(this.pair[0] as number);
    const { results } = await threads.run([socket, flowStep.receive(into, from, into.totalBytes, chunks)]);

    const bytes = results[1] as number;
    this.restBytes -= arrivedBytes - chunks.rawBytesLeft;
    this.flowBytes += bytes;
    return bytes;
  }

  [Symbol.dispose](): void {
    for (const descriptor of this.pair) closeSync(descriptor);
  }
}

interface Form {
  readonly isSigned: boolean;
  readonly hasTrailer: boolean;
}

interface Encoded {
  readonly data: Buffer;
  readonly wire: Buffer;
  /** Where each chunk's header and data begin in the wire. The last chunk is the empty one. */
  readonly chunks: readonly { readonly headerAt: number; readonly dataAt: number }[];
}

function signatureOf(kind: string, ...lines: readonly string[]): string {
  return hmacHex(SIGNER.key, [`AWS4-HMAC-SHA256-${kind}`, SIGNER.date, SIGNER.scope, ...lines].join("\n"));
}

/** One in six headers has a form that only the JavaScript thread understands. */
function headerOf(rng: Rng, bytes: number, signature: string): string {
  const size = bytes.toString(16);
  const unusual = [
    `${size.toUpperCase()}${signature}`,
    `${size.padStart(12, "0")}${signature}`,
    `${size}${signature};name=value`,
  ];
  return `${unusual[below(rng, 6 * unusual.length)] ?? size + signature}\r\n`;
}

function encode(rng: Rng, { isSigned, hasTrailer }: Form, chunkBytesMax = 3000): Encoded {
  const [count, bytesMax] = rng.next() < 0.2 ? [150, 3] : [2 + below(rng, 10), chunkBytesMax];
  const pieces = Array.from({ length: count }, () => Buffer.from(rng.fill(new Uint8Array(1 + below(rng, bytesMax)))));
  const chunks: Encoded["chunks"][number][] = [];
  let wire = "";
  let previous = SIGNER.seed;

  for (const piece of [...pieces, Buffer.alloc(0)]) {
    previous = signatureOf("PAYLOAD", previous, EMPTY_SHA256, sha256Hex(piece));
    const header = headerOf(rng, piece.length, isSigned ? `;chunk-signature=${previous}` : "");
    chunks.push({ headerAt: wire.length, dataAt: wire.length + header.length });
    wire += piece.length > 0 ? `${header}${piece.toString("latin1")}\r\n` : header;
  }

  const line = `${TRAILER.name}:${TRAILER.value}`;
  const signature = signatureOf("TRAILER", previous, sha256Hex(`${line}\n`));
  if (hasTrailer) wire += `${line}\r\n`;
  if (hasTrailer && isSigned) wire += `x-amz-trailer-signature:${signature}\r\n`;

  return { data: Buffer.concat(pieces), wire: Buffer.from(`${wire}\r\n`, "latin1"), chunks };
}

/** Returns the hash of the data and the trailers, or the code of the error. */
async function decode(
  source: ByteSource,
  rng: Rng,
  { isSigned, hasTrailer }: Form,
  batches?: DigestBatches,
): Promise<string> {
  const reader = new ChunkedReader({
    source,
    codec,
    batches,
    signer: isSigned ? SIGNER : null,
    trailer: hasTrailer,
    announced: hasTrailer ? [TRAILER.name] : [],
    pause: () => Promise.resolve(),
  });
  const into = inOnePiece(new Uint8Array(new ArrayBuffer(1024 + below(rng, 8000))));
  const blocks: Uint8Array[] = [];

  try {
    for (let filled = await fill(into, null, reader); ; filled = await fill(into, filled.rest, reader)) {
      blocks.push(into.memory.slice(0, filled.bytes));
      if (filled.bytes < into.totalBytes) return `${sha256Hex(Buffer.concat(blocks))} ${[...reader.trailers]}`;
    }
  } catch (error) {
    if (error instanceof WireError) return error.code;
    throw error;
  }
}

/** Decodes with and without flows and batches, and demands the same outcome. */
async function decodeBothWays(seed: number, wire: Uint8Array, form: Form) {
  const rng = seededRng(seed);
  using plain = new SplitSource(wire, rng, false);
  using flowing = new SplitSource(wire, rng, true);

  const outcome = await decode(plain, rng, form);
  expect({ seed, outcome: await decode(flowing, rng, form) }).toEqual({ seed, outcome });

  if (form.isSigned) {
    using batched = new SplitSource(wire, rng, false);
    using both = new SplitSource(wire, rng, true);
    const outcomes = await Promise.all(
      [batched, both].map((source) => decode(source, seededRng(seed), form, sharedBatches)),
    );
    expect({ seed, outcomes }).toEqual({ seed, outcomes: [outcome, outcome] });
  }
  return { outcome, flowBytes: flowing.flowBytes };
}

const formOf = (seed: number): Form => ({ isSigned: seed % 2 === 0, hasTrailer: seed % 4 < 2 });

test("chunks of any size and form give their data and trailers", async () => {
  let [dataBytes, allFlowBytes] = [0, 0];

  for (const seed of SEEDS) {
    const form = formOf(seed);
    const { data, wire } = encode(seededRng(seed), form);
    const { outcome, flowBytes } = await decodeBothWays(seed, wire, form);

    expect(outcome).toBe(`${sha256Hex(data)} ${form.hasTrailer ? `${TRAILER.name},${TRAILER.value}` : ""}`);
    dataBytes += data.length;
    allFlowBytes += flowBytes;
  }

  expect(allFlowBytes).toBeGreaterThan(dataBytes / 2);
});

test("a changed byte of signed data, or a wrong signature, is refused", async () => {
  for (const seed of SEEDS) {
    const rng = seededRng(seed);
    const form = { ...formOf(seed), isSigned: true };
    const { wire, chunks } = encode(rng, form);
    const { headerAt, dataAt } = chunks[below(rng, chunks.length - 1)] as Encoded["chunks"][number];

    const at = seed % 2 === 0 ? dataAt : wire.indexOf("=", headerAt) + 1 + below(rng, 64);
    wire.write(wire.toString("latin1", at, at + 1) === "0" ? "1" : "0", at);
    expect((await decodeBothWays(seed, wire, form)).outcome).toBe("SignatureDoesNotMatch");
  }
});

test("a body that ends before its last chunk is incomplete", async () => {
  for (const seed of SEEDS) {
    const rng = seededRng(seed);
    const { wire, chunks } = encode(rng, formOf(seed));
    const { headerAt, dataAt } = chunks[below(rng, chunks.length - 1)] as Encoded["chunks"][number];

    const end = Math.max(1, headerAt - 3 + below(rng, dataAt - headerAt + 6));
    expect((await decodeBothWays(seed, wire.subarray(0, end), formOf(seed))).outcome).toBe("IncompleteBody");
  }
});

test("any damage between two chunks has the same outcome", async () => {
  for (const seed of SEEDS) {
    const rng = seededRng(seed);
    const { wire, chunks } = encode(rng, formOf(seed));
    const { headerAt, dataAt } = chunks[1 + below(rng, chunks.length - 1)] as Encoded["chunks"][number];

    const at = rng.next() < 0.7 ? headerAt - 2 + below(rng, 6) : dataAt - 1 - below(rng, 3);
    wire.write("\r\n0fF; x".charAt(below(rng, 8)), at);
    await decodeBothWays(seed, wire, formOf(seed));
  }
});

/**
 * Overwrites each piece at the next read, as a connection may free it. Throws after `bytesMax`, as if it had closed.
 */
function reusingSource(wire: Uint8Array, bytesMax = wire.length): ByteSource {
  const memory = new Uint8Array(100_000);
  let at = 0;

  return {
    next() {
      memory.fill(0);
      if (at === wire.length) return Promise.resolve(null);
      if (at >= bytesMax) return Promise.reject(new Error("closed"));

      const piece = wire.subarray(at, Math.min(bytesMax, at + memory.length));
      memory.set(piece);
      at += piece.length;
      return Promise.resolve(memory.subarray(0, piece.length));
    },
  };
}

test("large bodies share batches with a forged body and with a body whose connection closes", async () => {
  const form = { isSigned: true, hasTrailer: false };
  const rng = seededRng(1);
  let body = encode(rng, form, 400_000);
  while (body.data.length < 1024 * 1024) body = encode(rng, form, 400_000);
  const { data, wire, chunks } = body;

  const forged = Buffer.from(wire);
  const { dataAt } = chunks.at(-2) as Encoded["chunks"][number];
  forged.writeUInt8(forged.readUInt8(dataAt) ^ 1, dataAt);

  const sources = [reusingSource(wire), reusingSource(forged), reusingSource(wire, 700_000), reusingSource(wire)];
  const outcomes = await Promise.all(sources.map((source) => decode(source, rng, form, sharedBatches).catch(String)));

  const intact = `${sha256Hex(data)} `;
  expect(outcomes).toEqual([intact, "SignatureDoesNotMatch", "Error: closed", intact]);
});
