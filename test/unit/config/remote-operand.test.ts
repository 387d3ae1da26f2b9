import { expect, test } from "bun:test";
import { parseCommandLine } from "../../../src/config/command-line.ts";

const CONFIG = JSON.stringify({
  aliases: { old: { url: "https://old:9000", accessKey: "a", secretKey: "s", api: "s3v4" } },
});
const ENV = { HOME: "/home/u", MC_HOST_new: "http://b:se/cr@t:token@new:9000" };
const parse = (line: string, env: Record<string, string> = {}) =>
  parseCommandLine(line.split(" "), { ...ENV, ...env }, (path) =>
    path === "/home/u/.mc/config.json" ? { kind: "text", text: CONFIG } : { kind: "absent" },
  );

test("operands are aliases of mc or URLs, and the bucket and the prefix carry over", () => {
  expect(parse("import old/b/p@//x new")).toMatchObject({
    from: { origin: "https://old:9000", credentials: { accessKey: "a", secretKey: "s" }, bucket: "b", prefix: "p@//x" },
    to: {
      origin: "http://new:9000",
      credentials: { secretKey: "se/cr@t", sessionToken: "token" },
      bucket: "b",
      prefix: "p@//x",
    },
  });
  expect(
    parse("replicate verify http://x:1/b/a@b http://[::1]:2", {
      SHERD_FROM_ACCESS_KEY: "k",
      SHERD_FROM_SECRET_KEY: "v",
    }),
  ).toMatchObject({
    from: { credentials: { accessKey: "k", secretKey: "v" }, prefix: "a@b" },
    to: { origin: "http://[::1]:2", credentials: { accessKey: "minioadmin" } },
  });
});

test.each([
  ["import http://a:hunter2@x:1 new", "credentials in an argument"],
  ["import http://a:hunter2/x@x:1 new", "credentials in an argument"],
  ["status a:hunter2@x:1", "credentials in an argument"],
  ["status a:hunter2@x", "credentials in an argument"],
  ["import nobody new", 'unknown alias "nobody"'],
  ["import old", "needs two"],
  ["import old new/b", "name a bucket on both sides"],
  ["import old/b old/b", "the same place"],
  ["import old/b new/b/p", "keys keep their names"],
  ["import --follow --final old new", "exclude each other"],
  ["import --since 2030-01-01T00:00:00Z old new", "needs --final"],
])("%s is refused", (line, message) => {
  const command = parse(line);
  expect(command).toEqual({ name: "error", message: expect.stringContaining(message) });
  expect(JSON.stringify(command)).not.toContain("hunter2");
});

test.each([
  ["status node1:9000", "http://node1:9000"],
  ["lost [::1]:9300", "http://[::1]:9300"],
  ["lost", "http://127.0.0.1:9000"],
  ["lost old", "https://old:9000"],
  ["pool status :9300", "http://127.0.0.1:9300"],
  ["lifecycle status 10.0.0.1:9000/logs", "http://10.0.0.1:9000"],
])("%s asks %s", (line, origin) => {
  expect(parse(line)).toMatchObject({ server: { origin } });
});
