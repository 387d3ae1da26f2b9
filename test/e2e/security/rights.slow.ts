/**
 * No caller can grant, take or create more permissions than it has. Each test is an attack that must fail, next to what
 * must keep working.
 */

import { afterAll, beforeAll, expect, test } from "bun:test";
import { createServer } from "node:net";
import { zipped } from "#api/admin/zip-archive.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { enableVersioning, KEYS, type S3Server, startServer } from "../../support/server.ts";
import { tarOf } from "../../support/tar-writer.ts";

let s3: S3Server;
let root: AdminClient;
let admin: AdminClient;
beforeAll(async () => {
  s3 = await startServer();
  root = new AdminClient(s3);
  for (const bucket of ["mine", "secret"]) {
    await s3.call("PUT", `/${bucket}`);
    await s3.call("PUT", `/${bucket}/k`, { body: `content of ${bucket}` });
  }
  admin = await user("admin", "consoleAdmin");
});
afterAll(() => s3.stop());

const MINE = ["arn:aws:s3:::mine", "arn:aws:s3:::mine/*"];
const allow = (Action: readonly string[], Resource?: readonly string[]): object => ({
  Effect: "Allow",
  Action,
  Resource,
});
const document = (...Statement: object[]): object => ({ Version: "2012-10-17", Statement });
async function user(name: string, ...policies: (string | object)[]): Promise<AdminClient> {
  const names: string[] = [];
  for (const [i, policy] of policies.entries()) {
    if (typeof policy === "string") names.push(policy);
    else {
      names.push(`${name}-${i}`);
      const made = await root.call("PUT", "add-canned-policy", { query: `name=${name}-${i}`, plain: document(policy) });
      expect(made.status).toBe(200);
    }
  }
  const secretKey = `${name}-secret`;
  expect((await root.call("PUT", "add-user", { query: `accessKey=${name}`, sealed: { secretKey } })).status).toBe(200);
  if (names.length > 0)
    expect(
      (await root.call("POST", "idp/builtin/policy/attach", { sealed: { policies: names, user: name } })).status,
    ).toBe(200);
  return new AdminClient(s3, name, secretKey);
}
const attach = (by: AdminClient, name: string, ...policies: string[]) =>
  by.call("POST", "idp/builtin/policy/attach", { sealed: { policies, user: name } });

test("a caller who may create users cannot create an administrator, or promote an existing user", async () => {
  const maker = await user("maker", allow(["admin:CreateUser"]));
  const add = (by: AdminClient, name: string, more: object = {}) =>
    by.call("PUT", "add-user", { query: `accessKey=${name}`, sealed: { secretKey: "chosen-secret", ...more } });
  expect((await add(maker, "made", { policy: "consoleAdmin" })).status).toBe(403);
  expect((await new AdminClient(s3, "made", "chosen-secret").call("GET", "list-users")).status).toBe(403);
  expect((await add(maker, "admin")).status).toBe(403);
  expect((await add(maker, "admin", { status: "disabled" })).status).toBe(403);
  expect((await admin.call("GET", "list-users")).status).toBe(200);
  expect((await add(maker, "plain")).status).toBe(200);
  expect((await add(admin, "reader", { policy: "readonly" })).status).toBe(200);
  expect((await new AdminClient(s3, "reader", "chosen-secret").s3("GET", "/mine/k")).status).toBe(200);
});

test("a caller with all permissions on a bucket cannot administer the server", async () => {
  const owner = await user("owner", allow(["*"], MINE));
  expect((await owner.s3("GET", "/mine/k")).status).toBe(200);
  expect((await owner.call("GET", "list-users")).status).toBe(403);
  const query = "policyName=consoleAdmin&userOrGroup=owner&isGroup=false";
  expect((await owner.call("PUT", "set-user-or-group-policy", { query })).status).toBe(403);
});

test("a restricted key makes no key that may do more than itself", async () => {
  const parent = await user("parent", "readwrite");
  const policy = document(allow(["admin:CreateServiceAccount"]), allow(["s3:*"], MINE));
  const sealed = { accessKey: "RESTRICTED", secretKey: "restricted-secret", policy };
  expect((await parent.call("PUT", "add-service-account", { sealed })).status).toBe(200);
  const restricted = new AdminClient(s3, "RESTRICTED", "restricted-secret");
  const made = await restricted.call("PUT", "add-service-account", { sealed: {} });
  const { accessKey, secretKey } = made.json.credentials;
  const child = new AdminClient(s3, accessKey, secretKey);
  expect((await child.s3("GET", "/mine/k")).status).toBe(200);
  expect((await child.s3("GET", "/secret/k")).status).toBe(403);
  const wider = { sealed: { policy: document(allow(["s3:*"], ["arn:aws:s3:::*"])) } };
  expect((await restricted.call("PUT", "add-service-account", wider)).status).toBe(403);
  expect((await restricted.call("DELETE", "delete-service-account", { query: `accessKey=${accessKey}` })).status).toBe(
    404,
  );
});

test("nobody obtains a key of root or of a more privileged user by creating, changing or importing one", async () => {
  const rights = ["CreateServiceAccount", "UpdateServiceAccount", "RemoveServiceAccount", "ImportIAM", "ExportIAM"];
  const helper = await user("helper", allow(rights.map((name) => `admin:${name}`)));
  await root.call("PUT", "add-service-account", { sealed: { accessKey: "OFROOT", secretKey: "of-root-secret" } });
  for (const targetUser of [KEYS.user, "admin"])
    expect((await helper.call("PUT", "add-service-account", { sealed: { targetUser } })).status).toBe(403);
  const query = "accessKey=OFROOT";
  const newSecretKey = "stolen-secret";
  for (const by of [helper, admin])
    expect((await by.call("POST", "update-service-account", { query, sealed: { newSecretKey } })).status).toBe(403);
  expect((await helper.call("DELETE", "delete-service-account", { query })).status).toBe(403);
  expect((await new AdminClient(s3, "OFROOT", "of-root-secret").call("GET", "list-users")).status).toBe(200);
  const account = (more: object): string =>
    JSON.stringify({ IMPORTED: { accessKey: "IMPORTED", secretKey: "imported-secret", ...more } });
  for (const [file, content] of [
    ["svcaccts.json", account({ parent: KEYS.user })],
    ["svcaccts.json", account({ parent: "admin" })],
    ["svcaccts.json", account({ parent: "openid:nobody", claims: { policy: "consoleAdmin" } })],
    ["users.json", JSON.stringify({ admin: { secretKey: newSecretKey } })],
    ["policies.json", JSON.stringify({ "helper-0": document(allow(["admin:*"])) })],
    ["user_mappings.json", JSON.stringify({ helper: { policy: "consoleAdmin" } })],
  ] as const) {
    const body = zipped(new Map([[`iam-assets/${file}`, content]]));
    expect((await helper.call("PUT", "import-iam", { body })).status).toBe(403);
    expect((await helper.call("PUT", "import-iam-v2", { body })).status).toBe(403);
  }
  expect((await new AdminClient(s3, "IMPORTED", "imported-secret").s3("GET", "/secret/k")).status).toBe(403);
  expect((await helper.call("GET", "list-users")).status).toBe(403);
  expect((await helper.call("GET", "export-iam")).status).toBe(403); // all secret keys are in it
  expect((await admin.call("GET", "export-iam")).status).toBe(200);
});

test("policies and groups allow no privilege escalation, and a caller can grant what it has", async () => {
  const rights = [
    "CreatePolicy",
    "DeletePolicy",
    "AttachUserOrGroupPolicy",
    "AddUserToGroup",
    "EnableGroup",
    "EnableUser",
  ];
  const lead = await user("lead", allow(rights.map((name) => `admin:${name}`)), allow(["s3:*"], MINE), {
    Effect: "Deny",
    Action: ["s3:DeleteBucket"],
    Resource: ["arn:aws:s3:::mine"],
  });
  await user("member");
  const put = (name: string, statement: object) =>
    lead.call("PUT", "add-canned-policy", { query: `name=${name}`, plain: document(statement) });
  for (const statement of [
    allow(["admin:*"]),
    allow(["*"], ["*"]),
    allow(["s3:GetObject"], ["arn:aws:s3:::m*"]),
    allow(["s3:*"], MINE),
  ])
    expect((await put("lead-0", statement)).status).toBe(403);
  expect((await put("readers", allow(["s3:GetObject"], ["arn:aws:s3:::mine/*"]))).status).toBe(200);
  expect((await attach(lead, "member", "readers")).status).toBe(200);
  expect((await attach(lead, "lead", "consoleAdmin")).status).toBe(403);
  const deny = { sealed: { policies: ["lead-2"], user: "lead" } };
  expect((await lead.call("POST", "idp/builtin/policy/detach", deny)).status).toBe(403);
  await root.call("PUT", "update-group-members", { plain: { group: "admins", members: ["admin"] } });
  await root.call("PUT", "set-user-or-group-policy", {
    query: "policyName=consoleAdmin&userOrGroup=admins&isGroup=true",
  });
  const join = { plain: { group: "admins", members: ["lead"] } };
  expect((await lead.call("PUT", "update-group-members", join)).status).toBe(403);
  expect((await lead.call("PUT", "set-group-status", { query: "group=admins&status=disabled" })).status).toBe(403);
  expect((await lead.call("PUT", "set-user-status", { query: "accessKey=admin&status=disabled" })).status).toBe(403);
  expect((await admin.call("PUT", "update-group-members", join)).status).toBe(200);
  expect((await lead.call("GET", "list-users")).status).toBe(200);
});

test("importing bucket settings or the configuration grants no permissions", async () => {
  const importer = await user("importer", allow(["admin:ImportBucketMetadata", "admin:ConfigUpdate"]));
  const open = JSON.stringify(document({ ...allow(["s3:GetObject"], ["arn:aws:s3:::secret/*"]), Principal: "*" }));
  const body = zipped(new Map([["secret/policy.json", open]]));
  expect((await importer.call("PUT", "import-bucket-metadata", { body })).status).toBe(403);
  expect((await s3.call("GET", "/secret/k", { anonymous: true })).status).toBe(403);
  const sealed = 'identity_openid config_url="http://127.0.0.1:1/" role_policy="consoleAdmin"';
  expect((await importer.call("PUT", "set-config-kv", { sealed })).status).toBe(403);
  expect((await importer.call("PUT", "idp-config/openid/_", { sealed: 'client_id="x"' })).status).toBe(403);
});

test("a disabled user is denied with all its keys, even where a bucket policy names it", async () => {
  const named = await user("named");
  const policy = document({
    ...allow(["s3:GetObject"], MINE.slice(1)),
    Principal: { AWS: ["arn:aws:iam:::user/named"] },
  });
  expect((await s3.call("PUT", "/mine", { query: "policy", body: JSON.stringify(policy) })).status).toBe(204);
  const maker = await user("maker-of-named", allow(["admin:CreateUser", "admin:CreateServiceAccount"]));
  const stolen = { query: "accessKey=named", sealed: { secretKey: "chosen-secret" } };
  expect((await maker.call("PUT", "add-user", stolen)).status).toBe(403); // the bucket's policy gives it something, too
  expect((await maker.call("PUT", "add-service-account", { sealed: { targetUser: "named" } })).status).toBe(403);
  const sealed = { accessKey: "OFNAMED", secretKey: "of-named-secret" };
  await attach(root, "named", "writeonly");
  expect((await named.call("PUT", "add-service-account", { sealed })).status).toBe(200);
  const key = new AdminClient(s3, "OFNAMED", "of-named-secret");
  const read = async (): Promise<number[]> => [
    (await named.s3("GET", "/mine/k")).status,
    (await key.s3("GET", "/mine/k")).status,
  ];
  expect(await read()).toEqual([200, 200]);
  await root.call("PUT", "set-user-status", { query: "accessKey=named&status=disabled" });
  expect(await read()).toEqual([403, 403]);
  await root.call("PUT", "set-user-status", { query: "accessKey=named&status=enabled" });
  await root.call("PUT", "update-group-members", { plain: { group: "left", members: ["named"] } });
  await root.call("PUT", "set-group-status", { query: "group=left&status=disabled" });
  expect(await read()).toEqual([403, 403]);
  await root.call("DELETE", "remove-user", { query: "accessKey=named" });
  expect(await read()).toEqual([403, 403]);
});

test("conditions see the copy source and the version that are read, however they are written", async () => {
  await enableVersioning(s3, "secret");
  const version = (await s3.call("PUT", "/secret/v", { body: "old" })).headers.get("x-amz-version-id") as string;
  const deny = (Condition: object, Action: string): object => ({
    Effect: "Deny",
    Action: [Action],
    Resource: ["*"],
    Condition,
  });
  const copier = await user(
    "copier",
    "readwrite",
    deny({ StringLike: { "s3:x-amz-copy-source": "secret/k*" } }, "s3:PutObject"),
    deny({ StringEquals: { "s3:VersionId": version } }, "s3:DeleteObjectVersion"),
  );
  const copy = (source: string) => copier.s3("PUT", "/mine/copy", { headers: { "x-amz-copy-source": source } });
  for (const source of [
    "secret/k",
    "/secret/k",
    "//secret/k",
    "secret//k",
    "/%73ecret/k",
    "secret%2Fk",
    "%2Fsecret%2Fk",
    "secret/k?versionId=null",
  ])
    expect([source, (await copy(source)).status]).toEqual([source, 403]);
  expect((await copy("/mine/%6B")).status).toBe(200);
  const body = `<Delete><Object><Key>v</Key><VersionId>${version}</VersionId></Object></Delete>`;
  const md5 = new Bun.CryptoHasher("md5").update(body).digest("base64");
  await copier.s3("POST", "/secret", { query: "delete", body, headers: { "content-md5": md5 } });
  expect((await s3.call("GET", "/secret/v", { query: `versionId=${version}` })).text).toBe("old");
});

test("conditions see the tags and the retention that are set, not headers without effect", async () => {
  await s3.call("PUT", "/locked", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
  await s3.call("PUT", "/locked/k", { body: "x", headers: { "x-amz-tagging": "team=b" } });
  const days = { NumericLessThanEquals: { "s3:object-lock-remaining-retention-days": "10" } };
  const everywhere = ["arn:aws:s3:::*"];
  const careful = await user(
    "careful",
    allow(["s3:GetObject", "s3:GetObjectRetention"], everywhere),
    {
      ...allow(["s3:PutObject", "s3:PutObjectTagging"], everywhere),
      Condition: { StringEquals: { "s3:RequestObjectTag/team": "a" } },
    },
    { ...allow(["s3:PutObjectRetention"], everywhere), Condition: days },
  );
  const copy = (headers: Record<string, string>) =>
    careful.s3("PUT", "/mine/tagged", {
      headers: { "x-amz-copy-source": "/locked/k", "x-amz-tagging": "team=a", ...headers },
    });
  expect((await copy({})).status).toBe(403);
  expect((await copy({ "x-amz-tagging-directive": "REPLACE" })).status).toBe(200);
  const archive = await careful.s3("PUT", "/mine/b.tar", {
    headers: { "x-amz-meta-snowball-auto-extract": "true", "x-amz-tagging": "team=a" },
    body: tarOf([{ name: "untagged", content: "x" }]),
  });
  expect(archive.status).toBe(403);
  const dateIn = (inDays: number): string => new Date(Date.now() + inDays * 86_400_000).toISOString();
  const retain = (inDays: number): ReturnType<AdminClient["s3"]> => {
    const body = `<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>${dateIn(inDays)}</RetainUntilDate></Retention>`;
    const digest = new Bun.CryptoHasher("md5").update(body).digest("base64");
    const headers = { "content-md5": digest, "x-amz-object-lock-retain-until-date": dateIn(1) };
    return careful.s3("PUT", "/locked/k", { query: "retention", body, headers });
  };
  expect((await retain(1000)).status).toBe(403);
  expect((await retain(2)).status).toBe(200);
});

test("a member of an archive that is dated in the future is replaced and deleted as any other", async () => {
  const body = tarOf([{ name: "later", content: "from the archive", modTimeS: Date.UTC(2100, 0) / 1000 }]);
  const headers = { "x-amz-meta-snowball-auto-extract": "true" };
  expect((await s3.call("PUT", "/mine/a.tar", { headers, body })).status).toBe(200);
  expect((await s3.call("GET", "/mine/later")).text).toBe("from the archive");
  await s3.call("PUT", "/mine/later", { body: "newer" });
  expect((await s3.call("GET", "/mine/later")).text).toBe("newer");
  await s3.call("DELETE", "/mine/later");
  expect((await s3.call("GET", "/mine/later")).status).toBe(404);
});

test("a remote target reveals nothing about what listens behind the server", async () => {
  await enableVersioning(s3, "mine");
  const answers = ["HTTP/1.1 404 Not Found", "HTTP/1.1 200 OK", "HTTP/1.1 401 Unauthorized", "SSH-2.0-OpenSSH"];
  let first = "";
  const listener = createServer((socket) => {
    socket.on("error", () => socket.destroy());
    socket.once("data", () => socket.end(`${first}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n`));
  });
  await new Promise<void>((done) => listener.listen(0, "127.0.0.1", done));
  const endpoint = `127.0.0.1:${(listener.address() as { port: number }).port}`;
  const target = {
    type: "replication",
    endpoint,
    targetbucket: "there",
    credentials: { accessKey: "abc", secretKey: "abcdefgh" },
  };
  const ask = async (): Promise<unknown[]> => {
    const { status, json } = await root.call("PUT", "set-remote-target", { query: "bucket=mine", sealed: target });
    return [status, json.Code, json.Message];
  };
  const seen: unknown[][] = [];
  for (first of answers) seen.push(await ask());
  await new Promise((done) => listener.close(done));
  seen.push(await ask());
  for (const answer of seen) expect(answer).toEqual(seen[0] as unknown[]);
  expect(seen[0]?.slice(0, 2)).toEqual([400, "XMinioAdminReplicationRemoteConnectionError"]);
});

test("nobody can act as another user to whom a condition on the caller grants more", async () => {
  for (const bucket of ["alices", "bobs", "staffs"]) {
    await s3.call("PUT", `/${bucket}`);
    await s3.call("PUT", `/${bucket}/k`, { body: `content of ${bucket}` });
  }
  const forName = (operator: string, key: string, name: string): object => ({
    Condition: { [operator]: { [key]: [name] } },
  });
  const shared = { ...allow(["s3:*"], ["arn:aws:s3:::alices/*"]), ...forName("StringEquals", "aws:username", "alice") };
  const bucketPolicy = async (bucket: string, condition: object): Promise<void> => {
    const statement = { ...allow(["s3:GetObject"], [`arn:aws:s3:::${bucket}/*`]), Principal: "*", ...condition };
    const body = JSON.stringify(document(statement));
    expect((await s3.call("PUT", `/${bucket}`, { query: "policy", body })).status).toBe(204);
  };
  await bucketPolicy("bobs", forName("StringEquals", "aws:username", "bob"));
  await bucketPolicy("staffs", forName("ForAnyValue:StringEquals", "aws:groups", "staff"));
  const alice = await user("alice", shared);
  const bob = await user("bob");
  const rights = ["CreateUser", "CreateServiceAccount", "AddUserToGroup"].map((name) => `admin:${name}`);
  const mallory = await user("mallory", shared, allow(rights));
  expect((await alice.s3("GET", "/alices/k")).status).toBe(200);
  expect((await bob.s3("GET", "/bobs/k")).status).toBe(200);
  const sealed = { targetUser: "alice", accessKey: "STOLEN", secretKey: "stolen-secret" };
  expect((await mallory.call("PUT", "add-service-account", { sealed })).status).toBe(403);
  const secretKey = "stolen-secret";
  expect((await mallory.call("PUT", "add-user", { query: "accessKey=bob", sealed: { secretKey } })).status).toBe(403);
  const join = { plain: { group: "staff", members: ["mallory"], isRemove: false } };
  expect((await mallory.call("PUT", "update-group-members", join)).status).toBe(403);
  expect((await root.call("PUT", "update-group-members", join)).status).toBe(200);
  expect((await mallory.s3("GET", "/staffs/k")).status).toBe(200);
});
