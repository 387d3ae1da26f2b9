/** Revocation under races, on one node and on four simulated ones, and the tokens of temporary keys. */
import { expect, spyOn, test } from "bun:test";
import { wholeBody } from "#api/s3/auth/signed-call.ts";
import { isSignedBy, signToken } from "#base/core/formats/jwt.ts";
import { sourceOf } from "#base/core/streams/byte-stream.ts";
import type { HttpRequest } from "#base/http/server.ts";
import type { Bucket, Buckets } from "#domain/bucket/catalog.ts";
import { IamError } from "#domain/iam/iam-error.ts";
import { identityPath } from "#domain/iam/iam-state.ts";
import type { IamStore } from "#domain/iam/iam-store.ts";
import { putPolicy, setAttached } from "#domain/iam/policies.ts";
import { ROOT_ACCOUNT_ID } from "#domain/iam/principal.ts";
import { followRootName } from "#domain/iam/root-keys.ts";
import { addServiceAccount } from "#domain/iam/service-accounts.ts";
import { clientTokenOf } from "#domain/iam/session-token.ts";
import { addSession, removeSessions, sessionsOf } from "#domain/iam/sessions.ts";
import { assumeRole, type StsDeps } from "#domain/iam/sts.ts";
import { putUser, removeKeysOfOldSecrets, removeUser, setUserStatus } from "#domain/iam/users.ts";
import { CommitHooks } from "#domain/object/context/commit-hooks.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { VersionWrite } from "#domain/object/write-version.ts";
import { IamRecords } from "#features/sites/iam-records.ts";
import { type IdentityCluster, iamOf, identityCluster, ROOT } from "../../sim/cluster/identity-cluster.ts";
import type { NodeProcess } from "../../sim/cluster/simulated-cluster.ts";
import { NO_SIGNAL } from "../../sim/simulated-store.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { waitFor } from "../../support/wait-for.ts";

const ANNA = { secretKey: "anna-secret" };
const ALL = { Version: "2012-10-17", Statement: [{ Effect: "Allow", Action: ["s3:*"], Resource: ["*"] }] };
const onAll = (what: string): string[] => [what, what, what, what];

async function withAnna(): Promise<[IdentityCluster, IamStore, IamStore]> {
  const at = await identityCluster();
  const [one, two] = at.iam as [IamStore, IamStore];
  await at.do(putUser(one, "anna", ANNA));
  return [at, one, two];
}

function session(iam: IamStore, parent = "anna"): ReturnType<typeof addSession> {
  const expiresMs = iam.options.clock.nowMs() + 3_600_000;
  const wanted = { groups: [], claims: {}, policy: "", tokenRevokeType: "", attach: null };
  return addSession(iam, { ...wanted, parent, expiresMs, isOurs: true });
}

/** Stores a temporary key as MinIO would, without sherd's own fields. */
async function storeMinioKey(at: IdentityCluster, accessKey: string, claims: { parent: string; sub?: string }) {
  const sessionToken = signToken({ ...claims, accessKey }, ROOT.secretKey);
  const credentials = { accessKey, secretKey: "key-secret", sessionToken, parentUser: claims.parent, status: "on" };
  const { pools } = at.all.store(1);
  await at.do(pools.writeDocument(identityPath("sts", accessKey), Buffer.from(JSON.stringify({ credentials }))));
  for (const iam of at.iam) await at.do(iam.reload());
  return sessionToken;
}

test("T05: a user that changes its secret on another node while it is disabled stays disabled", async () => {
  const [at, one, two] = await withAnna();
  const changes = Array.from({ length: 8 }, (_, i) => putUser(two, "anna", { secretKey: `secret-number-${i}` }));
  await at.do(Promise.all([...changes, setUserStatus(one, "anna", false)]));
  expect(at.statesOf("anna")).toEqual(onAll("unknown"));
});

test("AssumeRole that waits behind the change of its caller's secret makes no key", async () => {
  const [at, one] = await withAnna();
  const signer = one.find("anna");
  if (signer === null) throw new Error("anna is unknown");
  await at.do(putUser(one, "anna", { secretKey: "another-secret" }));
  const made = assumeRole(
    { iam: one } as StsDeps,
    { signer, values: new Map() },
    { duration: "", policy: "", tokenRevokeType: "" },
  );
  expect(await at.do(made.catch((error: Error) => error.message))).toBe("Access Denied");
});

function accessKeyOf(iam: IamStore, name: string, parent = "anna"): ReturnType<typeof addServiceAccount> {
  const expiresNs = iam.options.clock.nowNs() + 3_600_000_000_000n;
  const wanted = { groups: [], claims: {}, accessKey: "", secretKey: "", inlinePolicy: null, description: "" };
  return addServiceAccount(iam, { ...wanted, parent, name, expiresNs });
}

test("sessions and links end with the secret that they came from, and access keys do not", async () => {
  const [at, one, two] = await withAnna();
  await storeMinioKey(at, "of-minio", { parent: "anna" });
  const [link, ofApplication] = await at.do(Promise.all([accessKeyOf(one, "link-abcd1234"), accessKeyOf(one, "app")]));
  await at.do(putUser(one, "anna", ANNA));
  expect(at.statesOf(link.accessKey)).toEqual(onAll("0 policies"));

  // The second node has not heard of the new secret when it makes the session.
  const [raced] = await at.do(Promise.all([session(two), putUser(one, "anna", { secretKey: "another-secret" })]));
  const later = await at.do(session(two));
  const ended = [raced.accessKey, link.accessKey, "of-minio"];
  for (const key of ended) expect(at.statesOf(key)).toEqual(onAll("unknown"));

  await at.do(removeKeysOfOldSecrets(one, "anna"));
  for (const { accessKey } of [later, ofApplication]) expect(at.statesOf(accessKey)).toEqual(onAll("0 policies"));

  await at.do(putUser(one, "anna", ANNA));
  for (const key of ended) expect(at.statesOf(key)).toEqual(onAll("unknown"));
});

test("keys of a root whose name was never recorded are named in the log, and the advice brings them back", async () => {
  const at = await identityCluster();
  const { accessKey } = await at.do(accessKeyOf(at.iam[0] as IamStore, "of-minio", ROOT.accessKey));
  const startAs = async (name: string): Promise<{ isKnown: boolean; log: string }> => {
    const lines: string[] = [];
    const iam = iamOf(at.all, 1, name, lines);
    await at.do(iam.start().then(() => followRootName(iam)));
    return { isKnown: Boolean(iam.find(accessKey)), log: lines.join("") };
  };

  expect(await startAs("keeper")).toEqual({ isKnown: false, log: expect.stringContaining(`"first":"${accessKey}"`) });
  for (const name of [ROOT.accessKey, "keeper"]) expect(await startAs(name)).toEqual({ isKnown: true, log: "" });
});

test("the search for keys of unknown users holds up no start, and floods no log", async () => {
  const at = await identityCluster();
  const made = await at.do(accessKeyOf(at.iam[0] as IamStore, "of-minio", ROOT.accessKey));
  const lines: string[] = [];
  const iam = iamOf(at.all, 1, "keeper", lines);
  await at.do(iam.start());
  for (let i = 0; i < 100; i++) iam.state.setIdentity("service", { ...made, accessKey: `${i}`, parentUser: `${i}` });

  // Each key takes a whole slice of time, and other work keeps the thread until the start has returned.
  let elapsedMs = 0;
  const started = Promise.withResolvers<void>();
  const clock = { ...iam.options.clock, elapsedMs: () => (elapsedMs += 10), yieldNow: () => started.promise };
  const slow = Object.create(iam, { options: { value: { ...iam.options, clock } } }) as IamStore;
  await at.do(followRootName(slow));
  expect(lines).toEqual([]);

  started.resolve();
  await waitFor("the warnings", () => lines.length > 0);
  expect(lines).toHaveLength(20);
});

test("root's keys stay root's under a new name, and a user of the old name neither gets nor gives any", async () => {
  const at = await identityCluster();
  const startAs = async (accessKey: string): Promise<IamStore> => {
    const iam = iamOf(at.all, 1, accessKey);
    await at.do(iam.start().then(() => followRootName(iam)));
    return iam;
  };
  const { accessKey } = await at.do(accessKeyOf(at.iam[0] as IamStore, "link-abcd1234", ROOT.accessKey));
  const forOtherSites = (iam: IamStore) => at.do(new IamRecords(iam).read(identityPath("service", accessKey)));
  const before = await forOtherSites(await startAs(ROOT.accessKey));

  const renamed = await startAs("keeper");
  await at.do(putUser(renamed, ROOT.accessKey, ANNA));
  expect(renamed.find(accessKey)?.principal).toMatchObject({ parentUser: "keeper", canonicalId: ROOT_ACCOUNT_ID });
  expect(await forOtherSites(renamed)).toMatchObject({ values: before.values, revocationId: before.revocationId });

  // MinIO runs on the drives under a third name, and gets a user "keeper" with a key.
  const minio = iamOf(at.all, 1, "third");
  await at.do(minio.start().then(() => putUser(minio, "keeper", ANNA)));
  const ofUser = await at.do(accessKeyOf(minio, "app", "keeper"));
  await at.do(minio.change((change) => change.putIdentity("service", ofUser)));
  expect((await startAs("third")).find(ofUser.accessKey)?.principal.parentUser).toBe("keeper");
});

test("root cannot take the name of a user, and its keys stay root's after the attempt", async () => {
  const [at, one] = await withAnna();
  const { accessKey } = await at.do(accessKeyOf(one, "app", ROOT.accessKey));
  await at.do(followRootName(one));

  const asAnna = iamOf(at.all, 1, "anna");
  const refusal = await at.do(asAnna.start().then(() => followRootName(asAnna).catch((error: unknown) => error)));
  expect(refusal).toMatchObject({ code: "NameInUse" });

  // This start cannot read the users until it serves.
  const late = iamOf(at.all, 1, "anna");
  await at.do(followRootName(late).then(() => late.start()));
  await at.all.time.pass(1_000);

  const back = iamOf(at.all, 1);
  await at.do(back.start().then(() => followRootName(back)));
  expect(back.find(accessKey)?.principal.canonicalId).toBe(ROOT_ACCOUNT_ID);
});

test("root's keys follow its new name as soon as the drives can be written again", async () => {
  const [at, one] = await withAnna();
  const { accessKey } = await at.do(accessKeyOf(one, "app", ROOT.accessKey));
  await at.do(followRootName(one));

  const renamed = iamOf(at.all, 1, "keeper");
  await at.do(renamed.start());
  const outage = spyOn(renamed, "change").mockImplementation(() => Promise.reject(new Error("no write quorum")));
  await at.do(followRootName(renamed));
  await at.all.time.pass(5_000);
  expect(renamed.find(accessKey)).toBeNull();

  outage.mockRestore();
  await at.all.time.pass(15_000);
  expect(renamed.find(accessKey)?.principal.parentUser).toBe("keeper");
});

test("T06: keys that another node makes while their user is removed count for nobody", async () => {
  const [at, one, two] = await withAnna();
  const made: string[] = [];
  const loop = async (): Promise<void> => {
    try {
      for (;;) made.push((await session(two)).accessKey);
    } catch (error) {
      if (!(error instanceof IamError)) throw error;
    }
  };
  await at.do(Promise.all([loop(), loop(), loop(), removeUser(one, "anna")]));
  expect(made.length).toBeGreaterThan(0);
  expect(made.flatMap((key) => at.statesOf(key)).filter((statesOf) => statesOf !== "unknown")).toEqual([]);
});

test("T06: a key that reaches the drives after its user's removal does not count for a new user of that name", async () => {
  const [at, one] = await withAnna();
  const { accessKey } = await at.do(session(one));
  const { pools, register } = at.all.store(1);
  const path = identityPath("sts", accessKey);
  const document = (await at.do(pools.readDocument(path))) as Uint8Array;
  await at.do(removeUser(one, "anna"));
  await at.do(putUser(one, "anna", ANNA));
  await at.do(pools.writeDocument(path, document));
  await at.do(register.announce([path]));
  expect(at.iam[1]?.state.identities.sts.has(accessKey)).toBe(true);
  expect(at.statesOf(accessKey)).toEqual(onAll("unknown"));
});

test("keys that MinIO issued work with their tokens, but not without their built-in user or for a new one", async () => {
  const [at, one] = await withAnna();
  const token = await storeMinioKey(at, "of-anna", { parent: "anna" });
  await storeMinioKey(at, "of-openid", { parent: "c2hhMjU2", sub: "somebody" });
  await storeMinioKey(at, "of-certificate", { parent: "tls:readonly" });
  await storeMinioKey(at, "of-nobody", { parent: "berta" });
  expect(one.find("of-anna")?.sessionToken).toBe(token);
  expect(["of-openid", "of-certificate", "of-nobody"].map((key) => one.find(key) !== null)).toEqual([
    true,
    true,
    false,
  ]);
  await at.do(putUser(one, "berta", ANNA));
  expect(at.statesOf("of-nobody")).toEqual(onAll("unknown"));
});

test("T12: the token that a client gets says nothing about root's password", async () => {
  const [at, one, two] = await withAnna();
  const made = await at.do(session(one));
  const token = clientTokenOf(made);
  expect(isSignedBy(token, ROOT.secretKey)).toBe(false);
  expect(two.find(made.accessKey)?.sessionToken).toBe(token);
});

test("T08: once a revocation is acknowledged, a node that missed it no longer serves the user", async () => {
  const [at, one] = await withAnna();
  const { network, time } = at.all;
  const { register } = one.options;
  for (const other of [1, 2, 3]) {
    network.cut(4, other);
    network.cut(other, 4);
  }
  await at.do(setUserStatus(one, "anna", false).then(() => register.awaitRevocations()));
  expect(at.statesOf("anna")).toEqual(["unknown", "unknown", "unknown", "NotLoaded"]);

  await time.pass(1_000);
  await at.do(putUser(one, "berta", ANNA));
  await at.do(putPolicy(one, "all", ALL));
  await at.do(setAttached(one, { kind: "user", name: "berta" }, ["all"]));
  expect(Bun.peek.status(register.awaitRevocations())).toBe("fulfilled"); // nobody has lost a right
});

/** Makes each access to a document of this node take so long, as on busy drives. */
function slowDown({ options: { documents, clock } }: IamStore, ms: number): void {
  const [read, change] = [documents.read.bind(documents), documents.change.bind(documents)];
  documents.read = (path) => clock.sleep(ms).then(() => read(path));
  documents.change = (path, work) => clock.sleep(ms).then(() => change(path, work));
}

const LONG_WORK: [string, (iam: IamStore) => Promise<unknown>][] = [
  [
    "revokes many keys",
    (iam) =>
      removeSessions(
        iam,
        sessionsOf(iam.state, "anna", null).map(({ accessKey }) => accessKey),
      ),
  ],
  ["removes a user with many keys", (iam) => removeUser(iam, "anna")],
  ["reads all identities again", (iam) => iam.reload()],
  ["has a long queue of AssumeRole", (iam) => Promise.all(Array.from({ length: 8 }, () => session(iam)))],
];

test.each(IS_LONG ? LONG_WORK : LONG_WORK.slice(0, 1))(
  "T09: a node that %s continues serving while others change identities",
  async (_, work) => {
    const [at, one, two] = await withAnna();
    await at.do(putUser(one, "berta", ANNA));
    const like = await at.do(session(one));
    const key = { ...like, userId: one.state.identities.user.get("anna")?.userId };
    await at.do(
      one.change(async (change) => {
        for (let i = 0; i < 130; i++) await change.putIdentity("sts", { ...key, accessKey: `key-${i}` });
      }),
    );
    slowDown(one, 1_000);
    let isOver = false;
    const long = work(one).finally(() => {
      isOver = true;
    });
    await at.all.time.pass(100);
    const made = session(two, "berta");
    const seen = new Set<string>();
    while (!isOver) {
      await at.all.time.pass(250);
      for (const statesOf of at.statesOf("berta")) seen.add(statesOf);
    }
    const [{ accessKey }] = await at.do(Promise.all([made, long]));
    expect([...seen]).toEqual(["0 policies"]);
    expect(at.statesOf(accessKey)).toEqual(onAll("0 policies"));
  },
);

test("a user that is disabled while a reload reads is not enabled again by it", async () => {
  const [at, one, two] = await withAnna();
  const { documents } = one.options;
  const read = documents.read.bind(documents);
  documents.read = async (path) => {
    const bytes = await read(path);
    documents.read = read;
    await setUserStatus(two, "anna", false);
    return bytes;
  };
  expect(await at.do(one.reload())).toBe(true);
  expect(at.statesOf("anna")).toEqual(onAll("unknown"));
});

test("a user's queue of changes does not delay its revocation", async () => {
  const [at, one] = await withAnna();
  const queued = Promise.allSettled(Array.from({ length: 30 }, () => session(one)));
  await at.do(setUserStatus(one, "anna", false));
  expect((await at.do(queued)).filter(({ status }) => status === "fulfilled").length).toBeLessThan(3);
});

test.each([
  ["is refused if its right was taken", false, null],
  ["is made if its right is still there", true, 5000],
])("a write that has waited for its key %s", async (_, isAllowed, sizeBytes) => {
  const at = await identityCluster();
  const { store, catalog } = at.all.node(1).process as NodeProcess;
  const place = { bucket: "bucket", key: "k", signal: NO_SIGNAL };
  const write = async (): Promise<number | null> => {
    await catalog.create(place.bucket);
    const content = { body: sourceOf(new Uint8Array(5000)), sizeBytes: 5000, digests: 1 };
    await using staged = await store.pools.stage({
      ...place,
      ...content,
      storageClass: "STANDARD",
      inline: "unversioned",
    });
    const answers = [true, false]; // current before the lock, outdated under it
    const permit = {
      isCurrent: () => answers[0] !== false && (answers.shift() ?? true),
      renew: () =>
        isAllowed ? Promise.resolve(void answers.shift()) : Promise.reject(new IamError("ActionNotAllowed", "")),
    };
    const ctx = { store: store.pools, buckets: catalog, hooks: new CommitHooks() } as unknown as ObjectContext;
    const target = { ...place, by: { accessKey: "anna", signal: NO_SIGNAL, permit } };
    const put = { kind: "put", versionId: "null", staged, metaUsr: new Map(), metaSys: new Map() } as const;
    const writing = new VersionWrite(ctx, (await catalog.get(place.bucket)) as Bucket, target).commit(
      "none",
      () => put,
    );
    await writing.catch((error: unknown) => expect(error).toBeInstanceOf(IamError));
    await using reader = await store.pools.openVersion(place.bucket, place.key);
    await reader?.stream({ write: () => Promise.resolve() }, 0, 5000);
    return reader?.version.sizeBytes ?? null;
  };
  expect(await at.do(write())).toBe(sizeBytes);
});

test("a change of a bucket's settings is confirmed against what another node has just stored", async () => {
  const at = await identityCluster();
  const catalogOf = (node: number): Buckets => (at.all.node(node).process as NodeProcess).catalog;
  const [one, two] = [catalogOf(1), catalogOf(2)];
  await at.do(one.create("bucket"));
  const seen: string[] = [];
  const confirm = async ({ metadata }: Bucket): Promise<void> => {
    seen.push(Buffer.from(metadata.documents.policy).toString());
    if (seen.length > 1) throw new Error("denied");
    await one.setDocument({ name: "bucket" }, "policy", Buffer.from("root's"));
  };
  await at.do(two.setDocument({ name: "bucket", confirm }, "policy", Buffer.from("thief's")).catch(() => undefined));
  const stored = (await at.do(two.get("bucket")))?.metadata.documents.policy ?? [];
  expect([...seen, Buffer.from(stored).toString()]).toEqual(["", "root's", "root's"]);
});

test("a body of the admin API that trickles in is refused after a minute", async () => {
  let nowMs = 0;
  const next = (): Promise<Uint8Array> => {
    nowMs += 30_000;
    return Promise.resolve(Uint8Array.of(32));
  };
  const request = { body: { next }, signal: new AbortController().signal } as unknown as HttpRequest;
  await expect(wholeBody(request, 1000, () => nowMs)).rejects.toMatchObject({ code: "RequestTimeout" });
  expect(nowMs).toBe(90_000);
});
