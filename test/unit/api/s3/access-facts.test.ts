/** How many compiled bucket policies stay in memory. */
import { expect, test } from "bun:test";
import { AccessFacts } from "#api/s3/auth/access-facts.ts";
import type { Log } from "#base/observe/log.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { newBucketMetadata, withDocument } from "#domain/bucket/metadata-format.ts";
import type { Identities } from "#domain/iam/principal.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";

/** Whether the policy of a cached bucket stays compiled while `count` others of the same kind are used. */
function staysBeside(count: number, Condition: object): boolean {
  const options = { objectOwnership: "ObjectWriter", versionActions: "either" } as const;
  const facts = new AccessFacts({} as ObjectContext, {} as Identities, options, {} as Log);
  const bucketOf = (name: string): Bucket => {
    const Statement = { Effect: "Allow", Principal: "*", Action: "s3:*", Resource: `arn:aws:s3:::${name}`, Condition };
    const policy = Buffer.from(JSON.stringify({ Statement }));
    return { metadata: withDocument(newBucketMetadata(name, 1n), "policy", policy, 1n) } as Bucket;
  };

  const first = bucketOf("first");
  const [compiled] = facts.policyOf(first);
  expect(compiled?.statements[0]?.effect).toBe("Allow");

  for (let i = 0; i < count; i++) facts.policyOf(bucketOf(`bucket-${i}`));
  return facts.policyOf(first)[0] === compiled;
}

test("a thousand ordinary policies stay compiled", () => {
  expect(staysBeside(1000, { IpAddress: { "aws:SourceIp": "192.0.2.0/24" } })).toBe(true);
});

test.each([
  ["wildcards", { StringLike: { "s3:prefix": "*a?".repeat(3000) } }],
  ["short values", { StringLike: { "s3:prefix": Array(1000).fill(1), "s3:delimiter": Array(1000).fill(1) } }],
  ["fields of ARNs", { ArnLike: { "aws:SourceArn": Array(600).fill(":::::") } }],
])("twenty policies of many %s do not", (_, condition) => {
  expect(staysBeside(20, condition)).toBe(false);
});
