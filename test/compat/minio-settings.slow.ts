/**
 * Takes over from a real MinIO. The same requests must get the same responses, and `sherd plan` must predict startup.
 */
import { afterAll, expect, test } from "bun:test";
import { createHmac } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AdminClient } from "../support/admin-client.ts";
import { startMinio } from "../support/minio.ts";
import { PROGRAM } from "../support/program.ts";
import { KEYS, md5Header, type S3Server, startServer, texts } from "../support/server.ts";

type Server = Pick<S3Server, "call">;

const SECRET = "a-long-secret";
const REGION = "eu-west-1";
const folder = mkdtempSync(join(tmpdir(), "sherd-settings-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

function plan(drives: string, env = {}): { code: number; text: string } {
  const { exitCode, stdout } = Bun.spawnSync([...PROGRAM, "plan", drives], { env });
  return { code: exitCode, text: stdout.toString() };
}

async function configure(server: Server, ...lines: string[]): Promise<void> {
  for (const sealed of lines) {
    expect((await new AdminClient(server).call("PUT", "set-config-kv", { sealed })).text).toBe("");
  }
}

async function observeSettings(server: Server) {
  const keysOf = (user: string, secret = SECRET, region = REGION) => ({ keys: { user, secret, region } });
  const corsFor = async (origin: string): Promise<boolean> => {
    const { headers } = await server.call("GET", "/bucket", { ...keysOf("anna"), headers: { origin } });
    return headers.has("access-control-allow-origin");
  };

  return {
    root: (await server.call("GET", "/bucket", keysOf(KEYS.user, KEYS.secret))).code,
    keyOfRoot: (await server.call("GET", "/bucket", keysOf("key-of-root"))).code,
    user: (await server.call("PUT", "/bucket/new", { ...keysOf("anna"), body: "x" })).status,
    otherRegion: (await server.call("GET", "/bucket", keysOf("anna", SECRET, "us-east-1"))).code,
    cors: [await corsFor("https://app.test"), await corsFor("https://other.test")],
    parity: (await new AdminClient(server, "anna", SECRET).call("GET", "info")).json.backend.standardSCParity,
  };
}

test("the stored root access, region, origins and parity apply as on MinIO", async () => {
  const root = mkdtempSync(join(folder, "store-"));
  const drives = join(root, "d{1...4}");

  await using first = await startMinio({ drives });
  const admin = new AdminClient(first);
  await first.call("PUT", "/bucket");
  await admin.call("PUT", "add-user", { query: "accessKey=anna", sealed: { secretKey: SECRET, status: "enabled" } });
  await admin.call("PUT", "set-user-or-group-policy", {
    query: "policyName=consoleAdmin&userOrGroup=anna&isGroup=false",
  });
  await admin.call("PUT", "add-service-account", { sealed: { accessKey: "key-of-root", secretKey: SECRET } });
  await configure(
    first,
    `site region=${REGION}`,
    "storage_class standard=EC:1",
    "api cors_allow_origin=https://app.test",
  );
  await first.stop();

  await using minio = await startMinio({ drives });
  await configure(minio, "api root_access=off");
  const expected = await observeSettings(minio);
  expect(expected).toMatchObject({ root: "InvalidAccessKeyId", user: 200, cors: [true, false], parity: 1 });
  await minio.stop();

  expect(plan(drives)).toEqual({ code: 0, text: expect.stringMatching(/3 data.*applies: .*api root_access/s) });
  const sherd = await startServer({}, root, drives);
  try {
    expect(await observeSettings(sherd)).toEqual(expected);

    await sherd.restart(undefined, { SHERD_API_ROOT_ACCESS: "on" });
    expect(await observeSettings(sherd)).toEqual({ ...expected, root: undefined, keyOfRoot: undefined });
  } finally {
    await sherd.stop();
  }
});

test("a stored policy plug-in stops plan and startup with the same message, until it is removed", async () => {
  const root = mkdtempSync(join(folder, "store-"));
  const drives = join(root, "data");
  await using plugin = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => Response.json({ result: true }) });
  await using minio = await startMinio({ drives });
  await configure(minio, `policy_plugin url=${plugin.url} auth_token=left-over`);
  await minio.stop();

  const override = { SHERD_IGNORE_PROTECTIONS: "policy_plugin" };
  const planned = plan(drives);
  expect([planned.code, plan(drives, override).code]).toEqual([1, 0]);

  const sherd = await startServer(override, root, drives);
  try {
    const refusal = await sherd.refusal({ SHERD_IGNORE_PROTECTIONS: "" });
    expect(refusal).toContain("add policy_plugin to");
    expect(planned.text).toContain(refusal.replace("sherd: ", ""));

    await sherd.restart();
    await new AdminClient(sherd).call("DELETE", "del-config-kv", { sealed: "policy_plugin url" });
    await sherd.restart(undefined, { SHERD_IGNORE_PROTECTIONS: "" });
    await sherd.halt();
    expect(plan(drives).code).toBe(0);
  } finally {
    await sherd.stop();
  }
});

test("sealed settings stop plan and startup without the key, until sherd has applied them once", async () => {
  const root = mkdtempSync(join(folder, "store-"));
  const drives = join(root, "data");
  const key = { MINIO_KMS_SECRET_KEY: `key:${btoa("k".repeat(32))}` };
  await using minio = await startMinio({ drives, env: key });
  await configure(minio, "api root_access=off");
  await minio.stop();

  const override = { SHERD_API_ROOT_ACCESS: "on" };
  const planned = plan(drives);
  expect([planned.code, plan(drives, override).code]).toEqual([1, 0]);

  const sherd = await startServer(override, root, drives);
  try {
    const refusal = await sherd.refusal({ SHERD_API_ROOT_ACCESS: "" });
    expect(refusal).toContain("they may restrict access");
    expect(planned.text).toContain(refusal.replace("sherd: ", ""));

    await sherd.restart(undefined, key);
    await sherd.restart(undefined, { SHERD_API_ROOT_ACCESS: "" });
    expect((await sherd.call("GET", "/")).code).toBe("InvalidAccessKeyId");
    await sherd.halt();
    expect(plan(drives)).toEqual({ code: 0, text: expect.stringContaining("without its stored settings") });
  } finally {
    await sherd.stop();
  }
});

/** Uploads by an HTML form whose policy allows exactly `key`. */
async function postForm(server: Server, bucket: string, key: string) {
  const conditions = [{ bucket }, ["eq", "$key", key]];
  const policy = btoa(JSON.stringify({ expiration: "2099-01-01T00:00:00.000Z", conditions }));
  const signature = createHmac("sha1", KEYS.secret).update(policy).digest("base64");

  const form = new FormData();
  for (const [name, value] of Object.entries({ key, policy, AWSAccessKeyId: KEYS.user, signature }))
    form.set(name, value);
  form.set("file", new File(["form"], "name"));

  const encoded = new Response(form);
  const headers = { "content-type": encoded.headers.get("content-type") ?? "" };
  return await server.call("POST", `/${bucket}`, { anonymous: true, headers, body: await encoded.bytes() });
}

async function observeSlashes(server: Server, bucket: string): Promise<unknown[]> {
  const listed = async (query = "") => texts((await server.call("GET", `/${bucket}`, { query })).text, "Key");
  const seen: unknown[] = [];
  await server.call("PUT", `/${bucket}`);

  for (const key of ["/a/1", "//a/2", "/a//3", "/b//"]) {
    const path = `/${bucket}/${key}`;
    const body = `<Delete><Object><Key>${key}</Key></Object></Delete>`;
    const steps = {
      put: () => server.call("PUT", path),
      get: () => server.call("GET", path, { presignSeconds: 60 }),
      deleteMany: () => server.call("POST", `/${bucket}`, { query: "delete", body, headers: md5Header(body) }),
      form: () => postForm(server, bucket, key),
      delete: () => server.call("DELETE", path),
    };
    for (const [name, step] of Object.entries(steps)) {
      seen.push([key, name, (await step()).status, await listed(), await listed("prefix=%2Fa")]);
    }
  }

  for (const key of ["/c/1", "/c/12"]) {
    await server.call("PUT", `/${bucket}/${key}`);
    await server.call("POST", `/${bucket}/${key}`, { query: "uploads" });
  }
  for (const kind of ["uploads", "max-keys=1", "list-type=2&max-keys=1", "max-keys=2"]) {
    for (const prefix of ["/", "/c", "/c/", "/c/1"]) {
      seen.push([kind, prefix, await listed(`${kind}&prefix=${encodeURIComponent(prefix)}`)]);
    }
  }
  return [...seen, (await server.call("GET", `/${bucket}//`)).status];
}

test("keys with leading slashes name the same objects as on MinIO", async () => {
  const root = mkdtempSync(join(folder, "store-"));
  const drives = join(root, "data");
  await using minio = await startMinio({ drives });
  const expected = await observeSlashes(minio, "before");
  await minio.call("PUT", "/before//avatars//1", { body: "face" });
  await minio.stop();

  const sherd = await startServer({}, root, drives);
  try {
    expect((await sherd.call("GET", "/before//avatars//1")).text).toBe("face");
    expect(await observeSlashes(sherd, "after")).toEqual(expected);

    const rule = { Principal: "*", Action: "s3:ListBucket", Resource: "arn:aws:s3:::after" };
    const deny = { ...rule, Effect: "Deny", Condition: { StringEquals: { "s3:prefix": "c/1" } } };
    const body = JSON.stringify({ Version: "2012-10-17", Statement: [{ ...rule, Effect: "Allow" }, deny] });
    await sherd.call("PUT", "/after", { query: "policy", body });

    const lookUp = async (name: string): Promise<string[]> => {
      const { text } = await sherd.call("GET", "/after", {
        anonymous: true,
        query: `max-keys=1&prefix=%2Fc%2F${name}`,
      });
      return texts(text, "Key");
    };
    expect([await lookUp("1"), await lookUp("12")]).toEqual([[], ["/c/12"]]);
  } finally {
    await sherd.stop();
  }
});
