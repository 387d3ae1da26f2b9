/** What a drive shows of a key that it has forgotten (docs/internals/special-cases.md §5). */
import { expect, test } from "bun:test";
import { KeyMemory } from "#store/storage/drive/key-memory.ts";

function evict(memory: KeyMemory, name: string): void {
  for (let i = 0; memory.get(name) !== undefined; i++) memory.promise(`after ${name} ${i}`, 1n);
}

test("an evicted key shows a higher promise than before", () => {
  const memory = new KeyMemory(0n, 0);
  memory.fence("key", 30n);

  evict(memory, "key");
  expect(memory.promised("key")).toBeGreaterThan(30n);
});

test("so does a key whose own promise is below the floor", () => {
  const memory = new KeyMemory(0n, 0);
  memory.promise("ahead", 90n);
  for (let i = 0; memory.get("ahead") !== undefined; i++) {
    memory.fence("key", 30n);
    memory.promise(`other ${i}`, 1n);
  }
  const shown = memory.promised("key");
  expect(memory.get("key")?.promised).toBeLessThan(shown);

  evict(memory, "key");
  expect(memory.promised("key")).toBeGreaterThan(shown);
});

test("after a restart every key shows a higher promise than before", () => {
  const memory = new KeyMemory(0n, 0);
  memory.fence("key", 30n);
  expect(memory.floorAfterRestart).toBeGreaterThan(30n);

  evict(memory, "key");
  expect(memory.floorAfterRestart).toBeGreaterThan(memory.promised("key"));
});
