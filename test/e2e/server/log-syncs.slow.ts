/** Group commit, observed through a real server's metrics: the number of log fsyncs per PUT on each drive. */

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ServerProcess } from "../../support/server-process.ts";

const cwd = mkdtempSync(join(tmpdir(), "sherd-syncs-"));
afterAll(() => rmSync(cwd, { recursive: true, force: true }));
const CLIENTS = 64;
const PUTS_EACH = 40;

/** Returns a metric of the commit logs by drive. */
async function logMetric(url: string, name: string): Promise<Map<string, number>> {
  const text = await (await fetch(`${url}/minio/v2/metrics/node`)).text();
  const rows = text.matchAll(new RegExp(`^sherd_commit_log_${name}\\{.*?drive="([^"]+)".*?\\} ([0-9.e+]+)$`, "gm"));
  return new Map([...rows].map((row) => [row[1] as string, Number(row[2])]));
}

test("sixty-four clients share the fsyncs of a drive's log: at most one per eight PUTs", async () => {
  await using server = await ServerProcess.start({ cwd, env: { SHERD_PROMETHEUS_AUTH_TYPE: "public" } });
  const { client } = server;
  await client.put("/syncs", "");
  const body = Buffer.alloc(4096, "x");
  const before = await logMetric(server.url, "syncs_total");
  await Promise.all(
    Array.from({ length: CLIENTS }, async (_, at) => {
      for (let n = 0; n < PUTS_EACH; n++) expect((await client.put(`/syncs/k${at}-${n % 5}`, body)).status).toBe(200);
    }),
  );
  const after = await logMetric(server.url, "syncs_total");
  const records = await logMetric(server.url, "records_total");
  expect(after.size).toBe(4);
  for (const [drive, syncs] of after) {
    expect(records.get(drive)).toBeGreaterThanOrEqual(CLIENTS * PUTS_EACH);
    const perPut = (syncs - (before.get(drive) ?? 0)) / (CLIENTS * PUTS_EACH);
    expect([drive, perPut > 0, perPut <= 1 / 8 || perPut]).toEqual([drive, true, true]);
  }
  const unapplied = await logMetric(server.url, "unapplied_keys");
  expect([...unapplied.values()].every((keys) => keys <= CLIENTS * PUTS_EACH + 10)).toBe(true);
  expect(await server.stop()).toBe(0);
});

// Pauses change a single client's number of fsyncs, which test/sim/storage/sync-count.test.ts therefore checks on a
// simulated clock. The number of records does not depend on pauses.
test("a single client's PUT adds only a commit record and a settle record to each log", async () => {
  await using server = await ServerProcess.start({ cwd, env: { SHERD_PROMETHEUS_AUTH_TYPE: "public" } });
  const { client } = server;
  await client.put("/records", "");

  const before = await logMetric(server.url, "records_total");
  for (let n = 0; n < PUTS_EACH; n++) expect((await client.put(`/records/k${n}`, "x")).status).toBe(200);
  const after = await logMetric(server.url, "records_total");

  // Background work adds a few records, whereas a second write per request would add at least one record per PUT.
  expect(after.size).toBe(4);
  for (const [drive, records] of after) expect(records - (before.get(drive) ?? 0)).toBeLessThan(2.5 * PUTS_EACH);
  expect(await server.stop()).toBe(0);
});
