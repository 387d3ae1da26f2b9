/** A key can do nothing that its creator cannot. The requests are generated from the table of S3 operations. */
import { expect, test } from "bun:test";
import { Access, type WantedAccess } from "#api/s3/auth/access.ts";
import { AccessFacts } from "#api/s3/auth/access-facts.ts";
import { unsignedValues } from "#api/s3/auth/request-values.ts";
import type { Operation } from "#api/s3/call/operation.ts";
import { OPERATIONS } from "#api/s3/operations.ts";
import { toReplicate } from "#api/s3/rights/replica-rights.ts";
import { mayGrant } from "#domain/iam/grants.ts";
import { type Policy, parsePolicy } from "#domain/iam/policy/policy.ts";
import { S3_ACTION_NAMES } from "#domain/iam/policy/s3-actions.ts";
import { type Principal, rootPrincipal } from "#domain/iam/principal.ts";

const RESOURCES = ["vault", "vault/*", "vault/key"];
const HEADERS: readonly Record<string, string>[] = [
  {},
  { "x-minio-force-delete": "true", "x-amz-tagging": "a=b", "x-amz-object-ownership": "ObjectWriter" },
];

const statement =
  (Effect: string) =>
  (Action: string | readonly string[], resource = "*") => ({ Effect, Action, Resource: `arn:aws:s3:::${resource}` });
const allow = statement("Allow");
const deny = statement("Deny");
const policyOf = (...Statement: object[]): Policy => parsePolicy(JSON.stringify({ Statement }));
const keyWith = (...statements: object[]): Principal => ({
  ...rootPrincipal("key"),
  sessionPolicy: policyOf(...statements),
});
const mayGive = (creator: Principal, given: object): boolean => mayGrant(creator, policyOf(given).statements);

function accessOf(principal: Principal): Access {
  const objects = { clock: { yieldNow: () => Promise.resolve() }, buckets: { get: () => null } };
  const options = { objectOwnership: "BucketOwnerEnforced", versionActions: "either" } as const;
  const facts = new AccessFacts(objects as never, {} as never, options, {} as never);
  return new Access(facts, principal, unsignedValues({} as never, principal, {} as never));
}

/** Returns the permissions that each distinct form of the operation needs. */
async function formsOf(operation: Operation): Promise<(readonly WantedAccess[])[]> {
  const forms = new Map<string, readonly WantedAccess[]>();
  for (const headers of HEADERS) {
    for (const query of [new Map(), new Map([["versionId", "null"]])]) {
      const call = {
        bucket: "vault",
        key: operation.target === "object" || operation.isForm ? "key" : "",
        query,
        request: { method: operation.method, headers: new Map(Object.entries(headers)) },
        parameter: (name: string) => headers[name],
        access: accessOf(rootPrincipal("root")),
      };
      const source = operation.source && (() => ({ bucket: "vault", key: "key", versionId: query.get("versionId") }));
      const wanted = await operation.rights(call as never, { ...operation, source });
      forms.set(JSON.stringify(wanted), wanted);
    }
  }
  return [...forms.values()];
}

/** Returns the Deny statements that a creator can escape for this request, by creating the strongest key it may. */
function escapedDenials(form: readonly WantedAccess[]): object[] {
  const named = form.flatMap(({ anyOf, implies }) => (implies === undefined ? anyOf : [...anyOf, implies]));
  const actions = [...new Set([...named, "s3:GetObjectVersion"])];
  const grants = actions.flatMap((action) => RESOURCES.map((resource) => allow(action, resource)));
  const isAllowed = (key: Principal): boolean =>
    form.every((wanted) => accessOf(key).decide(wanted, null, null) === "allow");

  return grants
    .map((grant) => ({ ...grant, Effect: "Deny" }))
    .filter((denial) => {
      const creator = keyWith(allow(actions), denial);
      if (isAllowed(creator)) return false;

      const given = grants.filter((grant) => mayGive(creator, grant));
      return given.length > 0 && isAllowed(keyWith(...given));
    });
}

test("no operation is denied to a creator and allowed to its key", async () => {
  const served = OPERATIONS.filter(({ run }) => run.name !== "notImplemented");
  const replicated = served
    .filter(({ name }) => name === "PutObject" || name === "DeleteObject")
    .map((operation) => ({ ...operation, name: `replicated ${operation.name}`, rights: toReplicate }));

  for (const operation of [...served, ...replicated]) {
    const escaped = (await formsOf(operation)).flatMap(escapedDenials);
    expect([operation.name, escaped]).toEqual([operation.name, []]);
  }
});

test("a Deny on one bucket does not prevent granting anything on another bucket", () => {
  const creator = keyWith(allow(["s3:*", ...S3_ACTION_NAMES]), deny("s3:*", "vault"), deny("s3:*", "vault/*"));
  for (const resource of ["other", "other/*"]) {
    expect(mayGive(creator, allow(["s3:*", ...S3_ACTION_NAMES], resource))).toBe(true);
  }
});

test.each([
  ["s3:DeleteObject", "vault/key", allow("s3:ForceDeleteBucket", "vault")],
  ["s3:ListenBucketNotification", "vault", allow("s3:ListenNotification")],
  ["admin:UpdatePolicyAssociation", "*", allow("admin:AttachUserOrGroupPolicy")],
  ["admin:DisableUser", "*", allow("admin:CreateUser")],
  ["admin:CreatePolicy", "*", allow("admin:ImportIAM")],
])("a Deny of %s, which only a handler checks, cannot be escaped either", (action, resource, given) => {
  const all = allow(["s3:*", "admin:*"]);
  expect(mayGive(keyWith(all, deny(action, resource)), given)).toBe(false);
  expect(mayGive(keyWith(all, deny("s3:RestoreObject")), given)).toBe(true);
});

test.each([
  [allow("s3:*"), allow("s3:ReplicateObject"), false],
  [allow("s3:ReplicateObject"), allow("s3:ReplicateObject"), true],
  [allow("s3:GetObjectV*"), allow("s3:GetObjectVersion"), false],
  [allow("s3:Get*"), allow("s3:GetObjectVersion"), true],
  [allow("s3:*", "*-logs"), allow("s3:DeleteBucket", "web-logs"), false],
  [allow("s3:*", "web-*"), allow("s3:DeleteBucket", "web-logs"), true],
])("a pattern grants a name only if the name allows no more: %j, %j", (held, given, isAllowed) => {
  expect(mayGive(keyWith(held), given)).toBe(isAllowed);
});

const many = <T>(count: number, make: (at: number) => T): T[] => Array.from({ length: count }, (_, at) => make(at));
const onFolders = (count: number, bucket: string) => ({
  Resource: many(count, (at) => `arn:aws:s3:::${bucket}${at}/*`),
});
const CONDITIONS = { Condition: { Bool: Object.fromEntries(many(100, (at) => [`s3:x-amz-${at}`, true])) } };

test("a creator with a Deny can grant a policy for hundreds of other buckets", () => {
  const creator = keyWith(allow("s3:*"), deny("s3:*", "vault"), deny("s3:*", "vault/*"));
  expect(mayGive(creator, { ...allow("s3:*"), ...onFolders(300, "team-") })).toBe(true);
});

test.each([
  ["conditions", [{ ...allow("s3:*"), ...CONDITIONS }]],
  ["denied resources", [allow("s3:*"), { ...deny("s3:*"), ...onFolders(500, "vault-") }]],
  ["denied actions", [allow("s3:*"), deny(many(1000, () => "kms:*"))]],
])("comparing many %s counts toward the limit on the work of a grant", (_, statements) => {
  const mayGiveOn = (folders: number): boolean =>
    mayGive(keyWith(...statements), { ...allow("s3:Abort*"), ...onFolders(folders, "b"), ...CONDITIONS });
  expect([mayGiveOn(1), mayGiveOn(400)]).toEqual([true, false]);
});
