/** The hints for a drive, in memory and persisted. */
import { expect, test } from "bun:test";
import { HintQueue, type MissedOperation } from "#store/erasure/repair/hint-queue.ts";

const missed = (path: string, stamp: bigint, removed = ""): MissedOperation => ({
  key: { bucket: "b", path },
  stamp,
  removed,
  sinceMs: 7,
});

/** Reads the persisted hints as another process does. */
function reread(account: HintQueue): HintQueue {
  const again = new HintQueue(1_000_000);
  for (const { segment, text } of account.dirty())
    if (text !== null) expect(again.load(segment.number, text, 1)).toBe(true);
  return again;
}

test("of a key the newest operation counts, and every removed version", () => {
  const account = new HintQueue(1_000_000);
  for (const one of [
    missed("k", 1n),
    missed("k", 5n, "v1"),
    missed("k", 3n),
    missed("k", 9n, "v2"),
    missed("k", 4n, "v1"),
  ])
    expect(account.add(one)).toBe(true);
  for (const one of [account, reread(account)])
    expect(one.all()).toEqual([
      {
        key: { bucket: "b", path: "k" },
        stamp: 9n,
        removed: new Map([
          ["v1", 5n],
          ["v2", 9n],
        ]),
        sinceMs: 7,
      },
    ]);
});

test("an operation missed after the repair began keeps its hint", () => {
  const account = new HintQueue(1_000_000);
  account.add(missed("k", 5n, "v1"));
  account.add(missed("k", 8n));
  account.settled("b/k", 5n);
  expect(account.all()).toMatchObject([{ stamp: 8n }]);
  account.settled("b/k", 8n);
  expect({ keys: account.keys, oldestMs: account.oldestMs }).toEqual({ keys: 0, oldestMs: null });
  expect(account.dirty().map(({ text }) => text)).toEqual([null]);
});

test("so does a removal that is recorded then, although it names an older write", () => {
  const account = new HintQueue(1_000_000);
  account.add(missed("k", 5n));
  account.add(missed("k", 3n, "v1"));
  account.settled("b/k", 5n, new Map());
  expect(account.all()).toMatchObject([{ removed: new Map([["v1", 3n]]) }]);
});

test("a key overwritten many times costs one entry, and its persisted hints are removed when it is settled [slow]", () => {
  const account = new HintQueue(200_000);
  for (let i = 1; i <= 5_000; i++) {
    expect(account.add(missed("hot", BigInt(i)))).toBe(true);
    for (const { segment, text } of account.dirty()) if (text === null) account.forget(segment);
  }
  expect({ keys: account.keys, stamp: account.all()[0]?.stamp }).toEqual({ keys: 1, stamp: 5_000n });
  expect(account.bytes).toBeLessThan(70_000);
});

test("hints beyond the bound are replaced by a comparison, and no more are kept", () => {
  const account = new HintQueue(500);
  let taken = 0;
  while (account.add(missed(`k${taken}`, 1n))) taken++;
  expect(taken).toBeGreaterThan(5);
  expect({ isIncomplete: account.isIncomplete, keys: account.keys }).toEqual({ isIncomplete: true, keys: 0 });
  expect(account.add(missed("later", 2n))).toBe(false);
});

test("a damaged hint file is reported and not used", () => {
  const account = new HintQueue(1_000_000);
  account.add(missed("k", 1n, "v1"));
  const text = account.dirty()[0]?.text as string;
  for (const bad of ["", text.slice(5), text.replace("v1", "v2"), text.slice(0, -3)])
    expect(new HintQueue(1_000_000).load(1, bad, 0)).toBe(false);
});
