/** `sherd plan` names each policy that gives less than on MinIO, with the resource that it lacks. */
import { expect, test } from "bun:test";
import { adviseIdentities } from "#app/node/takeover/takeover-identities.ts";
import type { ConfigSeal } from "#domain/iam/config-seal.ts";

const policyOn = (...names: string[]) => ({
  Version: "2012-10-17",
  Statement: [{ Effect: "Allow", Action: ["s3:*"], Resource: names.map((name) => `arn:aws:s3:::${name}`) }],
});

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

  const { notes } = await adviseIdentities({
    names: (folder) =>
      Object.keys(documents).flatMap((path) => (path.startsWith(folder) ? path.split("/").slice(3, 4) : [])),
    document: (path) => Buffer.from(JSON.stringify(documents[path])),
    seal: { open: (_: string, bytes: Uint8Array) => Promise.resolve(bytes) } as ConfigSeal,
    rootUser: "root",
  });
  expect(notes.slice(1)).toEqual([
    expect.stringMatching(/^the policy of access key key .* arn:aws:s3:::logs$/),
    expect.stringMatching(/^policy app .* arn:aws:s3:::app$/),
  ]);
});
