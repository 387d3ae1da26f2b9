/** A node that starts while a set or a pool is offline knows its users, and honors every revocation (ADR 0046). */
import { expect, test } from "bun:test";
import { startStandby } from "#app/node/store/start-standby.ts";
import { loadCodec } from "#base/codec/native.ts";
import { bad } from "#base/core/fan-out.ts";
import { createLog } from "#base/observe/log.ts";
import { identityPath } from "#domain/iam/iam-state.ts";
import { setAttached } from "#domain/iam/policies.ts";
import { addMembers, putUser, setGroupStatus, setUserStatus } from "#domain/iam/users.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { type Drive, DriveError } from "#store/storage/drive/drive.ts";
import { DRIVE_CALLS } from "#store/storage/drive/drive-calls.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { IdentityCluster, iamOf } from "./identity-cluster.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const USERS = ["anna", "bert", "cleo", "dora", "emil", "finn"];
const SHAPE = { parity: 2, inlineBytesMax: 4096, hasMaintenance: false } as const;
const LAYOUTS = {
  "two sets on one node": { ...SHAPE, nodes: 1, drivesEach: 8, sets: 2 },
  "two sets on four nodes": { ...SHAPE, nodes: 4, drivesEach: 2, sets: 2 },
  "two pools": { ...SHAPE, nodes: 4, drivesEach: 2, pools: 2 },
};

/** Node 1, with users of whom the last is in a disabled group. */
async function withUsers(shape: (typeof LAYOUTS)[keyof typeof LAYOUTS]) {
  const all = await SimulatedCluster.start(loadCodec(), 1, shape);
  const { clock } = all.node(1);
  const log = createLog({ json: true, quiet: true, clock, write: () => undefined });
  const standby = startStandby(all.store(1), { clock, log });
  const iam = iamOf(all, 1);
  await all.time.finish(iam.start());
  for (const name of USERS) {
    await all.time.finish(putUser(iam, name, { secretKey: `${name}-secret`, isEnabled: true }));
    await all.time.finish(setAttached(iam, { kind: "user", name }, ["readwrite"]));
  }
  await all.time.finish(addMembers(iam, "suspended", ["finn"]));
  await all.time.finish(setGroupStatus(iam, "suspended", false));
  await all.time.finish(standby.stop());
  /** What a node with empty caches reports for each user while the set is unreachable. */
  const statesWithout = async (set: ErasureSet): Promise<string[]> => {
    const drives = set.drives as Drive[];
    const before = drives.splice(0, drives.length, ...drives.map(offline));
    const restarted = { standby: startStandby(all.store(1), { clock, log }), iam: iamOf(all, 1) };
    await all.time.finish(restarted.iam.start());
    await all.time.finish(restarted.standby.stop());
    drives.splice(0, drives.length, ...before);
    return USERS.flatMap((name) => new IdentityCluster(all, [restarted.iam]).statesOf(name));
  };
  return { all, iam, pools: all.store(1).pools, statesWithout };
}

function offline(drive: Drive): Drive {
  const refusal = () => Promise.resolve(bad(new DriveError("Faulty", "offline")));
  const own = { state: "faulty", local: null, node: undefined } as Record<string | symbol, unknown>;
  const get = (_: Drive, name: string | symbol): unknown =>
    name in DRIVE_CALLS ? refusal : name in own ? own[name] : Reflect.get(drive, name);
  return new Proxy(drive, { get });
}

test.each(Object.entries(LAYOUTS))("%s: all users are known without either half", async (_, shape) => {
  const { pools, statesWithout } = await withUsers(shape);
  for (const set of pools.activeSets)
    expect(await statesWithout(set)).toEqual([...new Array<string>(5).fill("1 policies"), "0 policies"]);
});

test.each(Object.entries(LAYOUTS))("%s: a revocation that the snapshot lacks still holds", async (_, shape) => {
  const { all, iam, pools, statesWithout } = await withUsers(shape);
  await all.time.finish(setUserStatus(iam, "anna", false));
  const { versions } = await all.time.finish(
    pools.locate({ bucket: SYSTEM_BUCKET, path: identityPath("user", "anna") }),
  );
  expect((await statesWithout(versions[0]?.set as ErasureSet))[0]).toBe("NotLoaded");
});
