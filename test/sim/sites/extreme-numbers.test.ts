/** A site sends each number at the limits of its schema. The other still makes changes, restarts, and removes it. */
import { expect, test } from "bun:test";
import { RemoteError } from "#base/remote/errors.ts";
import { identityPath } from "#domain/iam/iam-state.ts";
import type { Membership } from "#features/sites/membership.ts";
import { shardOf } from "#features/sites/records.ts";
import type { PeerState, SiteGroup } from "#features/sites/site-group.ts";
import { addUser, iamOf, SYNCED_MS } from "./credentials.ts";
import type { Deployment } from "./deployment.ts";
import { World } from "./world.ts";

const LIMITS = [Number.MAX_SAFE_INTEGER, Number.MIN_SAFE_INTEGER, Number.MAX_VALUE];
const ANNA = identityPath("user", "anna");
const YEAR_MS = 365 * 86_400_000;

const groupOf = (site: Deployment): SiteGroup => site.parts.sites.requireGroup();

/** Returns a copy of a JSON value for each number in it, with that number replaced. */
function* withEachNumber<T>(value: T, replacement: number): Generator<T> {
  for (let wanted = 0; ; wanted++) {
    let seen = 0;
    const text = JSON.stringify(value, (_, one) => (typeof one === "number" && seen++ === wanted ? replacement : one));
    if (seen <= wanted) return;
    yield JSON.parse(text);
  }
}

async function joined(...names: readonly string[]) {
  const world = new World();
  const a = await world.addWithBucket("a");
  const others: Deployment[] = [];
  for (const name of names) others.push(await world.add(name));
  await a.join(others);
  await addUser(a, "anna", ["s3:*"]);
  await world.time.pass(SYNCED_MS);
  return { world, a, b: others[0] as Deployment, c: others.at(-1) as Deployment };
}

/** Sends a list to the first peer, which may refuse it. */
async function offer(from: Deployment, membership: Membership): Promise<void> {
  const { client } = groupOf(from).peers[0] as PeerState;
  const outcome = await from.do(client.call("adopt", { membership })).catch((error: unknown) => error);
  if (outcome instanceof RemoteError) expect(outcome.status).toBe(400);
}

test("in a list of sites", async () => {
  const { world, a, b } = await joined("b", "c");
  for (const limit of LIMITS) {
    const { membership } = groupOf(b);
    const later = { ...membership, revision: { ...membership.revision, timeMs: membership.revision.timeMs + 1 } };
    for (const list of withEachNumber(later, limit)) await offer(b, list);
  }

  await a.expel(b);
  await a.restart();
  await a.put("k", "content");
  expect(groupOf(a).membership.sites.map(({ name }) => name)).toEqual(["a", "c"]);
  world.end();
});

test("in a record [slow]", async () => {
  const { world, a, b, c } = await joined("b", "c");
  const { ledger } = groupOf(b).sync;
  const honest = (await b.do(ledger.shard(shardOf(ANNA)))).get(ANNA);
  world.cut(b, c);

  for (const state of withEachNumber(honest, Number.MAX_SAFE_INTEGER)) {
    await b.do(ledger.change(shardOf(ANNA), (states) => void (state && states.set(ANNA, state))));
    await world.time.pass(SYNCED_MS);
  }

  await a.admin("DELETE", "remove-user", { query: { accessKey: "anna" } });
  await a.restart();
  await world.time.pass(2 * SYNCED_MS);
  expect([iamOf(a).find("anna"), iamOf(c).find("anna")]).toEqual([null, null]);
  world.end();
});

test("a site whose clock was years ahead can still revoke, and leave", async () => {
  const { world, a, b } = await joined("b");
  const setClock = (aheadMs: number): void => {
    for (const { clock } of b.cluster.nodes) clock.aheadMs = aheadMs;
  };
  const { membership } = groupOf(b);
  setClock(5 * YEAR_MS);
  const adopting = b.parts.sites.adopt({
    ...membership,
    revision: { site: "b", timeMs: a.clock.nowMs() + 5 * YEAR_MS },
  });
  await b.do(adopting);
  setClock(0);

  await b.restart();
  await b.admin("DELETE", "remove-user", { query: { accessKey: "anna" } });
  await world.time.pass(2 * SYNCED_MS);
  expect(iamOf(a).find("anna")).toBeNull();

  await b.expel(a);
  expect(b.parts.sites.group).toBeNull();
  world.end();
});
