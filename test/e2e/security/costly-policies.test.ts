/** Policies that are costly with long or many values deny, and ordinary ones stay far from that. Steps are counted. */

import { expect, test } from "bun:test";
import { mayDo } from "#api/admin/call.ts";
import { Access } from "#api/s3/auth/access.ts";
import { AccessFacts } from "#api/s3/auth/access-facts.ts";
import { unsignedValues } from "#api/s3/auth/request-values.ts";
import { policyDocument } from "#domain/iam/policies.ts";
import { newBucketPolicy } from "#domain/iam/policy/bucket-policy.ts";
import { Budget, EVALUATION_STEPS_MAX } from "#domain/iam/policy/budget.ts";
import { evaluate, type Policy, parsePolicy } from "#domain/iam/policy/policy.ts";
import { CHEAP_STEPS, TURN_STEPS, TURN_STEPS_MAX, WAITING_MAX } from "#domain/iam/policy/policy-turns.ts";
import { ANONYMOUS, type Principal } from "#domain/iam/principal.ts";
import { addSession } from "#domain/iam/sessions.ts";

const many = <T>(count: number, make: (at: number) => T): T[] => Array.from({ length: count }, (_, at) => make(at));
const variable = (key: string): string => `\${${key}}`;
const groupDn = (at: number): string => `cn=team-${at},ou=groups,ou=europe,dc=example,dc=com`;

const KEY = "a".repeat(1024);
const VALUES = new Map([
  ["aws:useragent", ["a".repeat(4800)]],
  ["aws:referer", ["a".repeat(900)]],
  ["aws:sourceip", ["192.168.100.200"]],
  ["aws:username", ["anna"]],
  ["s3:requestobjecttagkeys", many(1500, (at) => `k${at}`)],
  ["ldap:groups", many(200, groupDn)],
]);
const ALL = { Effect: "Allow", Action: "s3:*", Resource: "*" };

function policyOf(...Statement: object[]): Policy {
  return parsePolicy(JSON.stringify({ Version: "2012-10-17", Statement }));
}

function when(operator: string, key: string, values: readonly string[]): object {
  return { Condition: { [operator]: { [key]: values } } };
}

function evaluated(policies: readonly Policy[]): { verdict: string; steps: number } {
  const budget = new Budget();
  const request = { action: "s3:GetObject", resource: `arn:aws:s3:::b/${KEY}`, principalNames: [], values: VALUES };
  return { verdict: evaluate(policies, request, budget), steps: budget.spentSteps };
}

const REFERER = variable("aws:Referer");
/** None of them matches. */
const COSTLY = {
  "variables beside ?": when(
    "StringLike",
    "aws:UserAgent",
    many(150, (at) => `*?${REFERER}?${at}*`),
  ),
  "variables between stars": when(
    "StringLike",
    "aws:UserAgent",
    many(700, (at) => `*${REFERER}${at}*`),
  ),
  "variables in resources": { Resource: many(400, (at) => `arn:aws:s3:::*?${REFERER}?${at}*`) },
  "variables in ARNs": when(
    "ArnLike",
    "aws:UserAgent",
    many(150, (at) => `*?${REFERER}?${at}*`),
  ),
  "variables in any case": when(
    "StringEqualsIgnoreCase",
    "aws:UserAgent",
    many(100, () => REFERER.repeat(12)),
  ),
  "searches with ?": when(
    "StringLike",
    "aws:UserAgent",
    many(1000, (at) => `*a?${at}*`),
  ),
  ...Object.fromEntries(
    Object.entries({ StringEquals: "x", NumericEquals: "1", IpAddress: "::1", Bool: "true", BinaryEquals: "eA==" }).map(
      ([operator, value]) => [
        `many values for ${operator}`,
        when(
          operator,
          "s3:RequestObjectTagKeys",
          many(1000, () => value),
        ),
      ],
    ),
  ),
};

test.each(Object.entries(COSTLY))("a statement with %s denies, whatever its effect and place", (_, part) => {
  for (const Effect of ["Allow", "Deny"]) {
    expect(evaluated([policyOf({ ...ALL, ...part, Effect }), policyOf(ALL)]).verdict).toBe("deny");
  }
  expect(evaluated([policyOf(ALL, { ...ALL, ...part, Effect: "Deny" })]).verdict).toBe("deny");
});

const denying = (part: object): Policy => policyOf({ ...ALL, ...part, Effect: "Deny" });
const onResources = (count: number, path: (at: number) => string): Policy =>
  denying({ Resource: many(count, (at) => `arn:aws:s3:::${path(at)}`) });

test.each([
  ["20,000 prefixes", many(50, () => onResources(400, (at) => `b/project-${at}/*`))],
  ["2,000 home folders", many(10, () => onResources(200, (at) => `b${at}/home/${variable("aws:username")}/*`))],
  ["500 folders at any depth", [onResources(500, (at) => `b/*/team-${at}/*`)]],
  [
    "1,000 networks",
    [
      denying(
        when(
          "IpAddress",
          "aws:SourceIp",
          many(1000, (at) => `10.${at >> 8}.${at & 255}.0/24`),
        ),
      ),
    ],
  ],
  [
    "800 referers",
    [
      denying(
        when(
          "StringLike",
          "aws:Referer",
          many(800, (at) => `*.site-${at}.example/*`),
        ),
      ),
    ],
  ],
  [
    "200 groups",
    [
      denying(
        when(
          "StringEquals",
          "ldap:groups",
          many(200, (at) => groupDn(200 + at)),
        ),
      ),
    ],
  ],
])("policies with %s need a quarter of the budget at most", (_, policies) => {
  const { verdict, steps } = evaluated([...policies, policyOf(ALL)]);
  expect(verdict).toBe("allow");
  expect(steps).toBeLessThan(EVALUATION_STEPS_MAX / 4);
});

const ABSENT_KEYS = Object.fromEntries(many(1000, (at) => [`jwt:${at}`, "true"]));

test.each([
  ["principals", { Principal: { AWS: many(2000, (at) => `u${at}`) } }],
  ["tests for absent keys", { Condition: { Null: ABSENT_KEYS } }],
  ["comparisons with absent keys", { Condition: { StringNotEquals: ABSENT_KEYS } }],
])("a bucket policy with many %s does not pass for cheap", (_, part) => {
  const policy = parsePolicy(JSON.stringify({ Statement: { ...ALL, Principal: "*", ...part } }), "resource");
  expect(evaluated([policy]).steps).toBeGreaterThan(CHEAP_STEPS);
});

test("a new policy is refused before many slow action patterns are compared with the known actions", () => {
  const textOf = (Action: string[]): string => JSON.stringify({ Statement: { ...ALL, Principal: "*", Action } });
  const slow = textOf(many(1000, (at) => `s3:*?${at}*`));

  expect(() => policyDocument(slow)).toThrow("with the wildcard");
  expect(() => newBucketPolicy(Buffer.from(slow), "b")).toThrow("with the wildcard");
  expect(() => policyDocument(slow, "imported")).not.toThrow();
  expect(() => policyDocument(textOf(["s3:??tObject", ...many(100, () => "s3:*Object*")]))).not.toThrow();
});

test("the policy of a new session is checked in its user's turn", async () => {
  const sharedTurns = { yieldNow: ({ user }: { user: string }) => Promise.reject(new Error(`${user} waits`)) };
  const adding = addSession({ options: {}, sharedTurns } as never, { parent: "mallory", policy: "malformed" } as never);
  expect(await adding.catch((error) => error.message)).toBe("mallory waits");
});

/** A process whose turns end only when the test says so. */
function newProcess() {
  let turn = Promise.withResolvers<void>();
  const objects = { clock: { yieldNow: () => turn.promise }, buckets: { get: () => null } };
  const options = { objectOwnership: "BucketOwnerEnforced", versionActions: "either" } as const;
  const facts = new AccessFacts(objects as never, {} as never, options, {} as never);

  /** Each of the patterns costs 12,000 steps. */
  const userWith = (userName: string, patterns: number): (() => Access) => {
    const agents = when("StringLike", "aws:UserAgent", ["none", ...many(patterns, (at) => `*a?${at}*`)]);
    const policies = [policyOf({ ...ALL, Action: "*" }), denying({ ...agents, Action: "*" })];
    const principal: Principal = { ...ANONYMOUS, kind: "user", userName, policies };
    const request = { remoteAddress: "192.0.2.1", headers: new Map([["user-agent", "a".repeat(4000)]]) };
    return () => new Access(facts, principal, unsignedValues(request as never, principal, {} as never));
  };

  const nextTurn = async (): Promise<void> => {
    const ended = turn;
    turn = Promise.withResolvers();
    ended.resolve();
    await settled();
  };
  return { turns: facts.turns, userWith, nextTurn };
}

const settled = (): Promise<void> => new Promise((resolve) => void setImmediate(resolve));
const DELETION = { anyOf: ["s3:DeleteObject"], bucket: "b", key: "k" } as const;

/** Starts decisions that the test does not wait for. */
function inBackground(count: number, decide: () => Promise<unknown>): void {
  Promise.all(many(count, decide)).catch((error) => expect.unreachable(error));
}

test.each(["one request", "many requests"])("concurrent costly decisions of %s take a turn each", async (kind) => {
  const { userWith, nextTurn } = newProcess();
  const newRequest = userWith("mallory", 20);
  const request = newRequest();

  const verdicts: boolean[] = [];
  inBackground(8, async () => verdicts.push(await (kind === "one request" ? request : newRequest()).may(DELETION)));
  await settled();

  for (let turn = 1; turn <= 8; turn++) {
    expect(verdicts).toEqual(many(turn, () => true));
    await nextTurn();
  }
});

test("during a flood, a cheap decision does not wait, and another user's costly decision waits one round", async () => {
  const { turns, userWith, nextTurn } = newProcess();
  const flooding = userWith("mallory", 75);
  inBackground(400, () => flooding().may(DELETION));
  await settled();
  expect(turns.budget.spentSteps).toBeLessThan(TURN_STEPS + EVALUATION_STEPS_MAX + 400 * CHEAP_STEPS);
  expect(await userWith("anna", 0)().may(DELETION)).toBe(true);

  const costly = userWith("berta", 1)().may(DELETION);
  await settled();
  await nextTurn();
  await nextTurn();
  expect(await Promise.race([costly, "waiting"])).toBe(true);
});

test("a user who has filled the queue is told to retry, and leaves room for others", async () => {
  const { userWith, nextTurn } = newProcess();
  const flooding = userWith("mallory", 20);
  inBackground(1 + WAITING_MAX, () => flooding().may(DELETION));
  expect(
    await flooding()
      .may(DELETION)
      .catch((error) => error.code),
  ).toBe("SlowDownRead");

  const costly = userWith("berta", 1)().may(DELETION);
  await settled();
  await nextTurn();
  await nextTurn();
  expect(await costly).toBe(true);
});

test.each(["S3", "admin"])("costly %s decisions that cannot wait are refused for the rest of a turn", async (api) => {
  const { turns, userWith, nextTurn } = newProcess();
  const isAllowed = (access: Access): boolean => {
    if (api === "S3") return access.decide(DELETION, null, null) === "allow";
    return mayDo(turns, access.principal, { action: "admin:ServerInfo", resource: "", values: access.values });
  };

  const flooding = userWith("mallory", 75);
  expect(() => many(10, () => isAllowed(flooding()))).toThrow("Reduce your request rate");
  expect(turns.budget.spentSteps).toBeLessThan(TURN_STEPS_MAX + EVALUATION_STEPS_MAX);
  expect(isAllowed(userWith("anna", 0)())).toBe(true);

  await nextTurn();
  expect(isAllowed(flooding())).toBe(true);
});

test("all actions of one decision share one budget", () => {
  const { turns, userWith } = newProcess();
  const reading = { ...DELETION, anyOf: ["s3:GetObject", "s3:GetObjectVersion"] } as const;

  expect(userWith("mallory", 75)().decide(reading, null, null)).toBe("deny");
  expect(turns.budget.spentSteps).toBe(EVALUATION_STEPS_MAX);
});
