/** Stored settings at startup: on several nodes and processes, and while the settings cannot be read. */
import { afterEach, expect, test } from "bun:test";
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { AdminClient } from "../../support/admin-client.ts";
import { PROGRAM } from "../../support/program.ts";
import { callAt, KEYS, ONE_PROCESS, type S3Server, startServer } from "../../support/server.ts";
import { SECRET, USER } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";
import { TestCluster } from "../cluster/test-cluster.ts";

const servers: S3Server[] = [];
afterEach(async () => {
  for (const server of servers.splice(0)) await server.stop();
});

async function startWith(sealed: string, env = {}, drives = "./data"): Promise<S3Server> {
  const server = await startServer(env, undefined, drives);
  servers.push(server);
  expect((await new AdminClient(server).call("PUT", "set-config-kv", { sealed })).text).toBe("");
  return server;
}

test("three of four nodes apply the stored parity", async () => {
  await using cluster = await TestCluster.start({ drivesEach: 1, options: () => ({ program: PROGRAM }) });
  const adminOf = (number: number): AdminClient => {
    const { hostname: host, port } = new URL(cluster.nodes.urlOf(number));
    const at = { host, port: Number(port) };
    return new AdminClient({ call: (method, path, options = {}) => callAt(at, method, path, options) }, USER, SECRET);
  };

  await adminOf(1).call("PUT", "set-config-kv", { sealed: "storage_class standard=EC:1" });
  await Promise.all([1, 2, 3, 4].map((number) => cluster.nodes.node(number).stop()));
  await cluster.nodes.start(1, 2, 3);

  const hasParity = async (number: number): Promise<boolean> => {
    const info = await adminOf(number)
      .call("GET", "info")
      .catch(() => null); // a node may restart once
    return info?.json?.backend?.standardSCParity === 1;
  };
  for (const number of [1, 2, 3]) await waitFor(`the parity of node ${number}`, () => hasParity(number));
  await cluster.put(1, "/bucket/key", "300000 content");
  await cluster.shows([2, 3], "/bucket/key", "300000 content");
});

test("every process refuses root, and a limited administrator cannot turn root on", async () => {
  const server = await startWith("api root_access=off", {}, "./d{1...4}");
  const root = new AdminClient(server);
  const plain = { Version: "2012-10-17", Statement: [{ Effect: "Allow", Action: ["admin:ConfigUpdate"] }] };
  await root.call("PUT", "add-canned-policy", { query: "name=settings", plain });
  await root.call("PUT", "add-user", { query: "accessKey=anna", sealed: { secretKey: SECRET } });
  await root.call("PUT", "set-user-or-group-policy", { query: "policyName=settings&userOrGroup=anna&isGroup=false" });

  await server.restart(undefined, { SHERD_PROCESSES: "2" });
  for (let i = 0; i < 8; i++) expect((await server.call("GET", "/")).code).toBe("InvalidAccessKeyId");

  const anna = new AdminClient(server, "anna", SECRET);
  expect((await anna.call("PUT", "set-config-kv", { sealed: "api root_access=on" })).status).toBe(403);
  expect((await anna.call("DELETE", "del-config-kv", { sealed: "api" })).status).toBe(403);
  expect((await anna.call("DELETE", "del-config-kv", { sealed: "api list_quorum" })).status).toBe(200);
});

test("a site whose root is off still receives from its peer", async () => {
  const open = await startWith("api root_access=on");
  const closed = await startWith("api root_access=off");
  const sealed = servers.map(({ port }, i) => ({
    name: `site-${i}`,
    endpoints: `http://127.0.0.1:${port}`,
    accessKey: KEYS.user,
    secretKey: KEYS.secret,
  }));
  await new AdminClient(open).call("PUT", "site-replication/add", { sealed });

  await closed.restart();
  await open.call("PUT", "/bucket");
  await waitFor("the bucket at the peer", () => existsSync(join(closed.root, "data/bucket")));
});

test("while the settings cannot be decrypted, only the default credentials are refused", async () => {
  const server = await startWith("site name=rack", { SHERD_KMS_SECRET_KEY: `key:${btoa("k".repeat(32))}` });
  const statusWith = async (password: string, env = {}): Promise<number> => {
    await server.restart(undefined, { SHERD_ROOT_USER: "minioadmin", SHERD_ROOT_PASSWORD: password, ...env });
    return (await new AdminClient(server, "minioadmin", password).s3("GET", "/")).status;
  };
  const offlineKms = {
    SHERD_KMS_SECRET_KEY: "",
    SHERD_KMS_VAULT_ENDPOINT: "http://127.0.0.1:1",
    SHERD_KMS_VAULT_TOKEN: "token",
    SHERD_KMS_VAULT_KEY_NAME: "key",
  };

  expect(await statusWith("minioadmin")).toBe(200);
  expect(await statusWith("minioadmin", offlineKms)).toBe(403);
  expect(await statusWith("minioadmin", { ...offlineKms, SHERD_API_ROOT_ACCESS: "on" })).toBe(200);
  expect(await statusWith("own-password", offlineKms)).toBe(200);
});

test("a start without the master key follows the last stored root access", async () => {
  const server = await startWith("api root_access=off", { SHERD_KMS_SECRET_KEY: `key:${btoa("k".repeat(32))}` });
  const statusWithoutKey = async (env = {}): Promise<number> => {
    await server.restart(undefined, { SHERD_KMS_SECRET_KEY: "", ...env });
    return (await server.call("GET", "/")).status;
  };
  const note = join(server.root, "data/.minio.sys/sherd/root-access");
  const noted = (value: string) => waitFor("the note", () => existsSync(note) && readFileSync(note, "utf8") === value);

  await noted("off");
  expect(await statusWithoutKey()).toBe(403);
  expect(await statusWithoutKey({ SHERD_API_ROOT_ACCESS: "on" })).toBe(200);

  await server.restart(undefined, { SHERD_API_ROOT_ACCESS: "on" });
  expect(await statusWithoutKey()).toBe(403);

  await server.restart(undefined, { SHERD_API_ROOT_ACCESS: "on" });
  await new AdminClient(server).call("DELETE", "del-config-kv", { sealed: "api root_access" });
  await noted("on");
  expect(await statusWithoutKey()).toBe(200);
});

test("a server that starts without the set of its settings applies them when the set returns", async () => {
  const env = { ...ONE_PROCESS, SHERD_ERASURE_SET_DRIVE_COUNT: "2" };
  const server = await startWith("api root_access=off", env, "./d{1...6}");
  await server.halt();

  const drives = [1, 2, 3, 4, 5, 6].map((number) => join(server.root, `d${number}`));
  const holders = drives.filter((drive) => existsSync(join(drive, ".minio.sys/config/config.json")));
  for (const drive of holders) {
    renameSync(drive, `${drive}.away`);
    writeFileSync(drive, "");
  }
  await server.restart();
  expect((await server.call("GET", "/")).code).toBe("InvalidAccessKeyId");

  await server.whenListeningAgain(() => {
    for (const drive of holders) {
      rmSync(drive);
      renameSync(`${drive}.away`, drive);
    }
    return Promise.resolve();
  });
  expect((await server.call("GET", "/")).code).toBe("InvalidAccessKeyId");
});
