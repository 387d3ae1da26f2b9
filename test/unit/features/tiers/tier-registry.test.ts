/** The registry as a listener of the change register. */
import { expect, test } from "bun:test";
import { QuorumError } from "#base/core/quorum-error.ts";
import { TierRegistry } from "#features/tiers/tier-registry.ts";
import type { ChangeReader } from "#store/erasure/membership/change-register.ts";

/** `store.readVersion` stands for the read of the configuration. At first there is none. */
function setUp() {
  const readers: ChangeReader[] = [];
  const register = { listen: (reader: ChangeReader) => readers.push(reader) };
  const store = { readVersion: (): Promise<object | null> => Promise.resolve(null) };
  const registry = new TierRegistry({ store } as never, register as never, null as never, new AbortController().signal);

  return { store, registry, announce: () => Promise.all(readers.map((reader) => reader(null))) };
}

test("an unreadable configuration fails no poll of the register, and counts as one with tiers", async () => {
  const { store, registry, announce } = setUp();
  await registry.detect();
  expect(registry.mayExist).toBe(false);

  store.readVersion = () => Promise.reject(new QuorumError("OutcomeUnknown", "the set is offline"));
  await announce();
  expect(registry.mayExist).toBe(true);
});

test("a slow read that finds no configuration does not hide a tier that was added meanwhile", async () => {
  const { store, registry, announce } = setUp();
  const slowRead = Promise.withResolvers<null>();
  store.readVersion = () => slowRead.promise;
  const detected = registry.detect();

  store.readVersion = () => Promise.resolve({});
  await announce();
  slowRead.resolve(null);
  await detected;

  expect(registry.mayExist).toBe(true);
});
