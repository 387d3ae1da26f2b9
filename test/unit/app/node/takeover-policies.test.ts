/** `sherd plan` names each policy that gives less than on MinIO, with the resource that it lacks. */
import { expect, test } from "bun:test";
import { bucketWarnings } from "#app/node/takeover/takeover-advice.ts";
import { adviseIdentities } from "#app/node/takeover/takeover-identities.ts";
import { loadCodec } from "#base/codec/native.ts";
import { newBucketMetadata, withDocument } from "#domain/bucket/metadata-format.ts";
import type { ConfigSeal } from "#domain/iam/config-seal.ts";
import { bucketPolicyGivesLess } from "#domain/iam/policy/lost-rights.ts";

const policyOn = (...names: string[]) => ({
  Version: "2012-10-17",
  Statement: [{ Effect: "Allow", Action: ["s3:*"], Resource: names.map((name) => `arn:aws:s3:::${name}`) }],
});

async function notesOn(documents: Record<string, object>, hasSherdRun: boolean): Promise<string[]> {
  const { notes } = await adviseIdentities({
    names: (folder) =>
      Object.keys(documents).flatMap((path) =>
        path.startsWith(folder) ? path.slice(folder.length).split("/").slice(1, 2) : [],
      ),
    document: (path) => Buffer.from(JSON.stringify(documents[path])),
    seal: { open: (_: string, bytes: Uint8Array) => Promise.resolve(bytes) } as ConfigSeal,
    rootUser: "root",
    hasSherdRun,
  });
  return notes.slice(1);
}

test("named policies and those of access keys are told if they lose a right", async () => {
  const claims = { "sa-policy": "embedded-policy", sessionPolicy: btoa(JSON.stringify(policyOn("logs/*"))) };
  const documents: Record<string, object> = {
    "config/iam/policies/app/policy.json": { Version: 1, Policy: policyOn("app/*") },
    "config/iam/policies/whole/policy.json": { Version: 1, Policy: policyOn("app", "app/*") },
    "config/iam/service-accounts/key/identity.json": {
      version: 1,
      credentials: { accessKey: "key", secretKey: "secret", status: "on", parentUser: "root", claims },
    },
  };

  expect(await notesOn(documents, false)).toEqual([
    expect.stringMatching(/^the policy of access key key .* arn:aws:s3:::logs$/),
    expect.stringMatching(/^policy app .* arn:aws:s3:::app$/),
  ]);
});

test.each([
  [{ Condition: { BoolIfExists: { "aws:SecureTransport": "false" } } }, "BoolIfExists on aws:SecureTransport"],
  [{ Condition: { StringNotEquals: { "aws:PrincipalArn": "a" } } }, "StringNotEquals on aws:PrincipalArn"],
  [{ Action: ["s3:getobject"] }, "s3:getobject"],
  [{ Resource: undefined, NotResource: ["arn:aws:s3:::a/*"] }, "NotResource"],
  [{ Action: ["s3:Get*"], Condition: { Bool: { "aws:SecureTransport": false } } }, null],
])("before going back to MinIO, a Deny with %j is named for %p", async (extra, element) => {
  const statement = { Effect: "Deny", Action: ["s3:GetObject"], Resource: ["arn:aws:s3:::a/*"], ...extra };
  const Policy = { Version: "2012-10-17", Statement: [statement] };
  const documents = { "config/iam/policies/deny/policy.json": { Version: 1, Policy } };

  const named = element === null ? [] : [expect.stringContaining(`rewrite policy deny: it has ${element},`)];
  expect(await notesOn(documents, true)).toEqual(named);
  expect(await notesOn(documents, false)).toEqual([]);
});

test.each([
  [["s3:GetObject"], []],
  [["s3:GetObject", "s3:List*"], []],
  [["s3:PutObject"], ["upload with tags"]],
  [["s3:PutObject*"], []],
  [["admin:*"], ["grant only"]],
  [["admin:*", "s3:*"], []],
  [["admin:ServerInfo"], []],
])("a policy that allows %j gets the warnings %j", async (Action, warnings) => {
  const Policy = { Version: "2012-10-17", Statement: [{ Effect: "Allow", Action, Resource: ["arn:aws:s3:::*"] }] };
  const notes = await notesOn({ "config/iam/policies/app/policy.json": { Version: 1, Policy } }, false);
  expect(notes).toEqual(warnings.map((text) => expect.stringContaining(text)));
});

test("a built-in policy is named only if somebody has it", async () => {
  const mapping = { version: 1, policy: "writeonly,readwrite,consoleAdmin" };
  const notes = await notesOn({ "config/iam/policydb/users/anna.json": mapping }, false);
  expect(notes).toEqual([expect.stringMatching(/^policy writeonly .* upload with tags/)]);
});

test("each Deny of a bucket policy is named, because it now applies to users", () => {
  const everyone = { Principal: "*", Resource: ["arn:aws:s3:::a", "arn:aws:s3:::a/*"] };
  const allow = { ...everyone, Effect: "Allow", Action: ["s3:GetObject", "s3:ListBucket"] };
  const deny = { ...everyone, Effect: "Deny", Action: ["s3:ListBucket"] };
  const notesFor = (...Statement: object[]) =>
    bucketPolicyGivesLess(JSON.stringify({ Version: "2012-10-17", Statement }));

  expect(notesFor(allow, deny)).toEqual([expect.stringContaining("denies s3:ListBucket in statement 2")]);
  expect([...notesFor(allow), ...bucketPolicyGivesLess("")]).toEqual([]);
});

test("a policy that depends on the client's address is named with the setting that it needs", async () => {
  const Condition = { IpAddress: { "aws:SourceIp": "10.0.0.0/8" } };
  const Policy = { Statement: [{ ...policyOn("app", "app/*").Statement[0], Condition }] };

  const notes = await notesOn({ "config/iam/policies/office/policy.json": { Version: 1, Policy } }, false);
  expect(notes).toEqual([expect.stringMatching(/^policy office .*--trusted-proxies/)]);
});

test.each([true, false])("a replication target with replicationSync %p is named only if it is set", async (isSync) => {
  const targets = [{ arn: "arn", credentials: { accessKey: "key", secretKey: "hidden" }, replicationSync: isSync }];
  const metadata = withDocument(newBucketMetadata("app", 1n), "targets", Buffer.from(JSON.stringify({ targets })), 1n);

  const warnings = await bucketWarnings({ codec: loadCodec(), kms: null }, "app", metadata);
  expect(warnings).toEqual(isSync ? [expect.stringMatching(/^bucket app: .* continues asynchronously/)] : []);
  expect(warnings.join()).not.toContain("hidden");
});
