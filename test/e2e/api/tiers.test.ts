/** Tiers, with a second server as the tier: what MinIO has moved there, and the way there and back. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AdminClient } from "../../support/admin-client.ts";
import { fixturePath } from "../../support/fixtures.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { PROGRAM } from "../../support/program.ts";
import {
  beginUpload,
  completeDocument,
  enableVersioning,
  KEYS,
  md5,
  md5Header,
  requestOf,
  type S3Server,
  startServer,
  texts,
} from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";
import { parquetFixture, parquetRequest } from "../../unit/domain/select/run-parquet.ts";

const ENVIRONMENT = {
  MINIO_CI_CD: "1",
  SHERD_TIER_COMPLIANCE: "on",
  MINIO_KMS_SECRET_KEY: "tiered-key:YSB0ZXN0IGtleSBmb3IgdGhlIHRpZXJlZCBkcml2ZXM=",
};
let s3: S3Server;
let tier: S3Server;
let admin: AdminClient;

function unpacked(name: string): string {
  const cwd = mkdtempSync(join(tmpdir(), "sherd-tiers-"));
  Bun.spawnSync(["tar", "-xzf", fixturePath(`tiered/${name}.tar.gz`), "--no-same-owner"], { cwd });
  return cwd;
}

beforeAll(async () => {
  [s3, tier] = await Promise.all([
    startServer(ENVIRONMENT, unpacked("tiered")),
    startServer({ MINIO_CI_CD: "1" }, unpacked("tier"), "./d1"),
  ]);
  admin = new AdminClient(s3);
});
afterAll(() => Promise.all([s3.stop(), tier.stop()]));

async function addTier(Name: string, Bucket: string, Prefix: string, query = ""): Promise<string | number> {
  const MinIO = {
    Endpoint: `http://${tier.host}:${tier.port}`,
    AccessKey: KEYS.user,
    SecretKey: KEYS.secret,
    Bucket,
    Prefix,
  };
  const { status, json } = await admin.call("PUT", "tier", {
    query,
    sealed: { Version: "v1", Type: "minio", Name, MinIO },
  });
  return json?.Code ?? status;
}
const remoteKeys = async (bucket: string, prefix: string): Promise<string[]> =>
  texts((await tier.call("GET", `/${bucket}`, { query: `prefix=${prefix}&versions` })).text, "Key");
const digestOf = async (path: string, headers = {}): Promise<string> =>
  md5((await s3.call("GET", path, { headers })).body).toString("hex");
async function sherd(verb: string, ...operands: string[]): Promise<string> {
  const env = { ...process.env, SHERD_ROOT_USER: KEYS.user, SHERD_ROOT_PASSWORD: KEYS.secret };
  const words = [...PROGRAM, "tier", verb, `http://${s3.host}:${s3.port}`, ...operands];
  return await new Response(Bun.spawn(words, { env, stderr: "inherit" }).stdout).text();
}

test("MinIO's tiers are taken over, and one that is down makes only its data unavailable", async () => {
  const { json, text } = await admin.call("GET", "tier");
  expect(json.map((one: { Name: string; Type: string }) => `${one.Name} ${one.Type}`).sort()).toEqual([
    "COLD s3",
    "WARM minio",
  ]);
  expect(text).not.toContain("tier-secret-key");
  expect((await s3.call("GET", "/moved/large.bin")).status).toBe(503);
  expect((await s3.call("GET", "/moved/restored.bin")).status).toBe(200);
  expect((await s3.call("HEAD", "/moved/large.bin")).headers.get("x-amz-storage-class")).toBe("WARM");
  expect((await admin.call("DELETE", "tier/WARM", { query: "force=true" })).status).toBe(409);
});

test("what MinIO has moved is read, and deleted in the tier after it is deleted here", async () => {
  // The recorded tiers name a fixed port, so they are added again.
  for (const [bucket, name, prefix] of [
    ["moved", "WARM", "site-a/"],
    ["history", "COLD", ""],
  ] as const) {
    await s3.call("DELETE", `/${bucket}`, { query: "lifecycle" });
    await admin.call("DELETE", `tier/${name}`, { query: "force=true" });
    expect(await addTier(name, name.toLowerCase(), prefix)).toBe("XMinioAdminTierBackendInUse");
    expect(await addTier(name, name.toLowerCase(), prefix, "force=true")).toBe(204);
  }
  for (const path of [
    "moved/small.bin",
    "moved/large.bin",
    "moved/empty.bin",
    "moved/sealed.bin",
    "moved/packed.log",
    "history/current.bin",
  ])
    expect(`"${await digestOf(`/${path}`)}"`).toBe((await s3.call("HEAD", `/${path}`)).headers.get("etag") ?? "");
  expect(await sherd("verify", "WARM", "--content")).toMatch(/^WARM: (\d+) of \1 versions are intact$/m);
  const [warm, cold] = [
    (await remoteKeys("warm", "")).filter((key) => !key.includes("8969e2cf")),
    await remoteKeys("cold", ""),
  ];
  await s3.call("DELETE", "/moved/small.bin");
  await s3.call("PUT", "/moved/large.bin", { body: "new" });
  await s3.call("DELETE", "/history/three.bin", { headers: { "x-minio-force-delete": "true" } });
  await s3.call("DELETE", "/history/current.bin"); // only a marker: the data must stay
  // The free version's object, 8969e2cf, goes too.
  await waitFor("the deletes in WARM", async () => (await remoteKeys("warm", "")).length === warm.length - 2);
  await waitFor("the deletes in COLD", async () => (await remoteKeys("cold", "")).length === cold.length - 2);
  expect(await sherd("verify", "COLD", "--content")).toBe("COLD: 2 of 2 versions are intact\n");
});

test("versions go to a tier, are restored, and are recalled", async () => {
  expect(await addTier("NEW", "absent", "")).toBe("XMinioAdminTierInsufficientPermissions");
  expect(await addTier("NEW", "cold", "new")).toBe(204);
  await s3.call("PUT", "/own");
  await enableVersioning(s3, "own");
  const data = crypto.getRandomValues(new Uint8Array(5 * 1024 * 1024));
  const id = await beginUpload(s3, "/own/parts", { "x-amz-server-side-encryption": "AES256" });
  const parts = [];
  for (const [at, body] of [data, data.subarray(0, 99)].entries()) {
    const { headers } = await s3.call("PUT", "/own/parts", { query: `partNumber=${at + 1}&uploadId=${id}`, body });
    parts.push({ number: at + 1, etag: headers.get("etag") ?? "" });
  }
  await s3.call("POST", "/own/parts", { query: `uploadId=${id}`, body: completeDocument(parts) });
  await s3.call("PUT", "/own/empty");
  const listing = async (): Promise<string> => (await s3.call("GET", "/own", { query: "versions" })).text;
  const rule =
    "<Rule><Status>Enabled</Status><Transition><Days>0</Days><StorageClass>NEW</StorageClass></Transition></Rule>";
  await s3.call("PUT", "/own/small", { body: "small" });
  const [before, whole] = [await listing(), await digestOf("/own/parts")];
  await s3.call("PUT", "/own", {
    query: "lifecycle",
    body: `<LifecycleConfiguration>${rule}</LifecycleConfiguration>`,
  });
  await waitFor("the transitions", async () => (await listing()) === before.replaceAll("STANDARD", "NEW"));
  const shards = new Bun.Glob("d*/own/**/part.*");
  await waitFor(
    "the removal of local shards",
    async () => (await Array.fromAsync(shards.scan(s3.root)).catch(() => ["a directory vanished"])).length === 0,
  );
  await s3.restart();
  expect(await digestOf("/own/parts")).toBe(whole);
  const across = Buffer.concat([data.subarray(-10), data.subarray(0, 10)]);
  expect(await digestOf("/own/parts", { range: `bytes=${data.length - 10}-${data.length + 9}` })).toBe(
    md5(across).toString("hex"),
  );

  const restore = { query: "restore", body: "<RestoreRequest><Days>2</Days></RestoreRequest>" };
  expect((await s3.call("POST", "/own/small", restore)).status).toBe(202);
  await waitFor("the restore", async () =>
    /expiry-date/.test((await s3.call("HEAD", "/own/small")).headers.get("x-amz-restore") ?? ""),
  );
  expect([(await s3.call("POST", "/own/small", restore)).status, (await s3.call("GET", "/own/small")).text]).toEqual([
    200,
    "small",
  ]);

  await s3.call("DELETE", "/own", { query: "lifecycle" });
  expect(await sherd("recall", "NEW")).toBe("NEW: 3 of 3 versions recalled\n");
  expect([await remoteKeys("cold", "new"), await listing()]).toEqual([[], before]);
  expect([await digestOf("/own/parts"), (await s3.call("GET", "/own/small")).text]).toEqual([whole, "small"]);
  expect((await admin.call("DELETE", "tier/NEW")).status).toBe(204);
});

/** Puts an object into a new bucket, and moves it to a new tier. Returns the path of its data there. */
async function movedObject(name: string, body: Uint8Array): Promise<string> {
  const tierName = name.toUpperCase();
  await Promise.all([tier.call("PUT", `/${name}`), s3.call("PUT", `/${name}`)]);
  expect(await addTier(tierName, name, "")).toBe(204);

  await s3.call("PUT", `/${name}/key`, { body });
  const rule = `<Status>Enabled</Status><Transition><Days>0</Days><StorageClass>${tierName}</StorageClass></Transition>`;
  const document = `<LifecycleConfiguration><Rule>${rule}</Rule></LifecycleConfiguration>`;
  await s3.call("PUT", `/${name}`, { query: "lifecycle", body: document });
  const storageClass = async () => (await s3.call("HEAD", `/${name}/key`)).headers.get("x-amz-storage-class");
  await waitFor("the transition", async () => (await storageClass()) === tierName);

  await s3.call("DELETE", `/${name}`, { query: "lifecycle" });
  return `/${name}/${(await remoteKeys(name, ""))[0]}`;
}

test("bytes that the tier has changed are not served, restored or recalled [slow]", async () => {
  const remote = await movedObject("changed", Buffer.from("the original"));
  await tier.call("PUT", remote, { body: "the ORIGINAL" });
  const survey = async (verb: string, query = "") => (await admin.call("POST", `tier/CHANGED/${verb}`, { query })).text;
  const restoreState = async () => (await s3.call("HEAD", "/changed/key")).headers.get("x-amz-restore") ?? "";
  const restore = { query: "restore", body: "<RestoreRequest><Days>2</Days></RestoreRequest>" };

  for (const headers of [{}, { range: "bytes=0-2" }])
    expect(texts((await s3.call("GET", "/changed/key", { headers })).text, "Code")).toEqual(["XMinioObjectTampered"]);
  expect(await survey("verify", "content=true")).toContain("does not match its hashes");
  expect(await survey("recall")).toContain("does not match its hashes");
  expect((await s3.call("POST", "/changed/key", restore)).status).toBe(202);
  await waitFor("the withdrawal of the restore", async () => (await restoreState()) === "");

  // A restored copy is the way back.
  await tier.call("PUT", remote, { body: "the original" });
  await s3.call("POST", "/changed/key", restore);
  await waitFor("the restore", async () => (await restoreState()).includes("expiry-date"));
  await tier.call("PUT", remote, { body: "the ORIGINAL" });
  expect(await survey("recall")).not.toContain("does not match");
  expect([(await s3.call("GET", "/changed/key")).text, await remoteKeys("changed", "")]).toEqual(["the original", []]);
});

if (IS_LONG)
  test("270 downloads from a tier that are not read stop no other", async () => {
    const data = Buffer.from(Uint32Array.from({ length: 9 * 1024 * 1024 }, (_, at) => at).buffer);
    await movedObject("hoarded", data);
    const { head } = requestOf(s3, "GET", "/hoarded/key", {});
    const sockets = Array.from({ length: 270 }, () => connect(s3.port, s3.host).pause());
    try {
      await Promise.all(sockets.map((socket) => new Promise((resolve) => socket.write(head, resolve))));
      expect((await s3.call("GET", "/hoarded/key")).body.equals(data)).toBe(true);
      expect((await admin.call("GET", "tier/HOARDED")).status).toBe(204);
    } finally {
      for (const socket of sockets) socket.destroy();
    }
  });

test("a locked version goes to a tier, and stays locked there, when it is restored, and when it is recalled [slow]", async () => {
  const put = async (path: string, query: string, body: string): Promise<number> =>
    (await s3.call("PUT", path, { query, body, headers: md5Header(body) })).status;
  const hold = (status: string) => put("/locked/k", "legal-hold", `<LegalHold><Status>${status}</Status></LegalHold>`);
  const retain = (until: string) =>
    put(
      "/locked/k",
      "retention",
      `<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>${until}</RetainUntilDate></Retention>`,
    );
  const header = async (name: string) => (await s3.call("HEAD", "/locked/k")).headers.get(name);
  expect(await addTier("VAULT", "cold", "vault")).toBe(204);
  await s3.call("PUT", "/locked", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
  const versionId = (await s3.call("PUT", "/locked/k", { body: "kept" })).headers.get("x-amz-version-id");
  await retain("2098-01-01T00:00:00.000Z");

  const rule =
    "<Rule><Status>Enabled</Status><Transition><Days>0</Days><StorageClass>VAULT</StorageClass></Transition>" +
    "<Expiration><Date>2020-01-01T00:00:00Z</Date></Expiration></Rule>";
  expect(await put("/locked", "lifecycle", `<LifecycleConfiguration>${rule}</LifecycleConfiguration>`)).toBe(200);
  await waitFor("the transition", async () => (await header("x-amz-storage-class")) === "VAULT");

  const far = "2099-01-01T00:00:00.000Z";
  expect([await retain(far), await retain("2097-01-01T00:00:00.000Z"), await hold("ON")]).toEqual([200, 403, 200]);
  const expectLocked = async (remoteObjects: number): Promise<void> => {
    const headers = { "x-amz-bypass-governance-retention": "true" };
    expect((await s3.call("DELETE", "/locked/k", { query: `versionId=${versionId}`, headers })).status).toBe(403);
    await s3.call("DELETE", "/locked/k", { headers: { "x-minio-force-delete": "true" } });
    expect(await header("x-amz-object-lock-retain-until-date")).toBe(far);
    expect(await header("x-amz-object-lock-legal-hold")).toBe("ON");
    expect((await s3.call("GET", "/locked/k")).text).toBe("kept");
    expect(await remoteKeys("cold", "vault")).toHaveLength(remoteObjects);
  };
  await expectLocked(1);

  await s3.call("POST", "/locked/k", { query: "restore", body: "<RestoreRequest><Days>2</Days></RestoreRequest>" });
  await waitFor("the restore", async () => /expiry-date/.test((await header("x-amz-restore")) ?? ""));
  await expectLocked(1);

  await s3.call("DELETE", "/locked", { query: "lifecycle" });
  expect(await sherd("recall", "VAULT")).toBe("VAULT: 1 of 1 versions recalled\n");
  await expectLocked(0);
});

test("while transitions fail, the status of lifecycle names the failure and the oldest due version [slow]", async () => {
  await tier.call("PUT", "/gone");
  expect(await addTier("GONE", "gone", "")).toBe(204);
  expect((await tier.call("DELETE", "/gone")).status).toBe(204);
  await s3.call("PUT", "/stuck");
  await s3.call("PUT", "/stuck/k", { body: "x" });
  const rule =
    "<Rule><Status>Enabled</Status><Transition><Days>0</Days><StorageClass>GONE</StorageClass></Transition></Rule>";
  const putRule = () =>
    s3.call("PUT", "/stuck", { query: "lifecycle", body: `<LifecycleConfiguration>${rule}</LifecycleConfiguration>` });
  const isFailing = async (): Promise<boolean> =>
    (await admin.call("GET", "lifecycle/status", { query: "bucket=stuck" })).json[0]?.failingTransitions != null;
  await putRule();
  await waitFor("the failure", isFailing);

  const env = { ...process.env, SHERD_ROOT_USER: KEYS.user, SHERD_ROOT_PASSWORD: KEYS.secret };
  const command = Bun.spawn([...PROGRAM, "lifecycle", "status", `http://${s3.host}:${s3.port}/stuck`], { env });
  expect(await command.stdout.text()).toMatch(/at least 1 key; the oldest has been due for \d.*\n.*"GONE: /);
  expect(await command.exited).toBe(1);
  expect((await admin.call("POST", "tier/GONE/verify")).text).toMatch(/search for orphans has failed.*\n.*"isDone"/);

  await tier.call("PUT", "/gone");
  await putRule();
  await waitFor("the end of the failure", async () => !(await isFailing()));
  expect((await s3.call("HEAD", "/stuck/k")).headers.get("x-amz-storage-class")).toBe("GONE");
});

test("a Parquet file is queried in its tier", async () => {
  await movedObject("table", parquetFixture("rows-snappy"));

  const answer = await s3.call("POST", "/table/key", parquetRequest("select name from s3object where id = 250"));
  expect(answer.text).toContain("name 250\n");
});
