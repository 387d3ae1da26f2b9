/** The backfill as a background job: its throttle, and its lease. */
import { expect, spyOn, test } from "bun:test";
import { Throttle } from "#store/jobs/throttle.ts";
import { BUCKET, type Site } from "./site.ts";
import { FOUR_NODES, Sites, type SitesPlan } from "./sites.ts";

const KEYS = Array.from({ length: 12 }, (_, i) => `k${i}`);

async function withExistingKeys(plan: SitesPlan = {}) {
  const sites = await Sites.start({ ...plan, rules: "none" });
  const [a, b] = sites.all;
  for (const key of KEYS) await a.put(key);
  return { sites, a, b };
}

/** Makes each key stand for 2,000. */
function magnify(): Disposable {
  const { take } = Throttle.prototype;
  return spyOn(Throttle.prototype, "take").mockImplementation(function (this: Throttle, operations, ...rest) {
    return take.call(this, 2_000 * operations, ...rest);
  });
}

const isScanning = (site: Site): boolean => site.server.replicator.backfill.isScanning(BUCKET);

test.each([
  ["an idle node", 0, [0, 2_000]],
  ["a node that serves clients", 1, [14_000, 20_000]],
] as const)("the backfill of 24,000 keys on %s", async (_, inFlight, [minMs, maxMs]) => {
  const { sites, a, b } = await withExistingKeys();
  using _magnified = magnify();
  a.load.inFlight = inFlight;

  const beganMs = sites.time.now;
  await a.replicateTo(b);
  do await sites.time.pass(100);
  while (isScanning(a));
  expect(sites.time.now - beganMs).toBeWithin(minMs, maxMs);

  await sites.settle();
  for (const key of KEYS) expect(await b.versions(key)).toHaveLength(1);
});

test("a backfill whose node dies is finished by another", async () => {
  const { sites, a, b } = await withExistingKeys({ shapes: [FOUR_NODES] });
  using _magnified = magnify();
  a.load.inFlight = 1;
  await a.replicateTo(b);
  await sites.time.pass(2_000);
  expect(isScanning(a)).toBe(true);

  a.cluster.node(1).kill(); // it is the first choice for the lease of the only set
  await sites.settle(25_000);
  for (const key of KEYS) expect(await b.versions(key)).toHaveLength(1);
});
