/**
 * Identities on several nodes: an acknowledged change applies on all nodes immediately, concurrent changes lose
 * nothing, and a partitioned node serves only root after five seconds.
 */
import { expect, test } from "bun:test";
import { BATCH } from "#domain/iam/iam-change.ts";
import type { IamStore } from "#domain/iam/iam-store.ts";
import { putPolicy, removePolicy, setAttached } from "#domain/iam/policies.ts";
import { addServiceAccount, updateServiceAccount } from "#domain/iam/service-accounts.ts";
import { addSession } from "#domain/iam/sessions.ts";
import { addMembers, putUser, removeUser, setGroupStatus, setUserStatus } from "#domain/iam/users.ts";
import { identityCluster } from "./identity-cluster.ts";

const ANNA = { secretKey: "anna-secret", isEnabled: true };
const POLICY = { Version: "2012-10-17", Statement: [{ Effect: "Allow", Action: ["s3:*"], Resource: ["*"] }] };
const GROUP = "config/iam/groups/staff/members.json";
const ACCOUNT = { groups: [], claims: {}, inlinePolicy: null, name: "", description: "", expiresNs: null };

const onAll = (what: string): string[] => new Array<string>(4).fill(what);

test("users, keys, groups and policies apply on every node when they are acknowledged", async () => {
  const at = await identityCluster();
  const [one, two, three, four] = at.iam as [IamStore, IamStore, IamStore, IamStore];
  await at.do(putPolicy(one, "all", POLICY));
  await at.do(putUser(two, "anna", ANNA));
  expect(at.statesOf("anna")).toEqual(onAll("0 policies"));
  await at.do(setAttached(three, { kind: "user", name: "anna" }, ["all"]));
  expect(at.statesOf("anna")).toEqual(onAll("1 policies"));
  const expiresMs = at.all.node(4).clock.nowMs() + 900_000;
  const wanted = { parent: "anna", groups: [], claims: {}, expiresMs, policy: "", tokenRevokeType: "", attach: null };
  const session = await at.do(addSession(four, wanted));
  expect(at.statesOf(session.accessKey)).toEqual(onAll("1 policies"));
  const keys = { parent: "anna", accessKey: "anna-app", secretKey: "app-secret" };
  await at.do(addServiceAccount(one, { ...ACCOUNT, ...keys }));
  expect(at.statesOf("anna-app")).toEqual(onAll("1 policies"));
  await at.do(updateServiceAccount(two, "anna-app", { isEnabled: false }));
  expect(at.statesOf("anna-app")).toEqual(onAll("unknown"));
  await at.do(addMembers(three, "staff", ["anna"]));
  await at.do(setGroupStatus(four, "staff", false));
  expect(at.statesOf("anna")).toEqual(onAll("0 policies"));
  await at.do(removeUser(one, "anna"));
  expect([at.statesOf("anna"), at.statesOf(session.accessKey)]).toEqual([onAll("unknown"), onAll("unknown")]);
  await at.do(removePolicy(two, "all"));
  expect(at.iam.map((iam) => iam.state.policies.has("all"))).toEqual([false, false, false, false]);
});

test("9: a disabled user is denied on all nodes, after five seconds also on a partitioned one; root is not", async () => {
  const at = await identityCluster();
  const { time, network } = at.all;
  const [one] = at.iam as [IamStore];
  await at.do(putUser(one, "anna", ANNA));
  const ways = [1, 2, 3].flatMap((other) => [[4, other] as const, [other, 4] as const]);
  for (const [from, to] of ways) network.cut(from, to);
  await at.do(setUserStatus(one, "anna", false));
  expect(at.statesOf("anna")).toEqual(["unknown", "unknown", "unknown", "0 policies"]);
  await time.pass(5_000);
  expect(at.statesOf("anna")).toEqual(["unknown", "unknown", "unknown", "NotLoaded"]);
  expect(at.statesOf("root")).toEqual(onAll("0 policies"));
  for (const [from, to] of ways) network.mend(from, to);
  await time.pass(40_000);
  expect(at.statesOf("anna")).toEqual(onAll("unknown"));
});

test("nodes that change the same group concurrently lose no members or users", async () => {
  const at = await identityCluster();
  const names = Array.from({ length: 8 }, (_, i) => `user-${i}`);
  const iamOf = (i: number): IamStore => at.iam[i % 4] as IamStore;
  await at.do(Promise.all(names.map((name, i) => putUser(iamOf(i), name, ANNA))));
  await at.do(Promise.all(names.map((name, i) => addMembers(iamOf(i), "staff", [name]))));
  for (const iam of at.iam) expect([...(iam.state.groups.get("staff")?.members ?? [])].sort()).toEqual(names);
});

test("a returning node catches up on more changes than the register holds", async () => {
  const at = await identityCluster();
  const { time, network } = at.all;
  const [one] = at.iam as [IamStore];
  await at.do(putUser(one, "anna", ANNA));
  network.freeze(4);
  await at.do(putUser(one, "anna", { ...ANNA, isEnabled: false }));
  await at.do(one.options.register.announce(Array.from({ length: 500 }, (_, i) => `buckets/b${i}/.metadata.bin`)));
  await at.do(putUser(one, "berta", ANNA));
  network.thaw(4);
  await time.pass(40_000);
  expect([at.statesOf("anna"), at.statesOf("berta")]).toEqual([onAll("unknown"), onAll("0 policies")]);
});

test("while a changed group cannot be read, only root is served, and buckets are made", async () => {
  const at = await identityCluster();
  const [one] = at.iam as [IamStore];
  const { pools, register } = at.all.store(1);
  await at.do(putUser(one, "anna", ANNA));
  await at.do(addMembers(one, "staff", ["anna"]));
  await at.do(setGroupStatus(one, "staff", false));
  const isShutOut = (iam: IamStore): boolean => iam.find("anna")?.principal.sessionPolicy !== null;
  const whole = (await at.do(pools.readDocument(GROUP))) as Uint8Array;
  await at.do(pools.writeDocument(GROUP, Buffer.from("{")));
  await at.do(register.announce([GROUP]));
  expect(at.iam.map(isShutOut)).toEqual([true, true, true, true]);
  await at.all.time.pass(6_000);
  expect(at.statesOf("anna")).toEqual(["0 policies", "NotLoaded", "NotLoaded", "NotLoaded"]);
  expect(await at.do(at.all.node(2).process?.catalog.create("made") ?? Promise.resolve(false))).toBe(true);
  await at.do(pools.writeDocument(GROUP, whole));
  await at.all.time.pass(3_000);
  expect(at.statesOf("anna")).toEqual(onAll("0 policies"));
});

test("a reload finds names with slashes and long ones, and reads a bounded number of documents at a time", async () => {
  const at = await identityCluster();
  const [one, two] = at.iam as [IamStore, IamStore];
  const groups = ["a", "a/b", "a.json/b", "x".repeat(400), ...Array.from({ length: 40 }, (_, i) => `group-${i}`)];
  await at.do(
    one.change(async (change) => {
      for (const name of groups) {
        await change.putGroup(name, { isEnabled: true, members: [], updatedNs: 1n });
        await change.putMapping("group", name, { policies: ["readonly"], updatedNs: 1n });
      }
    }),
  );
  const { documents } = two.options;
  const read = documents.read.bind(documents);
  let [reading, most] = [0, 0];
  documents.read = (path) => {
    most = Math.max(most, ++reading);
    return read(path).finally(() => reading--);
  };
  expect(await at.do(two.reload())).toBe(true);
  expect([...two.state.groups.keys()].sort()).toEqual(groups.toSorted());
  expect([...two.state.holdersOf("group", "readonly")].sort()).toEqual(groups.toSorted());
  expect(most).toBeLessThanOrEqual(BATCH);
});
