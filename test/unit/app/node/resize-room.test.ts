/** The arithmetic by which a resize is refused for lack of room. Drives have 1000 bytes. */
import { expect, test } from "bun:test";
import { defaultParity } from "#app/config/storage-class.ts";
import { bytesToDelete, capacitiesOf, type MeasuredPool, type Room, roomFor } from "#store/move/resize-room.ts";

const TOTAL_BYTES = 1000;

/** One set on the first `count` drives, of which the first `usedCount` have `usedBytes`. */
function poolOf(count: number, usedCount: number, usedBytes: number): MeasuredPool {
  const drives = Array.from({ length: count }, (_, i) => ({
    fileSystem: `disk${i}`,
    totalBytes: TOTAL_BYTES,
    freeBytes: TOTAL_BYTES - (i < usedCount ? usedBytes : 0),
  }));
  return { dataShards: count - defaultParity(count), sets: [drives] };
}

function roomOf(from: number, to: number, usedBytes: number): Room {
  const source = poolOf(from, from, usedBytes);
  const holding = { dataBytes: source.dataShards * usedBytes, overheadBytes: 0 };
  return roomFor([{ ...source, holding }], [poolOf(to, from, usedBytes)]) as Room;
}

test.each([
  [4, 5, 900, true],
  [5, 8, 900, true],
  [1, 4, 900, true],
  [6, 5, 900, true],
  [5, 4, 600, true],
  [5, 4, 700, false],
  [8, 4, 520, false],
  [4, 5, 1000, false],
])("%i drives to %i with %i bytes on each: fits is %p", (from, to, usedBytes, fits) => {
  const { neededBytes, roomBytes, fullest } = roomOf(from, to, usedBytes);
  expect([neededBytes <= roomBytes, fullest.neededBytes <= fullest.roomBytes]).toEqual([fits, fits]);
});

test("deleting what is advised makes every resize fit, and a tenth less does not", () => {
  const shapes = [1, 2, 4, 5, 8].flatMap((from) => [2, 4, 5, 8].map((to) => [from, to] as const));
  for (const [from, to] of shapes) {
    for (const usedBytes of [500, 900, 990]) {
      const source = poolOf(from, from, usedBytes);
      const holding = { dataBytes: source.dataShards * usedBytes, overheadBytes: 0 };
      const bytes = bytesToDelete([{ ...source, holding }], [poolOf(to, from, usedBytes)], (drive) => drive.freeBytes);

      const fitsWithout = (deleted: number): boolean => {
        const { neededBytes, roomBytes } = roomOf(from, to, usedBytes - deleted / source.dataShards);
        return neededBytes <= roomBytes;
      };
      expect([fitsWithout(bytes ?? 0), fitsWithout(0.9 * (bytes ?? 0))]).toEqual([true, bytes === 0]);
    }
  }
});

test("the fullest drive needs a shard of everything, and has what it frees and most of what is free", () => {
  const { neededBytes, fullest } = roomOf(4, 5, 900);
  expect(neededBytes).toBe(1800);
  expect(fullest.neededBytes).toBeCloseTo(600);
  expect(fullest.roomBytes).toBeCloseTo(TOTAL_BYTES * 0.98 * (1 / 1.1));
});

test("directories on one file system share it", () => {
  const drives = Array.from({ length: 4 }, () => ({ fileSystem: "one", totalBytes: TOTAL_BYTES, freeBytes: 400 }));
  const source = { dataShards: 1, sets: [drives.slice(0, 1)], holding: { dataBytes: 600, overheadBytes: 0 } };
  const target = { dataShards: 2, sets: [drives] };

  expect(roomFor([source], [target])?.roomBytes).toBeLessThan(600);
  expect(capacitiesOf([target])).toEqual([500]);
});

test("sets on other nodes are taken to be like this node's, and a pool without a drive here is unknown", () => {
  const { sets } = poolOf(4, 0, 0);
  const elsewhere = { dataShards: 12, sets: [[]] };
  expect(capacitiesOf([{ dataShards: 12, sets: [...sets, []] }, elsewhere])).toEqual([24_000, null]);
  expect(roomFor([{ dataShards: 2, sets, holding: { dataBytes: 1, overheadBytes: 0 } }], [elsewhere])).toBeNull();
});
