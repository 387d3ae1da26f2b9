/** One start with the clock ten years ahead hides nothing, removes nothing, and leaves no trace in later dates. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Answer, beginUpload, type Options, startServer, texts } from "./server.ts";

const DAY_MS = 86_400_000;
const RULE = "<Rule><Status>Enabled</Status><Filter/><Expiration><Days>30</Days></Expiration></Rule>";

test("a clock that is ten years ahead is not followed", async () => {
  const preload = `--preload ${join(import.meta.dir, "shifted-clock.ts")}`;
  const s3 = await startServer({
    BUN_OPTIONS: preload,
    SHERD_DEBUG: "on",
    SHERD_SCANNER_SPEED: "fastest",
    SHERD_SCANNER_INTERVAL: "1s",
  });
  let aheadMs = 0;
  const call = (method: string, path: string, options: Options = {}): Promise<Answer> =>
    s3.call(method, path, { ...options, dateMs: Date.now() + aheadMs });
  const restart = async (days: number): Promise<void> => {
    aheadMs = days * DAY_MS;
    writeFileSync(join(s3.root, "ahead"), String(aheadMs));
    await s3.restart();
  };
  try {
    await call("PUT", "/bucket", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
    await call("PUT", "/plain");
    await call("PUT", "/plain", {
      query: "lifecycle",
      body: `<LifecycleConfiguration>${RULE}</LifecycleConfiguration>`,
    });
    await call("PUT", "/plain/old", { body: "x" });
    const until = new Date(Date.now() + 365 * DAY_MS).toISOString();
    const lock = { "x-amz-object-lock-mode": "COMPLIANCE", "x-amz-object-lock-retain-until-date": until };
    const version = (await call("PUT", "/bucket/held", { body: "x", headers: lock })).headers.get("x-amz-version-id");
    const upload = { query: `uploadId=${await beginUpload(s3, "/plain/open")}` };

    await restart(3650);
    await s3.logged(/scan finished/);
    expect((await call("GET", "/plain/old")).status).toBe(200);
    expect(texts((await call("GET", "/plain")).text, "Key")).toEqual(["old"]);
    expect((await call("GET", "/plain/open", upload)).status).toBe(200);
    expect((await call("DELETE", "/bucket/held", { query: `versionId=${version}` })).status).toBe(403);
    expect((await call("PUT", "/plain/during", { body: "x" })).status).toBe(200);

    await restart(0);
    await call("PUT", "/plain/after", { body: "x" });
    const dates = texts((await call("GET", "/plain")).text, "LastModified").map(Date.parse);
    expect(dates.map((ms) => ms < Date.now() + DAY_MS)).toEqual([true, true, true]);
  } finally {
    await s3.stop();
  }
});
