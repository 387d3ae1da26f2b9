/**
 * Each type of event target against its real server. ONLY="redis nats" picks some. Run by `make test
 * SUITE=brokers-long`.
 */
import { expect, test } from "bun:test";
import { AdminClient } from "../../support/admin-client.ts";
import { md5Header, startServer } from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";
import { notificationRule } from "../../support/webhook-receiver.ts";
import { Link, LOGIN, Sandbox } from "./real-server.ts";
import { SERVERS, type TargetServer } from "./servers.ts";

const WANTED = process.env["ONLY"]?.split(" ").filter(Boolean) ?? [];
/** Quotes and placeholders of SQL and of `String.replace`, separators of protocols, and the longest keys. */
const HOSTILE_KEYS = [
  "'); DROP TABLE t_access; --",
  "\\'; DELETE FROM t_namespace; #",
  "$1 ? $& $` %s TABLE",
  '"},{"Key":"forged',
  "line\r\nPUB forged 1\r\n",
  "\u2028\uffff\u{10ffff}",
  "Case",
  "case",
  "case ",
  Array.from({ length: 4 }, () => "\u0001".repeat(250)).join("/"),
  Array.from({ length: 4 }, () => "😀".repeat(63)).join("/"),
];
const EVENTS = ["ObjectCreated:*", "ObjectRemoved:*"];

for (const name of WANTED.length === 0 ? Object.keys(SERVERS) : WANTED) {
  const server = SERVERS[name];
  if (server === undefined) throw new Error(`unknown target ${name}: there are ${Object.keys(SERVERS).join(" ")}`);
  if (server.missing !== null) console.log(`skip ${server.missing} is not installed`);
  else
    test(`${name} checks password and certificate, and gets every event across a broken connection`, () =>
      trial(server));
}

function decodeKey(key: string): string {
  return decodeURIComponent(key.replaceAll("+", " "));
}

async function trial(server: TargetServer): Promise<void> {
  await using box = new Sandbox();
  using link = new Link();
  await using cleanup = new AsyncDisposableStack();
  const at = { host: "localhost", port: await link.listen(), password: LOGIN.password };
  const running = await server.start(box, at.port);
  cleanup.defer(async () => void (await running.close()));
  link.to = running.port;
  const s3 = await startServer({ SHERD_CERTS_DIR: box.certsDir });
  cleanup.defer(() => s3.stop());
  const configure = async (name: string, other: Partial<typeof at> = {}): Promise<string> => {
    const sealed = server.setting(name, { ...at, ...other });
    const { status, json } = await new AdminClient(s3).call("PUT", "set-config-kv", { sealed });
    return status === 200 ? "accepted" : json.Message;
  };
  const makeBucket = async (name: string): Promise<void> => {
    expect(await configure(name)).toBe("accepted");
    await s3.call("PUT", `/${name}`);
    const body = notificationRule(`${name}:${server.type}`, EVENTS);
    expect((await s3.call("PUT", `/${name}`, { query: "notification", body, headers: md5Header(body) })).status).toBe(
      200,
    );
  };

  const refusal = new RegExp(`^error \\(access:${server.type}\\): .`);
  const reasons = [await configure("access", { host: "127.0.0.1" })]; // the certificate is for another name
  // A webhook is not sent a request before there is an event.
  if (server.type !== "webhook") reasons.push(await configure("access", { password: "wrong-password" }));
  for (const reason of reasons)
    expect([reason, reason.includes("wrong-password")]).toEqual([expect.stringMatching(refusal), false]);
  if (process.env["VERBOSE"]) console.log(reasons);

  await makeBucket("access");
  const put = (bucket: string, key: string) => s3.call("PUT", `/${bucket}/${encodeURIComponent(key)}`, { body: "x" });
  const arrival = (keys: readonly string[]) =>
    waitFor("the events", async () => {
      const arrived = new Set((await running.records()).map(({ s3 }) => decodeKey(s3.object.key)));
      return keys.every((key) => arrived.has(key));
    });
  const first = ['quote"and\\ü😀', ...HOSTILE_KEYS, ...Array.from({ length: 30 }, (_, i) => `first-${i}`)];
  await Promise.all(first.map((key) => put("access", key)));
  await arrival(first);

  // These are sent into a connection that leads nowhere, which then breaks.
  const swallowed = Promise.withResolvers<void>();
  link.onSwallowed = swallowed.resolve;
  const second = Array.from({ length: 30 }, (_, i) => `second-${i}`);
  await Promise.all(second.map((key) => put("access", key)));
  await swallowed.promise;
  link.cut();
  link.onSwallowed = null;
  await arrival(second);

  const { keys } = running;
  if (keys === undefined) return;
  await makeBucket("namespace");
  for (const key of ["kept", "kept", "gone-ü"]) await put("namespace", key);
  await waitFor("both keys", async () => (await keys()).length === 2);
  await s3.call("DELETE", `/namespace/${encodeURIComponent("gone-ü")}`);
  await waitFor("the key's removal", async () => (await keys()).join() === "namespace/kept");

  // Each key has an entry of its own, and its removal takes no other.
  for (const key of HOSTILE_KEYS) await put("namespace", key);
  await waitFor("the hostile keys", async () => (await keys()).length === HOSTILE_KEYS.length + 1);
  for (const key of HOSTILE_KEYS) await s3.call("DELETE", `/namespace/${encodeURIComponent(key)}`);
  await waitFor("their removal", async () => (await keys()).join() === "namespace/kept");

  if (server.type === "mysql") {
    // MinIO's table has the database's character set, which may lack a key's characters. Later events must get through.
    await running.run?.("ALTER TABLE t_namespace MODIFY key_name VARCHAR(3072) CHARACTER SET latin1 NOT NULL");
    await put("namespace", "😀");
    await s3.call("DELETE", `/namespace/${encodeURIComponent("😀")}`);
    await put("namespace", "later");
    await waitFor("the later key", async () => (await keys()).includes("namespace/later"));
  }

  if (server.type !== "postgresql") return;
  const headers = { "x-amz-meta-nul": "=?UTF-8?B?AA==?=", "x-amz-meta-text": "\\u0000" };
  await s3.call("PUT", "/namespace/nul%00", { body: "x", headers });
  await waitFor("the key with a NUL", async () => (await keys()).includes("namespace/nul\ufffd"));
}
