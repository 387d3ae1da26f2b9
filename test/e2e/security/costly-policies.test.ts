/** Policies that are costly with long or many values deny, and ordinary ones stay far from that. Steps are counted. */
import { expect, test } from "bun:test";
import { Access } from "#api/s3/auth/access.ts";
import type { AccessFacts } from "#api/s3/auth/access-facts.ts";
import type { RequestValues } from "#api/s3/auth/request-values.ts";
import { Budget, EVALUATION_STEPS_MAX } from "#domain/iam/policy/budget.ts";
import { evaluate, type Policy, parsePolicy } from "#domain/iam/policy/policy.ts";
import { ANONYMOUS } from "#domain/iam/principal.ts";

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

test("concurrent decisions of one request let other requests run between them", async () => {
  let turns = 0;
  const yieldNow = (): Promise<void> => {
    turns++;
    return new Promise((resolve) => {
      setImmediate(resolve);
    });
  };
  const facts = { bucket: () => Promise.resolve(null), yieldNow } as unknown as AccessFacts;
  const policies = [policyOf({ ...ALL, ...COSTLY["variables beside ?"] })];
  const access = new Access(facts, { ...ANONYMOUS, kind: "user", policies }, VALUES as unknown as RequestValues);

  await Promise.all(many(8, (at) => access.may({ anyOf: ["s3:DeleteObject"], bucket: "b", key: `k${at}` })));
  expect(turns).toBe(7);
});
