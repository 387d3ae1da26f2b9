/** A turn that blocks the event loop is attributed to its operation in the metrics. */

import { afterAll, beforeAll, expect, test } from "bun:test";
import { join } from "node:path";
import { AdminClient } from "../../support/admin-client.ts";
import { KEYS, type S3Server, startServer } from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";

let s3: S3Server;
beforeAll(async () => {
  s3 = await startServer({
    SHERD_PROMETHEUS_AUTH_TYPE: "public",
    BUN_OPTIONS: `--preload ${join(import.meta.dir, "injected-turn.ts")}`,
  });
  await s3.call("PUT", "/bucket");
});
afterAll(() => s3.stop());

async function figure(name: string, operation: string): Promise<number> {
  const { text } = await s3.call("GET", "/minio/v2/metrics/node", { anonymous: true });
  const series = `sherd_event_loop_long_turns_${name}{operation="${operation}"`;
  return Number(/ ([\d.]+)$/.exec(text.split("\n").find((line) => line.startsWith(series)) ?? " 0")?.[1]);
}
const POLICY = JSON.stringify({ Id: "hold 150 ms", Version: "2012-10-17", Statement: [{}] });

test.each([
  ["PutBucketPolicy", () => s3.call("PUT", "/bucket", { query: "policy", body: POLICY })],
  [
    "admin.add-canned-policy",
    () =>
      new AdminClient(s3).call("PUT", "add-canned-policy", { query: "name=a", plain: JSON.parse(POLICY) as object }),
  ],
  [
    "AssumeRole",
    () =>
      s3.call("POST", "/", {
        keys: { ...KEYS, service: "sts" },
        headers: { "content-type": "application/x-www-form-urlencoded" },
        body: `Action=AssumeRole&Version=2011-06-15&Policy=${encodeURIComponent(POLICY)}`,
      }),
  ],
])("a long turn of %s has its name in the metrics", async (operation, ask) => {
  await ask();
  await waitFor("the injected turn in the metrics", async () => (await figure("seconds_total", operation)) >= 0.15);
  expect(await figure("total", operation)).toBeGreaterThanOrEqual(1);
});
