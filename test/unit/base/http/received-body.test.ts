/** A request's body is the same whether a flow receives it or the JavaScript thread does. */
import { expect, test } from "bun:test";
import { createHash, randomBytes } from "node:crypto";
import { connect, type Socket } from "node:net";
import { ChunkedReader } from "#api/s3/call/aws-chunked.ts";
import type { ByteSource } from "#base/core/streams/byte-stream.ts";
import { fill } from "#base/core/streams/fill.ts";
import type { HttpHandler } from "#base/http/server.ts";
import { waitFor } from "../../../support/wait-for.ts";
import { bareServer, codec, talk } from "./bare-server.ts";
import { flowDeps } from "./flow-deps.ts";

const MIB = 1024 * 1024;
const BODY = randomBytes(6 * MIB + 4321);
const TEXT = BODY.toString("latin1");
const LAST = "GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
/** Three data shards in their slots. */
const SHAPE = { totalBytes: MIB, pieceBytes: Math.ceil(MIB / 3), stride: Math.ceil(MIB / 3) + 32 };

const md5Of = (bytes: Uint8Array): string => createHash("md5").update(bytes).digest("hex");
const [OF_BODY, OF_NOTHING] = [md5Of(BODY), md5Of(Buffer.alloc(0))];

function headOf(bytes: number, path = "/", more = ""): string {
  return `PUT ${path} HTTP/1.1\r\nHost: a\r\nContent-Length: ${bytes}\r\n${more}\r\n`;
}

/** Reads block by block, as an upload does. */
async function md5OfSource(source: ByteSource): Promise<string> {
  const into = { ...SHAPE, memory: new Uint8Array(new ArrayBuffer(3 * SHAPE.stride)) };
  const md5 = createHash("md5");

  for (let filled = await fill(into, null, source); ; filled = await fill(into, filled.rest, source)) {
    for (let piece = 0; piece * SHAPE.pieceBytes < filled.bytes; piece++) {
      const bytes = Math.min(SHAPE.pieceBytes, filled.bytes - piece * SHAPE.pieceBytes);
      md5.update(into.memory.subarray(piece * SHAPE.stride, piece * SHAPE.stride + bytes));
    }
    if (filled.bytes < SHAPE.totalBytes) return md5.digest("hex");
  }
}

const hashing: HttpHandler = async (exchange) => {
  const { body, rawPath } = exchange.request;
  const options = { source: body, codec, signer: null, trailer: false, announced: [], pause: () => Promise.resolve() };
  const md5 = await md5OfSource(rawPath === "/chunked" ? new ChunkedReader(options) : body);

  await exchange.response.send(200, [], `<${md5} ${exchange.receivedBytes}>`);
};

const answersOf = (text: string): string[] => Array.from(text.matchAll(/<(\w+ \d+)>/g), (match) => match[1] as string);

function send(socket: Socket, bytes: string | Uint8Array): Promise<unknown> {
  return new Promise((resolve) => socket.write(bytes, resolve));
}

test("the requests behind a received body are served in order", async () => {
  const { threads } = flowDeps();
  await using server = bareServer(hashing, { flowThreads: threads });
  const head = headOf(BODY.length);

  const whole = `${OF_BODY} ${BODY.length}`;
  expect(answersOf(await talk(server, head, TEXT + head + TEXT + LAST))).toEqual([whole, whole, `${OF_NOTHING} 0`]);
  expect(threads.counts.uploadBytes).toBeGreaterThan(0);
  expect([threads.running, server.failures]).toEqual([0, []]);
});

test("so are those behind a body in aws-chunked, whose framing counts as received", async () => {
  const { threads } = flowDeps();
  await using server = bareServer(hashing, { flowThreads: threads });

  let wire = "";
  for (let at = 0; at < TEXT.length; at += 100_003) {
    const chunk = TEXT.slice(at, at + 100_003);
    wire += `${chunk.length.toString(16)}\r\n${chunk}\r\n`;
  }
  wire += "0\r\n\r\n";

  const answers = answersOf(await talk(server, headOf(wire.length, "/chunked"), wire + LAST));
  expect(answers).toEqual([`${OF_BODY} ${wire.length}`, `${OF_NOTHING} 0`]);
  expect(threads.counts.uploadBytes).toBeGreaterThan(0);
});

test("a client that waits for 100 Continue gets it", async () => {
  const { threads } = flowDeps();
  await using server = bareServer(hashing, { flowThreads: threads });
  const socket = connect(server.port, "127.0.0.1");
  let text = "";
  socket.on("data", (bytes) => {
    text += bytes.toString();
  });

  socket.write(headOf(BODY.length, "/", "Expect: 100-continue\r\n"));
  await waitFor("100 Continue", () => text.startsWith("HTTP/1.1 100 "));
  socket.write(BODY);

  expect(await waitFor("the response", () => answersOf(text)[0])).toBe(`${OF_BODY} ${BODY.length}`);
  socket.destroy();
});

test("without a free thread the JavaScript thread receives the body", async () => {
  const { threads } = flowDeps(0);
  await using server = bareServer(hashing, { flowThreads: threads });

  const answers = answersOf(await talk(server, headOf(BODY.length), TEXT + LAST));
  expect(answers).toEqual([`${OF_BODY} ${BODY.length}`, `${OF_NOTHING} 0`]);
  expect([threads.counts.uploadBytes, threads.counts.refusals > 0]).toEqual([0, true]);
});

test("a body in HTTP's chunks takes no flow", async () => {
  const { threads } = flowDeps();
  await using server = bareServer(hashing, { flowThreads: threads });
  const head = "PUT / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n";

  const answers = answersOf(await talk(server, head, `${TEXT.length.toString(16)}\r\n${TEXT}\r\n0\r\n\r\n`));
  expect([answers, threads.counts.uploadBytes]).toEqual([[`${OF_BODY} ${BODY.length}`], 0]);
});

test.each(["resetAndDestroy", "end"] as const)("a client that leaves by %s fails the read", async (leave) => {
  const { threads } = flowDeps();
  const ended = Promise.withResolvers<unknown>();
  const handler: HttpHandler = ({ request }) => md5OfSource(request.body).then(ended.resolve, ended.resolve);
  await using server = bareServer(handler, { flowThreads: threads });
  const socket = connect(server.port, "127.0.0.1").on("error", () => undefined);

  await send(socket, headOf(1024 * MIB));
  while (threads.counts.uploadBytes === 0) await send(socket, BODY.subarray(0, MIB + 1000));
  socket[leave]();

  expect(await ended.promise).toMatchObject({ code: "ClientGone" });
  expect(threads.running).toBe(0);
  socket.destroy();
});

test("a client that stalls occupies no thread, and runs into the limit on idle bodies", async () => {
  const { threads } = flowDeps();
  const ended = Promise.withResolvers<unknown>();
  const handler: HttpHandler = ({ request }) => md5OfSource(request.body).then(ended.resolve, ended.resolve);
  await using server = bareServer(handler, { flowThreads: threads, bodyIdleMs: 20 });
  const socket = connect(server.port, "127.0.0.1").on("error", () => undefined);

  socket.write(headOf(BODY.length));

  expect(await ended.promise).toMatchObject({ code: "BodyTimeout" });
  expect(threads.running).toBe(0);
  socket.destroy();
});

test("the rest of a body that is refused after a flow is drained, and the client sees the response", async () => {
  const { threads } = flowDeps();
  const refusing: HttpHandler = async ({ request, response }) => {
    await fill({ ...SHAPE, memory: new Uint8Array(new ArrayBuffer(3 * SHAPE.stride)) }, null, request.body);
    await response.send(507, [], "full");
  };
  await using server = bareServer(refusing, { flowThreads: threads });

  expect(await talk(server, headOf(BODY.length), TEXT)).toMatch(/^HTTP\/1\.1 507 .*full$/s);
});
