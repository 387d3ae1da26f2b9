/** An access key that root has removed at one site does not come back by being removed and made again at another. */
import { expect, test } from "bun:test";
import { messageOf } from "#base/core/message-of.ts";
import type { Deployment, User } from "./deployment.ts";
import { CREDENTIALS } from "./site.ts";
import { World } from "./world.ts";

const OWNER = { accessKey: "owner", secretKey: "secret-of-owner" };
const STOLEN = { accessKey: "stolen", secretKey: "secret-of-stolen" };
const HELPER = { accessKey: "helper", secretKey: "secret-of-helper" };
const SYNCED_MS = 12_000;

const make = (site: Deployment, key: User, by: User) => site.admin("PUT", "add-service-account", { sealed: key, by });
const remove = (site: Deployment, by: User) =>
  site.admin("DELETE", "delete-service-account", { query: { accessKey: STOLEN.accessKey }, by });

test("the name of an access key is used again only while all sites respond", async () => {
  const world = new World();
  const a = await world.add("a");
  const b = await world.add("b");
  const sealed = { secretKey: OWNER.secretKey, policy: "readwrite" };
  await a.admin("PUT", "add-user", { query: { accessKey: OWNER.accessKey }, sealed });
  await make(a, STOLEN, OWNER);
  await a.join([b]);
  await world.time.pass(SYNCED_MS);

  world.cut(a, b);
  await remove(a, CREDENTIALS);
  await world.time.pass(1_000);
  await make(b, HELPER, STOLEN);
  await remove(b, HELPER);
  for (const by of [OWNER, HELPER]) expect(await make(b, STOLEN, by).catch(messageOf)).toContain("Choose another");

  world.network.mendAll();
  await world.time.pass(2 * SYNCED_MS);
  expect([await a.admits(STOLEN), await b.admits(STOLEN)]).toEqual([false, false]);

  await make(b, STOLEN, OWNER);
  await world.time.pass(SYNCED_MS);
  expect(await a.admits(STOLEN)).toBe(true);
  world.end();
});
