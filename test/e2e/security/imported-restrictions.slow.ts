/** An import never drops a restriction, even if it cannot accept the entry that contains the restriction. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { AdminClient } from "../../support/admin-client.ts";
import { PROGRAM } from "../../support/program.ts";
import { KEYS, type S3Server, startServer } from "../../support/server.ts";
import { zipOf } from "../../support/zip-writer.ts";

const secretKey = "secret-of-a-user";
const DENY = { Effect: "Deny", Action: "s3:GetObject", Resource: "arn:aws:s3:::firm/payroll" };
const MATCHES_NOTHING = { Effect: "Deny", Action: "s3:DeleteObject", Resource: "arn:aws:s3:::firm" };
const UNPARSABLE = { ...DENY, Condition: { Resembles: { "aws:Referer": "a" } } };
const ALLOW = { Effect: "Allow", Action: "s3:GetObject", Resource: "arn:aws:s3:::firm/*" };
const RESTRICTED = [200, 403];
const LOCKED_OUT = [403, 403];
const policyOf = (...Statement: object[]) => ({ Version: "2012-10-17", Statement });
let s3: S3Server;
let root: AdminClient;
let users = 0;

beforeAll(async () => {
  s3 = await startServer();
  root = new AdminClient(s3);
  for (const path of ["/firm", "/firm/menu", "/firm/payroll"]) await s3.call("PUT", path);
  await root.call("PUT", "add-user", { query: "accessKey=anna", sealed: { secretKey, policy: "readwrite" } });
});
afterAll(() => s3.stop());

/** Returns whether the import has reported a failure. */
async function importIam(files: Record<string, object>): Promise<boolean> {
  const entries = Object.entries(files).map(([name, value]) => ({
    name: `iam-assets/${name}.json`,
    content: JSON.stringify(value),
  }));
  const { json } = await root.call("PUT", "import-iam-v2", { body: zipOf(entries) });
  return json.failed === undefined || Object.keys(json.failed).length > 0;
}

async function importBucketPolicy(...statements: object[]): Promise<void> {
  const content = JSON.stringify(policyOf(...statements.map((statement) => ({ ...statement, Principal: "*" }))));
  await root.call("PUT", "import-bucket-metadata", { body: zipOf([{ name: "firm/policy.json", content }]) });
}

function statusesOf(user: string, server = s3): Promise<number[]> {
  const client = new AdminClient(server, user, secretKey);
  return Promise.all(["menu", "payroll"].map(async (key) => (await client.s3("GET", `/firm/${key}`)).status));
}

test.each([
  ["a statement that matches nothing", { document: policyOf(DENY, MATCHES_NOTHING) }, RESTRICTED, false],
  ["an unknown action", { document: policyOf(DENY, { ...DENY, Action: "s3:Future" }) }, RESTRICTED, false],
  ["a policy without a version", { document: { Version: "", Statement: [DENY] } }, RESTRICTED, false],
  ["a policy that cannot be parsed", { document: policyOf(UNPARSABLE) }, LOCKED_OUT, true],
  ["a policy that is too large", { document: policyOf(...Array(300).fill(DENY)) }, LOCKED_OUT, true],
  ["an invalid policy name", { policy: "no payroll" }, LOCKED_OUT, true],
  ["an invalid group name", { group: "a=b" }, LOCKED_OUT, true],
  ["a member who does not exist", { otherMembers: ["gone"] }, RESTRICTED, true],
  ["an attached policy that does not exist", { otherPolicies: ["gone"] }, RESTRICTED, true],
])("a group's Deny survives %s", async (_, fault, statuses, isReported) => {
  const user = `user-${++users}`;
  const sound = { document: policyOf(DENY), policy: user, group: user, otherMembers: [], otherPolicies: [] };
  const { document, policy, group, otherMembers, otherPolicies } = { ...sound, ...fault };

  const hasFailed = await importIam({
    policies: { [policy]: document },
    users: { [user]: { secretKey } },
    groups: { [group]: { members: [...otherMembers, user] } },
    user_mappings: { [user]: { policy: "readwrite" } },
    group_mappings: { [group]: { policy: [...otherPolicies, policy].join() } },
  });
  expect([await statusesOf(user), hasFailed]).toEqual([statuses, isReported]);
});

test.each([
  ["a statement that matches nothing", { sessionPolicy: policyOf(ALLOW, DENY, MATCHES_NOTHING) }, RESTRICTED],
  ["a policy that cannot be parsed", { sessionPolicy: policyOf(ALLOW, UNPARSABLE) }, LOCKED_OUT],
  ["an expiration in the past", { expiration: "2020-01-01T00:00:00Z" }, LOCKED_OUT],
])("a second import restricts an access key despite %s", async (_, restriction, statuses) => {
  await importIam({ svcaccts: { key: { parent: "anna", secretKey } } });
  expect(await statusesOf("key")).toEqual([200, 200]);

  await importIam({ svcaccts: { key: { parent: "anna", secretKey, ...restriction } } });
  expect(await statusesOf("key")).toEqual(statuses);
});

test("an import that stops before a group's Deny leaves new users and their keys locked out", async () => {
  const files = {
    policies: { "no-payroll": policyOf(DENY) },
    users: { anna: { secretKey }, berta: { secretKey }, carla: { secretKey, status: "disabled" } },
    groups: { staff: { members: ["berta"] } },
    svcaccts: { "key-of-berta": { parent: "berta", secretKey } },
    user_mappings: { berta: { policy: "readwrite" }, carla: { policy: "readwrite" } },
  };
  const statuses = () => Promise.all(["anna", "berta", "key-of-berta", "carla"].map((user) => statusesOf(user)));

  for (let attempt = 0; attempt < 2; attempt++) {
    expect(await importIam({ ...files, group_mappings: ["malformed"] })).toBe(true);
    expect(await statuses()).toEqual([[200, 200], LOCKED_OUT, LOCKED_OUT, LOCKED_OUT]);
  }

  expect(await importIam({ ...files, group_mappings: { staff: { policy: "no-payroll" } } })).toBe(false);
  expect(await statuses()).toEqual([[200, 200], RESTRICTED, RESTRICTED, LOCKED_OUT]);
});

test("sherd plan names a bucket policy that depends on the client's address", async () => {
  await importBucketPolicy({ ...ALLOW, Condition: { IpAddress: { "aws:SourceIp": "10.0.0.0/8" } } });

  await s3.halt();
  await s3.restart(async () => {
    const plan = Bun.spawn([...PROGRAM, "plan", "./d{1...4}"], { cwd: s3.root, env: {} });
    expect(await plan.stdout.text()).toMatch(/bucket firm: its policy depends on aws:SourceIp.*--trusted-proxies/s);
  });
});

test("a bucket policy is imported, or closes its bucket", async () => {
  await importBucketPolicy(UNPARSABLE);
  expect(await statusesOf("anna")).toEqual(LOCKED_OUT);

  await importBucketPolicy(DENY, MATCHES_NOTHING);
  expect(await statusesOf("anna")).toEqual(RESTRICTED);
});

test("sherd import copies a bucket policy that would be refused as new, and the public access block", async () => {
  await importBucketPolicy(ALLOW, DENY, MATCHES_NOTHING);
  const block = "<RestrictPublicBuckets>true</RestrictPublicBuckets>";
  const body = `<PublicAccessBlockConfiguration>${block}</PublicAccessBlockConfiguration>`;
  await s3.call("PUT", "/firm", { query: "publicAccessBlock", body });

  const target = await startServer();
  try {
    const urlOf = ({ host, port }: S3Server): string => `http://${KEYS.user}:${KEYS.secret}@${host}:${port}`;
    const env = { HOME: target.root, MC_HOST_old: urlOf(s3), MC_HOST_new: urlOf(target) };
    expect(await Bun.spawn([...PROGRAM, "import", "old", "new"], { env, stdout: "ignore" }).exited).toBe(0);

    expect(await statusesOf("anna", target)).toEqual(RESTRICTED);
    expect((await target.call("GET", "/firm/menu", { anonymous: true })).status).toBe(403);
  } finally {
    await target.stop();
  }
});
