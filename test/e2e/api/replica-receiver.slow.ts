/** The server as a replication target: requests that MinIO has sent, and faults that its receiver has. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { randomUUID } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { displacedId } from "#domain/object/context/null-versions.ts";
import RECORDED from "../../fixtures/replication/from-minio.json";
import { AdminClient } from "../../support/admin-client.ts";
import {
  type Answer,
  completeDocument,
  enableVersioning,
  md5,
  md5Header,
  type Options,
  type S3Server,
  startServer,
  texts,
} from "../../support/server.ts";
import { ServerProcess } from "../../support/server-process.ts";

type Headers = Record<string, string>;
interface Exchange {
  readonly method: string;
  readonly target: string;
  readonly headers: Headers;
  readonly body?: string;
  readonly base64?: string;
  readonly status: number;
  readonly response: Headers;
}
const recorded = RECORDED as unknown as Record<string, readonly Exchange[]>;
const KMS = { MINIO_KMS_SECRET_KEY: "repl-key:QaL+NF7RZ6QIBzS1WPIyovH3AwsdwjQRFQiJmRstrGU=" };
const REPLICA = { "x-amz-replication-status": "REPLICA", "x-minio-source-replication-request": "true" };
const MARKER = { "x-minio-source-deletemarker": "true" };
const FAR = "2099-01-01T00:00:00.000Z";
/** So many seconds into a day of the past. */
const at = (seconds: number): string => new Date(Date.UTC(2024, 0, 1, 0, 0, seconds)).toISOString();
const tags = (value: string, seconds: number): Headers => ({
  "x-amz-tagging": value,
  "x-minio-source-replication-tagging-timestamp": at(seconds),
});
const retention = (mode: string, until: string, seconds: number): Headers => ({
  "x-amz-object-lock-mode": mode,
  "x-amz-object-lock-retain-until-date": until,
  "x-minio-source-replication-retention-timestamp": at(seconds),
});
const holdTime = (seconds: number): Headers => ({ "x-minio-source-replication-legalhold-timestamp": at(seconds) });
const hold = (value: string, seconds: number): Headers => ({
  "x-amz-object-lock-legal-hold": value,
  ...holdTime(seconds),
});

let s3: S3Server;
beforeAll(async () => {
  s3 = await startServer(KMS);
  for (const bucket of ["dst", "plain"]) await s3.call("PUT", `/${bucket}`);
  await enableVersioning(s3, "dst");
  await s3.call("PUT", "/ldst", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
});
afterAll(() => s3.stop());

/** One version, as a source sends it. Its time is `at(10)` unless a call names another. */
class Sent {
  readonly path: string;
  constructor(
    bucket = "dst",
    readonly id: string = randomUUID(),
    readonly key: string = randomUUID(),
  ) {
    this.path = `/${bucket}/${key}`;
  }
  send(method: string, headers: Headers, options: Options = {}): Promise<Answer> {
    const all = { ...REPLICA, "x-minio-source-mtime": at(10), ...headers };
    return s3.call(method, this.path, { query: `versionId=${this.id}`, ...options, headers: all });
  }
  async put(body = "data", headers: Headers = {}): Promise<number> {
    return (await this.send("PUT", headers, { body })).status;
  }
  async change(headers: Headers): Promise<number> {
    const source = { "x-amz-copy-source": `${this.path}?versionId=${this.id}` };
    return (await this.send("PUT", { ...source, ...headers })).status;
  }
  async delete(headers: Headers = {}): Promise<number> {
    return (await this.send("DELETE", headers)).status;
  }
  /** Uploads two small parts with the numbers 2 and 5. */
  async upload(atStart: Headers, atEnd: Headers): Promise<Answer> {
    const begun = await this.send("POST", atStart, { query: `uploads&versionId=${this.id}` });
    if (begun.status !== 200) return begun;
    const query = `uploadId=${texts(begun.text, "UploadId")[0]}`;
    const parts = [];
    for (const number of [2, 5]) {
      const part = await this.send("PUT", {}, { query: `partNumber=${number}&${query}`, body: `part ${number}` });
      parts.push({ number, etag: part.headers.get("etag") ?? "" });
    }
    return await this.send("POST", atEnd, { query, body: completeDocument(parts) });
  }
  get(method = "GET"): Promise<Answer> {
    const headers = { "x-amz-tagging-directive": "ACCESS", "x-amz-checksum-mode": "ENABLED" };
    return s3.call(method, this.path, { query: `versionId=${this.id}`, headers });
  }
  async header(name: string): Promise<string | undefined> {
    return (await this.get("HEAD")).headers.get(name);
  }
}
const time = (seconds: number): Headers => ({ "x-minio-source-mtime": at(seconds) });
const bodyOf = ({ body, base64 }: Exchange): Buffer => Buffer.from(base64 ?? body ?? "", base64 ? "base64" : "utf8");

/** The actions that MinIO's manual gives to the user of a replication target. */
const MINIO_SENDER = `GetReplicationConfiguration ListBucket ListBucketMultipartUploads GetBucketLocation
  GetBucketVersioning GetBucketObjectLockConfiguration GetEncryptionConfiguration AbortMultipartUpload
  GetObject GetObjectVersion GetObjectVersionTagging PutObject PutObjectRetention DeleteObject
  PutBucketObjectLockConfiguration PutObjectLegalHold ReplicateObject ReplicateDelete ReplicateTags`.split(/\s+/);

/** An action that begins with "!" is denied. An object is a whole statement. */
async function user(...actions: (string | object)[]): Promise<Options> {
  const [admin, name] = [new AdminClient(s3), `u${randomUUID().slice(0, 8)}`];
  const Statement = actions.map((one) =>
    typeof one !== "string"
      ? one
      : {
          Effect: one.startsWith("!") ? "Deny" : "Allow",
          Action: `s3:${one.replace("!", "")}`,
          Resource: "arn:aws:s3:::*",
        },
  );
  await admin.call("PUT", "add-canned-policy", {
    query: `name=${name}`,
    plain: { Version: "2012-10-17", Statement },
  });
  await admin.call("PUT", "add-user", {
    query: `accessKey=${name}`,
    sealed: { secretKey: "a-secret", status: "enabled" },
  });
  await admin.call("PUT", "set-user-or-group-policy", {
    query: `policyName=${name}&userOrGroup=${name}&isGroup=false`,
  });
  return { keys: { user: name, secret: "a-secret", region: "us-east-1" } };
}

describe("requests that MinIO has sent", () => {
  let by: Options;
  beforeAll(async () => {
    by = await user(...MINIO_SENDER);
  });

  test.each(Object.keys(recorded).filter((name) => !name.includes("ssec")))("%s", async (name) => {
    let uploadId = "";
    for (const exchange of recorded[name] ?? []) {
      const [path = "", query = ""] = exchange.target.replace(/uploadId=.*/, `uploadId=${uploadId}`).split("?");
      const answer = await s3.call(exchange.method, path, {
        ...by,
        query,
        headers: exchange.headers,
        body: bodyOf(exchange),
      });
      uploadId = texts(answer.text, "UploadId")[0] ?? uploadId;
      const isCopy = "x-amz-copy-source" in exchange.headers;
      const expected = Object.entries(exchange.response).filter(([header]) => !isCopy || header !== "etag");
      expect([answer.status, expected.map(([header]) => [header, answer.headers.get(header)])]).toEqual([
        exchange.status,
        expected,
      ]);
    }
  });

  test("the permission check has written nothing", async () => {
    expect((await s3.call("GET", "/dst", { query: "versions&prefix=minio/" })).text).not.toContain("<Key>");
  });

  test("SSE-C arrives as ciphertext, takes tags, and opens with the customer's key", async () => {
    const cwd = mkdtempSync(join(tmpdir(), "sherd-replica-"));
    mkdirSync(`${cwd}/certs`);
    const openssl = `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=localhost -addext subjectAltName=IP:127.0.0.1 -keyout ${cwd}/certs/private.key -out ${cwd}/certs/public.crt`;
    expect(Bun.spawnSync(openssl.split(" ")).exitCode).toBe(0);
    // Neither default may touch ciphertext.
    const env = { ...KMS, MINIO_KMS_AUTO_ENCRYPTION: "on", MINIO_COMPRESSION_ENABLE: "on" };
    const server = await ServerProcess.start({ cwd, flags: ["--certs-dir", `${cwd}/certs`], env });
    try {
      const { client } = server;
      await client.put("/ccc", "", { "x-amz-bucket-object-lock-enabled": "true" });
      let uploadId = "";
      const send = async (exchange: Exchange, change: Partial<Exchange> = {}) => {
        const { method, target, headers } = { ...exchange, ...change };
        const [path = "", query = ""] = target.replace(/uploadId=.*/, `uploadId=${uploadId}`).split("?");
        const answer = await client.call(method, path, { query, headers, body: bodyOf({ ...exchange, ...change }) });
        uploadId = texts(answer.text, "UploadId")[0] ?? uploadId;
        return answer;
      };
      const key = Buffer.alloc(32, "k");
      const customer = {
        "x-amz-server-side-encryption-customer-algorithm": "AES256",
        "x-amz-server-side-encryption-customer-key": key.toString("base64"),
        "x-amz-server-side-encryption-customer-key-md5": md5(key).toString("base64"),
        "x-amz-checksum-mode": "ENABLED",
      };
      const [put, copy] = [recorded["put-ssec"]?.[0], recorded["tags-on-ssec-fails"]?.[1]] as [Exchange, Exchange];
      expect([(await send(put)).status, (await send(copy)).status]).toEqual([200, 200]);
      const { text, headers } = await client.call("GET", "/ccc/ssec", { headers: customer });
      expect([text.length, headers.get("etag"), headers.get("x-amz-tagging-count")]).toEqual([
        12,
        put.response["etag"] as string,
        "1",
      ]);
      expect(headers.has("x-amz-checksum-crc32")).toBe(true);

      // Only the last part of the upload was recorded.
      const [create, part, complete] = recorded["multipart-ssec"] as [Exchange, Exchange, Exchange];
      await send(create);
      const body = completeDocument([{ number: 2, etag: (await send(part)).headers.get("etag") ?? "" }]);
      expect((await send(complete, { body })).code).toBe("InvalidRequest");
      const sized = { ...complete.headers, "x-minio-replication-actual-object-size": "4" };
      expect((await send(complete, { body, headers: sized })).status).toBe(200);
      expect((await client.call("GET", "/ccc/ssec-mp", { headers: customer })).text).toBe("tail");
    } finally {
      await server.stop();
      rmSync(cwd, { recursive: true, force: true });
    }
  });
});

describe("versions", () => {
  test("keep id, time and ETag, get no default checksum, and sort in by their time", async () => {
    const sent = new Sent();
    await s3.call("PUT", sent.path, { body: "local" });
    expect(await sent.put("old", { "x-minio-source-etag": "abc-3" })).toBe(200);
    const { text, headers } = await sent.get();
    const shown = ["etag", "last-modified", "x-amz-replication-status", "x-amz-checksum-crc64nvme"];
    expect([text, ...shown.map((name) => headers.get(name))]).toEqual([
      "old",
      '"abc-3"',
      "Mon, 01 Jan 2024 00:00:10 GMT",
      "REPLICA",
      undefined,
    ]);
    expect((await s3.call("GET", sent.path)).text).toBe("local");
  });

  test("an id is stored once, whatever comes later under it, but its newer settings are taken", async () => {
    const sent = new Sent();
    expect([await sent.put("first"), await sent.put("first"), await sent.put("other", time(20))]).toEqual([
      200, 412, 412,
    ]);
    expect([await sent.put("first", tags("a=1", 11)), (await sent.upload({}, {})).status]).toEqual([412, 412]);
    expect([(await sent.get()).text, await sent.header("x-amz-tagging")]).toEqual(["first", "a=1"]);
  });

  test.each([
    ["dst", "folder/"],
    ["plain", "key"],
  ])("where writes replace the null version, the newer one wins in either order: %s/%s", async (bucket, key) => {
    const sent = new Sent(bucket, "null", key);
    expect([await sent.put("b", time(20)), await sent.put("a"), await sent.put("b", time(20))]).toEqual([
      200, 412, 412,
    ]);
    expect((await sent.upload({}, time(15))).status).toBe(412);
    expect(texts((await s3.call("GET", `/${bucket}`, { query: "uploads" })).text, "UploadId")).toEqual([]);
    expect([await sent.change({ ...tags("old=1", 25) }), await sent.change(time(21))]).toEqual([200, 404]);
    expect([
      await sent.delete({ ...time(40), "x-sherd-version-mtime": at(10) }),
      await sent.header("x-amz-tagging"),
    ]).toEqual([204, undefined]);
    expect((await sent.get()).text).toBe("b");
    expect([await sent.put("c", time(30)), (await sent.get()).text]).toEqual([200, "c"]);
    expect([await sent.delete(time(31)), (await sent.get()).status]).toEqual([204, 404]);
    expect([await sent.put("d", time(32)), (await sent.get()).text]).toEqual([200, "d"]);
  });

  test("in a versioned bucket no null version replaces another, and each is found by its time", async () => {
    const sent = new Sent("dst", "null");
    const older = (seconds: number) =>
      new Sent("dst", displacedId(BigInt(Date.parse(at(seconds))) * 1_000_000n), sent.key);
    const contents = () =>
      Promise.all(
        [sent, older(20), older(15), older(10)].map(async (one) => (await one.get()).code || (await one.get()).text),
      );
    expect([await sent.put("b", time(20)), await older(20).put("b", time(20))]).toEqual([200, 412]);
    expect([await sent.put("a"), await sent.put("a"), await older(10).put("a")]).toEqual([200, 412, 412]);
    const upload = await sent.upload({}, time(15));
    expect([upload.status, upload.headers.get("x-amz-version-id") ?? "null"]).toEqual([200, "null"]);
    expect((await sent.upload({}, time(30))).status).toBe(200);
    expect(await contents()).toEqual(["part 2part 5", "b", "part 2part 5", "a"]);
    expect([await sent.change(tags("old=1", 25)), await older(10).header("x-amz-tagging")]).toEqual([200, "old=1"]);

    const purge = (seconds: number) => sent.delete({ ...time(60), "x-sherd-version-mtime": at(seconds) });
    expect([await purge(10), await sent.put("a"), await purge(40), await sent.put("late", time(40))]).toEqual([
      204, 412, 204, 412,
    ]);
    expect(await contents()).toEqual(["NoSuchVersion", "b", "part 2part 5", "NoSuchVersion"]);
    expect((await older(30).get()).text).toBe("part 2part 5");
  });

  test("MinIO's purge, which names no time, spares a null version that was written here", async () => {
    await s3.call("PUT", "/later");
    await s3.call("PUT", "/later/own", { body: "own" });
    await enableVersioning(s3, "later");
    const [own, received] = [new Sent("later", "null", "own"), new Sent("later", "null")];
    await received.put();
    for (const sent of [own, received])
      await sent.delete({ "x-minio-source-mtime": new Date(Date.now() + 1_000).toISOString() });
    expect([(await own.get()).text, (await received.get()).status, await received.put()]).toEqual(["own", 404, 412]);
  });

  test("an upload keeps its parts and its full-object checksum, and tags leave its ETag alone", async () => {
    const sent = new Sent();
    const crc = Buffer.alloc(4);
    crc.writeUInt32BE(Bun.hash.crc32("part 2part 5"));
    const checksum = { "x-amz-checksum-crc32": crc.toString("base64") };
    expect((await sent.upload(checksum, { ...checksum, "x-minio-source-etag": "e-2" })).status).toBe(200);
    expect(await sent.change(tags("a=1", 11))).toBe(200);
    const { text, headers } = await sent.get();
    const shown = ["etag", "last-modified", "x-amz-checksum-crc32", "x-amz-checksum-type"].map((n) => headers.get(n));
    expect([text, ...shown]).toEqual([
      "part 2part 5",
      '"e-2"',
      "Mon, 01 Jan 2024 00:00:10 GMT",
      crc.toString("base64"),
      "FULL_OBJECT",
    ]);
    expect((await s3.call("GET", sent.path, { query: "partNumber=5" })).text).toBe("part 5");
  });

  test("an ordinary client cannot write over a version by naming its id", async () => {
    const sent = new Sent();
    await sent.put("kept");
    const { code } = await s3.call("PUT", sent.path, { query: `versionId=${sent.id}`, body: "other" });
    expect([code, (await sent.get()).text]).toEqual(["InvalidArgument", "kept"]);
  });

  test("a client's copy of a replica is no replica", async () => {
    const sent = new Sent();
    await sent.put();
    await s3.call("PUT", "/dst/copy", { headers: { "x-amz-copy-source": sent.path } });
    expect((await s3.call("HEAD", "/dst/copy")).headers.has("x-amz-replication-status")).toBe(false);
  });

  test("a clock that is ahead gets 503; one that is slightly ahead hides no later write", async () => {
    const ahead = (ms: number): Headers => ({ "x-minio-source-mtime": new Date(Date.now() + ms).toISOString() });
    const sent = new Sent();
    expect([await sent.put("x", ahead(3_600_000)), await sent.put("x", ahead(3000))]).toEqual([503, 200]);
    expect(await s3.logged(/check the clocks/)).toContain("ahead of this server");
    await s3.call("PUT", sent.path, { body: "later" });
    expect((await s3.call("GET", sent.path)).text).toBe("later");
  });

  test("a replica counts against the bucket's quota, whole or in parts", async () => {
    await s3.call("PUT", "/limited");
    await enableVersioning(s3, "limited");
    const plain = { quota: 10, size: 10, quotatype: "hard" };
    await new AdminClient(s3).call("PUT", "set-bucket-quota", { query: "bucket=limited", plain });

    const whole = await new Sent("limited").send("PUT", {}, { body: "more than ten bytes" });
    expect(whole.code).toBe("XMinioAdminBucketQuotaExceeded");
    expect((await new Sent("limited").upload({}, {})).status).toBe(400);
    expect(texts((await s3.call("GET", "/limited", { query: "versions" })).text, "Key")).toEqual([]);
  });

  test("what the bucket cannot keep is refused", async () => {
    expect([await new Sent("plain").put(), await new Sent("plain", "null").delete(MARKER)]).toEqual([409, 409]);
    expect([await new Sent().put("x", hold("ON", 11)), await new Sent("missing").put()]).toEqual([400, 404]);
    expect(await new Sent("dst", "00000000-0000-0000-0000-000000000000").put()).toBe(400);
    expect(await new Sent().put("x", { "x-minio-source-mtime": "yesterday" })).toBe(400);
  });
});

describe("deletes", () => {
  test("a marker that is sent again stays; with a later time it is removed, and does not come back", async () => {
    const marker = new Sent();
    await s3.call("PUT", marker.path, { body: "x" });
    expect([await marker.delete(MARKER), await marker.delete(MARKER)]).toEqual([204, 204]);
    const { status, headers } = await marker.get("HEAD");
    expect([status, headers.get("x-minio-replication-deletemarker-status")]).toEqual([405, "REPLICA"]);
    expect([await marker.delete({ ...MARKER, ...time(20) }), await marker.delete(MARKER)]).toEqual([204, 204]);
    expect((await marker.get()).status).toBe(404);
  });

  test.each([true, false])("a purge stops a late put, also after a restart (version was here: %p)", async (wasHere) => {
    const sent = new Sent();
    if (wasHere) await sent.put();
    expect([await sent.delete(time(20)), await sent.delete(time(20))]).toEqual([204, 204]);
    if (wasHere) await s3.restart();
    expect([await sent.put(), await sent.change(tags("a=1", 30)), (await sent.get()).status]).toEqual([412, 404, 404]);
    expect((await s3.call("GET", "/dst", { query: `versions&prefix=${sent.key}` })).text).not.toContain("<Key>");
  });

  test("COMPLIANCE and a hold resist a purge, GOVERNANCE and a lifted hold do not", async () => {
    const [compliance, governance, held] = [new Sent("ldst"), new Sent("ldst"), new Sent("ldst")];
    await compliance.put("x", retention("COMPLIANCE", FAR, 10));
    await governance.put("x", retention("GOVERNANCE", FAR, 10));
    await held.put("x", hold("ON", 20));
    expect([await compliance.delete(), await governance.delete(), await held.delete()]).toEqual([403, 204, 403]);
    expect([await held.delete(holdTime(15)), await held.delete(holdTime(25))]).toEqual([403, 204]);
    expect((await compliance.get()).text).toBe("x");
  });

  test("a locked null version is not replaced", async () => {
    const sent = new Sent("ldst", "null");
    await sent.put("x", hold("ON", 10));
    expect([await sent.put("y", time(20)), await sent.delete({ ...MARKER, ...time(20) })]).toEqual([403, 403]);
  });
});

describe("settings", () => {
  test("an older change of tags loses, and a removal has its own time", async () => {
    const sent = new Sent();
    await sent.put();
    await sent.change(tags("new=1", 30));
    await sent.change(tags("old=1", 20));
    await sent.change(tags("", 20));
    expect(await sent.header("x-amz-tagging")).toBe("new=1");
    await s3.call("DELETE", sent.path, { query: "tagging" });
    await sent.change(tags("newer=1", 40));
    expect(await sent.header("x-amz-tagging")).toBeUndefined();
  });

  test("a client's change wins over the one it replaced, even if that came from the future", async () => {
    const sent = new Sent();
    const tagsAt = (time: string) => ({ "x-amz-tagging": "z=1", "x-minio-source-replication-tagging-timestamp": time });
    expect(await sent.put("x", tagsAt(FAR))).toBe(503);
    const future = tagsAt(new Date(Date.now() + 600_000).toISOString());
    await sent.put("x", future);
    const body = "<Tagging><TagSet><Tag><Key>a</Key><Value>1</Value></Tag></TagSet></Tagging>";
    await s3.call("PUT", sent.path, { query: "tagging", body, headers: md5Header(body) });
    await sent.change(future);
    expect(await sent.header("x-amz-tagging")).toBe("a=1");
  });

  test("a hold leaves the retention alone, and nothing shortens COMPLIANCE", async () => {
    const sent = new Sent("ldst");
    await sent.put("x", retention("GOVERNANCE", FAR, 20));
    await sent.change(hold("ON", 30));
    expect(await sent.header("x-amz-object-lock-mode")).toBe("GOVERNANCE");
    await sent.change(retention("COMPLIANCE", FAR, 15));
    for (const mode of ["COMPLIANCE", "GOVERNANCE", ""]) await sent.change(retention(mode, "2098-01-01T00:00:00Z", 40));
    const lock = ["mode", "retain-until-date", "legal-hold"].map((name) => sent.header(`x-amz-object-lock-${name}`));
    expect(await Promise.all(lock)).toEqual(["COMPLIANCE", FAR, "ON"]);
  });

  test("a replica gets the default retention, unless it is imported or has one that has ended", async () => {
    await s3.call("PUT", "/defaults", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
    const body = `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>`;
    await s3.call("PUT", "/defaults", { query: "object-lock", body, headers: md5Header(body) });
    const [bare, parts, ended] = [new Sent("defaults"), new Sent("defaults"), new Sent("defaults")];
    await bare.put();
    await parts.upload({}, {});
    await ended.put("x", retention("GOVERNANCE", at(50), 10));
    const imported = new Sent("defaults");
    await imported.put("x", { "x-sherd-import": "true" });
    const modes = [bare, parts, ended, imported].map((sent) => sent.header("x-amz-object-lock-mode"));
    expect(await Promise.all(modes)).toEqual(["COMPLIANCE", "COMPLIANCE", "GOVERNANCE", undefined]);
  });
});

describe("rights", () => {
  test("a comparison needs the rights to list and to replicate", async () => {
    const query = "x-sherd-range&after=&last=z&rules=true";
    const statusOf = async (...actions: (string | object)[]) =>
      (await s3.call("GET", "/dst", { query, ...(await user(...actions)) })).status;
    expect(await statusOf("ListBucket", "ReplicateObject")).toBe(200);
    expect(await statusOf("ListBucket", "PutObject")).toBe(403);
    expect(await statusOf("ReplicateObject")).toBe(403);
    expect(await statusOf("ListBucket", "ReplicateObject", "!GetObjectTagging")).toBe(403);

    const ofOnePrefix = { Effect: "Deny", Action: "s3:GetObjectTagging", Resource: "arn:aws:s3:::dst/secret/*" };
    expect(await statusOf("ListBucket", "ReplicateObject", ofOnePrefix)).toBe(403);
  });

  test("each kind of change needs its own right, also in the permission check", async () => {
    const client = await user("PutObject", "DeleteObject", "GetObject");
    const sender = await user("PutObject", "ReplicateObject", "DeleteObject", "ReplicateDelete", "GetObject");
    const check = { "x-minio-source-replication-check": "true" };
    const sent = new Sent("ldst");
    const statuses = async (by: Options): Promise<number[]> => {
      const requests: [string, Headers][] = [
        ["PUT", check],
        ["DELETE", check],
        ["PUT", tags("a=1", 11)],
        ["PUT", retention("", "", 11)],
        ["DELETE", holdTime(11)],
        ["PUT", {}],
        ["DELETE", {}],
      ];
      const answers: number[] = [];
      for (const [method, headers] of requests) answers.push((await sent.send(method, headers, by)).status);
      return answers;
    };
    expect(await statuses(client)).toEqual([403, 403, 403, 403, 403, 403, 403]);
    expect(await statuses(sender)).toEqual([400, 400, 403, 403, 403, 200, 204]);

    const tagged = new Sent();
    await tagged.put("x", tags("secret=1", 11));
    const asked = await s3.call("HEAD", tagged.path, { ...client, headers: { "x-amz-tagging-directive": "ACCESS" } });
    expect([asked.status, asked.headers.has("x-amz-tagging")]).toEqual([200, false]);
  });

  test("the headers of replication do not pass a Deny of s3:BypassGovernanceRetention", async () => {
    const by = await user("*", "ReplicateObject", "ReplicateDelete", "!BypassGovernanceRetention");
    const [sent, free] = [new Sent("ldst"), new Sent("ldst")];
    await sent.put("x", retention("GOVERNANCE", FAR, 10));
    await free.put();
    const source = { "x-amz-copy-source": `${sent.path}?versionId=${sent.id}` };
    const answers = [
      await sent.send("PUT", { ...source, ...retention("GOVERNANCE", "2099-06-01T00:00:00.000Z", 11) }, by),
      await sent.send("PUT", { ...source, ...retention("", "", 12) }, by),
      await sent.send("PUT", retention("GOVERNANCE", at(20), 13), by),
      await sent.send("DELETE", {}, by),
      await free.send("DELETE", {}, by),
    ];
    expect(answers.map(({ status }) => status)).toEqual([200, 403, 403, 403, 204]);
  });

  test("nor do they replace a null version or remove a marker against a Deny of s3:DeleteObjectVersion", async () => {
    const by = await user("*", "!DeleteObjectVersion");
    const [old, marker] = [new Sent("dst", "null"), new Sent()];
    const answers = [
      await old.send("PUT", {}, { ...by, body: "kept" }),
      await old.send("PUT", {}, by),
      await old.send("PUT", time(11), by),
      await old.send("DELETE", { ...MARKER, ...time(12) }, by),
      await marker.send("DELETE", MARKER, by),
      await marker.send("DELETE", { ...MARKER, ...time(11) }, by),
    ];
    expect(answers.map(({ status }) => status)).toEqual([200, 412, 403, 403, 204, 403]);
    expect((await old.get()).text).toBe("kept");
  });

  test("a wildcard lets a user replicate only to buckets without object lock, whatever their policies say", async () => {
    const by = await user("*");
    const Statement = [
      { Effect: "Allow", Principal: "*", Action: "s3:ReplicateObject", Resource: "arn:aws:s3:::ldst/*" },
    ];
    await s3.call("PUT", "/ldst", { ...by, query: "policy", body: JSON.stringify({ Statement }) });
    const refused = await new Sent("ldst").send("PUT", {}, by);
    await s3.call("DELETE", "/ldst", { query: "policy" });

    expect([refused.status, texts(refused.text, "Message")[0]]).toEqual([403, expect.stringContaining("must name")]);
    expect((await new Sent("ldst").send("DELETE", {}, by)).status).toBe(403);
    expect((await new Sent("dst").send("PUT", {}, by)).status).toBe(200);
  });

  test("a wildcard does not let a user backdate a successor, by which lifecycle would remove a protected version", async () => {
    const rule = `<Status>Enabled</Status><Filter><Prefix>aging</Prefix></Filter><NoncurrentVersionExpiration><NoncurrentDays>9999</NoncurrentDays></NoncurrentVersionExpiration>`;
    const body = `<LifecycleConfiguration><Rule>${rule}</Rule></LifecycleConfiguration>`;
    await s3.call("PUT", "/dst", { query: "lifecycle", body, headers: md5Header(body) });
    const next = () => new Sent("dst", randomUUID(), "aging");
    await next().put();

    const thief = await user("*", "!DeleteObjectVersion");
    const named = await user("*", "ReplicateObject", "!DeleteObjectVersion");
    const backdated = { "x-minio-source-mtime": at(11) };
    const answers = [
      await next().send("PUT", backdated, thief),
      await next().send("PUT", { "x-minio-source-mtime": new Date().toISOString() }, thief),
      await next().send("PUT", backdated, thief),
      await next().send("PUT", backdated, named),
    ];
    await s3.call("DELETE", "/dst", { query: "lifecycle" });
    expect(answers.map(({ status }) => status)).toEqual([403, 200, 403, 200]);
  });

  test("settings that a request leaves out or repeats are authorized by what they change", async () => {
    const untagging = await user("PutObject", "ReplicateObject");
    const tagged = new Sent();
    await tagged.put("x", { "x-amz-tagging": "keep=1" });
    expect((await tagged.send("PUT", {}, untagging)).status).toBe(403);
    expect(await tagged.header("x-amz-tagging")).toBe("keep=1");

    const neverOff = { Effect: "Deny", Action: "s3:PutObjectLegalHold", Resource: "arn:aws:s3:::*" };
    const Condition = { StringEquals: { "s3:object-lock-legal-hold": "OFF" } };
    const holder = await user(...MINIO_SENDER, { ...neverOff, Condition });
    const held = new Sent("ldst");
    await held.put("x", hold("ON", 10));
    const source = { "x-amz-copy-source": `${held.path}?versionId=${held.id}` };
    expect((await held.send("PUT", { ...source, ...holdTime(11) }, holder)).status).toBe(403);
    expect((await held.send("DELETE", hold("ON", 11), holder)).status).toBe(403);
    expect(await held.header("x-amz-object-lock-legal-hold")).toBe("ON");
  });

  test("a header that policies see is obeyed or refused, and ciphertext counts as SSE-C", async () => {
    const sealHeaders = Object.fromEntries(
      ["iv", "seal-algorithm", "sealed-key"].map((part) => [
        `x-minio-replication-server-side-encryption-${part}`,
        "AA",
      ]),
    );
    const sent = new Sent("ldst");
    const statuses = [
      await sent.put("x", { "x-amz-acl": "public-read" }),
      await sent.put("x", { "x-amz-object-lock-retain-until-date": FAR }),
      await sent.put("", { ...sealHeaders, "x-amz-server-side-encryption": "AES256" }),
      await sent.delete({ "if-match": '"other"' }),
      await sent.change({ "if-none-match": "*" }),
    ];
    expect(statuses).toEqual([400, 400, 400, 400, 400]);

    const Condition = { Null: { "s3:x-amz-server-side-encryption-customer-algorithm": "false" } };
    const by = await user("*", { Effect: "Deny", Action: "s3:PutObject", Resource: "arn:aws:s3:::*", Condition });
    expect((await new Sent().send("PUT", sealHeaders, by)).status).toBe(403);
  });

  test("a client cannot continue the upload of a replica", async () => {
    const sent = new Sent();
    const begun = await sent.send("POST", {}, { query: `uploads&versionId=${sent.id}` });
    const query = `uploadId=${texts(begun.text, "UploadId")[0]}`;
    expect((await s3.call("PUT", sent.path, { query: `partNumber=1&${query}`, body: "x" })).code).toBe("NoSuchUpload");
    expect((await sent.send("DELETE", {}, { query })).status).toBe(204);
  });

  test("headers that the signature does not cover cannot turn a request into replication", async () => {
    const sent = new Sent("ldst");
    await sent.put("x", retention("GOVERNANCE", FAR, 10));
    const added = { query: `versionId=${sent.id}`, unsignedHeaders: { "x-minio-source-replication-request": "true" } };
    expect((await s3.call("DELETE", sent.path, { ...added, presignSeconds: 60 })).status).toBe(403);
    expect((await s3.call("DELETE", sent.path, added)).status).toBe(403);
    expect((await sent.get()).text).toBe("x");
  });
});
