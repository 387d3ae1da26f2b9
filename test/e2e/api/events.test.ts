/** Bucket notifications over HTTP, with a webhook as the target. The other targets are in test/compat/brokers. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { AdminClient } from "../../support/admin-client.ts";
import { AdminStream } from "../../support/admin-stream.ts";
import { fixturePath } from "../../support/fixtures.ts";
import { md5, md5Header, requestOf, type S3Server, startServer, texts } from "../../support/server.ts";
import { type Envelope, notificationRule, WebhookReceiver } from "../../support/webhook-receiver.ts";
import { sendAllThenRead } from "./raw-http.ts";

const ALL = ["ObjectCreated:*", "ObjectRemoved:*", "ObjectAccessed:*", "ObjectTransition:*", "ObjectRestore:*"];
/** What MinIO has sent to a webhook. */
const RECORDED: Envelope[] = JSON.parse(readFileSync(fixturePath("admin/cluster-events.json"), "utf8")).bodies;

let s3: S3Server;
let root: AdminClient;
const hook = new WebhookReceiver();
const configure = (text: string) => root.call("PUT", "set-config-kv", { sealed: text });
const putXml = (path: string, query: string, body: string) =>
  s3.call("PUT", path, { query, body, headers: md5Header(body) });

async function makeBucket(name: string, headers = {}, rule = notificationRule("main:webhook", ALL)): Promise<void> {
  await s3.call("PUT", `/${name}`, { headers });
  expect((await putXml(`/${name}`, "notification", rule)).status).toBe(200);
}

async function metric(name: string): Promise<number> {
  const { text } = await s3.call("GET", "/minio/v2/metrics/node", { anonymous: true });
  return Number(new RegExp(`^${name}{.*target_id="main".*} (.*)$`, "m").exec(text)?.[1]);
}

beforeAll(async () => {
  s3 = await startServer({
    MINIO_PROMETHEUS_AUTH_TYPE: "public",
    MINIO_KMS_SECRET_KEY: `key:${Buffer.alloc(32, 1).toString("base64")}`,
    MINIO_NOTIFY_WEBHOOK_ENABLE_ENV: "on",
    MINIO_NOTIFY_WEBHOOK_ENDPOINT_ENV: hook.url,
  });
  root = new AdminClient(s3);
  expect((await configure(`notify_webhook:main endpoint=${hook.url} auth_token=sesame`)).status).toBe(200);
});
afterAll(async () => {
  await s3.stop();
  await hook[Symbol.asyncDispose]();
});

/** The paths of all fields, without the names of metadata. */
function fieldsOf(value: unknown, path = ""): string[] {
  if (typeof value !== "object" || value === null || path.endsWith("userMetadata")) return [`${path}: ${typeof value}`];
  const fields = Object.entries(value).filter(([name]) => name !== "content-length");
  return fields.flatMap(([name, inner]) => fieldsOf(inner, `${path}.${name}`));
}

test("each operation has MinIO's event, with the same fields", async () => {
  await makeBucket("ver", { "x-amz-bucket-object-lock-enabled": "true" });
  const [path, key] = ["/ver/dir%20a/f%C3%BC%2Bx.txt", "ver/dir a/fü+x.txt"];
  const headers = { "content-type": "text/plain", "x-amz-meta-colour": "red", "user-agent": "fix/1" };
  const put = await s3.call("PUT", path, {
    body: "hello",
    headers: { ...headers, "x-amz-server-side-encryption": "AES256" },
  });
  await s3.call("PUT", "/ver/copy", { headers: { "x-amz-copy-source": path } });
  await putXml(path, "tagging", "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>");
  await s3.call("DELETE", path, { query: "tagging" });
  await putXml(path, "legal-hold", "<LegalHold><Status>ON</Status></LegalHold>");
  const until = new Date(Date.now() + 86_400_000).toISOString();
  await putXml(
    path,
    "retention",
    `<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>${until}</RetainUntilDate></Retention>`,
  );
  for (const query of ["", "retention", "legal-hold", "attributes"])
    await s3.call("GET", path, { query, headers: { "x-amz-object-attributes": "ETag" } });
  await s3.call("HEAD", path);
  const [uploadId] = texts((await s3.call("POST", "/ver/mp", { query: "uploads" })).text, "UploadId");
  const part = await s3.call("PUT", "/ver/mp", { query: `partNumber=1&uploadId=${uploadId}`, body: "0123456789" });
  const body = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${part.headers.get("etag")}</ETag></Part></CompleteMultipartUpload>`;
  const completed = await s3.call("POST", "/ver/mp", { query: `uploadId=${uploadId}`, body });
  await s3.call("DELETE", "/ver/copy");
  await s3.call("DELETE", "/ver/mp", { query: `versionId=${completed.headers.get("x-amz-version-id")}` });

  const names = new Set<string>();
  for (const theirs of RECORDED) {
    if (!/^(?:ver|lock)\//.test(theirs.Key) || /:Post$|NoOP|Scanner/.test(theirs.EventName)) continue;
    const ours = await hook.until((all) => all.find(({ EventName }) => EventName === theirs.EventName));
    expect([theirs.EventName, ...fieldsOf(ours)]).toEqual([theirs.EventName, ...fieldsOf(theirs)]);
    names.add(theirs.EventName);
  }
  expect(names.size).toBe(14);
  const record = await hook.record("ObjectCreated:Put", key);
  expect(record.s3.object).toEqual({
    key: "dir+a%2Ff%C3%BC%2Bx.txt",
    size: 5,
    eTag: md5("hello").toString("hex"),
    contentType: "text/plain",
    userMetadata: { "X-Amz-Meta-Colour": "red", "content-type": "text/plain" },
    versionId: put.headers.get("x-amz-version-id"),
    sequencer: expect.stringMatching(/^[0-9A-F]{16}$/),
  });
  expect(record.responseElements["x-amz-request-id"]).toBe(put.headers.get("x-amz-request-id"));
  expect([record.userIdentity.principalId, record.source]).toEqual([
    "wire-admin",
    { host: "127.0.0.1", port: "", userAgent: "fix/1" },
  ]);
  expect(hook.headers.get("authorization")).toBe("Bearer sesame");
});

test("a filter selects the keys, and a multi-delete has an event for each", async () => {
  await makeBucket("filtered", {}, notificationRule("ENV:webhook", ALL, { prefix: "in/", suffix: ".jpg" }));
  const keys = ["out/a.jpg", "in/a.png", "in/a.jpg"];
  for (const key of keys) await s3.call("PUT", `/filtered/${key}`, { body: "x" });
  const body = `<Delete>${[...keys, "in/never.jpg"].map((key) => `<Object><Key>${key}</Key></Object>`).join("")}</Delete>`;
  await s3.call("POST", "/filtered", { query: "delete", body, headers: md5Header(body) });
  await hook.record("ObjectRemoved:NoOP", "filtered/in/never.jpg");
  await hook.record("ObjectRemoved:Delete", "filtered/in/a.jpg");
  const seen = hook.events.filter(({ Key }) => Key.startsWith("filtered/")).map(({ Key }) => Key);
  expect([...new Set(seen)].sort()).toEqual(["filtered/in/a.jpg", "filtered/in/never.jpg"]);
});

test("a target that cannot be reached is refused with the reason, and so is a rule for it [slow]", async () => {
  for (const [line, message] of [
    ["notify_webhook:down endpoint=http://127.0.0.1:1/", /^error \(down:webhook\): .*ECONNREFUSED/],
    ["notify_kafka:down brokers=127.0.0.1:1 topic=t sasl_password=sesame", /^error \(down:kafka\): .*ECONNREFUSED/],
    ["notify_amqp:down url=amqp://u:sesame@127.0.0.1:1", /^error \(down:amqp\): .*ECONNREFUSED/],
    ["notify_nats:down address=127.0.0.1:1 subject=s", /^error \(down:nats\): .*refused/],
    ["notify_mqtt:down broker=tcp://127.0.0.1:1 topic=t", /^error \(down:mqtt\): .*ECONNREFUSED/],
    ["notify_redis:down address=127.0.0.1:1 key=k password=sesame", /^error \(down:redis\): .*ECONNREFUSED/],
    [
      'notify_postgres:down connection_string="host=127.0.0.1 port=1 password=sesame" table=t',
      /^error \(down:postgresql\): .*onnect/,
    ],
    ["notify_mysql:down dsn_string=u:sesame@tcp(127.0.0.1:1)/d table=t", /^error \(down:mysql\): .*onnect/],
    ["notify_elasticsearch:down url=http://u:sesame@127.0.0.1:1 index=i", /^error \(down:elasticsearch\): .*onnect/],
    ["notify_nsq:down nsqd_address=127.0.0.1:1 topic=t", /NSQ targets are not supported/],
  ] as const) {
    // On an overloaded machine, the server's timeout can end before the client's library has been loaded.
    let answer = await configure(line);
    if (/no response within/.test(answer.json.Message)) answer = await configure(line);

    const { status, json } = answer;
    expect([status, json.Code, json.Message]).toEqual([
      400,
      line.startsWith("notify_nsq") ? "XMinioConfigError" : "XMinioAdminConfigBadJSON",
      expect.stringMatching(message),
    ]);
    expect(json.Message).not.toContain("sesame");
  }
  await s3.call("PUT", "/refused");
  expect((await putXml("/refused", "notification", notificationRule("down:webhook", ALL))).code).toBe(
    "InvalidArgument",
  );
  const { json } = await root.call("GET", "info");
  expect(json.sqsARN.sort()).toEqual(["arn:minio:sqs::ENV:webhook", "arn:minio:sqs::main:webhook"]);
});

test("events outlast a frozen target and kill -9, and those of a key keep their order [slow]", async () => {
  await makeBucket("durable");
  const thawed = Promise.withResolvers<number>();
  hook.respond = () => thawed.promise;
  // Order holds within a process, so the writes of a key share a connection.
  const write = async (key: string): Promise<void> => {
    const requests = [1, 2, 3].flatMap((size) => {
      const { head, body } = requestOf(s3, "PUT", `/durable/${key}`, {
        body: "x".repeat(size),
        headers: { "x-amz-meta-filler": "x".repeat(1500) }, // for several segments
        unsignedHeaders: { connection: size === 3 ? "close" : "keep-alive" },
      });
      return [head, body];
    });
    await sendAllThenRead(connect(s3.port, s3.host), requests);
  };
  const keys = Array.from({ length: 20 }, (_, i) => `k${i}`);
  await Promise.all(keys.map(write));
  expect(await metric("minio_notify_target_queue_length")).toBeGreaterThanOrEqual(60);
  await s3.restart();
  hook.respond = () => 200;
  thawed.resolve(500);
  const sizesOf = (key: string) => [
    ...new Set(hook.events.filter(({ Key }) => Key === `durable/${key}`).map((one) => one.Records[0].s3.object.size)),
  ];
  await hook.until(() => keys.every((key) => sizesOf(key).length === 3));
  for (const key of keys) expect(sizesOf(key)).toEqual([1, 2, 3]);
});

test("a listener gets the events that it asks for, with plain keys, from a bucket without rules", async () => {
  const query = "events=s3%3AObjectRemoved%3A%2A&events=s3%3AObjectCreated%3A%2A&ping=10&prefix=a&suffix=";
  await using ofAll = await AdminStream.open(s3, "/?events=s3%3ABucketCreated%3A%2A&ping=10");
  await s3.call("PUT", "/watched");
  await using stream = await AdminStream.open(s3, `/watched/?${query}`);
  for (const path of ["/watched/b", "/durable/a", "/watched/a%20b"]) await s3.call("PUT", path, { body: "x" });
  await s3.call("GET", "/watched/a%20b");
  await s3.call("DELETE", "/watched/a%20b");
  const next = async (from: AdminStream) => {
    const [{ eventName, s3 }] = (await from.next(({ Records }) => Records !== null)).Records;
    return { text: `${eventName} ${s3.bucket.name}/${s3.object.key}`, sequencer: `${s3.object.sequencer}` };
  };
  // Two processes may have served the two changes, and then only the sequencer orders them (docs/features/events.md).
  const changes = [await next(stream), await next(stream)].sort((a, b) => (a.sequencer < b.sequencer ? -1 : 1));
  expect([...changes, await next(ofAll)].map(({ text }) => text)).toEqual([
    "s3:ObjectCreated:Put watched/a b",
    "s3:ObjectRemoved:Delete watched/a b",
    "s3:BucketCreated:* watched/",
  ]);
  for (const [path, query, code] of [
    ["/missing", "events=s3%3AObjectCreated%3A%2A", "NoSuchBucket"],
    ["/watched", "events=s3%3ANothing", "InvalidArgument"],
    ["/watched", "events=s3%3AObjectCreated%3A%2A&ping=0", "InvalidArgument"],
    ["/watched", "events=s3%3AObjectCreated%3A%2A&prefix=a&prefix=b", "InvalidArgument"],
  ] as const)
    expect((await s3.call("GET", path, { query })).code).toBe(code);
  expect((await s3.call("GET", "/watched", { query, anonymous: true })).code).toBe("AccessDenied");
});

test("a listener that loses its permission gets no further event", async () => {
  await s3.call("PUT", "/private");
  const policy = {
    Statement: [
      { Effect: "Allow", Action: ["s3:ListenBucketNotification", "s3:ListBucket"], Resource: "arn:aws:s3:::private" },
    ],
  };
  const keys = { user: "listener", secret: "listener-secret", region: "" };
  await root.call("PUT", "add-user", { query: "accessKey=listener", sealed: { secretKey: keys.secret } });
  const setPolicy = (value: object) =>
    root.call("PUT", "add-canned-policy", { query: "name=listen", plain: { Version: "2012-10-17", ...value } });
  await setPolicy(policy);
  await root.call("PUT", "set-user-or-group-policy", { query: "policyName=listen&userOrGroup=listener&isGroup=false" });
  await using stream = await AdminStream.open(s3, "/private?events=s3%3AObjectCreated%3A%2A&ping=10", keys);
  expect(stream.status).toBe(200);
  await setPolicy({ Statement: [{ ...policy.Statement[0], Effect: "Deny" }] });
  await s3.call("PUT", "/private/secret", { body: "x" });
  expect(await stream.next(({ Records }) => Records !== null)).toBeNull();

  // Without an event or a ping, too, a removed user keeps no place among the listeners.
  await setPolicy(policy);
  await using idle = await AdminStream.open(s3, "/private?events=s3%3AObjectCreated%3A%2A&ping=999999", keys);
  expect(idle.status).toBe(200);
  await root.call("DELETE", "remove-user", { query: "accessKey=listener" });
  expect(await idle.next(({ Records }) => Records !== null)).toBeNull();
});

test("lifecycle, transition, restore and replication have events [slow]", async () => {
  const rule = (action: string) =>
    `<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter></Filter>${action}</Rule></LifecycleConfiguration>`;
  await makeBucket("expiring");
  await s3.call("PUT", "/expiring/old", { body: "x" });
  await putXml("/expiring", "lifecycle", rule("<Expiration><Date>2020-01-01T00:00:00Z</Date></Expiration>"));

  const other = await startServer();
  try {
    for (const name of ["tier", "copies"])
      await other.call("PUT", `/${name}`, {
        headers: { "x-amz-bucket-object-lock-enabled": String(name === "copies") },
      });
    const { user: accessKey, secret: secretKey } = root.keys;
    const endpoint = `127.0.0.1:${other.port}`;
    const MinIO = {
      Endpoint: `http://${endpoint}`,
      AccessKey: accessKey,
      SecretKey: secretKey,
      Bucket: "tier",
      Prefix: "",
    };
    expect(
      (await root.call("PUT", "tier", { sealed: { Version: "v1", Type: "minio", Name: "COLD", MinIO } })).status,
    ).toBe(204);
    await makeBucket("tiered");
    await putXml(
      "/tiered",
      "lifecycle",
      rule("<Transition><Days>0</Days><StorageClass>COLD</StorageClass></Transition>"),
    );
    await s3.call("PUT", "/tiered/cold", { body: Buffer.alloc(200_000) });
    expect((await hook.record("ObjectTransition:Complete", "tiered/cold")).s3.object.size).toBe(200_000);
    const body = '<RestoreRequest xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Days>1</Days></RestoreRequest>';
    await s3.call("POST", "/tiered/cold", { query: "restore", body, headers: md5Header(body) });
    await hook.record("ObjectRestore:Post", "tiered/cold");
    await hook.record("ObjectRestore:Completed", "tiered/cold");

    await makeBucket(
      "source",
      { "x-amz-bucket-object-lock-enabled": "true" },
      notificationRule("main:webhook", ["Replication:*"]),
    );
    const sealed = {
      sourcebucket: "source",
      endpoint,
      credentials: { accessKey, secretKey },
      targetbucket: "copies",
      type: "replication",
    };
    const { json: arn } = await root.call("PUT", "set-remote-target", { query: "bucket=source", sealed });
    const replication =
      "<ReplicationConfiguration><Rule><Status>Enabled</Status><Priority>1</Priority><Filter></Filter>" +
      "<DeleteMarkerReplication><Status>Disabled</Status></DeleteMarkerReplication>" +
      `<Destination><Bucket>${arn}</Bucket></Destination></Rule></ReplicationConfiguration>`;
    expect((await putXml("/source", "replication", replication)).status).toBe(200);
    await s3.call("PUT", "/source/a", { body: "x" });
    const replicated = await hook.record("Replication:OperationCompletedReplication", "source/a");
    expect(replicated.s3.object.userMetadata["X-Amz-Replication-Status"]).toBe("COMPLETED");
  } finally {
    await other.stop();
  }
  const expired = await hook.record("ObjectRemoved:Delete", "expiring/old");
  expect([expired.source.userAgent, expired.requestParameters]).toEqual(["Internal: [ILM-Expiry]", null]);
});

test("the events that MinIO has left in queue_dir are delivered, and their files removed", async () => {
  const directory = join(s3.root, "queue/minio-webhook-old");
  mkdirSync(directory, { recursive: true });
  const [theirs] = RECORDED.filter(({ EventName }) => EventName === "s3:ObjectCreated:Put");
  const record = structuredClone(theirs.Records[0]);
  record.s3.bucket = { ...record.s3.bucket, name: "left", arn: "arn:aws:s3:::left" };
  writeFileSync(join(directory, "a.event"), `${JSON.stringify(record)}\n`);
  writeFileSync(join(directory, "torn.event"), '{"eventVer');
  await configure(`notify_webhook:old endpoint=${hook.url} queue_dir=${s3.root}/queue`);
  const ours = await hook.record("ObjectCreated:Put", "left/dir a/fü+x.txt");
  expect({ ...ours, responseElements: null }).toEqual({ ...record, responseElements: null });
  await s3.logged(/queued events of MinIO imported/);
  expect(readdirSync(directory)).toEqual(["torn.event"]);
});

test("a test event reaches a target that is not stored, and a target names the buckets that use it", async () => {
  await using other = new WebhookReceiver();
  const tried = async (sealed: string) => (await root.call("POST", "sherd/test-config", { sealed })).json;
  expect(await tried(`notify_webhook:tried endpoint=${other.url}`)).toMatchObject({ ok: true });
  expect(other.events).toMatchObject([{ EventName: "s3:TestEvent", Key: "sherd_test/test-event" }]);
  expect(await tried("notify_webhook:tried")).toMatchObject({ Code: "XMinioAdminNoSuchConfigTarget" });

  other.respond = () => 500;
  const refused = await tried(`notify_webhook:tried endpoint=${other.url}`);
  expect(refused).toEqual({ ok: false, message: "the server responded with status 500" });

  await makeBucket("of-env", {}, notificationRule("ENV:webhook", ["ObjectRestore:*"]));
  const users = async (target: string) =>
    (await root.call("GET", "sherd/target-buckets", { query: `target=${target}` })).json;
  expect((await users("notify_webhook:ENV")).names).toContain("of-env");
  expect(await users("notify_kafka:ENV")).toEqual({ count: 0, names: [], unreadable: 0 });
});
