/** Which bucket policies are public, and which MinIO may be given. */
import { expect, test } from "bun:test";
import { minioReads } from "#domain/iam/policy/minio-policy.ts";
import { parsePolicy } from "#domain/iam/policy/policy.ts";
import { isPublicPolicy } from "#domain/iam/policy/public-policy.ts";

const STATEMENT = { Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource: "arn:aws:s3:::bucket/*" };
const textOf = (extra: object): string =>
  JSON.stringify({ Version: "2012-10-17", Statement: [{ ...STATEMENT, ...extra }] });
const policy = (extra: object): ReturnType<typeof parsePolicy> => parsePolicy(textOf(extra), "resource");

test.each([
  [{}, true],
  [{ Principal: { AWS: ["arn:aws:iam:::user/a", "*"] } }, true],
  [{ Principal: { AWS: "arn:aws:iam:::user/a" } }, false],
  [{ Effect: "Deny" }, false],
  [{ Condition: { IpAddress: { "aws:SourceIp": "203.0.113.0/24" } } }, false],
  [{ Condition: { IpAddress: { "aws:SourceIp": "::/0" } } }, true],
  [{ Condition: { NotIpAddress: { "aws:SourceIp": "203.0.113.0/24" } } }, true],
  [{ Condition: { StringEquals: { "aws:username": "a" } } }, false],
  [{ Condition: { StringEquals: { "aws:PrincipalAccount": "743730000001" } } }, false],
  [{ Condition: { StringEquals: { "aws:PrincipalAccount": ["743730000001", "anonymous"] } } }, true],
  [{ Condition: { StringEqualsIgnoreCase: { "aws:PrincipalAccount": "Anonymous" } } }, true],
  [{ Condition: { StringLike: { "aws:username": "a*" } } }, true],
  [{ Condition: { StringEqualsIfExists: { "aws:username": "a" } } }, true],
  [{ Condition: { StringEquals: { "s3:prefix": "a" } } }, true],
])("a statement with %j is public: %p", (extra, wanted) => {
  expect(isPublicPolicy(policy(extra))).toBe(wanted);
});

test.each([
  [{}, true],
  [{ Principal: { AWS: ["*"] }, Condition: { StringLike: { "aws:Referer": ["http://a/*"] } } }, true],
  [
    { Action: "s3:ListBucket", Resource: "arn:aws:s3:::bucket", Condition: { StringEquals: { "s3:prefix": ["a"] } } },
    true,
  ],
  [{ Condition: { StringLikeIfExists: { "aws:Referer": "a" } } }, false],
  [{ Condition: { StringEquals: { "s3:prefix": "a" } } }, false],
  [{ Condition: { ArnLike: { "aws:PrincipalArn": "arn:aws:iam:::user/a" } } }, false],
  [{ Principal: { CanonicalUser: "c" } }, false],
  [{ Principal: { Service: "logging.s3.amazonaws.com" } }, false],
  [{ Effect: "Deny", NotPrincipal: { AWS: "a" }, Principal: undefined }, false],
  [{ NotAction: "s3:GetObject", Action: undefined }, false],
  [{ Action: "s3:GetObjectAcl" }, false],
  [{ Resource: "*" }, false],
  [{ Resource: "arn:aws:s3:::b*x" }, false],
  [{ Action: "s3:*", Resource: "arn:aws:s3:::bucket" }, false],
  [{ Principal: { AWS: "**" } }, false],
  [{ Action: "s3:ListBucket" }, false],
  [{ Sid: 1 }, false],
  [{ Condition: {} }, false],
  [{ Condition: { StringLike: {} } }, false],
  [{ Condition: { StringLike: { "aws:referer": "a" } } }, false],
  [{ Condition: { StringLike: { "aws:Referer": ["a", "a"] } } }, false],
  [{ Condition: { Bool: { "aws:Referer": "true" } } }, false],
  [{ Condition: { IpAddress: { "aws:SourceIp": ["10.0.0.1", "2001:db8::/32"] } } }, true],
  [{ Condition: { IpAddress: { "aws:SourceIp": "2001:db8::1" } } }, false],
])("MinIO may be given a statement with %j: %p", (extra, wanted) => {
  expect(minioReads(Buffer.from(textOf(extra)), "bucket")).toBe(wanted);
});

test.each([`\ufeff${textOf({})}`, JSON.stringify({ Version: "2012-10-17", Statement: STATEMENT })])(
  "MinIO may not be given %s",
  (text) => expect(minioReads(Buffer.from(text), "bucket")).toBe(false),
);
