/**
 * IamStore with documents that are damaged, unreadable or sealed with another key: access is denied, and root works.
 */
import { beforeEach, expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { NO_PEERS } from "#base/core/peers.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { Loops } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import { type LdapDirectory, LdapError } from "#base/sys/net/ldap-directory.ts";
import { realRng } from "#base/sys/rng.ts";
import { ConfigDocuments, type SystemDocuments } from "#domain/iam/config-documents.ts";
import { ConfigSeal } from "#domain/iam/config-seal.ts";
import { IamError } from "#domain/iam/iam-error.ts";
import { IamStore } from "#domain/iam/iam-store.ts";
import { reviewLdapKeys } from "#domain/iam/ldap-review.ts";
import { PasswordEnvelope } from "#domain/iam/password-envelope.ts";
import { changeAttached, putPolicy, setAttached } from "#domain/iam/policies.ts";
import { evaluate } from "#domain/iam/policy/policy.ts";
import { addSession } from "#domain/iam/sessions.ts";
import { addMembers, putUser, removeUser, setGroupStatus } from "#domain/iam/users.ts";
import { BuiltinKms } from "#domain/kms/builtin-kms.ts";
import { ChangeRegister } from "#store/erasure/membership/change-register.ts";

const codec = loadCodec({ isa: -1 });
const rng = realRng();
const SILENT = { debug: () => undefined, info: () => undefined, warn: () => undefined, error: () => undefined };
const ALLOW_ALL = { Version: "2012-10-17", Statement: [{ Effect: "Allow", Action: ["s3:*"], Resource: ["*"] }] };
const START_MS = Date.UTC(2026, 0, 1);

let drives: Map<string, Uint8Array>;
let canRead: boolean;
let nowMs: number;
beforeEach(() => {
  drives = new Map();
  canRead = true;
  nowMs = START_MS;
});

const lost = (): QuorumError => new QuorumError("ReadQuorum", "1 of 2 needed drives");
const store: SystemDocuments = {
  readDocument: (path) => (canRead ? Promise.resolve(drives.get(path) ?? null) : Promise.reject(lost())),
  writeDocument: (path, bytes) => Promise.resolve(void drives.set(path, bytes)),
  changeDocument: async (path, change) => {
    const [current, next] = [drives.get(path) ?? null, await change(drives.get(path) ?? null, 5n)];
    if (next === current) return null;
    if (next === null) drives.delete(path);
    else drives.set(path, next);
    return { versionId: "null", modTimeNs: 5n, stamp: 5n };
  },
  removeDocument: (path) => Promise.resolve(void drives.delete(path)),
  listDocuments: (prefix) =>
    canRead ? Promise.resolve([...drives.keys()].filter((path) => path.startsWith(prefix))) : Promise.reject(lost()),
  readVersion: (_, path) => Promise.resolve(drives.has(path) ? { modTimeNs: 5n } : null),
};
const clock: Clock = {
  nowMs: () => nowMs,
  nowNs: () => BigInt(nowMs) * 1_000_000n,
  elapsedMs: () => nowMs,
  sleep: () => Promise.resolve(),
  after: () => () => undefined,
  yieldNow: () => Promise.resolve(),
};
function open(secrets: { root?: string; kms?: string } = {}): IamStore {
  const root = { accessKey: "root", secretKey: secrets.root ?? "root-secret" };
  const kms = secrets.kms === undefined ? null : BuiltinKms.parse(secrets.kms, { codec, rng });
  const envelope = new PasswordEnvelope(codec, rng);
  const seal = new ConfigSeal({ codec, rng, kms, envelope, rootUser: root.accessKey, rootPassword: root.secretKey });
  const documents = new ConfigDocuments(store, seal);
  const loops = new Loops(clock, SILENT);
  const register = new ChangeRegister({ pools: [], peers: NO_PEERS, clock, log: SILENT, loops });
  return new IamStore({ documents, register, root, clock, rng, log: SILENT, loops, roles: new Map() });
}
async function loaded(secrets: { root?: string; kms?: string } = {}): Promise<IamStore> {
  const iam = open(secrets);
  expect(await iam.reload()).toBe(true);
  return iam;
}
async function withAnna(iam: IamStore): Promise<void> {
  await putPolicy(iam, "all", ALLOW_ALL);
  await putUser(iam, "anna", { secretKey: "anna-secret", isEnabled: true });
  await setAttached(iam, { kind: "user", name: "anna" }, ["all"]);
}
function verdict(iam: IamStore, user: string): string {
  const found = iam.find(user);
  if (found === null) return "unknown";
  const values = { get: () => undefined };
  return evaluate(found.principal.policies, {
    action: "s3:GetObject",
    resource: "arn:aws:s3:::b/k",
    principalNames: [],
    values,
  });
}
const damage = (path: string): unknown => drives.set(path, new TextEncoder().encode('{"half":'));

test("while the drives cannot be read only root works, others get a temporary error, and all work afterwards", async () => {
  await withAnna(await loaded());
  canRead = false;
  const iam = open();
  expect(await iam.reload()).toBe(false);
  expect(iam.find("root")?.secretKey).toBe("root-secret");
  expect(() => iam.find("anna")).toThrow(IamError);
  expect(() => iam.find("nobody")).toThrow(IamError);
  canRead = true;
  await iam.reload();
  expect({ anna: verdict(iam, "anna"), nobody: verdict(iam, "nobody") }).toEqual({ anna: "allow", nobody: "unknown" });
});

test("known identities stay when a later read fails", async () => {
  const iam = await loaded();
  await withAnna(iam);
  canRead = false;
  expect(await iam.reload()).toBe(false);
  expect(verdict(iam, "anna")).toBe("allow");
});

test("a damaged identity is unknown, a damaged policy denies, and a damaged group or mapping fails the load", async () => {
  const iam = await loaded();
  await withAnna(iam);
  await addMembers(iam, "staff", ["anna"]);
  const whole = new Map(drives);
  damage("config/iam/policies/all/policy.json");
  expect(verdict(await loaded(), "anna")).toBe("deny");
  drives = new Map(whole);
  damage("config/iam/users/anna/identity.json");
  expect(verdict(await loaded(), "anna")).toBe("unknown");
  for (const path of ["config/iam/groups/staff/members.json", "config/iam/policydb/users/anna.json"]) {
    drives = new Map(whole);
    damage(path);
    expect(await open().reload()).toBe(false);
  }
});

test("identities are read only with the key that sealed them", async () => {
  const key = (fill: number): string => `key:${Buffer.alloc(32, fill).toString("base64")}`;
  await withAnna(await loaded({ kms: key(1) }));
  for (const bytes of drives.values()) expect(Buffer.from(bytes).toString("latin1")).not.toContain("anna-secret");
  expect(await open().reload()).toBe(false);
  expect(await open({ kms: key(2) }).reload()).toBe(false);
  expect(verdict(await loaded({ kms: key(1) }), "anna")).toBe("allow");
});

test("a disabled group gives its members no rights, and a missing policy allows nothing", async () => {
  const iam = await loaded();
  await withAnna(iam);
  await addMembers(iam, "staff", ["anna"]);
  expect(verdict(iam, "anna")).toBe("allow");
  await setGroupStatus(iam, "staff", false);
  expect(verdict(iam, "anna")).toBe("none");
  await setGroupStatus(iam, "staff", true);
  drives.delete("config/iam/policies/all/policy.json");
  expect(verdict(await loaded(), "anna")).toBe("none");
});

test("a session ends with its time, its user or root's secret, and its document is removed", async () => {
  const iam = await loaded();
  await withAnna(iam);
  const expiresMs = START_MS + 900_000;
  const session = { parent: "anna", groups: [], claims: {}, expiresMs, policy: "", tokenRevokeType: "", attach: null };
  const { accessKey } = await addSession(iam, session);
  expect(verdict(iam, accessKey)).toBe("allow");
  expect(verdict(await loaded({ root: "another-secret" }), accessKey)).toBe("unknown");
  nowMs = expiresMs;
  expect(verdict(iam, accessKey)).toBe("unknown");
  const path = `config/iam/sts/${accessKey}/identity.json`;
  expect(drives.has(path)).toBe(true);
  await iam.reload();
  expect(drives.has(path)).toBe(false);
});

test("a later release's field of a user survives a change, and its version grants nothing and is not replaced", async () => {
  const path = "config/iam/users/anna/identity.json";
  const stored = (): object => JSON.parse(new TextDecoder().decode(drives.get(path)));
  const extend = (fields: object): unknown => drives.set(path, Buffer.from(JSON.stringify({ ...stored(), ...fields })));
  await withAnna(await loaded());

  extend({ sherdLater: 1 });
  await putUser(await loaded(), "anna", { secretKey: "next-secret", isEnabled: true });
  expect(stored()).toMatchObject({ sherdLater: 1, credentials: { secretKey: "next-secret" } });

  extend({ sherdVersion: 2 });
  const newer = stored();
  const iam = await loaded();
  expect(verdict(iam, "anna")).toBe("unknown");
  await expect(putUser(iam, "anna", { secretKey: "last-secret", isEnabled: true })).rejects.toThrow("has version 2");
  expect(stored()).toEqual(newer);
});

// ---- documents of Silo, MinIO's fork

const [EARLIER, DELETED, LATER] = ["2025-01-01T00:00:00Z", "2025-02-01T00:00:00.5Z", "2025-03-01T00:00:00Z"];

function stored(documents: Readonly<Record<string, object>>): void {
  for (const [path, document] of Object.entries(documents)) {
    drives.set(`config/iam/${path}`, Buffer.from(JSON.stringify(document)));
  }
}

test("what Silo has deleted is absent, and its name can be used again", async () => {
  const tombstone = { version: 1, deleted: true, updatedAt: DELETED };
  const deletedPolicy = { Version: 1, deleted: true, Policy: { Version: "", Statement: null }, UpdateDate: DELETED };
  stored({
    "users/anna/identity.json": { ...tombstone, revokedBefore: DELETED, credentials: {} },
    "groups/staff/members.json": { ...tombstone, revokedBefore: DELETED, status: "", members: null },
    "policydb/users/anna.json": { ...tombstone, policy: "" },
    "policies/all/policy.json": deletedPolicy,
    "policies/readwrite/policy.json": deletedPolicy,
  });

  const iam = await loaded();
  expect([iam.find("anna"), iam.state.groups.size, iam.state.policies.has("all")]).toEqual([null, 0, false]);

  await withAnna(iam);
  await putUser(iam, "ben", { secretKey: "ben-secret" });
  await addMembers(iam, "staff", ["ben"]);
  await setAttached(iam, { kind: "group", name: "staff" }, ["readwrite"]);
  for (const one of [iam, await loaded()])
    expect([verdict(one, "anna"), verdict(one, "ben")]).toEqual(["allow", "allow"]);
});

/** Anna and the group "again" were deleted and made again. What they were given at `time` is on the drives. */
function siloGrants(
  time: string,
): Record<string, { readonly signer: string; readonly documents: Record<string, object> }> {
  const user = (name: string, more = {}) => ({
    credentials: { secretKey: `${name}-secret` },
    updatedAt: LATER,
    ...more,
  });
  const group = (member: string, more = {}) => ({ members: [member], memberGrants: { [member]: time }, ...more });
  const mapping = (updatedAt: string) => ({ policy: "readwrite", updatedAt });
  const anna = { "users/anna/identity.json": user("anna", { revokedBefore: DELETED }) };
  const ben = { "users/ben/identity.json": user("ben") };

  const claims = {
    parent: "anna",
    "sa-policy": "inherited-policy",
    siloParentRevocation: time === LATER ? DELETED : undefined,
  };
  const key = { credentials: { secretKey: "key-secret", parentUser: "anna", claims }, updatedAt: LATER };
  return {
    "a user's policy": { signer: "anna", documents: { ...anna, "policydb/users/anna.json": mapping(time) } },
    "a user's key": {
      signer: "key",
      documents: { ...anna, "policydb/users/anna.json": mapping(LATER), "service-accounts/key/identity.json": key },
    },
    "a user's membership": {
      signer: "anna",
      documents: { ...anna, "groups/again/members.json": group("anna"), "policydb/groups/again.json": mapping(LATER) },
    },
    "a group's member": {
      signer: "ben",
      documents: {
        ...ben,
        "groups/again/members.json": group("ben", { revokedBefore: DELETED }),
        "policydb/groups/again.json": mapping(LATER),
      },
    },
    "a group's policy": {
      signer: "ben",
      documents: {
        ...ben,
        "groups/again/members.json": group("ben", { revokedBefore: DELETED, memberGrants: { ben: LATER } }),
        "policydb/groups/again.json": mapping(time),
      },
    },
  };
}

test.each(Object.keys(siloGrants(LATER)))(
  "%s counts only if it is from after Silo's deletion, also after changes",
  async (what) => {
    for (const time of [EARLIER, LATER]) {
      const { signer = "", documents = {} } = siloGrants(time)[what] ?? {};
      drives.clear();
      stored(documents);
      const iam = await loaded();
      expect(verdict(iam, signer) === "allow").toBe(time === LATER);

      for (const name of ["anna", "ben", "carl"]) await putUser(iam, name, { secretKey: `${name}-secret` });
      await changeAttached(iam, { kind: "user", name: "anna" }, ["writeonly"], "attach");
      await addMembers(iam, "again", ["carl"]);
      for (const one of [iam, await loaded()]) expect(verdict(one, signer) === "allow").toBe(time === LATER);
    }
  },
);

test("a membership that Silo has revoked does not return when its user is removed and made again", async () => {
  stored(siloGrants(EARLIER)["a user's membership"]?.documents ?? {});
  const iam = await loaded();
  await removeUser(iam, "anna");
  await putUser(iam, "anna", { secretKey: "anna-secret" });
  expect(verdict(await loaded(), "anna")).toBe("none");
});

test("keys whose inline policies are large when compiled do not all stay compiled", async () => {
  const iam = await loaded();
  await withAnna(iam);

  const keyWith = async (Resource: string): Promise<string> => {
    const policy = JSON.stringify({ ...ALLOW_ALL, Statement: { Effect: "Allow", Action: "s3:*", Resource } });
    const session = { parent: "anna", groups: [], claims: {}, tokenRevokeType: "", attach: null };
    return (await addSession(iam, { ...session, policy, expiresMs: START_MS + 900_000 })).accessKey;
  };
  const staysBeside40 = async (resource: string): Promise<boolean> => {
    const first = await keyWith(resource);
    const found = iam.find(first);
    for (let i = 0; i < 40; i++) iam.find(await keyWith(resource));

    expect(verdict(iam, first)).toBe("allow");
    return iam.find(first) === found;
  };

  expect(await staysBeside40("arn:aws:s3:::b/*")).toBe(true);
  expect(await staysBeside40(`arn:${"*a?".repeat(600)}`)).toBe(false);
});

test("DNs that older MinIO releases stored in other spellings count, and a change reaches all of them", async () => {
  const old = "CN=Doe\\2C John,dc=x";
  const normal = "cn=Doe\\, John,dc=x";
  const put = (path: string, file: object) => drives.set(`config/iam/${path}`, Buffer.from(JSON.stringify(file)));
  put(`policydb/sts-users/${old}.json`, { policy: "readonly" });
  put(`policydb/sts-users/${normal}.json`, { policy: "writeonly" });
  put("policydb/groups/cn=D\\c3\\a9ny,dc=x.json", { policy: "diagnostics" });

  const claims = { parent: old, ldapUser: old, "sa-policy": "inherited-policy" };
  const credentials = { secretKey: "the-secret", parentUser: old, groups: ["cn=Dény,dc=x"], claims };
  put("service-accounts/key/identity.json", { credentials });

  const iam = open();
  await iam.reload();
  expect(iam.find("key")?.principal).toMatchObject({ parentUser: normal, policies: { length: 3 } });

  await changeAttached(iam, { kind: "sts", name: normal }, ["writeonly"], "detach");
  expect(iam.state.mapped("sts", normal)).toEqual(["readonly"]);
  const stored = [old, normal].map((name) => iam.state.mappingOf("sts", name)?.policies);
  expect(stored).toEqual([["readonly"], ["readonly"]]);
});

test("a search that is cut short leaves its user's groups, and does not stop the review of others", async () => {
  const iam = await loaded();
  for (const ldapUsername of ["many", "few"]) {
    const session = { parent: `uid=${ldapUsername}`, groups: ["cn=old"], claims: { ldapUsername } };
    await addSession(iam, {
      ...session,
      expiresMs: START_MS + 3_600_000,
      policy: "",
      tokenRevokeType: "",
      attach: null,
    });
  }

  const find = (name: string) =>
    name === "many"
      ? Promise.reject(new LdapError("Incomplete", "size limit"))
      : Promise.resolve({ dn: "uid=few", groups: ["cn=new"] });
  await reviewLdapKeys(iam, { find } as unknown as LdapDirectory, SILENT, new AbortController().signal);

  const groupsOf = (user: string) => iam.state.childrenOf("sts", user)[0]?.groups;
  expect([groupsOf("uid=many"), groupsOf("uid=few")]).toEqual([["cn=old"], ["cn=new"]]);
});
