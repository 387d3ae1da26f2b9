/**
 * The policy language: AWS's documented evaluation rules and examples, operators with present and absent keys,
 * variables, limits.
 */

import { describe, expect, test } from "bun:test";
import { bucketPolicyGivesMore, differingConditions, missingBucketArns } from "#domain/iam/policy/lost-rights.ts";
import { evaluate, type Policy, type PolicyVerdict, parsePolicy } from "#domain/iam/policy/policy.ts";
import { conditionKey } from "#domain/iam/policy/policy-text.ts";
import { BUCKET_ACTIONS } from "#domain/iam/policy/s3-actions.ts";

type Facts = Readonly<Record<string, string | readonly string[]>>;

function asked(
  policy: object,
  what: { action?: string; resource?: string; names?: string[]; facts?: Facts } = {},
): PolicyVerdict {
  const kind = /"(Not)?Principal":/.test(JSON.stringify(policy)) ? "resource" : "identity";
  const values = new Map(
    Object.entries(what.facts ?? {}).map(([k, v]) => [conditionKey(k), typeof v === "string" ? [v] : v]),
  );
  return evaluate([parsePolicy(JSON.stringify(policy), kind)], {
    action: what.action ?? "s3:GetObject",
    resource: what.resource ?? "arn:aws:s3:::bucket/key",
    principalNames: what.names ?? [],
    values,
  });
}
const statement = (extra: object, effect = "Allow"): object => ({
  Version: "2012-10-17",
  Statement: [{ Effect: effect, Action: "s3:*", Resource: "*", ...extra }],
});
const when = (operator: string, key: string, value: unknown): object =>
  statement({ Condition: { [operator]: { [key]: value } } });

describe("which statement applies", () => {
  test("an empty policy decides nothing, an Allow allows, and a Deny wins over any number of Allows", () => {
    const allow = { Effect: "Allow", Action: "s3:GetObject", Resource: "arn:aws:s3:::bucket/*" };
    const deny = { Effect: "Deny", Action: "*", Resource: "arn:aws:s3:::bucket/key" };
    const policy = (...Statement: object[]): object => ({ Version: "2012-10-17", Statement });
    expect(asked(policy(allow), { action: "s3:PutObject" })).toBe("none");
    expect(asked(policy(allow))).toBe("allow");
    expect(asked(policy(allow, allow, deny))).toBe("deny");
    expect(asked(policy(deny, allow))).toBe("deny");
  });

  test.each([
    [{ Action: "s3:Get*" }, "allow"],
    [{ Action: "S3:getobject" }, "allow"],
    [{ Action: "s3:GetObject?" }, "none"],
    [{ Action: ["s3:PutObject", "s3:?etObject"] }, "allow"],
    [{ Action: undefined, NotAction: "s3:Get*" }, "none"],
    [{ Action: undefined, NotAction: ["s3:Put*", "s3:Delete*"] }, "allow"],
    [{ Resource: "arn:aws:s3:::bucket" }, "none"],
    [{ Resource: "arn:aws:s3:::bucket/*" }, "allow"],
    [{ Resource: "arn:aws:s3:::b*t/k?y" }, "allow"],
    [{ Resource: "arn:aws:s3:::bucket/Key" }, "none"],
    [{ Resource: undefined, NotResource: "arn:aws:s3:::bucket/*" }, "none"],
    [{ Resource: undefined, NotResource: "arn:aws:s3:::other/*" }, "allow"],
  ] as const)("%j is %s", (extra, verdict) => {
    expect(asked(statement(extra))).toBe(verdict);
  });

  test("NotAction never allows administration of the server", () => {
    const policy = statement({ Action: undefined, NotAction: "s3:DeleteBucket" });
    expect(asked(policy, { action: "admin:CreateUser", resource: "" })).toBe("none");
    expect(
      asked({ Statement: [{ Effect: "Allow", Action: "admin:*" }] }, { action: "admin:CreateUser", resource: "" }),
    ).toBe("allow");
  });

  test.each([
    ["*", [], "allow"],
    [{ AWS: "*" }, [], "allow"],
    [{ AWS: ["arn:aws:iam:::user/alice"] }, ["arn:aws:iam:::user/alice"], "allow"],
    [{ AWS: "arn:aws:iam:::user/alice" }, ["arn:aws:iam:::user/bob"], "none"],
    [{ AWS: "arn:aws:iam:::user/alice" }, [], "none"],
    [{ CanonicalUser: "c1" }, ["c1", "CanonicalUser:c1"], "allow"],
    [{ Service: "*" }, ["c1"], "none"],
  ] as const)("Principal %j, asked by %j, is %s", (principal, names, verdict) => {
    expect(asked(statement({ Principal: principal }), { names: [...names] })).toBe(verdict);
  });

  test("NotPrincipal means everybody else, including the anonymous caller", () => {
    const policy = statement({ NotPrincipal: { AWS: "arn:aws:iam:::user/alice" } }, "Deny");
    expect(asked(policy, { names: ["arn:aws:iam:::user/alice"] })).toBe("none");
    expect(asked(policy, { names: ["arn:aws:iam:::user/bob"] })).toBe("deny");
    expect(asked(policy)).toBe("deny");
  });
});

describe("conditions", () => {
  test.each([
    // operator, key, wanted, actual or null = the request has no such key, holds
    ["StringEquals", "s3:prefix", "home/", "home/", true],
    ["StringEquals", "s3:prefix", "home/", "Home/", false],
    ["StringEquals", "s3:prefix", ["", "home/"], "home/", true],
    ["StringEquals", "s3:prefix", "home/", null, false],
    ["StringEquals", "s3:prefix", "h*", "home/", false],
    ["StringEqualsIfExists", "s3:prefix", "home/", null, true],
    ["StringEqualsIfExists", "s3:prefix", "home/", "other", false],
    ["StringNotEquals", "s3:prefix", ["a", "b"], "c", true],
    ["StringNotEquals", "s3:prefix", ["a", "b"], "b", false],
    ["StringNotEquals", "s3:prefix", "a", null, true],
    ["StringEqualsIgnoreCase", "aws:UserAgent", "CURL", "curl", true],
    ["StringNotEqualsIgnoreCase", "aws:UserAgent", "CURL", "curl", false],
    ["StringLike", "s3:prefix", "home/*", "home/a", true],
    ["StringLike", "s3:prefix", "home/?", "home/ab", false],
    ["StringNotLike", "s3:prefix", "home/*", "other/a", true],
    ["NumericLessThanEquals", "s3:max-keys", "10", "10", true],
    ["NumericLessThanEquals", "s3:max-keys", 10, "11", false],
    ["NumericLessThan", "s3:max-keys", "10", "many", false],
    ["NumericEquals", "s3:max-keys", "10", "10.0", true],
    ["NumericNotEquals", "s3:max-keys", "10", null, true],
    ["NumericGreaterThan", "s3:signatureAge", "600000", "600001", true],
    ["NumericGreaterThanEquals", "s3:signatureAge", "600000", null, false],
    ["DateLessThan", "aws:CurrentTime", "2030-01-01T00:00:00Z", "2029-12-31T23:59:59Z", true],
    ["DateGreaterThan", "aws:CurrentTime", "2030-01-01T00:00:00Z", "2029-12-31T23:59:59Z", false],
    ["DateEquals", "aws:EpochTime", "1893456000", "2030-01-01T00:00:00Z", true],
    ["Bool", "aws:SecureTransport", "false", "false", true],
    ["Bool", "aws:SecureTransport", true, "false", false],
    ["IpAddress", "aws:SourceIp", "203.0.113.0/24", "203.0.113.7", true],
    ["IpAddress", "aws:SourceIp", "203.0.113.0/24", "203.0.114.7", false],
    ["IpAddress", "aws:SourceIp", ["10.0.0.0/8", "2001:db8::/32"], "2001:db8:1::9", true],
    ["IpAddress", "aws:SourceIp", "203.0.113.7", "::ffff:203.0.113.7", true],
    ["NotIpAddress", "aws:SourceIp", "203.0.113.0/24", "203.0.113.7", false],
    ["NotIpAddress", "aws:SourceIp", "203.0.113.0/24", null, true],
    ["ArnLike", "aws:PrincipalArn", "arn:aws:iam::*:user/a*", "arn:aws:iam::1:user/alice", true],
    ["ArnLike", "aws:PrincipalArn", "arn:aws:*:user/alice", "arn:aws:iam::1:user/alice", false],
    ["ArnNotEquals", "aws:PrincipalArn", "arn:aws:iam::1:user/alice", "arn:aws:iam::1:user/alice", false],
    ["BinaryEquals", "jwt:key", "QmluYXJ5", "QmluYXJ5", true],
    ["Null", "s3:x-amz-acl", "true", null, true],
    ["Null", "s3:x-amz-acl", "true", "private", false],
    ["Null", "s3:x-amz-acl", "false", "private", true],
    ["StringEquals", "S3:PREFIX", "home/", "home/", true],
  ] as const)("%s of %s: wanted %j, there is %j: %p", (operator, key, wanted, actual, holds) => {
    const facts: Facts = actual === null ? {} : { [key]: actual };
    expect(asked(when(operator, key, wanted), { facts })).toBe(holds ? "allow" : "none");
  });

  test.each([
    ["ForAllValues:StringEquals", ["a", "b"], ["a"], true],
    ["ForAllValues:StringEquals", ["a", "b"], ["a", "c"], false],
    ["ForAllValues:StringEquals", ["a", "b"], [], true],
    ["ForAnyValue:StringEquals", ["a", "b"], ["c", "b"], true],
    ["ForAnyValue:StringEquals", ["a", "b"], ["c"], false],
    ["ForAnyValue:StringEquals", ["a", "b"], [], false],
    ["ForAnyValue:StringNotEquals", ["a"], ["a", "c"], true],
    ["ForAllValues:StringNotLike", ["a*"], ["ab", "c"], false],
    ["ForAnyValue:StringLikeIfExists", ["a*"], [], true],
  ] as const)("%s %j of a request's %j: %p", (operator, wanted, actual, holds) => {
    const facts = { "s3:RequestObjectTagKeys": actual };
    expect(asked(when(operator, "s3:RequestObjectTagKeys", wanted), { facts })).toBe(holds ? "allow" : "none");
  });

  test("all conditions of a statement must hold, and tag keys are case-sensitive", () => {
    const policy = statement({
      Condition: {
        StringEquals: { "s3:ExistingObjectTag/Class": "public" },
        IpAddress: { "aws:SourceIp": "10.0.0.0/8" },
      },
    });
    const facts = { "s3:ExistingObjectTag/Class": "public", "aws:SourceIp": "10.1.1.1" };
    expect(asked(policy, { facts })).toBe("allow");
    expect(asked(policy, { facts: { ...facts, "aws:SourceIp": "11.1.1.1" } })).toBe("none");
    expect(asked(policy, { facts: { "s3:ExistingObjectTag/class": "public", "aws:SourceIp": "10.1.1.1" } })).toBe(
      "none",
    );
  });
});

describe("variables", () => {
  const home = statement({ Resource: "arn:aws:s3:::home/${aws:username}/*" });
  test("a user's own folder, as AWS documents it", () => {
    const resource = "arn:aws:s3:::home/alice/file";
    expect(asked(home, { resource, facts: { "aws:username": "alice" } })).toBe("allow");
    expect(asked(home, { resource, facts: { "aws:username": "bob" } })).toBe("none");
    expect(asked(home, { resource })).toBe("none");
  });
  test("wildcards in a variable's value are literal, and escapes stand for their characters", () => {
    expect(asked(home, { resource: "arn:aws:s3:::home/bob/f", facts: { "aws:username": "*" } })).toBe("none");
    const star = statement({ Resource: "arn:aws:s3:::bucket/a${*}${?}${$}" });
    expect(asked(star, { resource: "arn:aws:s3:::bucket/a*?$" })).toBe("allow");
    expect(asked(star, { resource: "arn:aws:s3:::bucket/abcd" })).toBe("none");
  });
  test("a missing variable takes its default, and policies of 2008 have no variables", () => {
    const team = statement({ Resource: "arn:aws:s3:::${aws:PrincipalTag/team, 'shared'}/*" });
    expect(asked(team, { resource: "arn:aws:s3:::shared/k" })).toBe("allow");
    expect(asked({ ...home, Version: "2008-10-17" }, { resource: "arn:aws:s3:::home/${aws:username}/k" })).toBe(
      "allow",
    );
  });
  test("variables in condition values are replaced", () => {
    const policy = when("StringLike", "s3:prefix", "home/${aws:username}/*");
    expect(asked(policy, { facts: { "s3:prefix": "home/alice/x", "aws:username": "alice" } })).toBe("allow");
    expect(asked(policy, { facts: { "s3:prefix": "home/bob/x", "aws:username": "alice" } })).toBe("none");
  });
});

describe("a question about every key below a prefix", () => {
  const patterns = ["*", "a*", "a/*", "a/b", "a/?", "*/b", "a/*b", "${aws:username}/*", "${s3:ExistingObjectTag/t}/*"];
  const prefixes = ["", "a", "a/", "a/b", "c/"];
  const endings = ["", "b", "/b", "a/b", "a/c", "x"];
  const tagged = { StringEquals: { "s3:ExistingObjectTag/t": "a" } };
  const statements = ["Allow", "Deny"].flatMap((Effect) =>
    ["Resource", "NotResource"].flatMap((field) =>
      patterns.flatMap((pattern) =>
        [undefined, tagged].map((Condition) => ({
          Effect,
          Action: "s3:*",
          [field]: `arn:aws:s3:::b/${pattern}`,
          Condition,
        })),
      ),
    ),
  );

  function isAllowed(policy: Policy, key: string, tag: string | null, reach?: "any key below"): boolean {
    const values = new Map([["aws:username", ["a"]]]);
    if (tag !== null) values.set("s3:existingobjecttag/t", [tag]);
    const question = { action: "s3:GetObject", resource: `arn:aws:s3:::b/${key}`, principalNames: [], values, reach };
    return evaluate([policy], question) === "allow";
  }

  test("is allowed only if the request for each such key is, whatever its tags", () => {
    let allowed = 0;
    for (const one of statements) {
      const base = one.Effect === "Deny" ? [{ Effect: "Allow", Action: "s3:*", Resource: "*" }] : [];
      const policy = parsePolicy(JSON.stringify({ Statement: [...base, one] }));

      for (const prefix of prefixes.filter((start) => isAllowed(policy, start, null, "any key below"))) {
        const keys = endings.map((ending) => prefix + ending);
        const refused = keys.filter((key) => ![null, "a", "c"].every((tag) => isAllowed(policy, key, tag)));
        expect({ one, refused }).toEqual({ one, refused: [] });
        allowed++;
      }
    }
    expect(allowed).toBeGreaterThan(50);
  });
});

describe("refused documents", () => {
  test.each([
    ["not JSON", "{"],
    ["a list", "[]"],
    ["no statement", '{"Version":"2012-10-17"}'],
    ["another version", '{"Version":"2020-01-01","Statement":[]}'],
    ["no effect", JSON.stringify(statement({ Effect: undefined }))],
    ["a strange effect", JSON.stringify(statement({ Effect: "allow" }))],
    ["no action", JSON.stringify(statement({ Action: undefined }))],
    ["an empty action", JSON.stringify(statement({ Action: [] }))],
    ["an action without service", JSON.stringify(statement({ Action: "GetObject" }))],
    ["Action with NotAction", JSON.stringify(statement({ NotAction: "s3:GetObject" }))],
    ["no resource", JSON.stringify(statement({ Resource: undefined }))],
    ["a resource that is no ARN", JSON.stringify(statement({ Resource: "bucket/key" }))],
    ["a principal in an identity's policy", JSON.stringify(statement({ Principal: { AWS: "anna" } }))],
    ["an unknown operator", JSON.stringify(when("StringMatches", "s3:prefix", "a"))],
    ["a number that is none", JSON.stringify(when("NumericEquals", "s3:max-keys", "ten"))],
    ["a range that is none", JSON.stringify(when("IpAddress", "aws:SourceIp", "10.0.0.0/33"))],
    ["a date that is none", JSON.stringify(when("DateEquals", "aws:CurrentTime", "tomorrow"))],
    ["a condition that is a text", JSON.stringify(statement({ Condition: "x" }))],
    ["too long", JSON.stringify(statement({ Resource: `arn:aws:s3:::${"a".repeat(21_000)}` }))],
  ])("%s", (_, json) => {
    expect(() => parsePolicy(json, "identity")).toThrow();
  });
  test("a resource's policy without principal", () => {
    expect(() => parsePolicy(JSON.stringify(statement({})), "resource")).toThrow("Principal");
  });
});

test("a pattern made for exponential time gets an answer", () => {
  const resource = `arn:aws:s3:::${"*a".repeat(1000)}b`;
  expect(asked(statement({ Resource: resource }), { resource: `arn:aws:s3:::${"a".repeat(1024)}` })).toBe("none");
});

test.each([
  // actions                resources                                  admin:ListUsers  s3:GetObject on b/k
  [["*"], ["arn:aws:s3:::b/*"], "none", "allow"],
  [["*"], ["arn:aws:s3:::*"], "none", "allow"],
  [["*"], ["*"], "allow", "allow"],
  [["admin:*", "s3:*"], ["arn:aws:s3:::*"], "allow", "allow"],
  [["admin:*", "s3:*"], ["arn:aws:s3:::b", "arn:aws:s3:::b/*"], "none", "allow"],
  [["admin:*"], undefined, "allow", "none"],
] as const)(
  "%j on %j: a statement that names buckets grants nothing beyond them",
  (Action, Resource, administration, object) => {
    const policy = parsePolicy(
      JSON.stringify({ Version: "2012-10-17", Statement: [{ Effect: "Allow", Action, Resource }] }),
    );
    const values = { get: () => undefined };
    const verdict = (action: string, resource: string) =>
      evaluate([policy], { action, resource, principalNames: [], values });
    expect(verdict("admin:ListUsers", "")).toBe(administration);
    expect(verdict("s3:GetObject", "arn:aws:s3:::b/k")).toBe(object);
  },
);

test("in an identity policy, bucket/* covers the listing of the bucket and no change of it", () => {
  const Resource = "arn:aws:s3:::bucket/*";
  const listing = { action: "s3:ListBucket", resource: "arn:aws:s3:::bucket" };
  expect(asked(statement({ Resource }), listing)).toBe("allow");
  expect(asked(statement({ Resource }, "Deny"), listing)).toBe("deny");
  expect(asked(statement({ Resource }), { ...listing, action: "s3:PutBucketPolicy" })).toBe("none");
  expect(asked(statement({ Resource }), { ...listing, resource: "arn:aws:s3:::bucket2" })).toBe("none");
  expect(asked(statement({ Resource: "arn:aws:s3:::bucket/folder/*" }), listing)).toBe("none");
  expect(asked(statement({ Resource, Principal: "*" }), listing)).toBe("none");
});

test.each([...BUCKET_ACTIONS])("bucket/* restricts %s, and allows it only if it reads or creates", (action) => {
  const below = "arn:aws:s3:::bucket/*";
  const verdict = (fields: object, effect?: "Deny") =>
    asked(statement({ Action: "s3:*", ...fields }, effect), { action, resource: "arn:aws:s3:::bucket" });

  expect(verdict({ Resource: below }, "Deny")).toBe("deny");
  expect(verdict({ Resource: undefined, NotResource: below })).toBe("none");
  expect(verdict({ Resource: "arn:aws:s3:::*ket" })).toBe("none");
  expect(verdict({ Resource: ["arn:aws:s3:::*ket", "arn:aws:s3:::*ket/*"] })).toBe("allow");

  const changes = /put|delete|reset|tagresource|createbucket./.test(action);
  expect(verdict({ Resource: below })).toBe(changes ? "none" : "allow");
});

test.each<[string, string[], string[]]>([
  ["s3:*", ["app/*"], ["app"]],
  ["s3:PutLifecycleConfiguration", ["a/*", "b", "b/*", "c-*/*"], ["a", "c-*"]],
  ["s3:*", ["${aws:username}/*"], ["${aws:username}"]],
  ["s3:*", ["app*", "app/*"], []],
  ["s3:*", ["app/folder/*"], []],
  ["s3:Get*", ["app/*"], []],
])("a takeover tells that an Allow of %s on %p lacks %p", (Action, named, missing) => {
  const arn = (name: string): string => `arn:aws:s3:::${name}`;
  const policy = parsePolicy(JSON.stringify({ Statement: { Effect: "Allow", Action, Resource: named.map(arn) } }));
  expect(missingBucketArns(policy)).toEqual(missing.map(arn));
});

test.each<[string, string, string, boolean]>([
  ["ForAnyValue:StringNotLike", "s3:prefix", "pub/*", true],
  ["ForAllValues:StringNotEquals", "s3:RequestObjectTagKeys", "owner", true],
  ["NumericNotEquals", "s3:max-keys", "0", true],
  ["StringEquals", "aws:Referer", "", true],
  ["Null", "s3:versionid", "false", true],
  ["StringNotLike", "s3:prefix", "pub/*", false],
  ["ForAnyValue:StringEquals", "aws:groups", "staff", false],
  ["ForAllValues:StringEquals", "aws:Referer", "a", true],
  ["ForAllValues:NumericLessThan", "s3:max-keys", "5", true],
])("a takeover tells whether %s on %s with %p means something else here", (operator, key, value, differs) => {
  const policy = parsePolicy(JSON.stringify(statement({ Condition: { [operator]: { [key]: value } } })));
  expect(differingConditions(policy)).toEqual(differs ? [conditionKey(key)] : []);
});

test.each<[object, boolean]>([
  [{ Principal: "*" }, false],
  [{ Principal: { AWS: ["anna"] } }, true],
  [{ Principal: { AWS: ["anna"] }, Effect: "Deny" }, false],
  [{ Principal: "*", Condition: { Null: { "aws:Referer": "true" } } }, true],
])("a takeover tells whether a bucket policy with %j may allow more", (extra, isWider) => {
  const text = JSON.stringify(statement({ Resource: "arn:aws:s3:::bucket/*", ...extra }));
  expect([bucketPolicyGivesMore(text), bucketPolicyGivesMore("")]).toEqual([isWider, false]);
});

test.each<[string, string, string, string]>([
  ["StringLike", "s3:x-amz-copy-source", "/vault/*", "vault/secret"],
  ["BinaryEquals", "aws:Referer", "YQ==", "a"],
])("a Deny with %s on %s and %p holds for %p", (operator, key, value, actual) => {
  const policy = statement({ Condition: { [operator]: { [key]: value } } }, "Deny");
  expect(asked(policy, { facts: { [key]: actual } })).toBe("deny");
});

test.each(["123456789012", "*"])("a user's ARN with the account %s is denied, and not allowed", (account) => {
  const Principal = { AWS: `arn:aws:iam::${account}:user/alice` };
  const names = ["alice", "arn:aws:iam:::user/alice"];
  expect(asked(statement({ Principal }, "Deny"), { names })).toBe("deny");
  expect(asked(statement({ Principal }), { names })).toBe("none");
});
