/**
 * Resizes under every fault, with clients (resize-run.ts). `make test SUITE=sim-cluster ONLY=resizes`
 * runs more of them: SEED=n replays one run, and SEEDS=n sets how many there are.
 */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { Op } from "#base/sys/disk.ts";
import { innerSlotOf } from "#store/storage/drive/paths.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { seedsToRun } from "../../support/seeded.ts";
import { ResizeOperator } from "./resize-operator.ts";
import { runResize } from "./resize-run.ts";
import { type Resize, ServerCluster, type ServerNode } from "./server-cluster.ts";

const codec = loadCodec();
/** A cheap seed. */
const ONE_TO_FOUR_NODES = 39;

async function failureOf(seed: number): Promise<string> {
  const { problems, story } = await runResize(codec, seed);
  return problems.length === 0 ? "" : `seed ${seed}:\n${problems.join("\n")}\n\nWhat happened:\n${story}`;
}

test.each(IS_LONG ? seedsToRun(24) : [ONE_TO_FOUR_NODES])(
  "seed %d: no client notices a resize, and it ends on plain drives",
  async (seed) => expect(await failureOf(seed)).toBe(""),
  600_000,
);

test("seed 7300015: a removal in a large xl.meta outlasts a power cut", async () => {
  expect(await failureOf(7_300_015)).toBe("");
});

function before(resize: Resize): Promise<ServerCluster> {
  return ServerCluster.before(codec, 1, resize, { inlineBytesMax: 4096 });
}

async function restart(node: ServerNode, command: Resize): Promise<void> {
  await node.cluster.time.finish(node.stop());
  node.command = command;
  await node.start();
}

/** The node formats its slots of the new pool, and is killed before any drive has the note. */
async function dieBeforeNote(node: ServerNode): Promise<void> {
  const { time, resize } = node.cluster;
  await time.finish(node.stop());
  for (const slot of node.endpoints.flatMap((drive) => [drive, innerSlotOf(drive)])) {
    node.disk.fail({ prefix: `${slot}/.minio.sys/sherd/resize`, ops: [Op.rename], effect: "hang" });
  }

  await restart(node, resize);
  await time.pass(2_000);
  node.kill();
}

test("a new node that dies between its formats and its note goes on with the resize", async () => {
  const cluster = await before({ from: "/d{1...2}", to: "http://n{1...2}/d{1...2}" });
  const [old, added] = cluster.nodes as [ServerNode, ServerNode];
  await restart(old, cluster.resize);
  await dieBeforeNote(added);

  await added.start();
  expect(await new ResizeOperator(cluster).finish()).toBeNull();
});

test("a resize is turned back after a death between its formats and its note", async () => {
  const cluster = await before({ from: "/d{1...2}", to: "/d{1...3}" });
  const [node] = cluster.nodes as [ServerNode];
  await dieBeforeNote(node);

  const operator = new ResizeOperator(cluster);
  operator.wanted = { from: "/d{1...3}", to: "/d{1...2}" };
  await restart(node, operator.wanted);
  expect(await operator.finish()).toBeNull();
  expect(await cluster.time.finish(cluster.store(1).pools.listBuckets())).toMatchObject([{ name: "bucket" }]);
});

test("when a cluster has become one node, another of its nodes does not start as an empty store", async () => {
  const cluster = await before({ from: "http://n{1...2}/d{1...2}", to: "/d{1...2}" });
  const [, left] = cluster.nodes as [ServerNode, ServerNode];
  for (const node of cluster.nodes) await restart(node, cluster.resize);
  await cluster.time.run(() => cluster.log.join().includes("a pool is drained"), 60_000);
  await cluster.time.pass(6_000);

  left.kill();
  await left.start();
  await cluster.time.pass(1_000);
  expect(left.process === null ? left.refusal : "it serves").toContain("shut this node down");
});
