/** Joining sites that are overloaded, or that stop responding. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { messageOf } from "#base/core/message-of.ts";
import type { PeerCall } from "#features/sites/peer-protocol.ts";
import { addSites } from "#features/sites/site-changes.ts";
import type { Deployment } from "./deployment.ts";
import { CREDENTIALS } from "./site.ts";
import { HOUR_MS } from "./sites.ts";
import { World } from "./world.ts";

const JOIN_CALLS: PeerCall[] = ["describe", "adopt"];
/** Twice as long as a call took on two cores at a load average of 17. */
const OVERLOADED_MS = 45_000;
/** By then the sites have compared their records twice. */
const COMPARED_MS = 25_000;

let world: World;
let first: Deployment;
let slow: Deployment;

beforeEach(async () => {
  world = new World();
  first = await world.addWithBucket("first");
  await world.add("second");
  slow = await world.add("slow");
  await first.put("key", "content");
});
afterEach(() => world.end());

test("an overloaded site joins", async () => {
  delayResponses(JOIN_CALLS, OVERLOADED_MS);
  expect(await join()).toBe("");

  await world.time.pass(COMPARED_MS);
  expect(await slow.read("key")).toBe("content");
});

test.each(JOIN_CALLS)("a join times out if a site never responds to %s, and can be repeated", async (call) => {
  delayResponses([call], 2 * HOUR_MS);
  expect(await join()).toContain("slow made no progress");

  world.network.middlebox = null;
  expect(await join()).toBe("");
  await world.time.pass(COMPARED_MS);
  expect(await slow.read("key")).toBe("content");
});

function delayResponses(calls: readonly PeerCall[], delayMs: number): void {
  world.network.middlebox = async ({ to, target }, deliver) => {
    const response = await deliver();
    if (to === slow.name && calls.some((call) => target.endsWith(`/${call}`))) await world.network.sleep(delayMs);
    return response;
  };
}

/** Joins all sites. Returns the error message, or "" on success. */
function join(): Promise<string> {
  const addresses = world.sites.map(({ name }) => ({ ...CREDENTIALS, name, endpoint: `https://${name}` }));
  const joining = addSites(first.parts.sites, addresses, { replicatesExpiry: false });
  const outcome = joining.then(({ failures }) => failures.join(), messageOf);
  return world.time.finish(outcome, HOUR_MS);
}
