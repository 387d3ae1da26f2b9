/**
 * Three sites with the real identities, ledger and merge, and with wrong clocks. Root takes something away at one site,
 * while the party that loses it keeps changing the same document at the others, also in the middle of their pulls.
 */
import { describe, expect, test } from "bun:test";
import { NO_PEERS } from "#base/core/peers.ts";
import { Loops } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { ConfigDocuments } from "#domain/iam/config-documents.ts";
import type { IamWriter } from "#domain/iam/iam-change.ts";
import { IamError } from "#domain/iam/iam-error.ts";
import { type IamState, identityPath } from "#domain/iam/iam-state.ts";
import { IamStore } from "#domain/iam/iam-store.ts";
import { changeAttached, putPolicy, setAttached } from "#domain/iam/policies.ts";
import { addServiceAccount, removeServiceAccount, updateServiceAccount } from "#domain/iam/service-accounts.ts";
import { addMembers, putUser, removeMembers, removeUser, setUserStatus } from "#domain/iam/users.ts";
import { IamRecords } from "#features/sites/iam-records.ts";
import { ALL_SHARDS, RecordLedger } from "#features/sites/ledger.ts";
import { RecordSync } from "#features/sites/record-sync.ts";
import {
  digestOf,
  dropOldestRemovals,
  OLD_REMOVALS_KEPT,
  type SubjectState,
  shardOf,
} from "#features/sites/records.ts";
import { ChangeRegister } from "#store/erasure/membership/change-register.ts";
import { seededRng, seedsToRun } from "../seeded.ts";

const SILENT = { debug: () => undefined, info: () => undefined, warn: () => undefined, error: () => undefined };
const ROOT = { accessKey: "root", secretKey: "root-secret" };
const THIEF = { kind: "user", name: "thief" } as const;
const KEY = "stolen-key";
const DAY_MS = 86_400_000;

function allowing(action: string) {
  return { Version: "2012-10-17", Statement: [{ Effect: "Allow", Action: [action], Resource: ["*"] }] };
}

class World {
  nowMs = 1e12;
  readonly rng;
  readonly sites: readonly [Site, Site, Site];

  constructor(seed: number) {
    this.rng = seededRng(seed);
    this.sites = [new Site(this, "A"), new Site(this, "B"), new Site(this, "C")];
  }

  pick<T>(of: readonly T[]): T {
    return of[Math.floor(this.rng.next() * of.length)] as T;
  }

  async settle(): Promise<void> {
    for (let round = 0; round < 2; round++)
      for (const site of this.sites) {
        await site.sync.observe();
        for (const peer of this.sites) if (peer !== site) await site.pull(peer);
      }
  }
}

class Site {
  readonly iam: IamStore;
  readonly sync: RecordSync;
  readonly root: IamWriter;
  /** Runs between the decision to apply another site's records and their write. */
  beforeWrite: () => Promise<void> = () => Promise.resolve();
  private readonly files = new Map<string, Uint8Array>();

  constructor(world: World, id: string) {
    const skewMs = world.pick([0, -60_000, 60_000]);
    const clock: Clock = {
      nowMs: () => ++world.nowMs + skewMs,
      nowNs: () => BigInt(clock.nowMs()) * 1_000_000n,
      elapsedMs: () => 0,
      sleep: () => Promise.resolve(),
      after: () => () => undefined,
      yieldNow: () => Promise.resolve(),
    };
    const loops = new Loops(clock, SILENT);
    const register = new ChangeRegister({ pools: [], peers: NO_PEERS, clock, log: SILENT, loops });
    const options = { documents: this.documents(), register, clock, rng: world.rng, log: SILENT, loops };
    this.iam = new IamStore({ ...options, root: ROOT, roles: new Map() });
    this.root = this.as("root");

    const records = new IamRecords(this.iam);
    const write = records.write.bind(records);
    records.write = (writes) => this.beforeWrite().then(() => write(writes));
    this.sync = new RecordSync(new RecordLedger(options, id), [records], id, clock);
  }

  as(user: string, accessKey = user): IamWriter {
    return this.iam.writerFor({ user, accessKey, confirm: () => undefined });
  }

  async pull(peer: Site): Promise<void> {
    const { ledger } = peer.sync;
    await this.sync.pull({ shard: (shard) => ledger.shard(shard), values: (all) => peer.sync.values(all) }, ALL_SHARDS);
  }

  private documents(): ConfigDocuments {
    const { files } = this;
    const documents: Pick<ConfigDocuments, "read" | "write" | "list" | "change"> = {
      read: (path) => Promise.resolve(files.get(path) ?? null),
      write: (path, bytes) => Promise.resolve(void files.set(path, bytes)),
      list: (prefix) => Promise.resolve([...files.keys()].filter((path) => path.startsWith(prefix))),
      async change(path, change) {
        const next = await change(files.get(path) ?? null);
        if (next === null) files.delete(path);
        else files.set(path, next);
      },
    };
    return documents as ConfigDocuments;
  }
}

/** All sites know a user with a policy, a group and an access key, and one more access key of root. */
async function worldWithThief(seed: number): Promise<World> {
  const world = new World(seed);
  for (const { iam } of world.sites) await iam.reload();

  const { root } = world.pick(world.sites);
  await putPolicy(root, "wide", allowing("s3:*"));
  await putUser(root, "thief", { secretKey: "stolen-secret" });
  await putUser(root, "other", { secretKey: "other-secret" });
  await setAttached(root, THIEF, ["wide"]);
  await addMembers(root, "admins", ["thief"]);

  const key = { groups: [], claims: {}, inlinePolicy: null, name: "", description: "", expiresNs: null };
  await addServiceAccount(root, { ...key, parent: "thief", accessKey: KEY, secretKey: "stolen-secret" });
  await addServiceAccount(root, { ...key, parent: "root", accessKey: "key-of-root", secretKey: "stolen-secret" });

  await world.settle();
  return world;
}

interface Race {
  revoke(root: IamWriter): Promise<void>;
  /** The party's change number `n`. */
  resist(site: Site, n: number): Promise<void>;
  holds(state: IamState): boolean;
}

function changeSecret(site: Site, n: number): Promise<void> {
  return putUser(site.as("thief"), "thief", { secretKey: `secret-number-${n}` });
}

function changeKey(site: Site, n: number): Promise<void> {
  return updateServiceAccount(site.as("thief"), KEY, { secretKey: `secret-number-${n}` });
}

const RACES: Readonly<Record<string, Race>> = {
  "a disabled user": {
    revoke: (root) => setUserStatus(root, "thief", false),
    resist: changeSecret,
    holds: (state) => state.identities.user.get("thief")?.isEnabled === false,
  },
  "a removed user": {
    revoke: (root) => removeUser(root, "thief"),
    resist: changeSecret,
    holds: (state) => state.find("thief") === null,
  },
  "a replaced secret": {
    revoke: (root) => putUser(root, "thief", { secretKey: "chosen-by-root" }),
    resist: changeSecret,
    holds: (state) => state.identities.user.get("thief")?.secretKey === "chosen-by-root",
  },
  "a user that is removed and made again": {
    revoke: (root) => removeUser(root, "thief").then(() => putUser(root, "thief", { secretKey: "chosen-by-root" })),
    resist: changeSecret,
    holds: (state) => state.identities.user.get("thief")?.secretKey === "chosen-by-root",
  },
  "a removed access key": {
    revoke: (root) => removeServiceAccount(root, KEY),
    resist: changeKey,
    holds: (state) => state.find(KEY) === null,
  },
  "a restricted access key": {
    revoke: (root) => updateServiceAccount(root, KEY, { inlinePolicy: allowing("s3:GetObject") }),
    resist: changeKey,
    holds: (state) => state.identities.service.get(KEY)?.claims["sessionPolicy"] !== undefined,
  },
  "a disabled access key of root": {
    revoke: (root) => updateServiceAccount(root, "key-of-root", { isEnabled: false }),
    resist: (site, n) =>
      updateServiceAccount(site.as("root", "key-of-root"), "key-of-root", { secretKey: `secret-number-${n}` }),
    holds: (state) => state.identities.service.get("key-of-root")?.isEnabled === false,
  },
  "a lost membership": {
    revoke: (root) => removeMembers(root, "admins", ["thief"]),
    resist: (site, n) => (n % 2 === 0 ? addMembers : removeMembers)(site.as("thief"), "admins", ["other"]),
    holds: (state) => state.groupsOf("thief").length === 0,
  },
  "a detached policy": {
    revoke: (root) => setAttached(root, THIEF, ["readonly"]),
    resist: (site, n) => setAttached(site.as("thief"), THIEF, ["wide", n % 2 === 0 ? "diagnostics" : "writeonly"]),
    holds: (state) => !state.mapped("user", "thief").includes("wide"),
  },
  "a narrowed policy": {
    revoke: (root) => putPolicy(root, "wide", allowing("s3:GetObject")),
    resist: (site, n) => putPolicy(site.as("thief"), "wide", { ...allowing("s3:*"), Id: `${n}` }),
    holds: (state) => !JSON.stringify(state.policies.get("wide")?.document).includes("s3:*"),
  },
};

/** Lets the party resist wherever the revocation has not arrived. In the end each site pulls once from its origin. */
async function runRace(world: World, race: Race): Promise<void> {
  let changes = 0;
  const resist = async (site: Site): Promise<void> => {
    if (race.holds(site.iam.state)) return;
    await race.resist(site, changes++).catch((error: unknown) => {
      if (!(error instanceof IamError)) throw error; // the key may be gone with its user
    });
  };
  const churn = async (): Promise<void> => {
    const site = world.pick(world.sites);
    await resist(site);
    await site.sync.observe();
    await world.pick(world.sites).pull(site);
  };

  const origin = world.pick(world.sites);
  await churn();
  await race.revoke(origin.root);
  for (const site of world.sites) site.beforeWrite = () => resist(site);

  for (let round = 0; round < 3; round++) await churn();
  await origin.sync.observe();
  for (const site of world.sites) await site.pull(origin);
}

describe.each(seedsToRun("SITES", 2))("revocation wins, seed %d", (seed) => {
  test.each(Object.entries(RACES))("%s", async (_, race) => {
    const world = await worldWithThief(seed);
    const verdicts = (): boolean[] => world.sites.map(({ iam }) => race.holds(iam.state));

    await runRace(world, race);
    expect(verdicts()).toEqual([true, true, true]);

    await world.settle();
    expect(verdicts()).toEqual([true, true, true]);
  });
});

test("after a revocation, later changes of anyone at any site still count", async () => {
  const world = await worldWithThief(1);
  const [a, b, c] = world.sites;
  await setUserStatus(a.root, "thief", false);
  await world.settle();

  await setUserStatus(b.root, "thief", true);
  await world.settle();
  await changeSecret(c, 1);
  await world.settle();

  for (const { iam } of world.sites) expect(iam.find("thief")?.secretKey).toBe("secret-number-1");
});

test("a user is made again at a site that has forgotten its removal, and the others take it", async () => {
  const world = await worldWithThief(1);
  const [a, b] = world.sites;
  await removeUser(a.root, "other");
  await world.settle();

  world.nowMs += 2 * DAY_MS;
  const path = identityPath("user", "other");
  await b.sync.ledger.change(shardOf(path), (states) => void states.delete(path));
  await putUser(b.root, "other", { secretKey: "another-secret" });
  await world.settle();

  for (const { iam } of world.sites) expect(iam.find("other")?.secretKey).toBe("another-secret");
});

test("a user or group that is made again gets nothing that another site gave to the removed one", async () => {
  const world = await worldWithThief(1);
  const [a, b] = world.sites;
  const emptied = { kind: "group", name: "emptied" } as const;
  await addMembers(a.root, emptied.name, []);
  await world.settle();

  await removeUser(a.root, "thief");
  await putUser(a.root, "thief", { secretKey: "of-somebody-else" });
  await removeMembers(a.root, emptied.name, []);
  await a.sync.observe();
  world.nowMs += DAY_MS / 2;
  await addMembers(b.root, "admins", ["thief"]);
  await setAttached(b.root, THIEF, []);
  await setAttached(b.root, THIEF, ["consoleAdmin"]);
  await setAttached(b.root, emptied, ["consoleAdmin"]);
  await world.settle();
  await addMembers(a.root, emptied.name, ["other"]);
  await addMembers(a.root, "admins", ["other"]);
  await world.settle();

  for (const { iam } of world.sites) {
    const { state } = iam;
    expect([state.mapped("user", "thief"), state.groupsOf("thief")]).toEqual([[], []]);
    expect([state.mapped("group", emptied.name), state.membersOf("admins")]).toEqual([[], ["other"]]);
  }

  await addMembers(b.root, "admins", ["thief"]);
  await changeAttached(b.root, THIEF, ["readonly"], "attach");
  await world.settle();
  expect([a.iam.state.mapped("user", "thief"), a.iam.state.groupsOf("thief")]).toEqual([["readonly"], ["admins"]]);
});

test("a site that is restored from an old backup does not bring a removed user back", async () => {
  const world = await worldWithThief(1);
  const [a, b, c] = world.sites;
  await removeUser(a.root, "thief");
  await a.sync.observe();
  await b.pull(a);

  // What `c` has is the backup: the others have long forgotten that it ever lacked the removal.
  world.nowMs += 90 * DAY_MS;
  for (const shard of ALL_SHARDS) for (const { sync } of [a, b]) await sync.prune(shard);
  expect(c.iam.find("thief")).not.toBeNull();
  await world.settle();

  for (const { iam } of world.sites) expect([iam.find("thief"), iam.find(KEY)]).toEqual([null, null]);
});

test("a shard keeps a bounded number of old removals, the latest ones", () => {
  const subjects = new Map<string, SubjectState>();
  for (let timeMs = 0; timeMs <= OLD_REMOVALS_KEPT; timeMs++)
    subjects.set(`${timeMs}`, { fields: { document: { hash: null, timeMs, site: "A" } } });
  expect(digestOf(subjects, 2 * DAY_MS).hasGarbage).toBe(true);

  dropOldestRemovals(subjects, 2 * DAY_MS);
  const dropped = [...subjects.keys()].filter((subject) => subjects.get(subject)?.fields["document"] === undefined);
  expect([dropped, digestOf(subjects, 2 * DAY_MS).hasGarbage]).toEqual([["0"], false]);
});

test("equal policies that two sites have made apart do not keep them from joining", async () => {
  const [a, b] = new World(1).sites;
  for (const { iam, root } of [a, b]) {
    await iam.reload();
    await putPolicy(root, "wide", allowing("s3:*"));
  }

  expect(await new IamRecords(a.iam).fingerprints()).toEqual(await new IamRecords(b.iam).fingerprints());
});
