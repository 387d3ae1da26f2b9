/** A write that loses its quorum says why each drive did not count, including the drives that the write has skipped. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { good } from "#base/core/fan-out.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { Errno } from "#base/sys/disk.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { rejectionOf } from "../rejection-of.ts";
import { deleteKey, putBytes, tagKey } from "../simulated-store.ts";
import { DELAYED, Race, REFUSED } from "./race.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

type Write = (pools: Pools) => Promise<unknown>;

const SHAPE = { nodes: 4, drivesEach: 1, parity: 2, inlineBytesMax: 4096, hasMaintenance: false };
const BODY = Buffer.from("content");

const changeTag: Write = (pools) => tagKey(pools, "key", "changed=yes");
const WRITES: Readonly<Record<string, Write>> = {
  upload: (pools) => putBytes(pools, "key", BODY),
  delete: (pools) => deleteKey(pools, "key"),
  "tag change": changeTag,
};

async function clusterWithKey(): Promise<SimulatedCluster> {
  const all = await SimulatedCluster.start(loadCodec(), 1, SHAPE);
  await all.time.finish(putBytes(all.store(1).pools, "key", BODY));
  await all.time.pass(1_000);
  return all;
}

/** Returns the message of a write that fails because of two drives. The log must name both drives. */
async function messageOf(all: SimulatedCluster, write: Write): Promise<string> {
  await all.time.pass(5_000);
  const error = await all.time.finish(rejectionOf(write(all.store(1).pools)));
  expect(error).toBeInstanceOf(QuorumError);

  const { message, detail } = error as QuorumError;
  expect(String(detail["drives"]).split("; ")).toHaveLength(2);
  return message;
}

for (const [name, write] of Object.entries(WRITES)) {
  test.each([
    ["kill", "kill"],
    ["kill", "freeze"],
    ["freeze", "freeze"],
  ] as const)(`a failed ${name} counts both missing drives after a %s and a %s`, async (first, second) => {
    const all = await clusterWithKey();
    all.node(2)[first]();
    all.node(3)[second]();

    expect(await messageOf(all, write)).toMatch(/: (2 (offline|not responding)|1 offline, 1 not responding)/);
  });
}

test("a drive that fails the read is not reported as offline or as not responding", async () => {
  const all = await clusterWithKey();
  all.node(2).disk.fail({ prefix: "/n2d1", effect: Errno.EIO });
  all.node(3).kill();

  expect(await messageOf(all, changeTag)).toEndWith(": 1 not returning the key's metadata, 1 offline");
});

test("a replaced drive that lacks the key is not reported as offline", async () => {
  const all = await clusterWithKey();
  all.node(2).kill();
  all.node(2).disk.wipe("/n2d1");
  await all.time.finish(all.node(2).start());
  await all.time.pass(5_000);
  all.node(3).kill();

  // The writer tries to heal the key first. Only a failed heal leaves the replaced drive without the key.
  new Race(all).disturb(1, "commit", [2], REFUSED);

  expect(await messageOf(all, changeTag)).toEndWith(": 1 not returning the key's metadata, 1 offline");
});

test("a drive that hangs and a drive that refuses the write are both counted", async () => {
  const all = await clusterWithKey();
  const race = new Race(all);
  const refusal = good({ accepted: false, reason: "precondition-failed", stamp: 0n });
  race.disturb(1, "commit", [2], DELAYED);
  race.disturb(1, "commit", [3], () => Promise.resolve(refusal));
  race.disturb(1, "fence", [2, 3], REFUSED);

  expect(await messageOf(all, changeTag)).toContain(": 1 not responding, 1 with another state of the key");
});
