/** Delivery of audit entries on simulated time: outages, hangs, bounds, shutdown. And the spool on a real directory. */
import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { createLog } from "#base/observe/log.ts";
import { LogTarget, type LogTargetOptions } from "#base/observe/targets/log-target.ts";
import { MessageRejected } from "#base/sys/targets/connection.ts";
import { Spool } from "#base/sys/targets/spool.ts";
import { SimulatedClock } from "../../../support/seeded.ts";

function targetWith(options: Partial<LogTargetOptions> = {}) {
  const clock = new SimulatedClock();
  const logged: string[] = [];
  const receiver = { state: "up" as "up" | "down" | "hung", batches: [] as (readonly string[])[] };
  const send = async (batch: readonly string[]): Promise<void> => {
    if (receiver.state === "hung") await new Promise(() => undefined);
    if (receiver.state === "down") throw new Error("refused");
    if (batch.includes("huge")) throw new MessageRejected("too large", true);
    receiver.batches.push(batch);
  };
  const target = new LogTarget({
    ...{ name: "audit_webhook:a", batchSize: 1, queueSize: 10, attemptsMax: Number.POSITIVE_INFINITY },
    ...{ retryMs: 3_000, timeoutMs: 5_000, openSpool: null, clock },
    bytesMax: () => 2 ** 20,
    connect: () => Promise.resolve(send),
    log: createLog({ json: true, quiet: false, clock, write: (line) => logged.push(JSON.parse(line).event) }),
    ...options,
  });
  const offer = (...entries: string[]): void => {
    for (const entry of entries) target.offer(entry);
  };
  return { clock, logged, receiver, target, offer, received: () => receiver.batches.flat().sort() };
}

test("entries gather into batches", async () => {
  const { clock, receiver, offer } = targetWith({ batchSize: 3 });
  offer("a");
  await clock.advance(10);
  offer("b", "c", "d");
  await clock.advance(1_000);
  expect(receiver.batches).toEqual([["a", "b", "c"], ["d"]]);
});

test.each(["down", "hung"] as const)(
  "a receiver that was %s gets every entry, and the log has two lines",
  async (state) => {
    const { clock, logged, receiver, offer, received } = targetWith();
    receiver.state = state;
    offer("a", "b");
    await clock.advance(60_000);
    offer("c");
    receiver.state = "up";
    await clock.advance(10_000);
    expect(received()).toEqual(["a", "b", "c"]);
    expect(logged).toEqual(["log target offline", "log target online"]);
  },
);

test("a full queue, a final rejection and the retry limit drop entries, and count them", async () => {
  const { clock, logged, receiver, target, offer, received } = targetWith({ queueSize: 3, attemptsMax: 2 });
  offer("a", "huge", "b", "c", "d");
  await clock.advance(0);
  expect([received(), target.totals.dropped, logged]).toEqual([["a", "b"], 3, ["log target drops entries"]]);
  receiver.state = "down";
  offer("e");
  await clock.advance(10_000);
  expect(target.totals).toEqual({ offered: 6, dropped: 4, failures: 3 });
});

test("a stop delivers what is queued, and does not wait longer for a hung receiver than it may", async () => {
  const healthy = targetWith({ batchSize: 5 });
  healthy.offer("a");
  await healthy.target.stop(1_000);
  expect(healthy.received()).toEqual(["a"]);
  const { clock, receiver, target, offer } = targetWith();
  receiver.state = "hung";
  offer("a");
  await clock.advance(0);
  offer("b");
  await Promise.all([target.stop(1_000), clock.advance(1_000)]);
  expect(target.takeBacklog().map(({ line }) => line)).toEqual(["a", "b"]);
});

test("the spool keeps entries over a restart, and delivers MinIO's too", async () => {
  const root = mkdtempSync(`${tmpdir()}/sherd-spool-`);
  const options = {
    directory: `${root}/own`,
    minioDirectory: `${root}/minio`,
    decompress: (block: Uint8Array) => block.subarray(1),
  };
  try {
    const first = targetWith({ openSpool: () => Spool.open(options) });
    first.receiver.state = "down";
    first.offer("a", "b");
    await Promise.all([first.target.stop(0), first.clock.advance(0)]);
    expect(first.target.takeBacklog()).toEqual([]);
    mkdirSync(options.minioDirectory);
    writeFileSync(`${root}/minio/2:d3863154-97ff-42bb-a202-0156d20feb7f.http.log.snappy`, "#m1\nm2\n");
    const second = targetWith({ openSpool: () => Spool.open(options) });
    await second.target.stop(1_000);
    expect(second.receiver.batches.flat()).toEqual(["m1", "m2", "a", "b"]);
    expect([...readdirSync(options.directory), ...readdirSync(options.minioDirectory)]).toEqual([]);
  } finally {
    rmSync(root, { recursive: true });
  }
});

test("entries are delivered from memory if the spool cannot be opened", async () => {
  const { clock, logged, offer, received } = targetWith({ openSpool: () => Promise.reject(new Error("read-only")) });
  offer("a");
  await clock.advance(1_000);
  expect([received(), logged]).toEqual([["a"], ["log target queue_dir failed"]]);
});
