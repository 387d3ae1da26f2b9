/** The registry as a listener of the change register. */
import { expect, test } from "bun:test";
import { QuorumError } from "../../../src/core/quorum-error.ts";
import type { ChangeReader } from "../../../src/erasure/pools/change-register.ts";
import { TierRegistry } from "../../../src/tiers/tier-registry.ts";

test("an unreadable configuration fails no poll of the register, and counts as one with tiers", async () => {
  const readers: ChangeReader[] = [];
  const register = { listen: (reader: ChangeReader) => readers.push(reader) };
  const readVersion = () => Promise.reject(new QuorumError("OutcomeUnknown", "the set is offline"));
  const objects = { hasTiers: false, store: { readVersion } };
  new TierRegistry(objects as never, register as never, null as never, new AbortController().signal);

  await Promise.all(readers.map((reader) => reader(null)));

  expect(objects.hasTiers).toBe(true);
});
