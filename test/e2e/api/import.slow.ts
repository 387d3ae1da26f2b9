/**
 * `sherd import` and `sherd replicate verify`, as commands against two real servers. The source is sherd, or with
 * IMPORT_FROM=minio a real MinIO (`make test SUITE=minio-import`).
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { BucketSync } from "#app/migration/bucket-sync.ts";
import { ImportTally } from "#app/migration/report.ts";
import { RemoteClient } from "#base/remote/client.ts";
import { connect, type RemotePrefix } from "#base/remote/copy/server.ts";
import { uploadSlots } from "#base/remote/copy/version-copy.ts";
import { realClock } from "#base/sys/clock.ts";
import { fetchTransport } from "#base/sys/net/transport.ts";
import { TrustStore } from "#base/sys/net/trust-store.ts";
import { makeVersionedBucket, replicateBucket } from "../../../scripts/replicate-bucket.ts";
import { SETTINGS, type Server } from "../../compat/differential/servers.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { startMinio } from "../../support/minio.ts";
import { PROGRAM } from "../../support/program.ts";
import { type Answer, KEYS, md5, startServer, texts } from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";

const IS_MINIO = process.env["IMPORT_FROM"] === "minio";
const MIB = 1024 * 1024;
const LOCK = {
  "x-amz-object-lock-mode": "GOVERNANCE",
  "x-amz-object-lock-retain-until-date": "2099-01-02T03:04:05.000Z",
};
const BYPASS = { "x-amz-bypass-governance-retention": "true" };
// MinIO cannot store the others.
const ODD_KEYS = [
  "100%",
  "%2E%2E/x",
  "ü +&?#=",
  "dir/",
  "dir-",
  "dir/a",
  ...(IS_MINIO ? [] : ["..", "../plain/x", "a//b", "/a"]),
];
const WITH_ANY_KEY = { ...SETTINGS, SHERD_LEADING_SLASHES: "keep" };
const WITH_LOCK = { "x-amz-bucket-object-lock-enabled": "true" };
const LONG_AGO = "2020-01-01T00:00:00Z";
const FAR_AHEAD = "2090-01-01T00:00:00Z";
const LIFECYCLE =
  "<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status><Filter><Prefix>tmp/</Prefix></Filter>" +
  "<Expiration><Days>9</Days></Expiration></Rule></LifecycleConfiguration>";
let from: Server;
let to: Server;

const tagging = (value: string): string =>
  `<Tagging><TagSet><Tag><Key>k</Key><Value>${value}</Value></Tag></TagSet></Tagging>`;
const versioning = (status: string): string =>
  `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`;
const hold = (status: string): string => `<LegalHold><Status>${status}</Status></LegalHold>`;
const retention = (mode: string, year: number): string =>
  `<Retention><Mode>${mode}</Mode><RetainUntilDate>${year}-01-01T00:00:00Z</RetainUntilDate></Retention>`;
const idOf = ({ headers }: Answer): string => headers.get("x-amz-version-id") ?? "";

async function send(
  server: Server,
  method: string,
  target: string,
  body = "",
  more: Record<string, string> = {},
): Promise<Answer> {
  const [path = "", query = ""] = target.split("?");
  const headers = body === "" ? more : { ...more, "content-md5": md5(body).toString("base64") };
  const answer = await server.call(method, path, { query, headers, body });
  if (answer.status >= 300) throw new Error(`${method} ${target}: ${answer.status} ${answer.text}`);
  return answer;
}

/** Uploads the parts 2 and 7, with a composite checksum. */
async function multipart(path: string, headers: Record<string, string>): Promise<void> {
  const created = await send(from, "POST", `${path}?uploads=`, "", {
    ...headers,
    "x-amz-checksum-algorithm": "SHA256",
  });
  const uploadId = /<UploadId>([^<]*)/.exec(created.text)?.[1];
  let parts = "";
  for (const [number, body] of [
    [2, "a".repeat(5 * MIB)],
    [7, "tail"],
  ] as const) {
    const sum = createHash("sha256").update(body).digest("base64");
    const part = await send(from, "PUT", `${path}?partNumber=${number}&uploadId=${uploadId}`, body, {
      "x-amz-checksum-sha256": sum,
    });
    parts += `<Part><PartNumber>${number}</PartNumber><ETag>${part.headers.get("etag")}</ETag><ChecksumSHA256>${sum}</ChecksumSHA256></Part>`;
  }
  await send(
    from,
    "POST",
    `${path}?uploadId=${uploadId}`,
    `<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`,
  );
}

function start(...args: string[]) {
  const host = ({ port }: Server): string => `http://${KEYS.user}:${KEYS.secret}@127.0.0.1:${port}`;
  const env = {
    MC_HOST_old: host(from),
    MC_HOST_new: host(to),
    MC_HOST_admin: `http://an-admin:admins-secret@127.0.0.1:${to.port}`,
    MC_HOST_wrong: host(to).replace(KEYS.secret, "wrong-secret"),
  };
  return Bun.spawn([...PROGRAM, ...args], { env, stdout: "pipe", stderr: "pipe" });
}

async function sherd(...args: string[]): Promise<{ code: number; text: string }> {
  const child = start(...args);
  const [out, errors, code] = await Promise.all([child.stdout.text(), child.stderr.text(), child.exited]);
  return { code, text: out + errors };
}

const succeeded = (text: string) => ({ code: 0, text: expect.stringContaining(text) });
const failed = (text: string) => ({ code: 1, text: expect.stringContaining(text) });

/** Starts `--follow`, and waits for the end of its first pass. */
async function follow(...operands: string[]): Promise<ReturnType<typeof start>> {
  const follower = start("import", "--follow", ...operands);
  let text = "";
  for await (const block of follower.stdout.values({ preventCancel: true }))
    if ((text += Buffer.from(block).toString()).includes("Up to date")) break;
  return follower;
}

/** The locks of an object at the target, such as "GOVERNANCE 2099 ON". */
async function locksOf(path: string): Promise<string> {
  const { headers } = await send(to, "HEAD", path);
  const [mode, until, held] = ["mode", "retain-until-date", "legal-hold"].map((name) =>
    headers.get(`x-amz-object-lock-${name}`),
  );
  return [mode, until?.slice(0, 4), held === "ON" && held].filter(Boolean).join(" ");
}

beforeAll(async () => {
  [from, to] = await Promise.all([
    IS_MINIO ? startMinio({ env: SETTINGS }) : startServer(WITH_ANY_KEY),
    startServer(WITH_ANY_KEY),
  ]);
});
afterAll(() => Promise.all([from.stop(), to.stop()]));

test("a whole server is imported with identities, settings and all versions, and is then found equal", async () => {
  const admin = new AdminClient(from);
  await admin.call("PUT", "add-user", {
    query: "accessKey=alice",
    sealed: { secretKey: "alice-secret", status: "enabled" },
  });
  await admin.call("PUT", "set-user-or-group-policy", { query: "isGroup=false&policyName=readonly&userOrGroup=alice" });
  await admin.call("PUT", "add-service-account", {
    sealed: { targetUser: "alice", accessKey: "alices-key", secretKey: "keys-secret" },
  });
  await send(from, "PUT", "/plain");
  await send(from, "PUT", "/plain?lifecycle=", LIFECYCLE);
  await send(from, "PUT", "/plain?tagging=", tagging("bucket"));
  await Promise.all(
    ODD_KEYS.map((key) =>
      send(from, "PUT", `/plain/${encodeURIComponent(key).replaceAll("%2F", "/")}`, key.endsWith("/") ? "" : key),
    ),
  );
  await send(from, "PUT", "/plain/all", "x", {
    "content-encoding": "gzip",
    "x-amz-meta-a": "=?UTF-8?q?gr=C3=BCn?=",
    "x-amz-tagging": "b=1%202&a=%2B",
  });
  await send(from, "PUT", "/plain/sealed", "x".repeat(MIB), {
    "x-amz-server-side-encryption": "aws:kms",
    "x-amz-server-side-encryption-aws-kms-key-id": "test-key",
  });
  await multipart("/plain/parts", { "x-amz-server-side-encryption": "AES256" });
  await send(from, "PUT", "/locked", "", { "x-amz-bucket-object-lock-enabled": "true" });
  await Promise.all(Array.from({ length: 12 }, (_, i) => send(from, "PUT", "/locked/many", `v${i}`)));
  await send(from, "DELETE", "/locked/many");
  await send(from, "PUT", "/locked/held", "x", { ...LOCK, "x-amz-object-lock-legal-hold": "ON" });
  await send(from, "PUT", "/suspended");
  await send(from, "PUT", "/suspended?versioning=", versioning("Enabled"));
  await send(from, "PUT", "/suspended/k", "with an id");
  await send(from, "PUT", "/suspended?versioning=", versioning("Suspended"));
  await send(from, "PUT", "/suspended/k", "null");
  await send(from, "PUT", "/suspended/gone", "null");
  await send(from, "DELETE", "/suspended/gone");

  expect(await sherd("import", "old", "new")).toEqual(succeeded(`0 equal, ${ODD_KEYS.length + 20} copied`));
  expect(await sherd("replicate", "verify", "--deep", "old", "new")).toEqual(succeeded("no difference"));
  const keys = { user: "alices-key", secret: "keys-secret", region: "us-east-1" };
  expect((await to.call("GET", "/plain/parts", { keys, query: "partNumber=7" })).text).toBe("tail");
  expect((await to.call("PUT", "/plain/denied", { keys })).status).toBe(403);
  expect((await send(to, "HEAD", "/plain/sealed")).headers.get("x-amz-server-side-encryption")).toBe("aws:kms");
  const sum = async (server: Server) =>
    (await send(server, "HEAD", "/plain/parts", "", { "x-amz-checksum-mode": "ENABLED" })).headers.get(
      "x-amz-checksum-sha256",
    );
  expect(await sum(to)).toBe((await sum(from)) ?? "none");
  expect((await send(to, "GET", "/plain?tagging=")).text).toContain("bucket");
  expect((await to.call("GET", "/plain", { query: "lifecycle=" })).status).toBe(404);
});

test("verify names each later change, and --final applies them without touching what clients wrote here", async () => {
  await send(from, "PUT", "/plain/all", "overwritten");
  await send(from, "DELETE", "/plain/dir-");
  await send(from, "PUT", "/plain/sealed?tagging=", tagging("new"));
  const held = idOf(await send(from, "HEAD", "/locked/held"));
  await send(from, "PUT", "/locked/held?legal-hold=", hold("OFF"));
  await send(from, "DELETE", `/locked/held?versionId=${held}`, "", BYPASS);
  const marker = /<DeleteMarker>.*?<VersionId>([^<]*)/.exec((await send(from, "GET", "/locked?versions=")).text)?.[1];
  await send(from, "DELETE", `/locked/many?versionId=${marker}`);
  await send(from, "PUT", "/plain/both", "older");
  await send(to, "PUT", "/plain/both", "newer");
  await send(to, "PUT", "/plain/native", "x");

  const found = await sherd("replicate", "verify", "old", "new");
  expect(found.code).toBe(1);
  for (const line of [
    '"plain/all": the sizes differ',
    '"plain/dir-": missing at old/plain',
    '"plain/sealed": the tags differ',
    `version ${held}: missing`,
  ])
    expect(found.text).toContain(line);
  const final = await sherd("import", "--final", "old", "new");
  expect(final.text).toContain("Done: new has everything that old lists");
  expect(final).toEqual(succeeded("1 with new tags or locks, 1 skipped, 3 removed, 1 only at new"));
  expect((await send(to, "GET", "/plain/all")).text).toBe("overwritten");
  expect((await send(to, "GET", "/plain/both")).text).toBe("newer");
  expect((await send(to, "GET", "/locked/many")).text).toBe((await send(from, "GET", "/locked/many")).text);
  expect((await send(to, "GET", "/plain?lifecycle=")).text).toContain("tmp/");
});

test("--final withdraws a bucket policy and a user's policies that the source has withdrawn", async () => {
  const statement = { Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource: "arn:aws:s3:::plain/*" };
  await send(to, "PUT", "/plain?policy=", JSON.stringify({ Version: "2012-10-17", Statement: [statement] }));
  const query = "isGroup=false&policyName=&userOrGroup=alice";
  await new AdminClient(from).call("PUT", "set-user-or-group-policy", { query });
  expect(await sherd("import", "--final", "old", "new")).toEqual(succeeded("removed, because old has none"));
  expect((await fetch(`http://127.0.0.1:${to.port}/plain/all`)).status).toBe(403);
  const keys = { user: "alice", secret: "alice-secret", region: "us-east-1" };
  expect((await to.call("GET", "/plain/all", { keys })).status).toBe(403);
});

if (IS_MINIO)
  test("import and verify say that they cannot see the objects that MinIO does not list", async () => {
    await send(from, "PUT", "/hidden");
    await send(from, "PUT", "/hidden/table/part-1", "rows");
    await send(from, "PUT", "/hidden/table");

    const unlisted = "objects that old serves but does not list";
    expect(await sherd("import", "--final", "old/hidden", "new")).toEqual(succeeded(`Not copied: ${unlisted}`));
    expect(await sherd("replicate", "verify", "old/hidden", "new/hidden")).toEqual(
      succeeded(`Not compared: ${unlisted}`),
    );
  });

test("a later pass with --since does not bring back what an earlier one copied and a client deleted", async () => {
  const clock = realClock();
  const placeAt = async ({ port }: Server): Promise<RemotePrefix> => {
    const credentials = { accessKey: KEYS.user, secretKey: KEYS.secret, sessionToken: "" };
    const client = new RemoteClient(
      { origin: `http://127.0.0.1:${port}`, region: "", credentials },
      { transport: fetchTransport(new TrustStore(clock, {}, [])), clock },
    );
    const given = { name: `${port}`, client, signal: new AbortController().signal, bucket: "late" };
    return { ...(await connect({ ...given, credentialsFrom: "" })), bucket: "late", prefix: "" };
  };
  for (const server of [from, to]) await send(server, "PUT", "/late");
  await send(from, "PUT", "/late/k", "1");
  const rules = { removes: true, sinceMs: 0, workers: 1, uploads: uploadSlots() };
  const sync = new BucketSync(await placeAt(from), await placeAt(to), rules);
  const tally = new ImportTally({ found: () => undefined, progressed: () => undefined });
  await sync.pass(tally);
  await send(to, "DELETE", "/late/k");
  await sync.pass(tally);
  expect(tally.counts).toMatchObject({ copied: 1, skipped: 1 });
});

test("--follow copies what is written while it runs, and --since does not bring back what clients deleted here", async () => {
  await send(from, "PUT", "/live");
  await send(from, "PUT", "/live/first", "1");
  const follower = await follow("old/live", "new");
  if (IS_MINIO) {
    await send(from, "PUT", "/live/by%20event%2B", "2");
    await waitFor("the new key", async () => (await to.call("HEAD", "/live/by%20event%2B")).status === 200);
  }
  follower.kill("SIGINT");
  expect(await follower.exited).toBe(0);

  await send(to, "DELETE", "/live/first");
  await send(from, "PUT", "/live/last", "3");
  const since = /last<\/Key>.*?<LastModified>([^<]*)/.exec((await send(from, "GET", "/live")).text)?.[1] ?? "";
  expect(await sherd("import", "--final", "--since", since, "old/live", "new")).toEqual(succeeded("1 skipped"));
  expect([(await to.call("HEAD", "/live/first")).status, (await to.call("HEAD", "/live/last")).status]).toEqual([
    404, 200,
  ]);
});

test("--follow stops when a client changes the target, but not for its own changes", async () => {
  // Unlike root's replicas, those of this user have events.
  const admin = new AdminClient(to);
  const sealed = { secretKey: "admins-secret", status: "enabled" };
  await admin.call("PUT", "add-user", { query: "accessKey=an-admin", sealed });
  await admin.call("PUT", "set-user-or-group-policy", {
    query: "isGroup=false&policyName=consoleAdmin&userOrGroup=an-admin",
  });
  await send(from, "PUT", "/switched");
  await send(from, "PUT", "/switched/copied", "1");
  await send(to, "PUT", "/unrelated");

  const follower = await follow("old/switched", "admin");
  await using _ = { [Symbol.asyncDispose]: async () => follower.kill() };
  await send(to, "PUT", "/unrelated/k", "2");
  await waitFor("the end of --follow", async () => {
    await send(to, "DELETE", "/switched/by-client");
    return follower.exitCode !== null;
  });

  const text = Buffer.concat(await Array.fromAsync(follower.stdout)).toString();
  expect({ code: follower.exitCode, text }).toEqual(failed('a client has changed "switched/by-client"'));
});

test("an import neither lifts a lock that was set on the target nor removes its version", async () => {
  await send(from, "PUT", "/own-locks", "", WITH_LOCK);
  const ids = new Map<string, string>();
  for (const key of ["held", "retained", "held-gone", "retained-gone", "imported-gone"]) {
    ids.set(key, idOf(await send(from, "PUT", `/own-locks/${key}`, key)));
  }
  await sherd("import", "old/own-locks", "new");

  await send(from, "PUT", "/own-locks/imported-gone?legal-hold=", hold("ON"));
  await send(from, "PUT", "/own-locks/imported-gone?retention=", retention("GOVERNANCE", 2098));
  await sherd("import", "old/own-locks", "new");
  await send(from, "PUT", "/own-locks/imported-gone?legal-hold=", hold("OFF"));

  for (const [key, id] of ids) {
    if (key.startsWith("held")) await send(to, "PUT", `/own-locks/${key}?legal-hold=`, hold("ON"));
    if (key.startsWith("retained"))
      await send(to, "PUT", `/own-locks/${key}?retention=`, retention("GOVERNANCE", 2099));
    if (key.endsWith("gone")) await send(from, "DELETE", `/own-locks/${key}?versionId=${id}`, "", BYPASS);
  }
  const ownLocks = () =>
    Promise.all(["held", "retained", "held-gone", "retained-gone"].map((key) => locksOf(`/own-locks/${key}`)));
  const expected = ["ON", "GOVERNANCE 2099", "ON", "GOVERNANCE 2099"];

  const since = await sherd("import", "--final", "--since", LONG_AGO, "old/own-locks", "new");
  expect(since).toEqual(succeeded("2 skipped, 3 only at new"));
  expect(await ownLocks()).toEqual(expected);
  expect(await locksOf("/own-locks/imported-gone")).toBe("GOVERNANCE 2098 ON");

  expect(await sherd("import", "--final", "old/own-locks", "new")).toEqual(failed("1 removed, 4 not moved"));
  expect(await ownLocks()).toEqual(expected);
});

test.each([
  ["old", FAR_AHEAD],
  ["recent", LONG_AGO],
])("--since adds locks to %s versions, keeps their tags, and names what still differs", async (age, since) => {
  const bucket = `/${age}-versions`;
  await send(from, "PUT", bucket, "", WITH_LOCK);
  for (const key of ["held", "longer", "weaker", "tags-here", "tags-there"]) {
    await send(from, "PUT", `${bucket}/${key}`, key, { "x-amz-tagging": "k=first" });
  }
  const byTag = LIFECYCLE.replace("<Prefix>tmp/</Prefix>", "<Tag><Key>k</Key><Value>first</Value></Tag>");
  await send(from, "PUT", `${bucket}?lifecycle=`, byTag);
  await sherd("import", `old${bucket}`, "new");

  await send(from, "PUT", `${bucket}/held?legal-hold=`, hold("ON"));
  await send(to, "PUT", `${bucket}/held?retention=`, retention("GOVERNANCE", 2097));
  await send(from, "PUT", `${bucket}/longer?retention=`, retention("COMPLIANCE", 2099));
  await send(to, "PUT", `${bucket}/longer?retention=`, retention("GOVERNANCE", 2097));
  await send(from, "PUT", `${bucket}/weaker?retention=`, retention("COMPLIANCE", 2097));
  await send(to, "PUT", `${bucket}/weaker?retention=`, retention("GOVERNANCE", 2099));
  await send(from, "PUT", `${bucket}/tags-here?legal-hold=`, hold("ON"));
  await send(to, "PUT", `${bucket}/tags-here?tagging=`, tagging("client"));
  await send(from, "PUT", `${bucket}/tags-there?tagging=`, tagging("last"));

  const { code, text } = await sherd("import", "--final", "--since", since, `old${bucket}`, "new");
  expect(code).toBe(1);
  const named = [...text.matchAll(/^not moved: ".*?\/(.*?)"/gm)].map(([, key]) => key);
  expect(named.sort()).toEqual(["tags-here", "tags-there", "weaker"]);
  expect(text).toContain('not moved: "lifecycle of bucket');
  expect((await to.call("GET", bucket, { query: "lifecycle=" })).status).toBe(404);
  await send(from, "DELETE", `${bucket}?lifecycle=`);

  const keys = ["held", "longer", "weaker", "tags-here"];
  const locks = await Promise.all(keys.map((key) => locksOf(`${bucket}/${key}`)));
  expect(locks).toEqual(["GOVERNANCE 2097 ON", "COMPLIANCE 2099", "GOVERNANCE 2099", "ON"]);
  const tags = await Promise.all(keys.map((key) => send(to, "GET", `${bucket}/${key}?tagging=`)));
  expect(tags.flatMap((answer) => texts(answer.text, "Value"))).toEqual(["first", "first", "first", "client"]);
});

test("--since names the versions that it skips or copies, and fails if the source protects a skipped one", async () => {
  await send(from, "PUT", "/named", "", WITH_LOCK);
  const free = idOf(await send(from, "PUT", "/named/free", "1"));
  const held = idOf(await send(from, "PUT", "/named/held", "2"));
  await sherd("import", "old/named", "new");
  await send(from, "PUT", "/named/held?legal-hold=", hold("ON"));
  await send(to, "DELETE", `/named/free?versionId=${free}`);
  await send(to, "DELETE", `/named/held?versionId=${held}`);

  const skipping = await sherd("import", "--final", "--since", FAR_AHEAD, "old/named", "new");
  expect(skipping).toEqual(failed(`not moved: "named/held" version ${held}`));
  expect(skipping.text).toContain(`note: "named/free" version ${free}: skipped`);

  const copying = await sherd("import", "--final", "--since", LONG_AGO, "old/named", "new");
  expect(copying).toEqual(succeeded(`note: "named/free" version ${free}: copied`));
});

test("--since brings back no user, key, attachment, bucket or setting, and names each", async () => {
  const [old, here] = [new AdminClient(from), new AdminClient(to)];
  const attach = (admin: AdminClient, user: string, policy: string) =>
    admin.call("PUT", "set-user-or-group-policy", { query: `isGroup=false&policyName=${policy}&userOrGroup=${user}` });
  for (const user of ["removed", "detached", "revoked", "same"]) {
    await old.call("PUT", "add-user", {
      query: `accessKey=${user}`,
      sealed: { secretKey: "a-secret", status: "enabled" },
    });
    await attach(old, user, "readwrite");
  }
  await old.call("PUT", "add-service-account", {
    sealed: { targetUser: "same", accessKey: "removed-key", secretKey: "a-secret" },
  });
  for (const bucket of ["/dropped", "/ruled", "/late-rules"]) await send(from, "PUT", bucket);
  for (const bucket of ["/ruled", "/late-rules"]) await send(from, "PUT", `${bucket}?lifecycle=`, LIFECYCLE);
  await send(from, "PUT", "/ruled?tagging=", tagging("bucket"));
  await sherd("import", "old", "new");

  await here.call("DELETE", "remove-user", { query: "accessKey=removed" });
  await here.call("DELETE", "delete-service-account", { query: "accessKey=removed-key" });
  await attach(here, "detached", "");
  await attach(old, "revoked", "");
  await send(to, "DELETE", "/dropped");
  await send(to, "DELETE", "/ruled?tagging=");
  await send(to, "PUT", "/ruled?lifecycle=", LIFECYCLE.replace("tmp/", "own/"));

  const { code, text } = await sherd("import", "--final", "--since", FAR_AHEAD, "old", "new");
  expect(code).toBe(1);
  // Names with a slash are the versions of other tests.
  expect([...text.matchAll(/^not moved: "([^"/]*)"/gm)].map(([, subject]) => subject).sort()).toEqual([
    "access key removed-key",
    "bucket dropped",
    "lifecycle of bucket ruled",
    "policies of user detached",
    "policies of user removed",
    "policies of user revoked",
    "tagging of bucket ruled",
    "user removed",
  ]);

  for (const user of ["removed", "removed-key", "detached"]) {
    const keys = { user, secret: "a-secret", region: "us-east-1" };
    expect((await to.call("GET", "/ruled", { keys })).status).toBe(403);
  }
  expect((await to.call("HEAD", "/dropped")).status).toBe(404);
  expect((await send(to, "GET", "/ruled?lifecycle=")).text).toContain("own/");
  expect((await send(to, "GET", "/late-rules?lifecycle=")).text).toContain("tmp/");
});

if (IS_MINIO)
  test("swapped operands are refused", async () => {
    expect(await sherd("import", "--final", "new", "old")).toEqual(failed("old is not a sherd server"));
  });

test("an import reaches the second site, and --final keeps what clients wrote there", async () => {
  const siteOf = ({ port }: Server) => ({
    url: `http://127.0.0.1:${port}`,
    accessKey: KEYS.user,
    secretKey: KEYS.secret,
  });
  const second = await startServer(WITH_ANY_KEY);
  await using _ = { [Symbol.asyncDispose]: () => second.stop() };
  for (const server of [from, to, second]) await makeVersionedBucket(siteOf(server), "twice");
  await replicateBucket(siteOf(to), siteOf(second), "twice");
  await replicateBucket(siteOf(second), siteOf(to), "twice");
  const keysAtSecond = async (): Promise<string[]> => {
    for (const server of [second, to])
      await waitFor("an empty replication queue", async () => {
        const { text } = await send(server, "GET", "/twice?replication-metrics=2");
        return text.includes('"queued":{"curr":{"count":0');
      });
    return texts((await send(second, "GET", "/twice?versions=")).text, "Key");
  };
  await send(from, "PUT", "/twice/kept", "1");
  const gone = idOf(await send(from, "PUT", "/twice/gone", "2"));
  await send(second, "PUT", "/twice/native", "3");
  await sherd("import", "old/twice", "new");
  expect(await keysAtSecond()).toEqual(["gone", "kept", "native"]);
  await send(from, "DELETE", `/twice/gone?versionId=${gone}`);
  expect(await sherd("import", "--final", "old/twice", "new")).toEqual(succeeded("1 removed, 1 only at new"));
  expect(await keysAtSecond()).toEqual(["kept", "native"]);
});

test("an empty source removes nothing, and wrong credentials are named without the secret", async () => {
  await send(from, "PUT", "/empty");
  expect(await sherd("import", "--final", "old/empty", "new/live")).toEqual(succeeded("nothing is removed"));
  await send(to, "HEAD", "/live/last");
  const denied = await sherd("import", "old", "wrong");
  expect(denied).toEqual({ code: 1, text: expect.stringContaining("check MC_HOST_wrong") });
  expect(denied.text).not.toContain("wrong-secret");
});

test("a hostile source reaches neither the target's admin API nor the terminal", async () => {
  const listing = (key: string, id: string): string =>
    `<ListVersionsResult><DeleteMarker><Key>${key}</Key><VersionId>${id}</VersionId>` +
    "<LastModified>2024-01-01T00:00:00Z</LastModified></DeleteMarker></ListVersionsResult>";
  const buckets = ["minio", "..", "lying"].map((name) => `<Bucket><Name>${name}</Name></Bucket>`).join("");
  const bodies = new Map([
    ["/", `<ListAllMyBucketsResult><Buckets>${buckets}</Buckets></ListAllMyBucketsResult>`],
    ["/minio", listing("admin/v3/remove-user", "null")],
    ["/lying", listing("key", "\u009b2J")],
  ]);
  using hostile = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ url }) {
      const body = bodies.get(new URL(url).pathname);
      return new Response(body ?? "", { status: body === undefined ? 404 : 200, headers: { server: "MinIO" } });
    },
  });

  const { code, text } = await sherd("import", hostile.url.origin, "new");
  expect(code).toBe(1);
  for (const line of ['not moved: "bucket minio"', 'not moved: "bucket .."', "version \\u009b2J"])
    expect(text).toContain(line);
  expect(text).not.toMatch(/[^\P{Cc}\n]/u);
});
