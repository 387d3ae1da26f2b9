/**
 * Temporary keys and access keys: each user is limited to a share of the total, so that root and others can still get
 * theirs.
 */
import { expect, test } from "bun:test";
import { memoryBudget } from "#app/node/limits/memory-budget.ts";
import { loadCodec } from "#base/codec/native.ts";
import { NO_PEERS } from "#base/core/peers.ts";
import { Loops } from "#base/observe/loops.ts";
import { realClock } from "#base/sys/clock.ts";
import { realRng } from "#base/sys/rng.ts";
import { ConfigDocuments, type SystemDocuments } from "#domain/iam/config-documents.ts";
import { ConfigSeal } from "#domain/iam/config-seal.ts";
import type { StoredIdentity } from "#domain/iam/documents.ts";
import { IDENTITIES_MAX, KEYS_OF_USER_MAX } from "#domain/iam/iam-change.ts";
import { IamStore } from "#domain/iam/iam-store.ts";
import { PasswordEnvelope } from "#domain/iam/password-envelope.ts";
import { addServiceAccount } from "#domain/iam/service-accounts.ts";
import { addSession } from "#domain/iam/sessions.ts";
import { putUser } from "#domain/iam/users.ts";
import { ChangeRegister } from "#store/erasure/membership/change-register.ts";

const clock = realClock();
const rng = realRng();
const codec = loadCodec({ isa: -1 });

/** Of a deployment whose drives keep nothing. */
async function openIam(memoryLimitBytes?: number): Promise<{ iam: IamStore; warnings: string[] }> {
  const store: SystemDocuments = {
    readDocument: () => Promise.resolve(null),
    writeDocument: () => Promise.resolve(),
    changeDocument: async (_, change) => {
      await change(null, 0n);
      return null;
    },
    removeDocument: () => Promise.resolve(),
    listDocuments: () => Promise.resolve([]),
    readVersion: () => Promise.resolve(null),
  };
  const root = { accessKey: "root", secretKey: "root-secret" };
  const envelope = new PasswordEnvelope(codec, rng);
  const by = { codec, rng, kms: null, envelope, rootUser: root.accessKey, rootPassword: root.secretKey };
  const documents = new ConfigDocuments(store, new ConfigSeal(by));
  const warnings: string[] = [];
  const log = {
    debug: () => undefined,
    info: () => undefined,
    warn: (event: string) => void warnings.push(event),
    error: () => undefined,
  };
  const loops = new Loops(clock, log);
  const register = new ChangeRegister({ pools: [], peers: NO_PEERS, clock, log, loops });
  const { sessionsOfUser } = memoryBudget(memoryLimitBytes);
  const sessionLimits = { stsDurationMs: null, browserSessionMs: null, sessionsOfUser };
  const iam = new IamStore({ documents, register, root, clock, rng, log, loops, roles: new Map(), sessionLimits });
  expect(await iam.reload()).toBe(true);
  return { iam, warnings };
}

const session = (iam: IamStore, parent: string): Promise<StoredIdentity> =>
  addSession(iam, {
    parent,
    groups: [],
    claims: parent === "root" ? {} : { sub: parent }, // a provider's users need not exist here
    expiresMs: clock.nowMs() + 31_536_000_000,
    policy: "",
    tokenRevokeType: "",
    attach: null,
  });

/** As if they had been made before. */
function fill(iam: IamStore, kind: "service" | "sts", parent: string, count: number): void {
  for (let i = 0; i < count; i++)
    iam.state.setIdentity(kind, {
      accessKey: `${parent}-${i}`,
      secretKey: "secret",
      sessionToken: "token",
      expiresNs: null,
      isEnabled: true,
      parentUser: parent,
      groups: [],
      claims: {},
      name: "",
      description: "",
      updatedNs: BigInt(i),
    });
}

test("an application that gives each visitor a session keeps all of them", async () => {
  const { iam, warnings } = await openIam();
  fill(iam, "sts", "application", 20_000);

  await session(iam, "application");
  expect(iam.state.countOf("sts", "application")).toBe(20_001);
  expect(warnings).toEqual([]);
});

test("a user with more temporary keys than a memory limit allows gets one more, and loses its oldest", async () => {
  const { iam, warnings } = await openIam(256 * 1024 * 1024);
  fill(iam, "sts", "mallory", 8_192);
  fill(iam, "sts", "anna", 3);
  for (let i = 0; i < 5; i++) {
    const { accessKey } = await session(iam, "mallory");
    expect(iam.state.identities.sts.has(accessKey)).toBe(true);
  }
  expect(iam.state.countOf("sts", "mallory")).toBe(8_192);
  expect([4, 5].map((i) => iam.state.identities.sts.has(`mallory-${i}`))).toEqual([false, true]);
  expect(iam.state.countOf("sts", "anna")).toBe(3);
  expect(warnings).toEqual(["temporary credentials evicted"]);
});

test("when the limit of temporary keys is reached, root and others evict keys of the user with the most", async () => {
  const { iam } = await openIam();
  const users = Array.from({ length: IDENTITIES_MAX / 5_000 }, (_, i) => `user-${i}`);
  for (const user of users) fill(iam, "sts", user, 5_000);
  for (const user of ["root", "anna"]) {
    await session(iam, user);
    expect(iam.state.countOf("sts", user)).toBe(1);
  }
  expect(iam.state.identities.sts.size).toBe(IDENTITIES_MAX);
});

test("a user has a limited number of permanent access keys; root and others have their own", async () => {
  const { iam } = await openIam();
  for (const user of ["mallory", "anna"]) await putUser(iam, user, { secretKey: "user-secret" });
  fill(iam, "service", "mallory", KEYS_OF_USER_MAX.service);
  fill(iam, "service", "root", KEYS_OF_USER_MAX.service);
  const of = (parent: string): Promise<StoredIdentity> => {
    const what = { groups: [], claims: {}, accessKey: "", secretKey: "", inlinePolicy: null };
    return addServiceAccount(iam, { parent, ...what, name: "", description: "", expiresNs: null });
  };
  expect(of("mallory")).rejects.toThrow("at most");
  expect((await of("root")).parentUser).toBe("root");
  expect((await of("anna")).parentUser).toBe("anna");
});
