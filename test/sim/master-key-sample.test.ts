/** The first start with a master key tries it on a sample of the objects, which must not hold that start up. */
import { expect, spyOn, test } from "bun:test";
import type { BuiltNode } from "#app/node/assembly/build-node.ts";
import { MasterKeys } from "#app/node/features/master-keys.ts";
import { loadCodec } from "#base/codec/native.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { BuiltinKms } from "#domain/kms/builtin-kms.ts";
import { SimulatedCluster } from "./cluster/simulated-cluster.ts";

const SHAPE = { nodes: 1, drivesEach: 2, parity: 1, inlineBytesMax: 4096, hasMaintenance: false };
const LISTINGS = {
  "takes for ever": () => new Promise<never>(() => undefined),
  fails: () => Promise.reject(new QuorumError("ReadQuorum", "a key is in doubt")),
};

test.each(Object.entries(LISTINGS))(
  "a bucket whose listing %s does not keep a key from being used",
  async (_, list) => {
    const all = await SimulatedCluster.start(loadCodec(), 1, SHAPE);
    const { pools } = all.store(1);
    const listing = spyOn(pools, "list").mockImplementation(list);

    const kms = BuiltinKms.parse(`key:${Buffer.alloc(32).toString("base64")}`, all);
    const node = { pools, clock: all.node(1).clock, options: {}, facilities: { kms: null } };
    const keys = await all.time.finish(
      MasterKeys.open({ ...node, objects: { transforms: { kms } } } as unknown as BuiltNode),
    );
    expect([listing.mock.calls.length, keys.findings()]).toEqual([1, []]);
  },
);
