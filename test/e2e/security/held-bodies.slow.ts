/**
 * The body of every operation is held back while its caller is revoked, and none has an effect. The requests follow
 * from the tables of operations: a new row that changes something needs a sample here, or a place among those without a
 * body.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { createHmac } from "node:crypto";
import { ADMIN_OPERATIONS, KMS_OPERATIONS } from "#api/admin/operations.ts";
import { unzipped } from "#api/admin/zip-archive.ts";
import { OPERATIONS } from "#api/s3/operations.ts";
import { AdminClient, sealedWith } from "../../support/admin-client.ts";
import {
  beginUpload,
  completeDocument,
  enableVersioning,
  KEYS,
  md5Header,
  type Options,
  requestOf,
  type S3Server,
  startServer,
} from "../../support/server.ts";
import type { Keys } from "../../support/signer.ts";
import { tarOf } from "../../support/tar-writer.ts";
import { zipOf } from "../../support/zip-writer.ts";
import { type HeldRequest, hold } from "./held-request.ts";

const SECRET = "secret-of-a-user";
let s3: S3Server;
let root: AdminClient;
let callers = 0;

async function must(answer: Promise<{ status: number; text: string }>): Promise<void> {
  const { status, text } = await answer;
  if (status >= 300) throw new Error(`${status} ${text}`);
}
const addUser = (user: string, fields: object): Promise<void> =>
  must(root.call("PUT", "add-user", { query: `accessKey=${user}`, sealed: { secretKey: SECRET, ...fields } }));
const setPolicy = (user: string, policy: string): Promise<void> =>
  must(root.call("PUT", "set-user-or-group-policy", { query: `userOrGroup=${user}&policyName=${policy}` }));
const policyOf = (...Statement: object[]): object => ({ Version: "2012-10-17", Statement });

async function newCaller(policy = "consoleAdmin"): Promise<Keys> {
  const user = `caller-${++callers}`;
  await addUser(user, { policy });
  return { user, secret: SECRET, region: KEYS.region };
}

beforeAll(async () => {
  s3 = await startServer({ MINIO_KMS_SECRET_KEY: `k:${Buffer.alloc(32, 7).toString("base64")}` });
  root = new AdminClient(s3);
  await addUser("anna", { policy: "readonly" });
  const key = { targetUser: "anna", accessKey: "anna-key", secretKey: SECRET };
  await must(root.call("PUT", "add-service-account", { sealed: key }));
  for (const bucket of ["source", "destination"]) {
    await must(s3.call("PUT", `/${bucket}`));
    await enableVersioning(s3, bucket);
  }
});
afterAll(() => s3.stop());

const REVOCATIONS: readonly (readonly [string, (user: string) => Promise<void>])[] = [
  ["is removed", (user) => must(root.call("DELETE", "remove-user", { query: `accessKey=${user}` }))],
  ["is disabled", (user) => must(root.call("PUT", "set-user-status", { query: `accessKey=${user}&status=disabled` }))],
  ["gets a new secret", (user) => addUser(user, { secretKey: "another-secret" })],
  ["loses its policy", (user) => setPolicy(user, "")],
];

/** Finishes the requests one after the other, and returns those whose status is not the expected one. */
async function unexpected(held: ReadonlyMap<string, HeldRequest>, expected: (name: string, status: number) => boolean) {
  const found: string[] = [];
  for (const [name, request] of held) {
    const status = await request.finish();
    if (!request.isHeld || !expected(name, status))
      found.push(`${name}: ${status}${request.isHeld ? "" : ", not held"}`);
  }
  return found;
}

describe("admin operations", () => {
  interface Sample {
    readonly path?: string;
    readonly query?: string;
    readonly sealed?: unknown;
    readonly body?: string | Uint8Array;
    /** The request is authorized, but this server has no sites or tiers, so it fails afterwards. */
    readonly isInvalid?: true;
  }
  const OPENID = "config_url=http://127.0.0.1:1/x client_id=a";
  const IMPORTED = zipOf([{ name: "iam-assets/users.json", content: `{"imported":{"secretKey":"${SECRET}"}}` }]);
  const IN_AN_HOUR = new Date(Date.now() + 3_600_000).toISOString();
  const attachment = { sealed: { user: "anna", policies: ["writeonly"] } };
  const samples = (): Readonly<Record<string, Sample>> => ({
    "POST heal/**": { path: "heal/source", body: "{}" },
    "PUT set-config-kv": { sealed: "scanner speed=slow" },
    "DELETE del-config-kv": { sealed: "scanner" },
    "PUT config": { sealed: "scanner speed=fast" },
    "POST sherd/test-config": { sealed: "notify_webhook:tried endpoint=http://127.0.0.1:1/" },
    "PUT idp-config/*/*": { path: "idp-config/openid/one", sealed: OPENID },
    "POST idp-config/*/*": { path: "idp-config/openid/known", sealed: "client_id=b" },
    "PUT add-user": { query: "accessKey=berta", sealed: { secretKey: SECRET } },
    "PUT update-group-members": { body: '{"group":"staff","members":["anna"]}' },
    "PUT add-canned-policy": {
      query: "name=made",
      body: JSON.stringify(policyOf({ Effect: "Allow", Action: "s3:*", Resource: "arn:aws:s3:::*" })),
    },
    "POST idp/builtin/policy/attach": attachment,
    "POST idp/builtin/policy/detach": attachment,
    "POST idp/ldap/policy/attach": attachment,
    "POST idp/ldap/policy/detach": attachment,
    "PUT add-service-account": { sealed: { targetUser: "anna" } },
    "POST sherd/links": { body: JSON.stringify({ bucket: "source", key: "", expiration: IN_AN_HOUR }) },
    "POST update-service-account": { query: "accessKey=anna-key", sealed: { newSecretKey: "another-secret" } },
    "PUT import-iam": { body: IMPORTED },
    "PUT import-iam-v2": { body: IMPORTED },
    "PUT set-bucket-quota": { query: "bucket=source", body: '{"quota":1000000}' },
    "PUT set-remote-target": {
      query: "bucket=source",
      sealed: {
        endpoint: `${s3.host}:${s3.port}`,
        credentials: { accessKey: KEYS.user, secretKey: KEYS.secret },
        targetbucket: "destination",
        type: "replication",
      },
    },
    "PUT replication/back": { query: "bucket=source", sealed: {}, isInvalid: true },
    "PUT import-bucket-metadata": { body: zipOf([{ name: "imported/quota.json", content: '{"quota":1}' }]) },
    "POST lifecycle/preview": { query: "bucket=source", body: "<a/>", isInvalid: true },
    "PUT site-replication/edit": { sealed: {}, isInvalid: true },
    "PUT site-replication/remove": { body: "{}", isInvalid: true },
    "PUT site-replication/resync/op": { query: "operation=start", body: "{}", isInvalid: true },
    "POST start-job": { body: "expire: {}", isInvalid: true },
    "PUT tier": { sealed: {}, isInvalid: true },
    "POST tier/*": { path: "tier/COLD", sealed: { access: "a", secret: "s" }, isInvalid: true },
  });
  const ROOT_ONLY = ["POST sherd/retire-key", "PUT site-replication/add", "POST site-replication/sherd/*"];
  const WITHOUT_BODY = `POST service, POST background-heal/status, PUT restore-config-history-kv,
    DELETE clear-config-history-kv, DELETE idp-config/*/*, DELETE remove-user, PUT set-user-status, PUT set-group-status,
    DELETE remove-canned-policy, PUT set-user-or-group-policy, DELETE delete-service-account, POST revoke-tokens/*,
    DELETE remove-remote-target, POST kms/status, POST kms/key/create, POST key/create,
    POST sherd/upgrade/finish, POST sherd/clock/accept, POST sherd/flush, POST sherd/key-usage,
    POST pools/bandwidth, POST lifecycle/start, POST replication/diff, POST replication/retry, DELETE tier/*,
    POST speedtest, POST speedtest/object, POST speedtest/drive, POST speedtest/client/devnull/extratime,
    DELETE cancel-job, POST tier/*/verify, POST tier/*/recall, POST idp-config/*/*/test, POST sherd/alerts/test`.split(
    /,\s+/,
  );

  async function holdAll(keys: Keys): Promise<Map<string, HeldRequest>> {
    const held = new Map<string, HeldRequest>();
    for (const [name, { path, query = "", sealed, body = "" }] of Object.entries(samples())) {
      const [method, own] = name.split(" ") as [string, string];
      const options = { keys, query, body: sealed === undefined ? body : await sealedWith(keys.secret, sealed) };
      held.set(name, await hold(s3, requestOf(s3, method, `/minio/admin/v3/${path ?? own}`, options)));
    }
    return held;
  }

  async function everything(): Promise<unknown> {
    const files = async (path: string): Promise<unknown> => {
      const { body } = await s3.call("GET", `/minio/admin/v3/${path}`);
      return [...unzipped(body)].map(([name, bytes]) => [name, Buffer.from(bytes).toString()]);
    };
    return [await files("export-iam"), await files("export-bucket-metadata"), (await root.call("GET", "config")).json];
  }

  beforeAll(() => must(root.call("PUT", "idp-config/openid/known", { sealed: OPENID })));

  test("every operation that changes something has a sample, or does not wait for a body", async () => {
    const keys = await newCaller();
    const rows = [
      ...ADMIN_OPERATIONS.map((row) => [row, "admin/v3"] as const),
      ...KMS_OPERATIONS.map((row) => [row, "kms/v1"] as const),
    ];
    const uncovered: string[] = [];
    for (const [{ method, path }, api] of rows) {
      const name = `${method} ${path.join("/")}`;
      if (method === "GET" || name === "POST speedtest/client/devnull" || name in samples()) continue;
      const target = `/minio/${api}/${path.join("/").replace("sherd/*", "sherd/report").replaceAll("*", "x")}`;
      const request = await hold(s3, requestOf(s3, method, target, { keys, body: "{}" }));
      const isRefused = (ROOT_ONLY.includes(name) ? [403] : [405, 501]).includes(await request.finish());
      if (request.isHeld || !(isRefused || WITHOUT_BODY.includes(name))) uncovered.push(name);
    }
    expect(uncovered).toEqual([]);
  });

  test.each(REVOCATIONS)("none has an effect if its caller %s", async (_, revoke) => {
    const keys = await newCaller();
    const held = await holdAll(keys);
    await revoke(keys.user);
    const before = await everything();
    expect(await unexpected(held, (_, status) => status === 403)).toEqual([]);
    expect(await everything()).toEqual(before);
  });

  test("all succeed if only somebody else is revoked", async () => {
    const held = await holdAll(await newCaller());
    await setPolicy((await newCaller()).user, "");
    const isDone = (name: string, status: number): boolean => {
      if (samples()[name]?.isInvalid === true) return status !== 403 && status < 500;
      return name.includes("/ldap/") ? status === 501 : status < 300;
    };
    expect(await unexpected(held, isDone)).toEqual([]);
  });

  const holdSealed = async (keys: Keys, path: string, query: string, value: object): Promise<HeldRequest> => {
    const body = await sealedWith(keys.secret, value);
    return await hold(s3, requestOf(s3, "PUT", `/minio/admin/v3/${path}`, { keys, query, body }));
  };

  test.each(REVOCATIONS)("T01, T05: a user does not set its own secret if it %s", async (_, revoke) => {
    const keys = await newCaller("readwrite");
    const request = await holdSealed(keys, "add-user", `accessKey=${keys.user}`, { secretKey: "secret-of-a-thief" });
    await revoke(keys.user);
    expect([request.isHeld, await request.finish()]).toEqual([true, 403]);
    expect((await s3.call("GET", "/", { keys: { ...keys, secret: "secret-of-a-thief" } })).status).toBe(403);
  });

  test("T03: a restricted key of root that is deleted makes no key", async () => {
    const policy = policyOf({ Effect: "Allow", Action: "admin:CreateServiceAccount" });
    await must(root.call("PUT", "add-service-account", { sealed: { accessKey: "narrow", secretKey: SECRET, policy } }));
    const keys = { ...KEYS, user: "narrow", secret: SECRET };
    const request = await holdSealed(keys, "add-service-account", "", { accessKey: "wide", secretKey: SECRET });
    await must(root.call("DELETE", "delete-service-account", { query: "accessKey=narrow" }));
    expect([request.isHeld, await request.finish()]).toEqual([true, 403]);
    expect((await s3.call("GET", "/", { keys: { ...keys, user: "wide" } })).code).toBe("InvalidAccessKeyId");
  });

  test("a remote server that delays its response does not keep the right to become a target", async () => {
    const keys = await newCaller();
    await using remote = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      async fetch() {
        await setPolicy(keys.user, "");
        return new Response("<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>");
      },
    });
    const sealed = { ...(samples()["PUT set-remote-target"]?.sealed as object), endpoint: `127.0.0.1:${remote.port}` };
    const caller = new AdminClient(s3, keys.user, keys.secret);
    expect((await caller.call("PUT", "set-remote-target", { query: "bucket=destination", sealed })).status).toBe(403);
  });
});

describe("S3 operations", () => {
  const xml = (name: string, content = ""): string => `<${name}>${content}</${name}>`;
  const TAGS = xml("Tagging", xml("TagSet", xml("Tag", xml("Key", "a") + xml("Value", "b"))));
  const ENABLED = xml("Status", "Enabled");
  const SELECT =
    xml("Expression", "select * from s3object") +
    xml("ExpressionType", "SQL") +
    xml("InputSerialization", xml("CSV")) +
    xml("OutputSerialization", xml("CSV"));
  const allowAll = (bucket: string, user: string): string => {
    const Resource = [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/*`];
    return JSON.stringify(policyOf({ Effect: "Allow", Principal: { AWS: user }, Action: "s3:*", Resource }));
  };

  /** Bodies that have an effect if they are taken. Other operations get one that is only read. */
  const bodiesFor = (bucket: string, etag: string): Readonly<Record<string, string | Uint8Array>> => ({
    PutBucketPolicy: allowAll(bucket, "*"),
    PutBucketTagging: TAGS,
    DownloadArchive: 'names=["k"]',
    PutBucketVersioning: xml("VersioningConfiguration", ENABLED),
    PutBucketLifecycle: xml(
      "LifecycleConfiguration",
      xml("Rule", xml("Filter") + ENABLED + xml("Expiration", xml("Days", "1"))),
    ),
    PutBucketCors: xml("CORSConfiguration", xml("CORSRule", xml("AllowedMethod", "GET") + xml("AllowedOrigin", "*"))),
    DeleteObjects: xml("Delete", xml("Object", xml("Key", "k"))),
    CompleteMultipartUpload: completeDocument([{ number: 1, etag }]),
    PutObjectTagging: TAGS,
    PutObjectLegalHold: xml("LegalHold", xml("Status", "ON")),
    PutObjectRetention: xml("Retention", xml("Mode", "GOVERNANCE") + xml("RetainUntilDate", "2100-01-01T00:00:00Z")),
    SelectObjectContent: xml("SelectObjectContentRequest", SELECT),
    PutObjectExtract: tarOf([{ name: "member", content: "x" }]),
    PutObject: "content",
    UploadPart: "content",
  });
  const WITHOUT_BODY = ["CreateMultipartUpload", "ResetBucketReplicationStart"];
  const KEY_OF: Readonly<Record<string, string>> = { AppendObject: "log" };
  const HEADERS: Readonly<Record<string, string>> = { "x-amz-meta-snowball-auto-extract": "true" };

  /** A form whose file is so large that it is authenticated before its end. */
  function formFor(bucket: string, keys: Keys): { head: string; body: Uint8Array } {
    const conditions = [{ bucket }, { key: "posted" }];
    const policy = Buffer.from(JSON.stringify({ expiration: "2100-01-01T00:00:00Z", conditions })).toString("base64");
    const signature = createHmac("sha1", keys.secret).update(policy).digest("base64");
    const fields = { key: "posted", AWSAccessKeyId: keys.user, policy, signature, file: "x".repeat(1_200_000) };
    const part = ([name, value]: [string, string]): string =>
      `--b\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`;
    const body = `${Object.entries(fields).map(part).join("")}--b--\r\n`;
    const headers = { "content-type": "multipart/form-data; boundary=b" };
    return requestOf(s3, "POST", `/${bucket}`, { anonymous: true, headers, body });
  }

  /** Makes a bucket, and holds one request for each operation that waits for a body. */
  async function holdAll(keys: Keys, isByBucketPolicy = false) {
    const bucket = keys.user;
    await must(s3.call("PUT", `/${bucket}`, { headers: { "x-amz-bucket-object-lock-enabled": "true" } }));
    if (isByBucketPolicy) await must(s3.call("PUT", `/${bucket}`, { query: "policy", body: allowAll(bucket, bucket) }));
    await must(s3.call("PUT", `/${bucket}/k`, { body: "a,b\n" }));
    const uploadId = await beginUpload(s3, `/${bucket}/k`);
    const part = await s3.call("PUT", `/${bucket}/k`, { query: `partNumber=1&uploadId=${uploadId}`, body: "part" });
    const bodies = bodiesFor(bucket, part.headers.get("etag") ?? "");
    const values: Readonly<Record<string, string>> = { partNumber: "2", uploadId };
    const held = new Map<string, HeldRequest>();
    for (const { name, method, target, query: names, header, source, isForm } of OPERATIONS) {
      if ((method !== "PUT" && method !== "POST") || source !== null || WITHOUT_BODY.includes(name)) continue;
      const body = bodies[name] ?? "<a/>";
      const path =
        name === "CreateBucket"
          ? `/${bucket}-new`
          : target === "bucket"
            ? `/${bucket}`
            : `/${bucket}/${KEY_OF[name] ?? "k"}`;
      const query = names.map((key) => `${key}=${values[key] ?? ""}`).join("&");
      const headers = header === null ? md5Header(body) : { [header]: HEADERS[header] ?? "0" };
      const options: Options = {
        keys,
        query: name === "SelectObjectContent" ? `${query}&select-type=2` : query,
        headers,
      };
      const request = isForm ? formFor(bucket, keys) : requestOf(s3, method, path, { ...options, body });
      const one = await hold(s3, request, isForm ? request.body.length - 100 : 0);
      if (one.isHeld) held.set(name, one);
      else {
        const isRefused = [501, ...(isByBucketPolicy && name === "CreateBucket" ? [403] : [])].includes(
          await one.finish(),
        );
        if (!isRefused) throw new Error(`${name} was answered without its body`);
      }
    }
    const parts = [
      ["", "versions"],
      ["", "policy"],
      ["", "tagging"],
      ["", "lifecycle"],
      ["", "cors"],
      ["/k", "tagging"],
      ["/k", "legal-hold"],
      ["/k", "retention"],
      ["/k", `uploadId=${uploadId}`],
    ] as const;
    const state = async (): Promise<string[]> => {
      const answers = await Promise.all(parts.map(([key, query]) => s3.call("GET", `/${bucket}${key}`, { query })));
      return answers.map(({ code, text }) => code ?? text);
    };
    return { held, state, valid: ["PostObject", ...Object.keys(bodies)] };
  }

  test.each(REVOCATIONS)("none has an effect if its caller %s", async (_, revoke) => {
    const keys = await newCaller("readwrite");
    const { held, state } = await holdAll(keys);
    await revoke(keys.user);
    const before = await state();
    // DeleteObjects reports a missing right for each key.
    expect(await unexpected(held, (name, status) => status === 403 || name === "DeleteObjects")).toEqual([]);
    expect(await state()).toEqual(before);
  });

  test("none has an effect if the bucket policy that allowed it is removed", async () => {
    const keys = await newCaller("");
    const { held, state } = await holdAll(keys, true);
    await must(s3.call("DELETE", `/${keys.user}`, { query: "policy" }));
    const before = await state();
    expect(await unexpected(held, (name, status) => status === 403 || name === "DeleteObjects")).toEqual([]);
    expect(await state()).toEqual(before);
  });

  test("they succeed if the caller's rights change and still suffice", async () => {
    const keys = await newCaller("readwrite");
    const { held, valid } = await holdAll(keys);
    await setPolicy(keys.user, "consoleAdmin");
    const last = held.get("DeleteObjects") as HeldRequest;
    held.delete("DeleteObjects");
    held.set("DeleteObjects", last);
    expect(await unexpected(held, (name, status) => (valid.includes(name) ? status < 300 : status !== 403))).toEqual(
      [],
    );
  });

  test("a public policy is refused if public policies were blocked while it was held, also root's", async () => {
    const body = allowAll("source", "*");
    const request = await hold(s3, requestOf(s3, "PUT", "/source", { query: "policy", body }));
    const block = xml("PublicAccessBlockConfiguration", xml("BlockPublicPolicy", "true"));
    await must(s3.call("PUT", "/source", { query: "publicAccessBlock", body: block }));
    expect([request.isHeld, await request.finish()]).toEqual([true, 403]);
  });
});

test.each(REVOCATIONS.slice(0, 3))("AssumeRole makes no key if its caller %s", async (_, revoke) => {
  const keys = await newCaller("readwrite");
  const headers = { "content-type": "application/x-www-form-urlencoded" };
  const body = "Action=AssumeRole&Version=2011-06-15";
  const request = await hold(s3, requestOf(s3, "POST", "/", { keys: { ...keys, service: "sts" }, headers, body }));
  await revoke(keys.user);
  expect([request.isHeld, await request.finish()]).toEqual([true, 403]);
});
