/** Makes credentials at a simulated site in every way that a server can, with providers that say what a test wants. */
import { zipped } from "#api/admin/zip-archive.ts";
import { signToken } from "#base/core/formats/jwt.ts";
import type { LdapDirectory } from "#base/sys/net/ldap-directory.ts";
import { encodeIdentity, type JsonObject, type StoredIdentity } from "#domain/iam/documents.ts";
import { identityPath } from "#domain/iam/iam-state.ts";
import type { IamStore } from "#domain/iam/iam-store.ts";
import { LoginLimiter } from "#domain/iam/login-limiter.ts";
import {
  assumeRoleWithCertificate,
  assumeRoleWithLdapIdentity,
  assumeRoleWithWebIdentity,
  type StsDeps,
} from "#domain/iam/sts.ts";
import { NO_IDENTITY } from "#domain/iam/users.ts";
import type { Deployment, User } from "./deployment.ts";
import { World } from "./world.ts";

export const SYNCED_MS = 15_000;
export const SESSION = { duration: "", policy: "", tokenRevokeType: "" };
/** The group of every LDAP user. */
export const LDAP_GROUP = "cn=all";

export const iamOf = (site: Deployment): IamStore => site.parts.sites.deps.iam;
export const userNamed = (accessKey: string): User => ({ accessKey, secretKey: "a-long-secret" });

/** Two sites that have not met. At the second, root has another name and password, and the clock is ahead. */
export async function unequalSites(rootName = "root-of-b") {
  const world = new World();
  const a = await world.add("a");
  const b = await world.add("b", {}, 3_000);
  b.root = { accessKey: rootName, secretKey: "another-password" };
  await b.restart();
  return { world, a, b };
}

/** Adds a user with a policy that allows these actions. */
export async function addUser(site: Deployment, name: string, Action: readonly string[]): Promise<User> {
  const user = userNamed(name);
  await addPolicy(site, name, Action);
  await site.admin("PUT", "add-user", { query: { accessKey: name }, sealed: { ...user, policy: name } });
  return user;
}

export async function addPolicy(site: Deployment, name: string, Action: readonly string[]): Promise<void> {
  const json = { Version: "2012-10-17", Statement: [{ Effect: "Allow", Action, Resource: ["*"] }] };
  await site.admin("PUT", "add-canned-policy", { query: { name }, json });
}

/** Imports an archive with these files of `iam-assets`. Entries that are refused do not throw. */
export async function importFiles(site: Deployment, by: User, files: Record<string, object>): Promise<void> {
  const entries = Object.entries(files).map(([name, file]) => [`iam-assets/${name}`, JSON.stringify(file)] as const);
  const request = { method: "PUT", path: "/minio/admin/v3/import-iam-v2", body: zipped(new Map(entries)) } as const;
  await site.do(site.clientOf(by).call(request));
}

/** A directory that has one user, with this DN, under every name and password. */
export function directoryOf(dn: string, groups = [LDAP_GROUP]): LdapDirectory {
  const find = () => Promise.resolve({ dn, groups });
  return { find, login: find, locate: () => Promise.resolve(null) };
}

export function attachToLdapGroup(site: Deployment, policy: string): Promise<void> {
  const mapping = { policies: [policy], updatedNs: site.clock.nowNs() };
  return site.do(iamOf(site).change((change) => change.putMapping("group", LDAP_GROUP, mapping)));
}

export function stsOf(site: Deployment, providers: object = {}): StsDeps {
  const loginLimiter = new LoginLimiter(() => site.clock.nowMs());
  return { iam: iamOf(site), loginLimiter, providers: providers as StsDeps["providers"] };
}

export function signInByLdap(site: Deployment, dn: string): Promise<StoredIdentity> {
  const from = { action: "", name: "someone", password: "password", address: "" };
  return site.do(assumeRoleWithLdapIdentity(stsOf(site, { ldap: directoryOf(dn) }), from, SESSION));
}

/** `parent` stands for the hash of the subject and the issuer. */
export async function signInByOpenId(site: Deployment, parent: string, policy: string): Promise<StoredIdentity> {
  const claims = { sub: "someone", iat: 1, policy };
  const token = { config: { role: null, claimName: "policy" }, claims, subject: "someone", parent, expiresMs: 8e15 };
  const deps = stsOf(site, { openId: { isEmpty: false, verify: () => Promise.resolve(token) } });
  const from = { action: "", token: "token", accessToken: "", roleArn: "", values: new Map() };
  return (await site.do(assumeRoleWithWebIdentity(deps, from, SESSION))).identity;
}

export function signInByCertificate(site: Deployment, commonName: string): Promise<StoredIdentity> {
  const from = { action: "", isTls: true, certificate: { commonName, isTrusted: true, expiresMs: 8e15 } };
  return site.do(assumeRoleWithCertificate(stsOf(site, { certificates: true }), from, SESSION));
}

/** Writes a key as MinIO does, without the fields that sherd adds. The site sees it after a restart. */
export async function writeMinioKey(
  site: Deployment,
  kind: "service" | "sts",
  { accessKey, parent, claims = {} }: { accessKey: string; parent: string; claims?: JsonObject },
): Promise<void> {
  const { secretKey } = userNamed(accessKey);
  const all = { accessKey, parent, ...(kind === "sts" ? {} : { "sa-policy": "inherited-policy" }), ...claims };
  const sessionToken = signToken(all, kind === "sts" ? site.root.secretKey : secretKey);
  const updatedNs = site.clock.nowNs();
  const expiresNs = kind === "sts" ? updatedNs + 3_600_000_000_000n : null;

  const key = { ...NO_IDENTITY, accessKey, secretKey, sessionToken, parentUser: parent, updatedNs, expiresNs };
  await site.do(iamOf(site).options.documents.write(identityPath(kind, accessKey), encodeIdentity(key)));
}
