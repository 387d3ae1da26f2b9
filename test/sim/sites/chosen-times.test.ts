/**
 * A writer who may not delete sends an old date wherever a request can carry one. Lifecycle must still count the days
 * of replaced versions from now. SFTP has no row: it ignores times, and uploads by PutObject or in parts.
 */
import { expect, test } from "bun:test";
import { OPERATIONS } from "#api/s3/operations.ts";
import { RemoteError } from "#base/remote/errors.ts";
import { NO_LOCK } from "#domain/bucket/object-lock.ts";
import { putObject } from "#domain/object/put-object.ts";
import { VersionWrite } from "#domain/object/write-version.ts";
import { VERSIONING_ENABLED } from "#features/sites/bucket-fields.ts";
import { tarOf } from "../../support/tar-writer.ts";
import { rejectionOf } from "../rejection-of.ts";
import type { Deployment } from "./deployment.ts";
import { BUCKET } from "./site.ts";
import { World } from "./world.ts";

const DAY_MS = 86_400_000;
const CONTENT = "longer than the old content";
const WRITER = { accessKey: "writer", secretKey: "secret-of-writer" };
const RULES = {
  NoncurrentDays:
    "<Filter/><NoncurrentVersionExpiration><NoncurrentDays>30</NoncurrentDays></NoncurrentVersionExpiration>",
  ExpiredObjectAllVersions:
    "<Filter><ObjectSizeGreaterThan>9</ObjectSizeGreaterThan></Filter>" +
    "<Expiration><Days>30</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions></Expiration>",
};
const DATED_HEADERS = [
  "last-modified",
  "expires",
  "x-amz-meta-mtime",
  "x-amz-meta-last-modified",
  "x-minio-source-mtime",
  "x-sherd-version-mtime",
];
const EXCLUDED = "<ExcludedPrefixes><Prefix>k</Prefix></ExcludedPrefixes>";
const AS_REPLICA = { "x-minio-source-replication-request": "true" };
const VERSION = { versionId: "11111111-1111-4111-8111-111111111111" };

class Writer {
  /** A day after the old versions were written. */
  readonly date: Date;
  readonly dates: Record<string, string>;

  constructor(readonly site: Deployment) {
    this.date = new Date(site.clock.nowMs() + DAY_MS);
    this.dates = Object.fromEntries(DATED_HEADERS.map((name) => [name, this.date.toISOString()]));
  }

  send(method: "PUT" | "POST" | "DELETE", key: string, query = {}, headers = {}, body: string | Buffer = "") {
    const request = { method, bucket: BUCKET, key, query, headers: { ...this.dates, ...headers } };
    return this.site.do(this.site.clientOf(WRITER).call({ ...request, body: Buffer.from(body) }));
  }

  /** Returns the function that completes the upload. */
  async beginUpload(key: string, query = {}, headers = {}): Promise<() => Promise<unknown>> {
    const created = await this.send("POST", key, { uploads: "", ...query }, headers);
    const uploadId = /<UploadId>([^<]*)/.exec(created.body.toString())?.[1];
    const part = await this.send("PUT", key, { uploadId, partNumber: "1" }, headers, CONTENT);
    const list = `<Part><PartNumber>1</PartNumber><ETag>${part.headers.get("etag")}</ETag></Part>`;
    return () =>
      this.send("POST", key, { uploadId }, headers, `<CompleteMultipartUpload>${list}</CompleteMultipartUpload>`);
  }

  /** An append refuses metadata. */
  append(key: string) {
    const dates = Object.entries(this.dates).filter(([name]) => !/^(x-amz-meta-|expires)/.test(name));
    const headers = { ...Object.fromEntries(dates), "x-amz-write-offset-bytes": "3" };
    const request = { method: "PUT", bucket: BUCKET, key, headers, body: Buffer.from(CONTENT) } as const;
    return this.site.do(this.site.clientOf(WRITER).call(request));
  }

  extract(name: string) {
    const modTimeS = Math.floor(this.date.getTime() / 1000);
    const metadata = Object.entries(this.dates).map(([header, date]) => [`minio.metadata.${header}`, date]);
    const records = { mtime: `${modTimeS}`, atime: `${modTimeS}`, ...Object.fromEntries(metadata) };
    const archive = tarOf([{ name, content: CONTENT, modTimeS, records }]);
    return this.send("PUT", "archive.tar", {}, { "x-amz-meta-snowball-auto-extract": "true" }, archive);
  }

  async post(key: string): Promise<void> {
    const field = ([name, value]: [string, string]): string =>
      `--b\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`;
    const body = `${Object.entries({ key, ...this.dates, file: CONTENT })
      .map(field)
      .join("")}--b--\r\n`;
    const headers = { host: this.site.name, "content-type": "multipart/form-data; boundary=b" };
    await this.site.do(this.site.handle({ method: "POST", target: `/${BUCKET}`, headers, body: Buffer.from(body) }));
  }
}

/** By operation, which is also the key. Each is prepared when the old version is new, and ends 100 days later. */
const WRITES: Record<string, (writer: Writer, key: string) => Promise<() => Promise<unknown>>> = {
  PutObject: async (writer, key) => () => writer.send("PUT", key, {}, {}, CONTENT),
  PostObject: async (writer, key) => () => writer.post(key),
  CopyObject: async (writer, key) => () => writer.send("PUT", key, {}, { "x-amz-copy-source": `${BUCKET}/source` }),
  AppendObject: async (writer, key) => () => writer.append(key),
  PutObjectExtract: async (writer, key) => () => writer.extract(key),
  CreateMultipartUpload: (writer, key) => writer.beginUpload(key),
  ReplicateObject: async (writer, key) => () => writer.send("PUT", key, VERSION, AS_REPLICA, CONTENT),
  ReplicateUpload: async (writer, key) => async () => (await writer.beginUpload(key, VERSION, AS_REPLICA))(),
  ReplicateDelete: async (writer, key) => () =>
    writer.send("DELETE", key, VERSION, { ...AS_REPLICA, "x-minio-source-deletemarker": "true" }),
};

/** Writes the key "k" with an old time. `during` runs while the body is on its way. */
function putSlowly(site: Deployment, during: () => Promise<void>) {
  const by = { accessKey: "root", signal: new AbortController().signal };
  const chunks = [Buffer.from("x")];
  const next = () => during().then(() => chunks.pop() ?? null);
  const body = { sizeBytes: 1, digests: 0, declares: null, next, verify: () => undefined, checksum: () => null };
  const plain = { conditions: {}, metadata: new Map(), tagging: "", storageClass: "STANDARD", lock: NO_LOCK };
  const request = { ...plain, internal: new Map(), bucket: BUCKET, key: "k", by, body, modTimeNs: 1n };
  return site.do(putObject(site.server.objects, request));
}

function setVersioning(site: Deployment, status: string, more = ""): Promise<void> {
  const document = `<VersioningConfiguration><Status>${status}</Status>${more}</VersioningConfiguration>`;
  return site.putXml("", { versioning: "" }, document);
}

test("every operation that makes a version has a row", () => {
  const names = OPERATIONS.filter(({ makesVersion }) => makesVersion).map(({ name }) => name);
  expect(names.filter((name) => !(name in WRITES))).toEqual([]);
});

const CASES = ["Enabled", "Suspended"].flatMap((status) => Object.entries(RULES).map((rule) => [status, ...rule]));

test.each(CASES as [string, string, string][])("versioning %s, a rule with %s", async (status, _, rule) => {
  const world = new World();
  const site = await world.addWithBucket("a");
  await site.admin("PUT", "add-user", { query: { accessKey: "writer" }, sealed: { ...WRITER, policy: "readwrite" } });
  const Resource = `arn:aws:s3:::${BUCKET}/*`;
  const Statement = [
    { Effect: "Allow", Principal: "*", Action: "s3:PutObject", Resource },
    { Effect: "Deny", Principal: { AWS: "writer" }, Action: ["s3:DeleteObject", "s3:DeleteObjectVersion"], Resource },
  ];
  await site.setPolicy({ Version: "2012-10-17", Statement });

  const keys = Object.keys(WRITES);
  const old = new Map<string, string>();
  for (const key of [...keys, "due"]) old.set(key, await site.put(key, "old"));
  await site.put("due", CONTENT);
  await setVersioning(site, status);

  const writer = new Writer(site);
  const writes: (() => Promise<unknown>)[] = [];
  for (const [key, prepare] of Object.entries(WRITES)) writes.push(await prepare(writer, key));

  await world.skip(100 * DAY_MS);
  await site.put("source", CONTENT);
  await site.setLifecycle(rule);
  for (const write of writes) {
    await write().catch((error: unknown) => expect(error).toBeInstanceOf(RemoteError));
  }
  for (const key of keys.filter((name) => !name.startsWith("Replicate"))) {
    expect([key, await site.read(key)]).toEqual([key, expect.stringContaining(CONTENT)]);
  }

  for (let day = 0; day < 3; day++) {
    await world.skip(DAY_MS);
    await world.time.pass(120_000);
  }
  const left = new Set((await site.list())?.map(({ versionId }) => versionId));
  expect([...old.keys()].filter((key) => !left.has(old.get(key) ?? ""))).toEqual(["due"]);
  world.end();
});

/** Settings under which a write replaces the null version of the key "k". */
const UNPROTECTED: Record<string, (site: Deployment) => Promise<void>> = {
  "no versioning": () => Promise.resolve(),
  "suspended versioning": (site) => setVersioning(site, "Suspended"),
  "an excluded prefix": (site) => setVersioning(site, "Enabled", EXCLUDED),
};

test.each(Object.entries(UNPROTECTED))("a write that began with %s keeps the null version", async (_, prepare) => {
  const world = new World();
  const site = await world.add("a");
  await site.call("PUT", "");
  await site.admin("PUT", "add-user", { query: { accessKey: "writer" }, sealed: { ...WRITER, policy: "writeonly" } });
  await prepare(site);
  await site.put("k", "old");
  const complete = await new Writer(site).beginUpload("k");

  const { objects } = site.server;
  const enable = () => objects.buckets.setDocument({ name: BUCKET }, "versioning", VERSIONING_ENABLED);
  const slow = await putSlowly(site, enable);
  await complete();
  await complete();

  const ids = (await site.list())?.map(({ versionId }) => versionId);
  expect(ids).toEqual([expect.stringMatching(/^[0-9a-f-]{36}$/), slow.versionId ?? "", "null"]);
  expect([await site.read("k"), await site.read("k", "null")]).toEqual([CONTENT, "old"]);
  world.end();
});

test("a file's time is kept only if the bucket still has no versioning when the body has arrived", async () => {
  const world = new World();
  const site = await world.add("a");
  await site.call("PUT", "");
  const { objects } = site.server;
  const by = { accessKey: "root", signal: new AbortController().signal };

  const timeOfPut = async (during: () => Promise<void>) => (await putSlowly(site, during)).modTimeNs;
  const enable = () => objects.buckets.setDocument({ name: BUCKET }, "versioning", VERSIONING_ENABLED);
  expect(await timeOfPut(() => Promise.resolve())).toBe(1n);
  expect(await timeOfPut(enable)).toBeGreaterThan(1n);

  const write = new VersionWrite(objects, await site.bucket(), { bucket: BUCKET, key: "k", by });
  const marker = write.commit("latest", () => ({ kind: "delete-marker", ...VERSION, modTimeNs: 1n }));
  expect(String(await site.do(rejectionOf(marker)))).toContain("only a replica's sender chooses a time");
  world.end();
});
