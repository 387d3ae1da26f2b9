/** A file of its own, since the node tries for eight seconds to find the intruder among its hosts. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { clusterKey } from "#store/cluster/proof.ts";
import { RemoteNode } from "#store/cluster/remote-node.ts";
import { dialNode } from "../../support/dial-node.ts";
import { NodeProcesses } from "../../support/node-processes.ts";
import { SECRET, USER } from "../../support/server-process.ts";
import { peerOptions } from "../../unit/store/cluster/peer-options.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-intruder-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

test("T13: root's password does not authenticate a node, and the attempt is logged", async () => {
  await using nodes = await NodeProcesses.create(root, { count: 2 });
  await nodes.start(1, 2);

  const options = peerOptions([await clusterKey(`${USER}:${SECRET}`)]);
  const intruder = new RemoteNode(options);
  const dialled = await dialNode(intruder, { host: nodes.hostOf(1), port: nodes.port, trust: null }, options);

  expect([dialled.ok, intruder.drives]).toEqual([false, []]);
  expect(await nodes.said(1, "node connection refused", "it has the root credentials")).not.toBeNull();
});
