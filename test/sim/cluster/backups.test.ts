/** Copies of a cluster's drives: the flush before one is made, and a node that starts on an old one. */
import { expect, spyOn, test } from "bun:test";
import { loadCodec } from "../../../src/codec/native.ts";
import { present } from "../../../src/core/assert.ts";
import { good } from "../../../src/core/fan-out.ts";
import { logFlusher } from "../../../src/node/store/flush-logs.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const SHAPE = { nodes: 2, drivesEach: 2, parity: 2, inlineBytesMax: 4096, hasMaintenance: false };

test("a flush waits for a node that needs longer than a request may take", async () => {
  const all = await SimulatedCluster.start(loadCodec(), 1, SHAPE);
  const [flush] = all.nodes.map(({ number, clock }) => logFlusher(all.store(number), { clock, rng: all.rng }));

  const slow = spyOn(present(all.store(2).drives()[0], "a drive"), "applyAcknowledged");
  slow.mockImplementation(() =>
    all
      .node(2)
      .clock.sleep(60_000)
      .then(() => good(1)),
  );
  const calls = spyOn(all.network, "call");

  expect(await all.time.finish(present(flush, "a node")(), 120_000)).toEqual([expect.stringContaining("still has 1")]);
  expect([slow.mock.calls.length, calls.mock.calls.length > 60 / 5]).toEqual([1, true]);
});
