/** Retiring a master key in a cluster, whose nodes miss changes and drop the key one after another. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NodeProcesses } from "../../support/node-processes.ts";
import { sha256 } from "../../support/signer.ts";
import { waitFor } from "../../support/wait-for.ts";

const OLD = `old:${Buffer.alloc(32, 1).toString("base64")}`;
const NEW = `new:${Buffer.alloc(32, 2).toString("base64")}`;
const UNDER_OLD = { "x-amz-server-side-encryption": "aws:kms", "x-amz-server-side-encryption-aws-kms-key-id": "old" };

const folder = mkdtempSync(join(tmpdir(), "sherd-keys-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

test("a key is retired while a node is down, and each node checks for itself when it drops the key", async () => {
  let keys = `${NEW},${OLD}`;
  await using nodes = await NodeProcesses.create(folder, { options: () => ({ env: { SHERD_KMS_SECRET_KEY: keys } }) });
  await nodes.start(1, 2, 3, 4);

  const client = nodes.client(1);
  await client.call("PUT", "/bucket");
  expect((await client.put("/bucket/early", "early", UNDER_OLD)).status).toBe(200);

  await nodes.node(4).stop();
  const request = { query: "key-id=old", headers: { "x-amz-content-sha256": sha256("") } };
  const { text } = await client.call("POST", "/minio/admin/v3/sherd/retire-key", request);
  expect(text).toMatch(/"moved":1,"failures":0.*"name":"old","isDefault":false,"state":"unused"/);

  keys = NEW;
  await nodes.start(4);
  const verdict = await nodes.node(4).until(({ event }) => event.startsWith("master key"));
  expect(verdict?.event).toBe("master key no longer needed");
  expect((await nodes.client(4).get("/bucket/early")).text).toBe("early");

  // Node 1 still has the old key, so the verdict of node 4 can become stale.
  expect((await client.put("/bucket/late", "late", UNDER_OLD)).status).toBe(200);
  await waitFor(
    "node 4 to catch up",
    async () => (await client.get("/minio/health/cluster", "maintenance=true")).status === 200,
  );
  await nodes.node(1).stop();
  await nodes.start(1);
  expect(await nodes.said(1, "master key missing", "1 version")).not.toBeNull();
});
