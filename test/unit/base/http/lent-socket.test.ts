/** A response lends its socket to a real download, and goes on from what that has sent. */
import { afterAll, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { ByteSink, SocketLoan } from "#base/core/streams/byte-stream.ts";
import type { HttpResponder } from "#base/http/response.ts";
import type { HttpHandler } from "#base/http/server.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { type Download, type DownloadPlan, sliceBytesOf } from "#store/storage/drive/flows.ts";
import { shardPathOf } from "#store/storage/files/frame-steps.ts";
import { type FlowDeps, NativeFlows } from "#store/storage/files/native-flows.ts";
import { waitFor } from "../../../support/wait-for.ts";
import { bareServer, codec, talk } from "./bare-server.ts";
import { flowDeps } from "./flow-deps.ts";

const BLOCK_BYTES = 1024 * 1024;
const HASH_BYTES = 32;
const BODY = randomBytes(6 * BLOCK_BYTES + 123);
const TEXT = BODY.toString("latin1");
const GET = "GET / HTTP/1.1\r\nHost: a\r\n\r\n";
const LAST = "GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";

const root = mkdtempSync(join(tmpdir(), "sherd-lent-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));
const INTACT = stored("intact", null);

/** Stores the body as the only data shard. */
function stored(name: string, corruptBlock: number | null): DownloadPlan {
  const frames: Uint8Array[] = [];
  for (let block = 0; block * BLOCK_BYTES < BODY.length; block++) {
    const shard = BODY.subarray(block * BLOCK_BYTES, (block + 1) * BLOCK_BYTES);
    const hash = new Uint8Array(new ArrayBuffer(HASH_BYTES));
    if (block !== corruptBlock) codec.symbols.sherd_hash(codec.ptr(shard), shard.length, codec.ptr(hash));
    frames.push(hash, shard);
  }

  const file = { bucket: "bucket", path: name, dataDir: "data", part: 1 };
  const path = join(root, shardPathOf(file));
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, Buffer.concat(frames));

  const drive = { shardAccess: { kind: "path", root } } as Drive;
  const partBytes = BODY.length;
  return {
    k: 1,
    m: 1,
    blockBytes: BLOCK_BYTES,
    partBytes,
    from: 0,
    to: partBytes,
    sources: [{ shard: 0, drive, file }],
  };
}

/** Returns whether the whole body was sent. `onLoan` runs between each loan and its slice. */
async function sendByFlow(deps: FlowDeps, plan: DownloadPlan, sink: ByteSink, onLoan?: () => unknown) {
  const download = new NativeFlows(deps).download(plan) as Download;
  const memory = new Uint8Array(new ArrayBuffer(sliceBytesOf(plan, 1)));

  try {
    for (let at = 0; at < plan.to; ) {
      const loan = sink.lend?.() as SocketLoan;
      await onLoan?.();
      const { sent, unsent, hasFailed } = await download.slice(memory, Math.ceil(loan.bytesMax / BLOCK_BYTES), loan);
      loan.end(sent);
      if (hasFailed) return false;

      await sink.write(unsent);
      at += sent.bodyBytes + unsent.length;
    }
    return true;
  } finally {
    download.close();
  }
}

function serving(plan: DownloadPlan, responses: HttpResponder[] = []): HttpHandler {
  return async ({ response }) => {
    responses.push(response);
    const isSent = await sendByFlow(flowDeps(), plan, response.start(200, [], BODY.length));

    if (isSent) await response.end();
    else if (response.headSent) response.destroy();
    else await response.send(503, [], "unreadable");
  };
}

const bodiesOf = (text: string): string[] =>
  text
    .split("HTTP/1.1 200 OK\r\n")
    .slice(1)
    .map((response) => response.slice(response.indexOf("\r\n\r\n") + 4));

test("pipelined responses arrive whole and in order, and are counted", async () => {
  const responses: HttpResponder[] = [];
  await using server = bareServer(serving(INTACT, responses), { elapsedMs: () => 0 });

  expect(bodiesOf(await talk(server, GET + LAST)).map((body) => body === TEXT)).toEqual([true, true]);
  for (const { bytesSent, clientLeft, headSent, firstByteMs } of responses)
    expect([bytesSent, clientLeft, headSent, Number.isNaN(firstByteMs)]).toEqual([BODY.length, false, true, false]);
  expect(server.failures).toEqual([]);
});

test("an error in the first block is still a status, and the connection goes on", async () => {
  await using server = bareServer(serving(stored("first", 0)));
  const text = await talk(server, GET + LAST);

  expect(text.match(/HTTP\/1\.1 \d+/g)).toEqual(["HTTP/1.1 503", "HTTP/1.1 503"]);
  expect(text).toEndWith("unreadable");
});

test("an error in a later block ends the connection before that block", async () => {
  await using server = bareServer(serving(stored("later", 2)));
  const [body = "", ...others] = bodiesOf(await talk(server, GET + LAST));

  expect([body.length <= 2 * BLOCK_BYTES, TEXT.startsWith(body), others]).toEqual([true, true, []]);
});

test("without a free thread the loan ends unused, and the response is written as usual", async () => {
  const deps = flowDeps(1);
  await using server = bareServer(async ({ response }) => {
    const sink = response.start(200, [], BODY.length);
    if (!(await sendByFlow(deps, INTACT, sink, () => deps.threads.running++))) await sink.write(BODY);
    await response.end();
  });

  expect(bodiesOf(await talk(server, LAST)).map((body) => body === TEXT)).toEqual([true]);
  expect(deps.threads.counts).toMatchObject({ downloadBytes: 0, refusals: 1, faults: 0 });
  expect(new NativeFlows(deps).download(INTACT)).toBeNull();
});

test("after a reset during a loan, the flow's bytes reach no later connection", async () => {
  const [lent, released] = [Promise.withResolvers<HttpResponder>(), Promise.withResolvers<void>()];
  const ended = Promise.withResolvers<unknown>();
  await using server = bareServer(async ({ request, response }) => {
    if (request.rawPath === "/later") {
      released.resolve();
      await ended.promise;
      return await response.send(200, [], "its own");
    }

    const sink = response.start(200, [], BODY.length);
    const onLoan = (): Promise<void> => {
      lent.resolve(response);
      return released.promise;
    };
    await sendByFlow(flowDeps(), INTACT, sink, onLoan).then(ended.resolve, ended.resolve);
  });

  const leaving = connect(server.port, "127.0.0.1");
  leaving.write(GET);
  const response = await lent.promise;
  leaving.resetAndDestroy();
  await waitFor("the server to notice the reset", () => response.clientLeft);

  expect(bodiesOf(await talk(server, LAST.replace("/", "/later")))).toEqual(["its own"]);
  expect(await ended.promise).toMatchObject({ code: "ClientGone" });
});

test("a server that stops during a loan writes no status among the flow's bytes", async () => {
  const lent = Promise.withResolvers<SocketLoan>();
  const stopped = Promise.withResolvers<void>();
  const server = bareServer(async ({ response }) => {
    lent.resolve(response.start(200, [], BODY.length).lend?.() as SocketLoan);
    await stopped.promise;
  });
  const talking = talk(server, GET);

  const loan = await lent.promise;
  await server.stop(0);
  loan.end({ headBytes: 0, bodyBytes: 0, firstByteMs: 0 });
  stopped.resolve();

  expect(await talking).toBe("");
});

test("there is no loan for a body of unknown length, or while written bytes wait", async () => {
  const loans: unknown[] = [];
  const huge = new Uint8Array(32 * BLOCK_BYTES);
  await using server = bareServer(async ({ request, response }) => {
    const isChunked = request.rawPath === "/chunked";
    const sink = response.start(200, [], isChunked ? null : huge.length + 1);
    const writing = isChunked ? null : sink.write(huge).catch(() => undefined);

    await waitFor("the bytes to be written", () => isChunked || response.bytesSent > 0);
    loans.push(sink.lend?.());
    response.destroy();
    await writing;
  });

  await talk(server, LAST.replace("/", "/chunked"));
  const idle = connect(server.port, "127.0.0.1").on("error", () => undefined);
  idle.write(LAST);
  await once(idle, "readable");
  await waitFor("both requests", () => loans.length === 2);
  idle.destroy();

  expect(loans).toEqual([null, null]);
});
