/** Site replication between three servers with different root credentials, through the admin API that mc uses. */

import { afterAll, beforeAll, expect, test } from "bun:test";
import { PEER_CALLS } from "#features/sites/peer-protocol.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { PROGRAM } from "../../support/program.ts";
import {
  type Answer,
  enableVersioning,
  md5Header,
  type Options,
  type S3Server,
  startServer,
  texts,
} from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";

const POLICY = {
  Version: "2012-10-17",
  Statement: [{ Effect: "Allow", Action: ["s3:*", "admin:*"], Resource: ["arn:aws:s3:::*"] }],
};
const COMPLIANCE =
  "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>" +
  "<Mode>COMPLIANCE</Mode><Days>30</Days></DefaultRetention></Rule></ObjectLockConfiguration>";
const TAGS = "<Tagging><TagSet><Tag><Key>of</Key><Value>old</Value></Tag></TagSet></Tagging>";
const FORCED = { headers: { "x-minio-force-delete": "true" } };
const lifecycleOf = (...rules: readonly string[]): string =>
  `<LifecycleConfiguration>${rules.map((rule) => `<Rule>${rule}</Rule>`).join("")}</LifecycleConfiguration>`;
const LAST_DRAFT =
  "<ID>drafts</ID><Status>Enabled</Status><Filter></Filter>" +
  "<NoncurrentVersionExpiration><NewerNoncurrentVersions>1</NewerNoncurrentVersions></NoncurrentVersionExpiration>";
const LOCKED = { headers: { "x-amz-bucket-object-lock-enabled": "true" } };

/** A server behind a link that can be cut. The other sites know only the link's address. */
class Site {
  isCut = false;
  /** The status of the last response to another site, by method and path. */
  readonly responses = new Map<string, number>();
  readonly root: AdminClient;
  private readonly link: Bun.Server<undefined>;

  constructor(
    readonly name: string,
    readonly server: S3Server,
  ) {
    this.root = new AdminClient(server, `root-${name}`, `secret-of-${name}`);
    this.link = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      idleTimeout: 0,
      fetch: (request) => this.forward(request),
    });
  }

  static async start(name: string): Promise<Site> {
    const root = { SHERD_ROOT_USER: `root-${name}`, SHERD_ROOT_PASSWORD: `secret-of-${name}` };
    return new Site(name, await startServer({ ...root, SHERD_PROMETHEUS_AUTH_TYPE: "public" }));
  }

  get address(): object {
    const { user: accessKey, secret: secretKey } = this.root.keys;
    return { name: this.name, endpoints: this.link.url.origin, accessKey, secretKey };
  }

  private async forward(request: Request): Promise<Response> {
    if (this.isCut) return new Response(null, { status: 502 });
    const url = request.url.replace(`:${this.link.port}`, `:${this.server.port}`);
    const body = request.body === null ? null : await request.bytes();
    const forwarded = fetch(url, { method: request.method, headers: request.headers, body });
    const response = await forwarded.catch(() => new Response(null, { status: 502 }));
    this.responses.set(`${request.method} ${new URL(url).pathname}`, response.status);
    return response;
  }

  s3(method: string, path: string, options?: Options): Promise<Answer> {
    return this.root.s3(method, path, options);
  }
  /** Answers from this site's own data. */
  async text(path: string): Promise<string> {
    return (await this.s3("GET", path, { headers: { "x-minio-source-proxy-request": "false" } })).text;
  }
  add(...sites: readonly Site[]) {
    return this.root.call("PUT", "site-replication/add", { sealed: sites.map(({ address }) => address) });
  }
  async status() {
    return (await this.root.call("GET", "site-replication/status")).json;
  }
  async describe() {
    return (await this.root.call("POST", "site-replication/sherd/describe", { sealed: {} })).json;
  }
  addUser(name: string, secretKey = "user-secret") {
    return this.root.call("PUT", "add-user", { query: `accessKey=${name}`, sealed: { secretKey, status: "enabled" } });
  }
  async stop(): Promise<void> {
    await this.server.stop();
    await this.link.stop(true);
  }
}

const inSync = (site: Site): Promise<boolean> =>
  waitFor("the sites to be in sync", async () => (await site.status()).InSync === true);

const metricsOf = async ({ server }: Site): Promise<string> =>
  (await server.call("GET", "/minio/v2/metrics/cluster", { anonymous: true })).text;

async function partitioned(work: () => Promise<void>): Promise<void> {
  for (const site of [a, b, c]) site.isCut = true;
  try {
    await work();
  } finally {
    for (const site of [a, b, c]) site.isCut = false;
  }
}

function putXml(site: Site, path: string, query: string, body: string): Promise<Answer> {
  return site.s3("PUT", path, { query, body, headers: md5Header(body) });
}

const keysOf = async (site: Site, bucket: string): Promise<string[]> =>
  texts((await site.s3("GET", bucket, { query: "versions" })).text, "Key");

let [a, b, c] = [] as unknown as [Site, Site, Site];
beforeAll(async () => {
  [a, b, c] = await Promise.all([Site.start("a"), Site.start("b"), Site.start("c")]);
});
afterAll(() => Promise.all([a, b, c].map((site) => site.stop())));

test("sites that cannot be joined are refused with the reason, and nothing changes", async () => {
  const minio = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: () => new Response("", { headers: { server: "MinIO" } }),
  });
  const reason = async (other: object): Promise<string> =>
    (await a.root.call("PUT", "site-replication/add", { sealed: [a.address, { ...b.address, ...other }] })).json
      .Message;
  expect(await reason({ endpoints: minio.url.origin })).toContain('"b" is a MinIO server');
  await minio.stop(true);
  expect(await reason({ secretKey: "wrong-secret" })).toBe('The site "b" cannot be added: the secret key is wrong.');
  await Promise.all([a.s3("PUT", "/old"), b.s3("PUT", "/old")]);
  expect(await reason({})).toContain('different things: bucket "old".');
  await b.s3("DELETE", "/old");
  expect((await a.root.call("GET", "site-replication/info")).json).toEqual({ enabled: false });
});

test("joining copies buckets with their default retention, old objects, users and root's access keys", async () => {
  await a.s3("PUT", "/old/k", { body: "before" });
  await enableVersioning({ ...a.server, call: (...args) => a.s3(...args) }, "old");
  const rule = "<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>3</Days></DefaultRetention></Rule>";
  const lock = `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>${rule}</ObjectLockConfiguration>`;
  await a.s3("PUT", "/old", { query: "object-lock", body: lock, headers: md5Header(lock) });
  await a.addUser("alice");
  await a.root.call("PUT", "add-canned-policy", { query: "name=all", plain: POLICY });
  await a.root.call("PUT", "set-user-or-group-policy", { query: "policyName=all&userOrGroup=alice&isGroup=false" });
  await a.root.call("PUT", "add-service-account", { sealed: { accessKey: "roots-key", secretKey: "roots-secret" } });
  expect((await a.add(a, b, c)).json).toMatchObject({ success: true });
  await inSync(a);
  for (const site of [b, c]) {
    expect(await site.text("/old/k")).toBe("before");
    expect((await site.s3("GET", "/old", { query: "object-lock" })).text).toContain(rule);
    expect((await new AdminClient(site.server, "alice", "user-secret").s3("GET", "/old/k")).status).toBe(200);
    expect((await new AdminClient(site.server, "roots-key", "roots-secret").s3("GET", "/old/k")).status).toBe(200);
  }
  expect(await c.status()).toMatchObject({
    MaxBuckets: 1,
    MaxUsers: 2,
    MaxPolicies: 1,
    BucketStats: {},
    UserStats: {},
  });
  const compared = { state: "equal", endedMs: expect.any(Number), differences: 0 };
  expect(Object.values((await a.status()).Comparisons)).toEqual([compared, compared, compared]);
  expect(await metricsOf(a)).toMatch(/^sherd_replication_compared_timestamp_seconds\{bucket="old".*\} [1-9]/m);
});

test("a new bucket has versioning at once and keeps it, and arrives with its settings and objects", async () => {
  await b.s3("PUT", "/locked", LOCKED);
  const held = await b.s3("PUT", "/locked/k", { body: "held", headers: { "x-amz-object-lock-legal-hold": "ON" } });
  await b.s3("PUT", "/new");
  expect((await b.s3("PUT", "/new/k", { body: "x" })).headers.has("x-amz-version-id")).toBe(true);
  await expect(enableVersioning({ ...b.server, call: (...args) => b.s3(...args) }, "new", "Suspended")).rejects.toThrow(
    "InvalidBucketState",
  );
  const cors =
    "<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>";
  await b.s3("PUT", "/new", { query: "cors", body: cors, headers: md5Header(cors) });
  await inSync(b);
  const { headers } = await c.s3("HEAD", "/locked/k");
  expect([headers.get("x-amz-version-id"), headers.get("x-amz-object-lock-legal-hold")]).toEqual([
    held.headers.get("x-amz-version-id"),
    "ON",
  ]);
  expect(texts((await a.s3("GET", "/new", { query: "cors" })).text, "AllowedOrigin")).toEqual(["*"]);
});

test("a replica from outside the group reaches every site, and so do its tags and its removal", async () => {
  const query = `versionId=${crypto.randomUUID()}`;
  const headers = { "x-minio-source-replication-request": "true" };
  await a.s3("PUT", "/new/outside", { query, headers, body: "outside" });
  await inSync(a);
  expect([await b.text("/new/outside"), await c.text("/new/outside")]).toEqual(["outside", "outside"]);

  const tags = { "x-amz-tagging": "a=1", "x-minio-source-replication-tagging-timestamp": new Date().toISOString() };
  await a.s3("PUT", "/new/outside", { query, headers: { ...headers, ...tags } });
  await inSync(a);
  expect((await c.s3("HEAD", "/new/outside")).headers.get("x-amz-tagging-count")).toBe("1");
  await b.s3("DELETE", "/new/outside", { query, headers });
  await inSync(a);
  for (const site of [a, c]) expect(await site.text("/new/outside")).toContain("NoSuchKey");
});

test("a bucket policy that admits only one user does not lock out the other sites", async () => {
  const Condition = { StringNotEquals: { "aws:username": "alice" } };
  const Statement = [{ Effect: "Deny", Principal: "*", Action: "s3:*", Resource: "arn:aws:s3:::new/own/*", Condition }];
  await a.s3("PUT", "/new", { query: "policy", body: JSON.stringify({ ...POLICY, Statement }) });
  await inSync(a);
  await new AdminClient(a.server, "alice", "user-secret").s3("PUT", "/new/own/k", { body: "hers" });
  await waitFor(
    "the delivery",
    async () => (await a.s3("HEAD", "/new/own/k")).headers.get("x-amz-replication-status") !== "PENDING",
  );
  await inSync(a);
  expect(await b.text("/new/own/k")).toBe("hers");
});

test("only root can change the address to which the other sites send", async () => {
  const { sites } = (await a.root.call("GET", "site-replication/info")).json;
  const sealed = { deploymentID: sites[0].deploymentID, endpoint: "http://127.0.0.1:9" };
  const alice = new AdminClient(a.server, "alice", "user-secret");
  expect((await alice.call("PUT", "site-replication/edit", { sealed })).status).toBe(403);
});

test("an administrator with every permission cannot call the API of sites", async () => {
  const sealed = { secretKey: "admin-secret", status: "enabled", policy: "consoleAdmin" };
  await a.root.call("PUT", "add-user", { query: "accessKey=almost-root", sealed });
  const admin = new AdminClient(a.server, "almost-root", sealed.secretKey);
  expect((await admin.call("GET", "site-replication/info")).status).toBe(200);

  for (const name of Object.keys(PEER_CALLS))
    expect([name, (await admin.call("POST", `site-replication/sherd/${name}`)).status]).toEqual([name, 403]);
});

test("a session works on every site, and ends everywhere with its user", async () => {
  const form = { "content-type": "application/x-www-form-urlencoded" };
  const keys = { user: "alice", secret: "user-secret", region: "us-east-1", service: "sts" };
  const { text } = await b.server.call("POST", "/", {
    keys,
    headers: form,
    body: "Action=AssumeRole&Version=2011-06-15",
  });
  const [key, secret, token] = ["AccessKeyId", "SecretAccessKey", "SessionToken"].map(
    (name) => texts(text, name)[0] as string,
  );
  const read = async (site: Site) =>
    (await new AdminClient(site.server, key, secret, token).s3("GET", "/old/k")).status;
  await inSync(b);
  expect([await read(a), await read(c)]).toEqual([200, 200]);

  const alice = new AdminClient(a.server, "alice", "user-secret");
  expect((await alice.call("POST", "site-replication/sherd/values", { sealed: { subjects: [] } })).status).toBe(403);
  expect((await alice.call("PUT", "site-replication/add", { sealed: [] })).status).toBe(403);

  await c.root.call("DELETE", "remove-user", { query: "accessKey=alice" });
  await inSync(c);
  expect([await read(a), await read(b)]).toEqual([403, 403]);
});

test("a session that one site issues while another replaces the user's secret ends everywhere", async () => {
  const setSecret = (secretKey: string) =>
    a.root.call("PUT", "add-user", { query: "accessKey=rosa", sealed: { secretKey } });
  await setSecret("stolen-secret");
  await inSync(a);

  b.isCut = true;
  const { text } = await b.server.call("POST", "/", {
    keys: { user: "rosa", secret: "stolen-secret", region: "us-east-1", service: "sts" },
    headers: { "content-type": "application/x-www-form-urlencoded" },
    body: "Action=AssumeRole&Version=2011-06-15",
  });
  const keys = ["AccessKeyId", "SecretAccessKey", "SessionToken"].map((name) => texts(text, name)[0]);
  const codeAt = async ({ server }: Site) => (await new AdminClient(server, ...keys).s3("GET", "/old/k")).code;
  expect(await codeAt(b)).toBe("AccessDenied");

  await setSecret("another-secret");
  b.isCut = false;
  for (const site of [a, b]) await inSync(site);
  for (const site of [a, b, c]) expect(await codeAt(site)).toBe("InvalidAccessKeyId");
});

if (IS_LONG)
  test("a site that is restored from a backup is not in sync until a resync has refilled it", async () => {
    const [drives, backup] = [b.server.root, `${b.server.root}-backup`];
    await b.server.restart(() => Bun.$`cp -a ${drives} ${backup}`.then(() => undefined));
    await a.s3("PUT", "/new/after-the-backup", { body: "x" });
    await inSync(a);
    const restore = () => Bun.$`rm -r ${drives} && mv ${backup} ${drives}`.then(() => undefined);
    await b.server.restart(restore, { SHERD_ACCEPT_COPY: "on" });

    const status = async () => {
      const env = { MC_HOST_a: `http://root-a:secret-of-a@127.0.0.1:${a.server.port}` };
      const child = Bun.spawn([...PROGRAM, "replicate", "status", "a"], { env });
      return { text: await child.stdout.text(), code: await child.exited };
    };
    await waitFor("the difference", async () => /^sherd_replication_differences.* 1$/m.test(await metricsOf(a)));
    expect(await status()).toEqual({ text: expect.stringMatching(/"after-the-backup" .*: missing/), code: 1 });
    expect(await b.status()).toMatchObject({ InSync: false, BucketStats: { new: {} } });
    expect((await a.root.call("GET", "sherd/summary")).text).toContain("differs in 1 version");

    const sites: { name: string }[] = Object.values((await a.status()).Sites);
    const plain = sites.find(({ name }) => name === "b");
    await a.root.call("PUT", "site-replication/resync/op", { query: "operation=start", plain });
    await inSync(a);
    expect([await b.text("/new/after-the-backup"), (await status()).code]).toEqual(["x", 0]);
  });

test("a partition is never called in sync; afterwards all converge, and a bucket in use comes back", async () => {
  await a.s3("PUT", "/contested");
  await a.s3("PUT", "/unused");
  await inSync(a);
  for (const site of [a, b, c]) site.isCut = true;
  await Promise.all([
    a.s3("DELETE", "/contested"),
    a.s3("DELETE", "/unused"),
    b.s3("PUT", "/contested/k", { body: "kept" }),
  ]);
  await a.addUser("bob", "first-secret");
  const status = await a.status();
  expect([status.InSync, Object.keys(status.BucketStats).sort()]).toEqual([false, ["locked", "new", "old"]]);
  await c.addUser("bob", "second-secret");
  await b.server.restart();
  for (const site of [a, b, c]) site.isCut = false;
  await inSync(a);
  for (const site of [a, b, c]) {
    expect([await site.text("/contested/k"), (await site.s3("HEAD", "/unused")).status]).toEqual(["kept", 404]);
    expect((await new AdminClient(site.server, "bob", "second-secret").s3("GET", "/old/k")).code).toBe("AccessDenied");
  }
});

test("an access key that one site gives a user while another removes the user is removed everywhere", async () => {
  await a.addUser("carol");
  await inSync(a);
  for (const site of [a, b, c]) site.isCut = true;
  const sealed = { targetUser: "carol", accessKey: "key-of-carol", secretKey: "secret-of-carol" };
  expect((await b.root.call("PUT", "add-service-account", { sealed })).status).toBe(200);
  await a.root.call("DELETE", "remove-user", { query: "accessKey=carol" });
  for (const site of [a, b, c]) site.isCut = false;
  for (const site of [b, a]) await inSync(site);
  const query = "accessKey=key-of-carol";
  for (const { root } of [a, b, c])
    await waitFor(
      "the key's removal",
      async () => (await root.call("GET", "info-service-account", { query })).status === 404,
    );
});

test("a bucket's removal does not drop a purge that an offline site still needs", async () => {
  await a.s3("PUT", "/emptied");
  const versionId = (await a.s3("PUT", "/emptied/k", { body: "x" })).headers.get("x-amz-version-id");
  await inSync(a);
  const has = async (site: Site) => (await site.s3("GET", "/emptied", { query: "versions" })).text.includes("<Key>k<");
  await c.server.restart(async () => {
    await a.s3("DELETE", "/emptied/k", { query: `versionId=${versionId}` });
    await waitFor("the purge on b", async () => !(await has(b)));
    expect((await b.s3("DELETE", "/emptied")).status).toBe(204);
    // The site either waits with the removal, or has dropped the purge with the bucket.
    const isWaiting = async () => /^sherd_site_metadata_failures\{.*site="b".*\} 1$/m.test(await metricsOf(a));
    await waitFor(
      "a to learn of the bucket's removal",
      async () => (await isWaiting()) || (await a.s3("HEAD", "/emptied")).status === 404,
    );
  });
  for (const site of [c, a]) await inSync(site);
  for (const site of [c, b, a]) expect((await site.s3("HEAD", "/emptied")).status).toBe(404);
  expect(await metricsOf(a)).toMatch(/^minio_cluster_replication_sent_count\{.*\} [1-9]/m);
});

test("a bucket that is made again inherits nothing, and takes only the writes that its site had not seen", async () => {
  for (const bucket of ["/again", "/written"]) {
    await a.s3("PUT", bucket, LOCKED);
    await putXml(a, bucket, "object-lock", COMPLIANCE);
  }
  await inSync(a);

  await partitioned(async () => {
    for (const bucket of ["/again", "/written"]) {
      expect([(await a.s3("DELETE", bucket)).status, (await a.s3("PUT", bucket)).status]).toEqual([204, 200]);
      await a.s3("PUT", `${bucket}/new`, { body: "new" });
      // Later than the removal, but settings of the old bucket.
      await putXml(b, bucket, "tagging", TAGS);
      await putXml(b, bucket, "lifecycle", lifecycleOf(LAST_DRAFT));
    }
    await b.s3("PUT", "/written/unseen", { body: "unseen" });

    // Only b is reachable, and it cannot learn of the removal.
    b.isCut = false;
    expect((await a.s3("GET", "/written/unseen")).status).toBe(404);
    await waitFor("the new bucket's version to reach b", () => b.responses.has("PUT /again/new"));
    expect(b.responses.get("PUT /again/new")).toBe(404);
  });
  await inSync(a);

  for (const site of [a, b, c]) {
    expect([await keysOf(site, "/again"), await keysOf(site, "/written")]).toEqual([["new"], ["new", "unseen"]]);
    for (const bucket of ["/again", "/written"])
      for (const query of ["tagging", "lifecycle"]) expect((await site.s3("GET", bucket, { query })).status).toBe(404);
    expect((await site.s3("GET", "/again", { query: "object-lock" })).status).toBe(404);
    expect((await site.s3("GET", "/written", { query: "object-lock" })).text).not.toContain("COMPLIANCE");
    expect((await site.s3("HEAD", "/written/unseen")).headers.get("x-amz-object-lock-mode")).toBe("COMPLIANCE");
  }
});

test("a bucket is not removed while another site has, or may have, a version that has expired here", async () => {
  await a.s3("PUT", "/drafts");
  for (const body of ["draft", "second", "third"]) await a.s3("PUT", "/drafts/k", { body });
  await inSync(a);
  await putXml(a, "/drafts", "lifecycle", lifecycleOf(LAST_DRAFT));
  await waitFor("the draft to expire", async () => (await keysOf(a, "/drafts")).length === 2);

  expect((await a.s3("DELETE", "/drafts", FORCED)).text).toContain("not empty on the site");
  await a.s3("DELETE", "/drafts", { query: "lifecycle" });
  await partitioned(async () => expect((await a.s3("DELETE", "/drafts")).text).toContain("That site is offline"));

  expect((await b.s3("DELETE", "/drafts", FORCED)).status).toBe(204);
  for (const site of [a, c])
    await waitFor("the removal", async () => (await site.s3("HEAD", "/drafts")).status === 404);
});

test("expiry rules are replicated and compared on request, and stay when that ends", async () => {
  const edit = (what: string) => a.root.call("PUT", "site-replication/edit", { query: `${what}=true`, sealed: {} });
  const ids = async (site: Site) => texts((await site.s3("GET", "/again", { query: "lifecycle" })).text, "ID").sort();
  const logs = "<ID>logs</ID><Status>Enabled</Status><Prefix>logs/</Prefix><Expiration><Days>9</Days></Expiration>";
  await putXml(a, "/again", "lifecycle", lifecycleOf(LAST_DRAFT));
  await putXml(b, "/again", "lifecycle", lifecycleOf(logs));
  await inSync(a);
  expect(await ids(c)).toEqual([]);

  await edit("enableILMExpiryReplication");
  await inSync(a);
  // The status may come from the process that has stored a rule, before it has told the others.
  for (const site of [a, b, c]) await waitFor("both rules", async () => (await ids(site)).join() === "drafts,logs");
  expect(await c.status()).toMatchObject({ MaxILMExpiryRules: 2, ILMExpiryStats: {} });
  for (const body of ["1", "2"]) await a.s3("PUT", "/again/new", { body });
  await inSync(a);
  await waitFor("c to apply the rule", async () => (await keysOf(c, "/again")).length === 2);

  a.isCut = true;
  await putXml(a, "/again", "lifecycle", lifecycleOf(logs));
  expect(Object.keys((await a.status()).ILMExpiryStats)).toEqual(["again/drafts"]);
  a.isCut = false;
  await inSync(a);

  await edit("disableILMExpiryReplication");
  await a.s3("DELETE", "/again", { query: "lifecycle" });
  await inSync(a);
  expect([await ids(a), await ids(b), await ids(c)]).toEqual([[], ["logs"], ["logs"]]);
});

test("a user with the name of another site's root is not applied there, and shows in status and metrics", async () => {
  await a.addUser("root-b");
  const metrics = async () => (await b.server.call("GET", "/minio/v2/metrics/node", { anonymous: true })).text;
  await waitFor("the failure in the metrics", async () =>
    /^sherd_site_metadata_failures\{.*site="a".*\} 1$/m.test(await metrics()),
  );
  expect(Object.keys((await a.status()).UserStats)).toEqual(["root-b"]);
  await a.root.call("DELETE", "remove-user", { query: "accessKey=root-b" });
});

test("nobody can make or change an access key with the name of a site's", async () => {
  const sealed = { accessKey: "sherd-site-deadbeef", secretKey: "some-secret", name: "site-replication" };
  const query = `accessKey=${(await b.root.call("GET", "site-replication/info")).json.serviceAccountAccessKey}`;
  const answers = [
    await a.root.call("PUT", "add-service-account", { sealed }),
    await a.addUser(sealed.accessKey),
    await a.root.call("POST", "update-service-account", { query, sealed: { newName: "mine" } }),
  ];
  for (const { json } of answers) expect(json.Message).toContain("belong to site replication");
});

test("a secret key that root replaces stays so, while its thief keeps changing it at another site", async () => {
  await a.addUser("thief", "secret-0");
  await a.root.call("PUT", "set-user-or-group-policy", {
    query: "policyName=writeonly&userOrGroup=thief&isGroup=false",
  });
  await inSync(a);

  let changes = 0;
  const isLockedOut = async (): Promise<boolean> => {
    const thief = new AdminClient(b.server, "thief", `secret-${changes}`);
    const sealed = { secretKey: `secret-${++changes}` };
    return (await thief.call("PUT", "add-user", { query: "accessKey=thief", sealed })).status !== 200;
  };
  for (const site of [a, b, c]) site.isCut = true;
  await a.addUser("thief", "chosen-by-root");
  expect(await isLockedOut()).toBe(false);
  for (const site of [a, b, c]) site.isCut = false;
  await waitFor("the thief to be locked out", isLockedOut);

  await inSync(a);
  for (const { server } of [a, b, c])
    expect((await new AdminClient(server, "thief", "chosen-by-root").s3("GET", "/old/k")).code).toBe("AccessDenied");
});

test("a site that is removed while it is offline loses its access, and keeps its data", async () => {
  const secretsOf = async (site: Site) => new Set(Object.values((await site.describe()).secretHashes));
  const { membership: oldList } = await c.describe();
  const oldSecrets = await secretsOf(c);
  expect(JSON.stringify(oldList)).not.toContain("secret");

  c.isCut = true;
  expect((await a.root.call("PUT", "site-replication/remove", { plain: { sites: ["c"] } })).json.status).toBe(
    "Partial",
  );
  c.isCut = false;
  expect((await b.root.call("GET", "site-replication/info")).json.sites.length).toBe(2);
  expect((await c.status()).Errors).toEqual({ a: expect.stringContaining("403"), b: expect.stringContaining("403") });

  // What it knew opens nothing, and a later revision of its old list does not bring it back.
  for (const site of [a, b]) expect((await secretsOf(site)).intersection(oldSecrets).size).toBe(0);
  const membership = { ...oldList, revision: { ...oldList.revision, timeMs: Date.now() + 60_000 } };
  expect((await b.root.call("POST", "site-replication/sherd/adopt", { sealed: { membership } })).status).toBe(200);
  expect((await b.root.call("GET", "site-replication/info")).json.sites.length).toBe(2);

  await c.root.call("PUT", "site-replication/remove", { plain: { all: true } });
  expect([(await c.status()).Enabled, await c.text("/old/k")]).toEqual([false, "before"]);
  await inSync(a);
});
