/** What a drive missed does not depend on the node that wrote it. */
import { expect, test } from "bun:test";
import { loadCodec } from "../../../src/codec/native.ts";
import { KeyClients } from "./key-clients.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const FOUR = { nodes: 4, drivesEach: 1, parity: 2, inlineBytesMax: 4096, hasCare: true, scanIntervalMs: 86_400_000 };

test.each(["killed", "stopped"])("a drive that returns is given what a node wrote that was %s since", async (how) => {
  const all = await SimulatedCluster.start(loadCodec(), 1, FOUR);
  const clients = new KeyClients(all);
  await all.time.finish(clients.put({ node: 2, key: "removed" }, 900));
  await all.time.pass(70_000); // the first round of the scanner
  await all.time.finish(all.node(4).stop());
  await all.time.finish(clients.remove({ node: 2, key: "removed" }));
  await all.time.finish(clients.put({ node: 2, key: "noted" }, 900));
  await all.time.pass(30_000);
  await all.time.finish(clients.put({ node: 2, key: "last" }, 900));
  await all.time.pass(100); // settled, and not noted yet
  if (how === "killed") all.node(2).kill();
  else await all.time.finish(all.node(2).stop());
  await all.time.finish(all.node(4).start());
  await all.time.pass(40_000);
  const [drive] = all.store(4).drives();
  const states = await Promise.all(["removed", "noted", "last"].map((path) => drive?.read({ bucket: "bucket", path })));
  expect(states.map((state) => state?.ok === true && state.value.meta !== null)).toEqual([false, true, true]);
});
