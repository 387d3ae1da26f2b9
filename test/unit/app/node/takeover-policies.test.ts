/** `sherd plan` names each policy that gives less than on MinIO, with the resource that it lacks. */
import { expect, test } from "bun:test";
import { adviseIdentities } from "#app/node/takeover/takeover-identities.ts";
import type { ConfigSeal } from "#domain/iam/config-seal.ts";

const policyOn = (...names: string[]) => ({
  Version: "2012-10-17",
  Statement: [{ Effect: "Allow", Action: ["s3:*"], Resource: names.map((name) => `arn:aws:s3:::${name}`) }],
});

async function notesOn(documents: Record<string, object>, hasSherdRun: boolean): Promise<string[]> {
  const { notes } = await adviseIdentities({
    names: (folder) =>
      Object.keys(documents).flatMap((path) => (path.startsWith(folder) ? path.split("/").slice(3, 4) : [])),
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
