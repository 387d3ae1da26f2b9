import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { twoServersOf } from "#app/cli/remote/import.ts";
import { onOneServer } from "#app/cli/remote/operands.ts";
import { sherd } from "./remote-command.ts";

const HOME = mkdtempSync(join(tmpdir(), "sherd-operand-"));
afterAll(() => rmSync(HOME, { recursive: true }));

for (const [folder, aliases] of Object.entries({
  ".mc": { old: { url: "https://old:9000", accessKey: "a", secretKey: "s" }, keyless: { url: "http://keyless" } },
  ".mcli": { packaged: { url: "http://packaged" } },
  other: { two: { url: "http://two" } },
})) {
  mkdirSync(join(HOME, folder));
  writeFileSync(join(HOME, folder, "config.json"), JSON.stringify({ version: "10", aliases }));
}
const ENV = { HOME, MC_HOST_new: "http://b:se/cr@t:token@new:9000" };

async function twoServers(line: string, env: Record<string, string> = {}): Promise<unknown> {
  let found: unknown;
  await sherd(line, { ...ENV, ...env }, async (command, call) => {
    found = twoServersOf(command, call);
    return 0;
  });
  return found;
}

test("operands are aliases or URLs, and the bucket and the prefix carry over", async () => {
  expect(await twoServers("import old/b/p@//x new")).toMatchObject({
    from: { server: { alias: { url: "https://old:9000", accessKey: "a", secretKey: "s" } }, bucket: "b", key: "p@//x" },
    to: {
      server: { alias: { url: "http://new:9000", secretKey: "se/cr@t", sessionToken: "token" } },
      bucket: "b",
      key: "p@//x",
    },
  });

  const keys = { SHERD_FROM_ACCESS_KEY: "k", SHERD_FROM_SECRET_KEY: "v" };
  expect(await twoServers("replicate verify http://x:1/b/a@b http://[::1]:2", keys)).toMatchObject({
    from: { server: { alias: { accessKey: "k", secretKey: "v" } }, key: "a@b" },
    to: { server: { alias: { url: "http://[::1]:2", accessKey: "minioadmin" } } },
  });
});

test.each([
  ["import http://a:hunter2@x:1 new", "credentials in an argument"],
  ["import http://a:hunter2/x@x:1 new", "credentials in an argument"],
  ["status a:hunter2@x:1", "credentials in an argument"],
  ["status a:hunter2@x", "credentials in an argument"],
  ["import nobody new", 'unknown alias "nobody"'],
  ["import old", "takes FROM TO"],
  ["status old/b", "takes [SERVER]"],
  ["pool drain old", "takes SERVER POOL…"],
  ["pool limit old fast", "needs a size"],
  ["inspect old/b", "takes [SERVER/]BUCKET/KEY"],
  ["lifecycle preview old", "takes SERVER/BUCKET"],
  ["lifecycle status old/b/key", "takes SERVER[/BUCKET]"],
  ["replicate failed old", "takes SERVER/BUCKET[/PREFIX]"],
  ["import --workers 0 old new", "from 1 to 64"],
  ["import old new/b", "name a bucket on both sides"],
  ["import old/b old/b", "the same location"],
  ["import old/b new/b/p", "keys keep their names"],
  ["import --follow --final old new", "exclude each other"],
  ["import --since 2030-01-01T00:00:00Z old new", "needs --final"],
])("%s is refused", async (line, message) => {
  const { code, text } = await sherd(line, ENV);
  expect({ code, text }).toEqual({ code: 2, text: expect.stringContaining(message) });
  expect(text).not.toContain("hunter2");
});

test.each([
  ["status node1:9000", "http://node1:9000"],
  ["lost [::1]:9300", "http://[::1]:9300"],
  ["lost", "http://127.0.0.1:9000"],
  ["lost old", "https://old:9000"],
  ["pool status :9300", "http://127.0.0.1:9300"],
  ["lifecycle status 10.0.0.1:9000/logs", "http://10.0.0.1:9000"],
  ["inspect local/key", "http://127.0.0.1:9000"],
  ["--address :9300 status", "http://127.0.0.1:9300"],
  ["status --insecure keyless", "http://keyless"],
  ["status packaged", "http://packaged"],
  ["status --config-dir ~/other two", "http://two"],
])("%s asks %s, whatever is wrong with the server's settings", async (line, url) => {
  const env = { ...ENV, SHERD_IDLE_TIMEOUT: "never", SHERD_NO_SUCH_SETTING: "1" };
  const printUrl = onOneServer(async ({ server }, _, print) => {
    print(server.alias.url);
    return 0;
  });
  expect(await sherd(line.replace("~", HOME), env, printUrl)).toEqual({ code: 0, text: url });
});
