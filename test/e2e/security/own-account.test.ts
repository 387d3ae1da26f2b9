/** That it is the caller's own account skips neither the policy of its key nor a Deny. A link ends with its maker. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { ADMIN_OPERATIONS } from "#api/admin/operations.ts";
import { policyOf } from "#domain/iam/policy/grant-policy.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { type S3Server, startServer, texts } from "../../support/server.ts";

const SECRET = "secret-of-a-user";
const READING = policyOf([{ bucket: "bucket", folder: "", access: "read" }]);
let s3: S3Server;
let root: AdminClient;

async function newKey(accessKey: string, fields: object, by = root): Promise<AdminClient> {
  const { status } = await by.call("PUT", "add-service-account", {
    sealed: { accessKey, secretKey: SECRET, ...fields },
  });
  expect(status).toBe(200);
  return new AdminClient(s3, accessKey, SECRET);
}

async function newUser(name: string, ...more: object[]): Promise<AdminClient> {
  const Resource = ["arn:aws:s3:::bucket*", "arn:aws:s3:::hidden-bucket"];
  const plain = { Version: "2012-10-17", Statement: [{ Effect: "Allow", Action: "s3:*", Resource }, ...more] };
  await root.call("PUT", "add-canned-policy", { query: `name=${name}`, plain });
  await root.call("PUT", "add-user", { query: `accessKey=${name}`, sealed: { secretKey: SECRET, policy: name } });
  return new AdminClient(s3, name, SECRET);
}

beforeAll(async () => {
  s3 = await startServer();
  root = new AdminClient(s3);
  await s3.call("PUT", "/bucket");
  await s3.call("PUT", "/bucket/file", { body: "content" });
});
afterAll(() => s3.stop());

/** Calls every operation that checks its rights itself, about the sibling. Returns those whose response matches. */
async function telling(caller: AdminClient, owner: string, sibling: string, told: RegExp): Promise<string[]> {
  const found = new Set<string>();
  for (const { method, path, action } of ADMIN_OPERATIONS) {
    if (action !== null || method === "PUT") continue;

    for (const query of ["listType=all", `listType=all&accessKey=${sibling}&user=${owner}&users=${owner}`]) {
      const { status, json } = await caller.call(method, path.join("/").replace("*", "builtin"), { query });
      const isTold = told.test(JSON.stringify(json)) || (method === "DELETE" && status < 300);
      if (isTold) found.add(path.join("/"));
    }
  }
  return [...found].sort();
}

test("a key with a policy of its own sees only itself, and nothing of its owner's policies [slow]", async () => {
  await newUser("anna");
  for (const owner of ["anna", root.keys.user]) {
    const sibling = `hidden-${owner.slice(0, 4)}`;
    await newKey(sibling, { targetUser: owner, description: "hidden-path" });
    const key = await newKey(`app-${owner.slice(0, 4)}`, { targetUser: owner, policy: READING });

    expect(await telling(key, owner, sibling, /hidden-/)).toEqual([]);
    expect((await key.call("GET", "list-service-accounts")).json.accounts).toMatchObject([
      { accessKey: key.keys.user },
    ]);
  }
});

test("a user sees its own keys, unless a policy denies that [slow]", async () => {
  const denial = { Effect: "Deny", Action: ["admin:ListServiceAccounts", "admin:RemoveServiceAccount"] };
  const told = async (user: AdminClient): Promise<string[]> => {
    const name = user.keys.user;
    await newKey(`hidden-key-${name}`, { targetUser: name, description: "hidden-key" });
    return await telling(user, name, `hidden-key-${name}`, /hidden-key/);
  };

  expect(await told(await newUser("berta"))).toContain("list-service-accounts");
  expect(await told(await newUser("carla", denial))).toEqual([]);
});

const ENDS: Readonly<Record<string, object | null>> = {
  removed: null,
  disabled: { newStatus: "off" },
  rekeyed: { newSecretKey: "another-secret" },
  narrowed: { newPolicy: policyOf([{ bucket: "bucket", folder: "other/", access: "read" }]) },
};

test.each(Object.entries(ENDS))("both kinds of link end when the key that made them is %s", async (name, change) => {
  const maker = await newKey(name, {});
  const expiration = new Date(Date.now() + 3_600_000).toISOString();
  const plain = { bucket: "bucket", key: "file", expiration };
  const short = (await maker.call("POST", "sherd/links", { plain })).json;
  const long = await newKey(`of-${name}`, { name: "link-abcdefgh", expiration, policy: READING }, maker);
  const statuses = async (): Promise<number[]> => [
    (await s3.call("GET", short.path, { anonymous: true })).status,
    (await long.s3("GET", "/bucket/file")).status,
  ];

  const query = `accessKey=${name}`;
  await root.call("POST", "update-service-account", { query, sealed: { newDescription: "harmless" } });
  expect(await statuses()).toEqual([200, 200]);

  if (change === null) await root.call("DELETE", "delete-service-account", { query });
  else await root.call("POST", "update-service-account", { query, sealed: change });
  expect(await statuses()).toEqual([403, 403]);

  const listed = JSON.stringify((await root.call("GET", "list-service-accounts")).json);
  expect(listed.includes(short.accessKey)).toBe(name === "disabled");
});

async function sessionOf(user: AdminClient, type: string): Promise<AdminClient> {
  const body = `Action=AssumeRole&Version=2011-06-15&TokenRevokeType=${type}`;
  const headers = { "content-type": "application/x-www-form-urlencoded" };
  const { text } = await s3.call("POST", "/", { keys: { ...user.keys, service: "sts" }, headers, body });
  const [key, secret, token] = ["AccessKeyId", "SecretAccessKey", "SessionToken"].map((tag) => texts(text, tag)[0]);
  return new AdminClient(s3, key, secret, token);
}

test.each([
  ["root", "fullRevoke=true", [403, 403]],
  ["root", "tokenRevokeType=first", [403, 200]],
  ["second", "tokenRevokeType=first", [403, 200]],
  ["first", "fullRevoke=true", [403, 403]],
  ["first", "tokenRevokeType=first", [200, 200]],
] as const)(
  "links end with a revoked session, but not with a sign-out: %s sends %s [slow]",
  async (by, query, statuses) => {
    const user = await newUser(`${by}-${query.slice(0, 4)}`);
    const callers = { root, first: await sessionOf(user, "first"), second: await sessionOf(user, "second") };
    const plain = { bucket: "bucket", key: "file", expiration: new Date(Date.now() + 3_600_000).toISOString() };
    const paths: string[] = [];
    for (const maker of [callers.first, callers.second, user]) {
      paths.push((await maker.call("POST", "sherd/links", { plain })).json.path);
    }

    const revoked = await callers[by].call("POST", "revoke-tokens/builtin", {
      query: `${query}&user=${user.keys.user}`,
    });
    expect(revoked.status).toBe(204);
    const visits = await Promise.all(paths.map((path) => s3.call("GET", path, { anonymous: true })));
    expect(visits.map(({ status }) => status)).toEqual([...statuses, 200]);
  },
);

test("a user does not learn the name of a bucket from its being public", async () => {
  const user = await newUser("dora");
  const shownWith = async (Principal: unknown): Promise<string[]> => {
    const Statement = [{ Effect: "Allow", Principal, Action: "s3:ListBucket", Resource: "arn:aws:s3:::theirs" }];
    await s3.call("PUT", "/theirs", { query: "policy", body: JSON.stringify({ Version: "2012-10-17", Statement }) });
    return texts((await user.s3("GET", "/")).text, "Name");
  };

  await s3.call("PUT", "/theirs");
  expect(await shownWith("*")).toEqual(["bucket"]);
  expect(await shownWith({ AWS: ["dora"] })).toEqual(["bucket", "theirs"]);
});

test.each(["s3:PutBucketPolicy", "s3:DeleteBucket"])("a user who is denied %s cannot turn on ACLs", async (Action) => {
  const user = await newUser(Action.slice(3), { Effect: "Deny", Action, Resource: "arn:aws:s3:::bucket" });
  expect((await user.s3("DELETE", "/bucket", { query: "ownershipControls" })).status).toBe(403);
});

test("a user who is denied s3:PutBucketPolicy cannot make a bucket with ACLs", async () => {
  const user = await newUser("erika", { Effect: "Deny", Action: "s3:PutBucketPolicy", Resource: "arn:aws:s3:::*" });
  const create = (ownership: string) =>
    user.s3("PUT", "/bucket-new", { headers: { "x-amz-object-ownership": ownership } });
  expect((await create("ObjectWriter")).status).toBe(403);
  expect((await create("BucketOwnerEnforced")).status).toBe(200);
});

test("a link is not to the whole bucket because its key was misnamed", async () => {
  const plain = { bucket: "bucket", object: "file", expiration: new Date(Date.now() + 3_600_000).toISOString() };
  expect((await root.call("POST", "sherd/links", { plain })).status).toBe(400);
});
