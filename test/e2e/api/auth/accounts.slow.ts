/** Users under the rules of access: one account, unless the server's option makes accounts of them. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { canonicalIdOf } from "#domain/iam/principal.ts";
import { AdminClient } from "../../../support/admin-client.ts";
import { type Answer, type S3Server, startServer, texts } from "../../../support/server.ts";

const READ_WRITE = "readwrite";
async function userOf(s3: S3Server, name: string, policy = READ_WRITE): Promise<AdminClient> {
  const root = new AdminClient(s3);
  const secret = `${name}-secret`;
  await root.call("PUT", "add-user", { query: `accessKey=${name}`, sealed: { secretKey: secret, status: "enabled" } });
  await root.call("POST", "idp/builtin/policy/attach", { sealed: { policies: [policy], user: name } });
  return new AdminClient(s3, name, secret);
}
const policyOf = (effect: string, action: string, resource: string, principal: unknown = "*"): string =>
  JSON.stringify({
    Version: "2012-10-17",
    Statement: [{ Effect: effect, Principal: principal, Action: action, Resource: `arn:aws:s3:::${resource}` }],
  });

describe("ACLs are off: all users are one account", () => {
  let s3: S3Server;
  let alice: AdminClient;
  let bob: AdminClient;
  beforeAll(async () => {
    s3 = await startServer();
    alice = await userOf(s3, "alice");
    bob = await userOf(s3, "bob");
    await alice.s3("PUT", "/shared");
    await alice.s3("PUT", "/shared/k", { body: "content" });
  });
  afterAll(() => s3.stop());

  test("the creator of a bucket has no special rights, and identity policies count", async () => {
    expect((await bob.s3("GET", "/shared/k")).text).toBe("content");
    expect(texts((await bob.s3("GET", "/")).text, "Name")).toEqual(["shared"]);
    expect((await bob.s3("PUT", "/shared")).code).toBe("BucketAlreadyOwnedByYou");
  });

  test("a bucket's Deny binds users whom their own policies allow, by name too, but not root", async () => {
    const deny = policyOf("Deny", "s3:GetObject", "shared/*", { AWS: "arn:aws:iam:::user/bob" });
    expect((await s3.call("PUT", "/shared", { query: "policy", body: deny })).status).toBe(204);
    expect((await bob.s3("GET", "/shared/k")).code).toBe("AccessDenied");
    expect((await alice.s3("GET", "/shared/k")).status).toBe(200);
    expect((await s3.call("GET", "/shared/k")).status).toBe(200);
    await s3.call("DELETE", "/shared", { query: "policy" });
  });

  test("a bucket's Allow suffices for a user without policies", async () => {
    const root = new AdminClient(s3);
    const sealed = { secretKey: "carol-secret", status: "enabled" };
    await root.call("PUT", "add-user", { query: "accessKey=carol", sealed });
    const carol = new AdminClient(s3, "carol", "carol-secret");
    expect((await carol.s3("GET", "/shared/k")).code).toBe("AccessDenied");
    await s3.call("PUT", "/shared", { query: "policy", body: policyOf("Allow", "s3:GetObject", "shared/*") });
    expect((await carol.s3("GET", "/shared/k")).text).toBe("content");
    expect((await carol.s3("PUT", "/shared/k", { body: "x" })).code).toBe("AccessDenied");
    await s3.call("DELETE", "/shared", { query: "policy" });
  });
});

describe("a bucket turns its ACLs on: all users stay one account", () => {
  let s3: S3Server;
  let alice: AdminClient;
  let bob: AdminClient;
  const own = (who: AdminClient, rule: string): Promise<Answer> =>
    who.s3("PUT", "/shared", {
      query: "ownershipControls",
      body: `<OwnershipControls><Rule><ObjectOwnership>${rule}</ObjectOwnership></Rule></OwnershipControls>`,
    });
  beforeAll(async () => {
    s3 = await startServer();
    alice = await userOf(s3, "alice", "consoleAdmin");
    bob = await userOf(s3, "bob");
    await alice.s3("PUT", "/shared");
    await alice.s3("PUT", "/shared/before", { body: "content" });
  });
  afterAll(() => s3.stop());

  test.each(["BucketOwnerPreferred", "ObjectWriter", "BucketOwnerEnforced"])("%s", async (rule) => {
    expect((await own(alice, rule)).status).toBe(200);
    for (const who of [alice, bob]) {
      expect((await who.s3("GET", "/shared/before")).text).toBe("content");
      expect((await who.s3("PUT", "/shared/k", { body: who.keys.user })).status).toBe(200);
      for (const reader of [alice, bob]) expect((await reader.s3("GET", "/shared/k")).text).toBe(who.keys.user);
      expect((await who.s3("PUT", "/shared/copy", { headers: { "x-amz-copy-source": "shared/k" } })).status).toBe(200);
      expect(texts((await who.s3("GET", "/")).text, "Name")).toEqual(["shared"]);
    }
    const listed = await bob.s3("GET", "/shared", { query: "list-type=2&fetch-owner=true" });
    const lists = [
      await alice.s3("GET", "/shared", { query: "acl" }),
      await alice.s3("GET", "/shared/k", { query: "acl" }),
    ];
    const owner = texts((await bob.s3("GET", "/")).text, "ID")[0] as string;
    expect(new Set([listed, ...lists].flatMap(({ text }) => texts(text, "ID")))).toEqual(new Set([owner]));
    const headers = { "x-amz-expected-bucket-owner": owner };
    expect((await bob.s3("GET", "/shared/k", { headers })).status).toBe(200);
    expect((await bob.s3("DELETE", "/shared/k")).status).toBe(204);
  });

  test("an ACL can open an object to everybody, if a user who may set ACLs sets it", async () => {
    await own(alice, "BucketOwnerPreferred");
    const root = new AdminClient(s3);
    await root.call("PUT", "add-user", {
      query: "accessKey=dora",
      sealed: { secretKey: "dora-secret", status: "enabled" },
    });
    const dora = new AdminClient(s3, "dora", "dora-secret");
    await alice.s3("PUT", "/shared/closed", { body: "closed" });
    const headers = { "x-amz-acl": "public-read" };
    expect((await alice.s3("PUT", "/shared/open", { body: "open", headers })).status).toBe(200);
    expect((await dora.s3("GET", "/shared/open")).text).toBe("open");
    expect((await s3.call("GET", "/shared/open", { anonymous: true })).text).toBe("open");
    expect((await dora.s3("GET", "/shared/closed")).code).toBe("AccessDenied");
    expect((await dora.s3("GET", "/shared/closed", { query: "acl" })).code).toBe("AccessDenied");
    const write = policyOf("Allow", "s3:PutObject", "shared/*", { AWS: "arn:aws:iam:::user/dora" });
    await alice.s3("PUT", "/shared", { query: "policy", body: write });
    expect((await dora.s3("PUT", "/shared/hers", { body: "x" })).status).toBe(200);
    expect((await dora.s3("PUT", "/shared/hers", { body: "x", headers })).code).toBe("AccessDenied");
    expect((await bob.s3("GET", "/shared/hers")).text).toBe("x");
    await alice.s3("DELETE", "/shared", { query: "policy" });
  });

  test("an ACL cannot name a user, because users are not accounts", async () => {
    const headers = { "x-amz-grant-read": `id="${canonicalIdOf("bob")}"` };
    expect((await alice.s3("PUT", "/shared/open", { query: "acl", headers })).code).toBe("InvalidArgument");
  });
});

describe("the server's option makes each user an account", () => {
  let s3: S3Server;
  let alice: AdminClient;
  let bob: AdminClient;
  const put = (who: AdminClient, path: string, acl?: string): Promise<Answer> =>
    who.s3("PUT", path, { body: "content", ...(acl === undefined ? {} : { headers: { "x-amz-acl": acl } }) });
  beforeAll(async () => {
    s3 = await startServer({ SHERD_OBJECT_OWNERSHIP: "ObjectWriter" });
    alice = await userOf(s3, "alice");
    bob = await userOf(s3, "bob");
    await alice.s3("PUT", "/hers");
    await put(alice, "/hers/k");
  });
  afterAll(() => s3.stop());

  test("a bucket of another account is closed whatever the user's policies allow, and root sees all", async () => {
    expect((await bob.s3("GET", "/hers/k")).code).toBe("AccessDenied");
    expect((await bob.s3("GET", "/hers")).code).toBe("AccessDenied");
    expect((await bob.s3("DELETE", "/hers")).code).toBe("AccessDenied");
    expect((await bob.s3("PUT", "/hers")).code).toBe("BucketAlreadyExists");
    expect(texts((await bob.s3("GET", "/")).text, "Name")).toEqual([]);
    expect(texts((await alice.s3("GET", "/")).text, "Name")).toEqual(["hers"]);
    expect((await s3.call("GET", "/hers/k")).text).toBe("content");
  });

  test("a policy or a grant of the owner opens it", async () => {
    const body = policyOf("Allow", "s3:GetObject", "hers/*", { AWS: "arn:aws:iam:::user/bob" });
    expect((await alice.s3("PUT", "/hers", { query: "policy", body })).status).toBe(204);
    expect((await bob.s3("GET", "/hers/k")).text).toBe("content");
    await alice.s3("DELETE", "/hers", { query: "policy" });
    expect((await bob.s3("GET", "/hers/k")).code).toBe("AccessDenied");
    const headers = { "x-amz-grant-read": `id="${canonicalIdOf("bob")}"` };
    expect((await alice.s3("PUT", "/hers/k", { query: "acl", headers })).status).toBe(200);
    expect((await bob.s3("GET", "/hers/k")).text).toBe("content");
    expect((await bob.s3("GET", "/hers/k", { query: "acl" })).code).toBe("AccessDenied");
  });

  test("a user who may only write cannot open the written object to others", async () => {
    const root = new AdminClient(s3);
    const body = policyOf("Deny", "s3:PutObjectAcl", "hers/*");
    await alice.s3("PUT", "/hers", { query: "policy", body });
    expect((await put(alice, "/hers/open", "public-read")).code).toBe("AccessDenied");
    expect((await put(alice, "/hers/open", "private")).status).toBe(200);
    expect((await root.s3("DELETE", "/hers", { query: "policy" })).status).toBe(204);
    expect((await put(alice, "/hers/open", "public-read")).status).toBe(200);
  });

  test("the writer owns an object, and the bucket's owner may delete it but not read it", async () => {
    await alice.s3("PUT", "/inbox", { headers: { "x-amz-acl": "public-read-write" } });
    expect((await put(bob, "/inbox/his")).status).toBe(200);
    const acl = await bob.s3("GET", "/inbox/his", { query: "acl" });
    expect(texts(acl.text, "DisplayName")).toEqual(["bob", "bob"]);
    expect((await alice.s3("GET", "/inbox/his")).code).toBe("AccessDenied");
    expect((await put(bob, "/inbox/shown", "bucket-owner-read")).status).toBe(200);
    expect((await alice.s3("GET", "/inbox/shown")).text).toBe("content");
    expect((await alice.s3("DELETE", "/inbox/his")).status).toBe(204);
  });

  test("a bucket that prefers its owner gets objects given to it, and one that enforces it owns all", async () => {
    const own = (rule: string): Promise<Answer> =>
      alice.s3("PUT", "/inbox", {
        query: "ownershipControls",
        body: `<OwnershipControls><Rule><ObjectOwnership>${rule}</ObjectOwnership></Rule></OwnershipControls>`,
      });
    await own("BucketOwnerPreferred");
    await put(bob, "/inbox/given", "bucket-owner-full-control");
    expect((await alice.s3("GET", "/inbox/given")).text).toBe("content");
    await put(bob, "/inbox/kept");
    expect((await alice.s3("GET", "/inbox/kept")).code).toBe("AccessDenied");
    await alice.s3("PUT", "/inbox", { query: "acl", headers: { "x-amz-acl": "private" } });
    await own("BucketOwnerEnforced");
    expect((await alice.s3("GET", "/inbox/kept")).text).toBe("content");
    expect((await bob.s3("GET", "/inbox/kept")).code).toBe("AccessDenied");
  });
});
