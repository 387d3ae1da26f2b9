/** The truth table of privilege escalation: which permissions a caller can effectively grant. */
import { expect, test } from "bun:test";
import { CANNED_POLICIES } from "#domain/iam/canned-policies.ts";
import { mayGrant } from "#domain/iam/grants.ts";
import { type Policy, parsePolicy } from "#domain/iam/policy/policy.ts";
import { ANONYMOUS, type Principal, ROOT_ACCOUNT_ID, rootPrincipal } from "#domain/iam/principal.ts";

const policy = (...Statement: object[]): Policy => parsePolicy(JSON.stringify({ Version: "2012-10-17", Statement }));
const allow = (Action: string, Resource?: string, Condition?: object): object => ({
  Effect: "Allow",
  Action,
  Resource,
  Condition,
});
const deny = (Action: string, Resource?: string): object => ({ Effect: "Deny", Action, Resource });
const canned = (name: string): Policy => parsePolicy(JSON.stringify(CANNED_POLICIES.get(name)));
const who = (more: Partial<Principal>): Principal => ({
  ...ANONYMOUS,
  kind: "user",
  accessKey: "a",
  userName: "a",
  ...more,
});

const BUCKET = "arn:aws:s3:::b/*";
const ofTeam = { StringEquals: { "s3:ExistingObjectTag/team": "a" } };
const all = canned("consoleAdmin");
const makers: Readonly<Record<string, Principal>> = {
  root: rootPrincipal("root"),
  "root's restricted key": who({ canonicalId: ROOT_ACCOUNT_ID, sessionPolicy: policy(allow("s3:*", BUCKET)) }),
  consoleAdmin: who({ policies: [all] }),
  "its restricted key": who({ policies: [all], sessionPolicy: policy(allow("s3:*", BUCKET)) }),
  "one bucket": who({ policies: [policy(allow("s3:*", BUCKET))] }),
  "but no deletes": who({ policies: [policy(allow("s3:*", BUCKET), deny("s3:Delete*", BUCKET))] }),
  "its own folder": who({ policies: [policy(allow("s3:*", "arn:aws:s3:::b/${aws:username}/*"))] }),
  "tagged objects": who({ policies: [policy(allow("s3:GetObject", BUCKET, ofTeam))] }),
  nobody: who({}),
};
const rights = {
  nothing: [],
  "GetObject b/x": policy(allow("s3:GetObject", "arn:aws:s3:::b/x")).statements,
  "GetObject b/x, tagged": policy(allow("s3:GetObject", "arn:aws:s3:::b/x", ofTeam)).statements,
  "s3:* b/*": policy(allow("s3:*", BUCKET)).statements,
  "s3:* b*": policy(allow("s3:*", "arn:aws:s3:::b*")).statements,
  "* b/*": policy(allow("*", BUCKET)).statements,
  "* *": policy(allow("*", "*")).statements,
  "Deny b/*": policy(deny("s3:*", BUCKET)).statements,
  "admin:ListUsers": policy(allow("admin:ListUsers")).statements,
  "b/${user}": policy(allow("s3:GetObject", "arn:aws:s3:::b/${aws:username}/*")).statements,
  consoleAdmin: all.statements,
  root: "root",
} as const;

const EVERYTHING_ELSE = Object.keys(rights).filter((name) => name !== "root");
const OF_THE_BUCKET = [
  "nothing",
  "GetObject b/x",
  "GetObject b/x, tagged",
  "s3:* b/*",
  "* b/*",
  "Deny b/*",
  "b/${user}",
];
test.each([
  ["root", Object.keys(rights)],
  ["root's restricted key", OF_THE_BUCKET],
  ["consoleAdmin", EVERYTHING_ELSE],
  ["its restricted key", OF_THE_BUCKET],
  ["one bucket", OF_THE_BUCKET],
  ["but no deletes", ["nothing", "GetObject b/x", "GetObject b/x, tagged", "b/${user}"]],
  ["its own folder", ["nothing"]],
  ["tagged objects", ["nothing", "GetObject b/x, tagged"]],
  ["nobody", ["nothing"]],
] as const)("%s implies %j and no more", (name, brought) => {
  const maker = makers[name] as Principal;
  const given = Object.entries(rights).filter(([, right]) => mayGrant(maker, right));
  expect(given.map(([right]) => right)).toEqual([...brought]);
});

test("documents that would take forever to compare are refused", () => {
  const resources = Array.from({ length: 60 }, (_, i) => `arn:aws:s3:::${"*a".repeat(150)}${i}`);
  const made = parsePolicy(JSON.stringify({ Statement: [{ Effect: "Allow", Action: "s3:*", Resource: resources }] }));
  const wanted = Array.from({ length: 60 }, (_, i) => `arn:aws:s3:::${"a".repeat(300)}${i}`);
  const right = parsePolicy(JSON.stringify({ Statement: [{ Effect: "Allow", Action: "s3:*", Resource: wanted }] }));
  expect(mayGrant(who({ policies: [made] }), right.statements)).toBe(false);
});

test.each([
  ["arn:aws:s3:::b", BUCKET],
  [BUCKET, "arn:aws:s3:::b"],
])("a caller who is denied the listing of %s cannot give it as %s", (denied, given) => {
  const maker = who({ policies: [policy(allow("s3:*", "*"), deny("s3:ListBucket", denied))] });
  expect(mayGrant(maker, policy(allow("s3:List*", given)).statements)).toBe(false);
  expect(mayGrant(maker, policy(allow("s3:GetObject", BUCKET)).statements)).toBe(true);
  expect(mayGrant(maker, policy(allow("s3:List*", "arn:aws:s3:::other/*")).statements)).toBe(true);
});
