/** Policies do what they say: each operation requires its own action, and what can match nothing is refused. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { ADMIN_OPERATIONS } from "#api/admin/operations.ts";
import { CANNED_POLICIES } from "#domain/iam/canned-policies.ts";
import { policyDocument } from "#domain/iam/policies.ts";
import { AdminClient, type AdminOptions } from "../../support/admin-client.ts";
import { enableVersioning, type S3Server, startServer } from "../../support/server.ts";
import { zipOf } from "../../support/zip-writer.ts";

const SECRET = "secret-of-a-user";
const BUCKETS = "arn:aws:s3:::*";
const policyOf = (...Statement: object[]): object => ({ Version: "2012-10-17", Statement });
let s3: S3Server;
let root: AdminClient;
let users = 0;

async function userWith(...statements: object[]): Promise<AdminClient> {
  const name = `user-${++users}`;
  await root.call("PUT", "add-canned-policy", { query: `name=${name}`, plain: policyOf(...statements) });
  const made = await root.call("PUT", "add-user", {
    query: `accessKey=${name}`,
    sealed: { secretKey: SECRET, policy: name },
  });
  expect(made.status).toBe(200);
  return new AdminClient(s3, name, SECRET);
}
const allBut = (Action: string): Promise<AdminClient> =>
  userWith(
    { Effect: "Allow", Action: ["admin:*", "s3:*"], Resource: BUCKETS },
    { Effect: "Deny", Action, Resource: BUCKETS },
  );

beforeAll(async () => {
  s3 = await startServer({ SHERD_VERSION_ACTIONS: "aws" });
  root = new AdminClient(s3);
  await s3.call("PUT", "/bucket");
  await enableVersioning(s3, "bucket");
});
afterAll(() => s3.stop());

const imported = (file: string, content: object): AdminOptions => ({
  body: zipOf([{ name: `iam-assets/${file}`, content: JSON.stringify(content) }]),
});

test.each<[string, string, string, AdminOptions]>([
  ["DisableUser", "set-user-status", "accessKey=anna&status=disabled", {}],
  ["DisableUser", "add-user", "accessKey=anna", { sealed: { secretKey: SECRET, status: "disabled" } }],
  ["DisableUser", "import-iam", "", imported("users.json", { anna: { secretKey: SECRET, status: "disabled" } })],
  ["CreateUser", "import-iam", "", imported("users.json", { berta: { secretKey: SECRET } })],
  ["DisableGroup", "set-group-status", "group=staff&status=disabled", {}],
  ["RemoveUserFromGroup", "update-group-members", "", { plain: { group: "staff", members: ["anna"], isRemove: true } }],
  ["AddUserToGroup", "import-iam", "", imported("groups.json", { staff: { members: ["anna"] } })],
  ["UpdatePolicyAssociation", "set-user-or-group-policy", "userOrGroup=anna&policyName=", {}],
])("T24: a Deny of admin:%s stops %s, and a Deny of another action does not", async (action, path, query, options) => {
  await root.call("PUT", "add-user", { query: "accessKey=anna", sealed: { secretKey: SECRET, status: "enabled" } });
  await root.call("PUT", "update-group-members", { plain: { group: "staff", members: ["anna"] } });
  const status = async (denied: string): Promise<number> =>
    (await (await allBut(`admin:${denied}`)).call("PUT", path, { ...options, query })).status;
  expect([await status(action), await status("EnableUser")]).toEqual([403, 200]);
});

test("a Deny counts for the removal of CORS rules, a forced removal of a bucket, and AssumeRole", async () => {
  const forced = { headers: { "x-minio-force-delete": "true" } };
  expect((await (await allBut("s3:DeleteBucketCors")).s3("DELETE", "/bucket", { query: "cors" })).status).toBe(403);
  expect((await (await allBut("s3:DeleteBucket")).s3("DELETE", "/bucket", forced)).status).toBe(403);
  const assume = async ({ keys }: AdminClient): Promise<number> => {
    const headers = { "content-type": "application/x-www-form-urlencoded" };
    const body = "Action=AssumeRole&Version=2011-06-15";
    return (await s3.call("POST", "/", { keys: { ...keys, service: "sts" }, headers, body })).status;
  };
  expect(await assume(await allBut("sts:AssumeRole"))).toBe(403);
  expect(await assume(await userWith({ Effect: "Deny", Action: "*", Resource: "arn:aws:s3:::bucket" }))).toBe(200);
});

test("T22: by AWS's rule, the plain actions neither read nor destroy a named version", async () => {
  const query = `versionId=${(await s3.call("PUT", "/bucket/k", { body: "old" })).headers.get("x-amz-version-id")}`;
  const statuses = async (...Action: string[]): Promise<number[]> => {
    const user = await userWith({ Effect: "Allow", Action, Resource: BUCKETS });
    const asked = [await user.s3("GET", "/bucket/k"), await user.s3("GET", "/bucket/k", { query })];
    return [...asked, await user.s3("DELETE", "/bucket/k", { query })].map(({ status }) => status);
  };
  expect(await statuses("s3:GetObject", "s3:DeleteObject")).toEqual([200, 403, 403]);
  expect(await statuses("s3:GetObjectVersion", "s3:DeleteObjectVersion")).toEqual([403, 200, 204]);
});

const DENY = { Effect: "Deny", Action: "s3:DeleteObject", Resource: "arn:aws:s3:::bucket/*" };
test.each<[string, object]>([
  ["an unknown action", { Action: "s3:DeleteObjects" }],
  ["an unknown admin action", { Action: "admin:RemoveUser" }],
  ["an unknown service", { Action: "s4:DeleteObject" }],
  ["a resource with a colon too few", { Resource: "arn:aws:s3::bucket/*" }],
  ["an action on objects for a bucket", { Resource: "arn:aws:s3:::bucket" }],
  ["an unknown condition key", { Condition: { IpAddress: { "aws:SourceAddress": "10.0.0.0/8" } } }],
  ["an unknown variable", { Resource: "arn:aws:s3:::bucket/${aws:user}/*" }],
  ["a misspelt condition", { Effect: "Allow", Conditions: { Bool: { "aws:SecureTransport": "true" } } }],
])("a policy with %s is refused, for users and for buckets", async (_, fault) => {
  const statuses = async (statement: object): Promise<number[]> => [
    (await root.call("PUT", "add-canned-policy", { query: "name=tried", plain: policyOf(statement) })).status,
    (
      await s3.call("PUT", "/bucket", {
        query: "policy",
        body: JSON.stringify(policyOf({ ...statement, Principal: "*" })),
      })
    ).status,
  ];
  expect([await statuses({ ...DENY, ...fault }), await statuses(DENY)]).toEqual([
    [400, 400],
    [200, 204],
  ]);
});

test("the canned policies and the actions of all admin operations are known", () => {
  const Action = ADMIN_OPERATIONS.flatMap(({ action }) => (action === null ? [] : [`admin:${action}`]));
  for (const document of [...CANNED_POLICIES.values(), policyOf({ Effect: "Allow", Action })])
    expect(() => policyDocument(JSON.stringify(document))).not.toThrow();
});

// This one is last, because it changes the server's rule.
test("by MinIO's rule, an Allow that names GetObjectVersion also reads the latest version", async () => {
  await s3.restart(undefined, { SHERD_VERSION_ACTIONS: "either" });
  await s3.call("PUT", "/bucket/latest", { body: "content" });
  const statusWith = async (statement: object): Promise<number> => {
    const user = await userWith({ Effect: "Allow", Resource: BUCKETS, ...statement });
    return (await user.s3("GET", "/bucket/latest")).status;
  };

  const ofOneVersion = { StringEquals: { "s3:versionid": "null" } };
  expect(await statusWith({ Action: "s3:GetObjectVersion" })).toBe(200);
  expect(await statusWith({ Action: "s3:GetObjectVersion", Condition: ofOneVersion })).toBe(403);
  expect(await statusWith({ NotAction: "s3:GetObject" })).toBe(403);
});
