/**
 * Three sites with the real identities, ledger and merge, and with wrong clocks. Root takes something away at one site,
 * while the party that loses it keeps changing the same document at the others, also in the middle of their pulls.
 */
import { describe, expect, test } from "bun:test";
import { NO_PEERS } from "#base/core/peers.ts";
import { Loops } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { ConfigDocuments } from "#domain/iam/config-documents.ts";
import type { JsonObject } from "#domain/iam/documents.ts";
import type { IamWriter } from "#domain/iam/iam-change.ts";
import { IamError } from "#domain/iam/iam-error.ts";
import { groupPath, type IamState, identityPath, mappingPath, policyPath } from "#domain/iam/iam-state.ts";
import { IamStore } from "#domain/iam/iam-store.ts";
import { changeAttached, putPolicy, removePolicy, setAttached } from "#domain/iam/policies.ts";
import {
  addServiceAccount,
  removeServiceAccount,
  type ServiceAccountChange,
  updateServiceAccount,
} from "#domain/iam/service-accounts.ts";
import { addMembers, putUser, removeMembers, removeUser, setGroupStatus, setUserStatus } from "#domain/iam/users.ts";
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
import { seededRng, seedsToRun } from "../../support/seeded.ts";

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
  /** The subjects whose revocation here has lost. */
  readonly undone: string[] = [];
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
    const onUndone = (subject: string): void => void this.undone.push(subject);
    this.sync = new RecordSync(new RecordLedger(options, id), [records], id, clock, { onUndone });
  }

  as(user: string, accessKey = user): IamWriter {
    return this.iam.writerFor({ user, accessKey, confirm: () => undefined });
  }

  async pull(peer: Site, shards = ALL_SHARDS): Promise<void> {
    const { ledger } = peer.sync;
    await this.sync.pull({ shard: (shard) => ledger.shard(shard), values: (all) => peer.sync.values(all) }, shards);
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

  await addThief(world.pick(world.sites).root);
  await world.settle();
  return world;
}

async function addThief(root: IamWriter): Promise<void> {
  await putPolicy(root, "wide", allowing("s3:*"));
  await putUser(root, "thief", { secretKey: "stolen-secret" });
  await putUser(root, "other", { secretKey: "other-secret" });
  await setAttached(root, THIEF, ["wide"]);
  await addMembers(root, "admins", ["thief"]);

  const key = { groups: [], claims: {}, inlinePolicy: null, name: "", description: "", expiresNs: null };
  await addServiceAccount(root, { ...key, parent: "thief", accessKey: KEY, secretKey: "stolen-secret" });
  await addServiceAccount(root, { ...key, parent: "root", accessKey: "key-of-root", secretKey: "stolen-secret" });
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

describe.each(seedsToRun(2))("revocation wins, seed %d", (seed) => {
  test.each(Object.entries(RACES))("%s [slow]", async (_, race) => {
    const world = await worldWithThief(seed);
    const verdicts = (): boolean[] => world.sites.map(({ iam }) => race.holds(iam.state));

    await runRace(world, race);
    expect(verdicts()).toEqual([true, true, true]);

    await world.settle();
    expect(verdicts()).toEqual([true, true, true]);
  });
});

type Change = (root: IamWriter) => Promise<unknown>;

/** Changes of one document by root, by what they take away. */
interface Changes {
  readonly subject: string;
  readonly none: readonly Change[];
  readonly restriction: readonly Change[];
  readonly lockout: readonly Change[];
}

const READ = { Effect: "Allow", Action: ["s3:GetObject"], Resource: ["arn:aws:s3:::one/*"] };
const WRITE = { Effect: "Allow", Action: ["s3:PutObject"], Resource: ["arn:aws:s3:::one/*"] };
const DENY = { Effect: "Deny", Action: ["s3:Delete*"], Resource: ["arn:aws:s3:::one/*"] };
const OVER_TLS = { Bool: { "aws:SecureTransport": "true" } };
const policyOf = (...Statement: object[]) => ({ Version: "2012-10-17", Statement });
const WIDER = [
  policyOf(READ, WRITE, DENY),
  policyOf(DENY, { ...WRITE, Sid: "renamed" }, READ),
  policyOf(READ, WRITE, DENY, { ...READ, Resource: ["arn:aws:s3:::two/*"] }),
  policyOf({ ...READ, Action: ["s3:PutObject", "s3:GetObject", "s3:GetObjectTagging"] }, DENY),
  policyOf({ ...READ, Action: ["s3:*"], Resource: ["*"] }, DENY),
  policyOf(READ, WRITE, { ...DENY, Action: ["s3:DeleteObject"] }),
  policyOf(READ, WRITE),
];
const NARROWER = [
  policyOf(READ, DENY),
  policyOf(READ, { ...WRITE, Resource: ["arn:aws:s3:::one/a*"] }, DENY),
  policyOf(READ, { ...WRITE, Condition: OVER_TLS }, DENY),
  policyOf(READ, WRITE, { ...DENY, Action: ["s3:*"] }),
];

const inDays = (root: IamWriter, days: number): bigint =>
  BigInt(root.options.clock.nowMs() + days * DAY_MS) * 1_000_000n;
const ofKey =
  (wanted: ServiceAccountChange): Change =>
  (root) =>
    updateServiceAccount(root, KEY, wanted);
const ofPolicy =
  (document: JsonObject): Change =>
  (root) =>
    putPolicy(root, "mixed", document);
const attaching =
  (...policies: string[]): Change =>
  (root) =>
    setAttached(root, THIEF, policies);

const CHANGES: readonly Changes[] = [
  {
    subject: identityPath("user", "other"),
    none: [(root) => putUser(root, "other", { secretKey: "other-secret", isEnabled: true })],
    restriction: [(root) => putUser(root, "other", { secretKey: "replaced-secret", isEnabled: true })],
    lockout: [
      (root) => setUserStatus(root, "other", false),
      (root) => setUserStatus(root, "other", false).then(() => putUser(root, "other", { secretKey: "unused-secret" })),
      (root) => removeUser(root, "other"),
    ],
  },
  {
    subject: identityPath("service", KEY),
    none: [
      ...[...WIDER, null].map((inlinePolicy) => ofKey({ inlinePolicy })),
      ofKey({ name: "renamed" }),
      ofKey({ expiresNs: null }),
      (root) => updateServiceAccount(root, KEY, { expiresNs: inDays(root, 300) }),
    ],
    restriction: [
      ofKey({ inlinePolicy: policyOf(READ) }),
      ofKey({ secretKey: "replaced-secret" }),
      (root) => updateServiceAccount(root, KEY, { expiresNs: inDays(root, 100) }),
    ],
    lockout: [ofKey({ isEnabled: false }), (root) => removeServiceAccount(root, KEY)],
  },
  {
    subject: policyPath("mixed"),
    none: WIDER.map(ofPolicy),
    restriction: NARROWER.map(ofPolicy),
    lockout: [(root) => removePolicy(root, "mixed")],
  },
  {
    subject: mappingPath("user", "thief"),
    none: [attaching("wide", "readwrite", "deny", "writeonly"), attaching("wide", "readwrite")],
    restriction: [attaching("wide", "deny"), attaching("wide", "readwrite", "deny", "mixed")],
    lockout: [attaching()],
  },
  {
    subject: groupPath("admins"),
    none: [(root) => addMembers(root, "admins", ["other"]), (root) => setGroupStatus(root, "admins", true)],
    restriction: [(root) => removeMembers(root, "admins", ["thief"])],
    lockout: [(root) => setGroupStatus(root, "admins", false)],
  },
  {
    subject: groupPath("denied"),
    none: [(root) => removeMembers(root, "denied", ["thief"]), (root) => addMembers(root, "denied", ["thief"])],
    restriction: [(root) => addMembers(root, "denied", ["other"])],
    lockout: [(root) => setGroupStatus(root, "denied", false)],
  },
];

/** Makes `first` at one site, and later `second` at another. Returns who has won, and who was told that it lost. */
async function outcomeOf(subject: string, first: Change, second: Change): Promise<string> {
  const world = new World(1);
  const [a, b] = world.sites;
  for (const { iam } of [a, b]) await iam.reload();

  const { root } = a;
  await addThief(root);
  await putPolicy(root, "mixed", policyOf(READ, WRITE, DENY));
  await putPolicy(root, "deny", policyOf(DENY));
  await setAttached(root, THIEF, ["wide", "readwrite", "deny"]);
  await addMembers(root, "denied", ["thief"]);
  await setAttached(root, { kind: "group", name: "denied" }, ["deny"]);
  await updateServiceAccount(root, KEY, { inlinePolicy: policyOf(READ, WRITE, DENY), expiresNs: inDays(root, 200) });
  await a.sync.observe();
  await b.pull(a);

  const contentAt = async ({ iam }: Site) => [...(await new IamRecords(iam).read(subject)).values].join();
  const make = async (site: Site, change: Change): Promise<string> => {
    world.nowMs += DAY_MS / 8;
    await change(site.root);
    await site.sync.observeOne(subject);
    return await contentAt(site);
  };
  const ofFirst = await make(a, first);
  await make(b, second);

  const shards = [shardOf(subject)];
  await a.pull(b, shards);
  await b.pull(a, shards);
  expect(await contentAt(a)).toBe(await contentAt(b));

  const winner = (await contentAt(a)) === ofFirst ? "first" : "second";
  const told = [a, b].map(({ undone }) => undone.includes(subject));
  return `${winner} wins, told: ${told}`;
}

describe.each(CHANGES.map((changes) => [changes.subject, changes] as const))(
  "two administrators change %s",
  (_, changes) => {
    const { subject, none, restriction, lockout } = changes;

    test("a revocation wins over a later change that takes nothing away [slow]", async () => {
      const pairs = [
        ...none.map((second) => [restriction[0], second]),
        ...restriction.map((first) => [first, none[0]]),
      ];
      for (const [first, second] of pairs as [Change, Change][])
        expect(await outcomeOf(subject, first, second)).toBe("first wins, told: false,false");
    });

    test("a lockout wins over a later restriction", async () => {
      for (const first of lockout)
        for (const second of restriction)
          expect(await outcomeOf(subject, first, second)).toStartWith("first wins, told: false");
    });
  },
);

test("of two restrictions the later wins, and only the site of the other is told", async () => {
  const [first, second] = NARROWER.map(ofPolicy) as [Change, Change];
  expect(await outcomeOf(policyPath("mixed"), first, second)).toBe("second wins, told: true,false");

  const world = await worldWithThief(1);
  const [a, b, c] = world.sites;
  let previous = a;
  for (const [at, site] of [a, b, c, b].entries()) {
    await site.pull(previous);
    previous = site;
    await putUser(site.root, "other", { secretKey: `secret-number-${at}` });
    await site.sync.observe();
  }
  await world.settle();
  expect(a.iam.find("other")?.secretKey).toBe("secret-number-3");
  expect(
    world.sites.flatMap(({ undone }) => undone),
    "these knew of each other",
  ).toEqual([]);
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
