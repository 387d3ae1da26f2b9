/** Large responses are the same whether the codec's threads send them or the JavaScript thread does. */
import { describe, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:net";
import { NativePool } from "#base/codec/pool.ts";
import { type BulkSender, NO_BULK_SENDER, threadSender } from "#base/http/bulk-sender.ts";
import type { HttpHandler } from "#base/http/server.ts";
import { waitFor } from "../../../support/wait-for.ts";
import { bareServer, codec, talk } from "./bare-server.ts";

const BLOCK_BYTES = 1024 * 1024;
const BODY = randomBytes(24 * BLOCK_BYTES);
const TEXT = BODY.toString("latin1");
const GET = "GET / HTTP/1.1\r\nHost: a\r\n\r\n";
const LAST = "GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
/** A single thread: if it waited for one client, no other would be served. */
const pool = new NativePool(codec, { threads: 1, threadsMax: 1 });

/** Uses one block again and again, as a download does. */
const download: HttpHandler = async ({ response }) => {
  const sink = response.start(200, [], BODY.length);
  const block = new Uint8Array(new ArrayBuffer(BLOCK_BYTES));
  for (let at = 0; at < BODY.length; at += BLOCK_BYTES) {
    block.set(BODY.subarray(at, at + BLOCK_BYTES));
    await sink.write(block);
  }
  await response.end();
};

/** For each response, whether it has the body. */
const checked = (text: string): boolean[] =>
  text
    .split("HTTP/1.1 200 OK\r\n")
    .slice(1)
    .map((response) => response.slice(response.indexOf("\r\n\r\n") + 4) === TEXT);

describe.each<[string, BulkSender]>([
  ["the codec's threads", threadSender(codec, pool)],
  ["the JavaScript thread", NO_BULK_SENDER],
])("sent by %s", (_, sendBulk) => {
  test("pipelined responses arrive whole and in order", async () => {
    await using server = bareServer(download, { sendBulk });
    const before = pool.stats().submitted;
    expect(checked(await talk(server, GET + LAST))).toEqual([true, true]);
    expect(pool.stats().submitted > before).toBe(sendBulk !== NO_BULK_SENDER);
  });

  test("a client that stops reading delays nobody, and gets the rest later", async () => {
    await using server = bareServer(download, { sendBulk });
    const slow = connect(server.port, "127.0.0.1");
    slow.write(LAST);
    await once(slow, "readable");
    expect(checked(await talk(server, LAST))).toEqual([true]);
    expect(checked(Buffer.concat(await slow.toArray()).toString("latin1"))).toEqual([true]);
  });
});

test("bytes for a client that has left reach no later connection, and stay pinned until their task ends", async () => {
  const [queued, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const sendBulk = threadSender(codec, {
    async run(steps) {
      queued.resolve();
      await released.promise;
      return await pool.run(steps);
    },
  });
  let hasLeft = (): boolean => false;
  await using server = bareServer(
    (exchange) => {
      hasLeft = () => exchange.response.clientLeft;
      return download(exchange);
    },
    { sendBulk },
  );
  const leaving = connect(server.port, "127.0.0.1").resume();
  leaving.write(GET);
  await queued.promise;
  leaving.destroy();
  await waitFor("the server to notice that the client left", () => hasLeft());
  const later = talk(server, LAST);
  await waitFor("the next request", () => !hasLeft());
  expect(server.failures).toEqual([]);
  released.resolve();
  expect(checked(await later)).toEqual([true]);
  expect(server.failures).toMatchObject([{ code: "ClientGone" }]);
});
