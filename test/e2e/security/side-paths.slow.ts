/**
 * Whatever reads, names, sends or removes an object for a user gets the verdict of the equal S3 request. For each row
 * of a table of policies, the S3 API is asked first, and every other path must then do exactly what it has allowed.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { once } from "node:events";
import { connect } from "node:net";
import { zipped } from "#api/admin/zip-archive.ts";
import { AdminClient, type AdminOptions } from "../../support/admin-client.ts";
import { AdminStream } from "../../support/admin-stream.ts";
import { Collector } from "../../support/collector.ts";
import { IS_LONG } from "../../support/long-form.ts";
import {
  enableVersioning,
  KEYS,
  md5Header,
  type Options,
  requestOf,
  type S3Server,
  startServer,
  texts,
} from "../../support/server.ts";
import { tarOf } from "../../support/tar-writer.ts";
import { waitFor } from "../../support/wait-for.ts";
import { notificationRule, WebhookReceiver } from "../../support/webhook-receiver.ts";
import { testShortLinks } from "./short-links.ts";

const audit = new Collector();
const hook = new WebhookReceiver();
let s3: S3Server;
let root: AdminClient;

beforeAll(async () => {
  s3 = await startServer({
    MINIO_KMS_SECRET_KEY: `master:${Buffer.alloc(32, 7).toString("base64")}`,
    MINIO_AUDIT_WEBHOOK_ENABLE: "on",
    MINIO_AUDIT_WEBHOOK_ENDPOINT: audit.url,
    MINIO_AUDIT_WEBHOOK_BATCH_SIZE: "100",
    MINIO_NOTIFY_WEBHOOK_ENABLE_MAIN: "on",
    MINIO_NOTIFY_WEBHOOK_ENDPOINT_MAIN: hook.url,
    SHERD_TRUSTED_PROXIES: "127.0.0.1",
    SHERD_ALLOWED_DESTINATIONS: "127.0.0.1",
    SHERD_DOMAIN: "s3.test",
    SHERD_WEBSITE_DOMAIN: "site.test",
  });
  root = new AdminClient(s3);
  await s3.call("PUT", "/outside");
  await enableVersioning(s3, "outside");
});
afterAll(async () => {
  await s3.stop();
  await Promise.all([audit[Symbol.asyncDispose](), hook[Symbol.asyncDispose]()]);
});

const ENCRYPTED = { "x-amz-server-side-encryption": "AES256" };
const REPLICA = { "x-minio-source-replication-request": "true" };
const ROOT_KEYS = { accessKey: KEYS.user, secretKey: KEYS.secret };
const ADMINISTER = { Effect: "Allow", Action: ["admin:*"] };
/** The user's requests come through a proxy, so the server's own address is not the user's. */
const FROM_AFAR = { "x-forwarded-for": "192.0.2.9", "x-forwarded-proto": "https" };

/** `path` follows the bucket's name in the resource. */
const statement = (Effect: string) => (actions: string, path: string, Condition?: object) => (bucket: string) => ({
  Effect,
  Action: actions.split(" ").map((action) => `s3:${action}`),
  Resource: `arn:aws:s3:::${bucket}${path}`,
  Condition,
});
const allow = statement("Allow");
const deny = statement("Deny");
type Statement = ReturnType<typeof allow>;

interface Policies {
  /** Default: everything in the bucket. */
  readonly identity?: readonly Statement[];
  readonly session?: readonly Statement[];
  readonly bucket?: readonly Statement[];
}

/** A user with a bucket of its own. */
class Scene {
  private constructor(
    readonly bucket: string,
    readonly user: AdminClient,
  ) {}

  static async of(bucket: string, policies: Policies, isVersioned = true): Promise<Scene> {
    const documentOf = (all: readonly Statement[]) => ({
      Version: "2012-10-17",
      Statement: [ADMINISTER, ...all.map((one) => one(bucket))],
    });
    await s3.call("PUT", `/${bucket}`);
    if (isVersioned) await enableVersioning(s3, bucket);

    const plain = documentOf(policies.identity ?? [allow("*", "*")]);
    const secretKey = "side-secret";
    await root.call("PUT", "add-canned-policy", { query: `name=${bucket}`, plain });
    await root.call("PUT", "add-user", { query: `accessKey=${bucket}`, sealed: { secretKey, policy: bucket } });

    const accessKey = policies.session === undefined ? bucket : `${bucket}-key`;
    if (policies.session !== undefined) {
      const sealed = { targetUser: bucket, accessKey, secretKey, policy: documentOf(policies.session) };
      await root.call("PUT", "add-service-account", { sealed });
    }

    const scene = new Scene(bucket, new AdminClient(s3, accessKey, secretKey));
    if (policies.bucket !== undefined) await scene.setPolicy(policies.bucket);
    return scene;
  }

  async setPolicy(all: readonly Statement[]): Promise<void> {
    const Statement = all.map((one) => ({ ...one(this.bucket), Principal: "*" }));
    const body = JSON.stringify({ Version: "2012-10-17", Statement });
    expect((await s3.call("PUT", `/${this.bucket}`, { query: "policy", body })).status).toBe(204);
  }

  /** Stores a version as root, and returns its id. Keys below `secret/` get a tag. */
  async put(key: string): Promise<string> {
    const tags = key.startsWith("secret/") ? { "x-amz-tagging": "class=secret" } : {};
    const headers = { ...ENCRYPTED, ...tags, "x-amz-meta-note": "private" };
    const answer = await s3.call("PUT", `/${this.bucket}/${key}`, { body: `content of ${key}`, headers });
    return answer.headers.get("x-amz-version-id") ?? "null";
  }

  s3(method: string, key: string, options: Options = {}) {
    return this.user.s3(method, `/${this.bucket}/${key}`, { ...options, unsignedHeaders: FROM_AFAR });
  }

  async may(method: string, key: string, options: Options = {}): Promise<boolean> {
    return isAccepted(await this.s3(method, key, options));
  }

  admin(method: string, path: string, options: AdminOptions = {}) {
    return this.user.call(method, path, { ...options, unsignedHeaders: FROM_AFAR });
  }

  submit(type: string, fields: object) {
    return this.admin("POST", "start-job", { body: JSON.stringify({ [type]: { apiVersion: "v1", ...fields } }) });
  }

  /** Runs a job to its end. Returns null if it was refused. */
  async run(type: string, fields: object) {
    const { id } = (await this.submit(type, fields)).json;
    if (id === undefined) return null;
    return await waitFor("the job to end", async () => {
      const metric = (await root.call("GET", "status-job", { query: `jobId=${id}` })).json.LastMetric;
      return metric.complete || metric.failed ? metric : null;
    });
  }

  zip(names: readonly string[], query = "") {
    const body = new URLSearchParams({ names: JSON.stringify(names) }).toString();
    return this.s3("POST", "", { query: `x-sherd-archive=${query}`, body });
  }

  setTarget(more: object = {}, query = "") {
    const target = { endpoint: `${s3.host}:${s3.port}`, credentials: ROOT_KEYS, targetbucket: "outside" };
    const sealed = { ...target, type: "replication", ...more };
    return this.admin("PUT", "set-remote-target", { query: `bucket=${this.bucket}${query}`, sealed });
  }
}

function isAccepted({ status, text }: { status: number; text: string }): boolean {
  if (status >= 300 && status !== 403) throw new Error(text);
  return status < 300;
}

const xml = (query: string, body: string): Options => ({ query, body, headers: md5Header(body) });
const keysIn = async (bucket: string, prefix = ""): Promise<string[]> =>
  texts((await s3.call("GET", `/${bucket}`, { query: `versions&prefix=${prefix}` })).text, "Key");

const NAMES = ["open/a", "secret/a"];
/** The names for which `holds` is true. It is asked about one after the other. */
async function namesWith(holds: (key: string) => Promise<boolean> | boolean): Promise<string[]> {
  const found: string[] = [];
  for (const key of NAMES) if (await holds(key)) found.push(key);
  return found;
}

const TAGGED = { StringEquals: { "s3:ExistingObjectTag/class": "secret" } };
const SHORT_TABLE: Readonly<Record<string, Policies>> = {
  "a bucket policy that denies a prefix": { bucket: [deny("*", "/secret/*")] },
  "a Deny by the object's tag": { identity: [allow("*", "*"), deny("GetObject DeleteObject", "/*", TAGGED)] },
  "rights for the user's address with TLS": {
    identity: [allow("*", "*", { IpAddress: { "aws:SourceIp": "192.0.2.9" }, Bool: { "aws:SecureTransport": true } })],
  },
  "no listing": { bucket: [deny("ListBucket", "")] },
};
const LONG_TABLE: Readonly<Record<string, Policies>> = {
  "no restriction": {},
  "a bucket policy that denies deletes": { bucket: [deny("DeleteObject", "/*")] },
  "a Deny of versions": { bucket: [deny("GetObjectVersion DeleteObjectVersion", "/*")] },
  "rights for the server's address": { identity: [allow("*", "*", { IpAddress: { "aws:SourceIp": "127.0.0.1" } })] },
  "a session policy for one prefix": { session: [allow("*", ""), allow("*", "/open/*")] },
  "only SSE-KMS": {
    bucket: [deny("PutObject", "/*", { StringNotEquals: { "s3:x-amz-server-side-encryption": "aws:kms" } })],
  },
};
const TABLE = IS_LONG ? { ...SHORT_TABLE, ...LONG_TABLE } : SHORT_TABLE;

describe.each(Object.entries(TABLE).map(([name, policies], i) => [name, policies, `row-${i}-b`] as const))(
  "with %s",
  (_, policies, bucket) => {
    let scene: Scene;
    let mayList: boolean;
    let readable: string[];
    let versionsReadable: string[];
    let deletable: string[];
    const ifListed = (keys: string[]): string[] => (mayList ? keys : []);

    beforeAll(async () => {
      scene = await Scene.of(bucket, policies);
      mayList = await scene.may("GET", "", { query: "versions" });

      const ids = new Map<string, string>();
      for (const key of NAMES) ids.set(key, await scene.put(key));
      readable = await namesWith((key) => scene.may("GET", key));
      versionsReadable = await namesWith((key) => scene.may("GET", key, { query: `versionId=${ids.get(key)}` }));
      deletable = await namesWith(async (key) =>
        scene.may("DELETE", key, { query: `versionId=${await scene.put(key)}` }),
      );
    });

    test("a short link gets and lists what a GET gets and lists", async () => {
      const json = { bucket, key: "", expiration: new Date(Date.now() + 3_600_000).toISOString() };
      const made = await scene.admin("POST", "sherd/links", { plain: json });
      // A restricted key cannot make a link that is wider than itself.
      expect(made.status).toBe(policies.session === undefined ? 200 : 403);
      if (made.status !== 200) return;

      const isServed = async (path: string, headers: Record<string, string> = FROM_AFAR) =>
        (await s3.call("GET", made.json.path + path, { anonymous: true, headers })).status === 200;
      expect(await namesWith(isServed)).toEqual(readable);
      expect(await isServed("")).toBe(mayList);

      const fromHere = await namesWith(async (key) => isAccepted(await scene.user.s3("GET", `/${bucket}/${key}`)));
      expect(await namesWith((key) => isServed(key, {}))).toEqual(fromHere);
    });

    test("a zip download and a job that copies get what a GET gets", async () => {
      const { text } = await scene.zip(NAMES);
      expect(await namesWith((key) => text.includes(`content of ${key}`))).toEqual(readable);

      const target = {
        bucket: "outside",
        prefix: bucket,
        endpoint: `http://${s3.host}:${s3.port}`,
        credentials: ROOT_KEYS,
      };
      await scene.run("replicate", { source: { bucket }, target });
      const copied = await keysIn("outside", bucket);
      expect(await namesWith((key) => copied.includes(`${bucket}/${key}`))).toEqual(ifListed(versionsReadable));
    });

    test("admin calls name keys for who may list, and rules send them for who may read all", async () => {
      const query = `bucket=${bucket}`;
      expect(isAccepted(await scene.admin("POST", "lifecycle/preview", { query }))).toBe(mayList);
      expect(isAccepted(await scene.admin("GET", "replication/failed", { query }))).toBe(mayList);

      const mayReadAll = mayList && versionsReadable.length === NAMES.length;
      expect(isAccepted(await scene.setTarget())).toBe(mayReadAll);
      const rule = notificationRule("MAIN:webhook", ["ObjectRestore:*"]);
      expect(await scene.may("PUT", "", xml("notification", rule))).toBe(mayReadAll);
    });

    test("keyrotate changes what a copy onto itself can", async () => {
      const copyable = await namesWith(async (key) => {
        const source = `${bucket}/${key}?versionId=${await scene.put(key)}`;
        return scene.may("PUT", key, { headers: { ...ENCRYPTED, "x-amz-copy-source": source } });
      });
      const rotated = await namesWith(async (prefix) => {
        const metric = await scene.run("keyrotate", { bucket, prefix, encryption: { type: "sse-s3" } });
        return metric?.rotation.objects > 0;
      });
      expect(rotated).toEqual(ifListed(copyable));
    });

    test("a replicated delete and expire remove what a DELETE can", async () => {
      const purged = await namesWith(async (key) =>
        scene.may("DELETE", key, { query: `versionId=${await scene.put(key)}`, headers: REPLICA }),
      );
      expect(purged).toEqual(deletable);

      const metric = await scene.run("expire", { bucket, rules: [{ type: "object" }] });
      const left = await keysIn(bucket);
      expect(await namesWith((key) => !left.includes(key))).toEqual(ifListed(deletable));
      expect(metric?.expired.objectsFailed).toBe(mayList ? left.length : undefined);
    });
  },
);

test("a listener gets the names that it may list, and the metadata that it may read, as of each event", async () => {
  const everywhere = () => ({ Effect: "Allow", Action: ["s3:*"], Resource: "arn:aws:s3:::*", Condition: undefined });
  const scene = await Scene.of("heard", { identity: [everywhere], bucket: [deny("GetObject", "/secret/*")] });
  const closed = await Scene.of("unheard", { bucket: [deny("ListenBucketNotification", "")] });
  await using stream = await AdminStream.open(s3, "/?events=s3%3AObjectCreated%3A%2A&ping=10", scene.user.keys);
  const eventOf = async (key: string) => {
    await scene.put(key);
    return (await stream.next(({ Records }) => Records?.[0].s3.object.key === key)).Records[0].s3.object;
  };

  await closed.put("hidden-1");
  expect((await eventOf("open/a")).userMetadata).toMatchObject({ "X-Amz-Meta-Note": "private" });
  expect((await eventOf("secret/a")).userMetadata).toBeUndefined();

  await scene.setPolicy([deny("ListBucket", "", { StringLike: { "s3:prefix": "hidden*" } })]);
  await scene.put("hidden-2");
  await eventOf("open/b");
  expect(stream.text).not.toContain("hidden");

  const deaf = await Scene.of("deaf", { identity: [allow("ListenBucketNotification", "")] });
  expect((await deaf.s3("GET", "", { query: "events=s3%3AObjectCreated%3A%2A" })).code).toBe("AccessDenied");
});

test("nobody turns a target or a rule to itself for objects that it may not read", async () => {
  const arn = (await (await Scene.of("sent", {})).setTarget()).json;
  const scene = await Scene.of("sent", { identity: [allow("*", ""), allow("*", "/open/*")] });

  const update = (what: string, more: object) => scene.setTarget({ arn, ...more }, `&update=true&${what}=true`);
  expect((await update("creds", { targetbucket: "elsewhere" })).status).toBe(403);
  expect((await update("proxy", { disableProxy: true })).status).toBe(200);

  const replicate = (prefix: string) => {
    const rule = `<Status>Enabled</Status><Priority>1</Priority><Filter><Prefix>${prefix}</Prefix></Filter><DeleteMarkerReplication><Status>Disabled</Status></DeleteMarkerReplication><Destination><Bucket>${arn}</Bucket></Destination>`;
    return scene.may(
      "PUT",
      "",
      xml("replication", `<ReplicationConfiguration><Rule>${rule}</Rule></ReplicationConfiguration>`),
    );
  };
  expect([await replicate("open"), await replicate("open/")]).toEqual([false, true]);

  const MinIO = {
    Endpoint: `http://${s3.host}:${s3.port}`,
    AccessKey: KEYS.user,
    SecretKey: KEYS.secret,
    Bucket: "outside",
    Prefix: "tier",
  };
  expect((await scene.admin("PUT", "tier", { sealed: { Name: "MINE", Type: "minio", MinIO } })).status).toBe(204);
  const move = (prefix: string) => {
    const rule = `<Status>Enabled</Status><Filter><Prefix>${prefix}</Prefix></Filter><Transition><Days>9</Days><StorageClass>MINE</StorageClass></Transition>`;
    return scene.may(
      "PUT",
      "",
      xml("lifecycle", `<LifecycleConfiguration><Rule>${rule}</Rule></LifecycleConfiguration>`),
    );
  };
  expect([await move(""), await move("open/")]).toEqual([false, true]);
});

test("the admin API neither names keys nor changes settings against a bucket's policy", async () => {
  const scene = await Scene.of("closed", {});
  await scene.put("secret/a");
  const filter = { tags: [{ key: "class", value: "other" }] };
  const { jobID } = await scene.run("expire", { bucket: "closed", rules: [{ type: "object", ...filter }] });
  const other = await Scene.of("other", {});
  const status = async (of: Scene) => (await of.admin("GET", "status-job", { query: `jobId=${jobID}` })).text;
  expect([(await status(scene)).includes("secret/a"), (await status(other)).includes("secret/a")]).toEqual([
    true,
    false,
  ]);

  await scene.setPolicy([deny("GetObjectTagging", "/*")]);
  expect((await scene.run("expire", { bucket: "closed", rules: [{ type: "object", ...filter }] })).failed).toBe(true);

  await scene.setPolicy([deny("*", "*")]);
  const body = zipped(new Map([["closed/policy.json", Buffer.from("{}")]]));
  expect((await scene.admin("PUT", "import-bucket-metadata", { body })).status).toBe(403);
  expect((await scene.admin("GET", "sherd/inspect", { query: "bucket=closed&key=secret%2Fa" })).status).toBe(403);

  const { clientToken } = (await scene.admin("POST", "heal/closed", { plain: { recursive: true } })).json;
  let reports = "";
  await waitFor("the heal to end", async () => {
    reports += (await scene.admin("POST", "heal/closed", { query: `clientToken=${clientToken}` })).text;
    return reports.includes('"finished"');
  });
  expect([reports.includes("(hidden)"), reports.includes("secret/a")]).toEqual([true, false]);
});

test("no path replaces or removes a write-once object", async () => {
  const policies = {
    bucket: [deny("DeleteObject", "/*"), deny("PutObject", "/*", { Null: { "s3:if-none-match": true } })],
  };
  const scene = await Scene.of("once", policies, false);
  await scene.put("a");
  const ifNew = { "if-none-match": "*" };
  const extracting = { ...ifNew, "x-amz-meta-snowball-auto-extract": "true" };

  const answers = [
    await scene.s3("PUT", "a", { headers: { ...ifNew, ...REPLICA } }),
    await scene.s3("PUT", "a", { headers: { "if-none-match": '"no object has this"' } }),
    await scene.s3("PUT", "x.tar", { headers: extracting, body: tarOf([{ name: "a", content: "new" }]) }),
    await scene.s3("DELETE", "", { headers: { "x-minio-force-delete": "true" } }),
    await scene.s3("PUT", "b", { headers: { ...ifNew, ...REPLICA } }),
  ];
  expect(answers.map(({ status }) => status)).toEqual([412, 403, 412, 403, 200]);
  expect((await scene.s3("GET", "a")).text).toBe("content of a");
});

test("a version id or a condition that has no effect satisfies no policy", async () => {
  const scene = await Scene.of("ignored", { bucket: [deny("GetObject", "/*", TAGGED)] });
  const id = await scene.put("secret/a");
  for (const spelling of ["", id.toUpperCase()])
    expect(await scene.may("GET", "secret/a", { query: `versionId=${spelling}` })).toBe(false);

  await scene.setPolicy([
    deny("GetObject", "/*", { StringNotEquals: { "s3:versionid": "null" } }),
    deny("DeleteObject", "/*", { Null: { "s3:if-match": true } }),
  ]);
  expect((await scene.zip(["secret/a"], "&versionId=null")).status).toBe(403);
  const deletion = xml("delete", "<Delete><Object><Key>secret/a</Key></Object></Delete>");
  expect((await scene.s3("POST", "", { ...deletion, headers: { ...deletion.headers, "if-match": "*" } })).code).toBe(
    "AccessDenied",
  );
});

test("every object that a side path reaches is audited with its user, and raises its event", async () => {
  const scene = await Scene.of("seen", { session: [allow("*", "*")] });
  await s3.call(
    "PUT",
    "/seen",
    xml("notification", notificationRule("MAIN:webhook", ["ObjectCreated:*", "ObjectAccessed:*", "ObjectRemoved:*"])),
  );
  for (const key of ["zipped", "copied", "selected", "expired", "forced/a"]) await scene.put(key);
  const purgedId = await scene.put("purged");

  await scene.zip(["zipped"]);
  await scene.s3("PUT", "copy", { headers: { "x-amz-copy-source": "seen/copied" } });
  const select =
    "<SelectObjectContentRequest><Expression>select * from s3object</Expression><ExpressionType>SQL</ExpressionType><InputSerialization><CSV/></InputSerialization><OutputSerialization><CSV/></OutputSerialization></SelectObjectContentRequest>";
  await scene.s3("POST", "selected", { query: "select&select-type=2", body: select });
  await scene.s3("PUT", "x.tar", {
    headers: { "x-amz-meta-snowball-auto-extract": "true" },
    body: tarOf([{ name: "member" }]),
  });
  await scene.s3("DELETE", "forced/", { headers: { "x-minio-force-delete": "true" } });
  await scene.s3("DELETE", "purged", { query: `versionId=${purgedId}`, headers: REPLICA });
  await scene.run("expire", { bucket: "seen", prefix: "expired", rules: [{ type: "object" }] });

  for (const [key, event] of Object.entries({
    zipped: "ObjectAccessed:Get",
    copied: "ObjectAccessed:Get",
    selected: "ObjectAccessed:Get",
    member: "ObjectCreated:Put",
    "forced/a": "ObjectRemoved:Delete",
    purged: "ObjectRemoved:Delete",
    expired: "ObjectRemoved:Delete",
  })) {
    const { entry } = await audit.find(({ api, accessKey }) => api.object === key && accessKey === "seen-key");
    expect(entry).toMatchObject({ api: { bucket: "seen" }, parentUser: "seen", remotehost: "192.0.2.9" });
    expect((await hook.record(event, `seen/${key}`)).userIdentity.principalId).toBe("seen-key");
  }
});

test("the pages of a website are audited with their keys and their reader", async () => {
  const scene = await Scene.of("site", {});
  for (const key of ["index.html", "error.html"]) await scene.put(key);
  const pages = `<IndexDocument><Suffix>index.html</Suffix></IndexDocument><ErrorDocument><Key>error.html</Key></ErrorDocument>`;
  await s3.call("PUT", "/site", xml("website", `<WebsiteConfiguration>${pages}</WebsiteConfiguration>`));

  for (const path of ["/", "/absent"]) await scene.user.s3("GET", path, { host: "site.site.test" });
  for (const key of ["index.html", "absent", "error.html"])
    await audit.find(({ api, accessKey }) => api.object === key && accessKey === "site");
});

test("a download that is broken off raises its event", async () => {
  await s3.call("PUT", "/broken");
  await s3.call("PUT", "/broken", xml("notification", notificationRule("MAIN:webhook", ["ObjectAccessed:*"])));
  await s3.call("PUT", "/broken/large", { body: new Uint8Array(16 * 1024 * 1024), payload: "UNSIGNED-PAYLOAD" });

  const socket = connect(s3.port, s3.host);
  socket.write(requestOf(s3, "GET", "/broken/large", {}).head);
  await once(socket, "readable");
  socket.resetAndDestroy();
  await hook.record("ObjectAccessed:Get", "broken/large");
});

test("jobs, targets and tiers name only allowed destinations, and follow no redirect", async () => {
  const scene = await Scene.of("outbound", {});
  const requests: string[] = [];
  await using redirecting = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ url }) {
      requests.push(new URL(url).pathname);
      return Response.redirect("/followed", 307);
    },
  });
  const host = `localhost:${redirecting.port}`;
  const endpoint = `http://${host}`;
  const expire = { bucket: "outbound", rules: [{ type: "object" }] };
  const MinIO = { Endpoint: endpoint, AccessKey: "a", SecretKey: "b", Bucket: "outside" };

  const answers = [
    await scene.submit("expire", { ...expire, notify: { endpoint } }),
    await scene.submit("replicate", { source: { bucket: "outbound" }, target: { bucket: "outside", endpoint } }),
    await scene.setTarget({ endpoint: host }),
    await scene.admin("PUT", "tier", { sealed: { Name: "FAR", Type: "minio", MinIO } }),
  ];
  for (const { json } of answers) expect(json.Message).toContain("SHERD_ALLOWED_DESTINATIONS");
  expect(requests).toEqual([]);

  await scene.submit("expire", { ...expire, notify: { endpoint: `${redirecting.url.origin}/hook` } });
  await waitFor("the webhook", () => requests.includes("/hook"));
  await scene.setTarget({ endpoint: redirecting.url.host });
  expect(requests).not.toContain("/followed");
});

describe("short links", () => testShortLinks(() => s3, audit));

test("with SHERD_REPLICATION_WILDCARD=off only the name of the action lets a user replicate", async () => {
  await s3.restart(undefined, { SHERD_REPLICATION_WILDCARD: "off" });
  const named = [allow("* ReplicateObject", "*")];
  const scenes = [
    await Scene.of("by-wildcard", {}),
    await Scene.of("by-name", { identity: named }),
    await Scene.of("by-session", { session: named }),
  ];

  const verdicts = scenes.map((scene) => scene.may("PUT", "a", { headers: REPLICA }));
  expect(await Promise.all(verdicts)).toEqual([false, true, false]);
});
