/** A node dies when any number of the other nodes' drives have taken its change. The key stays in service. */
import { describe, expect, test } from "bun:test";
import { outsideMicrotasks, Play } from "./play.ts";
import { CHANGES, PUTS, parseScript, sizeOf } from "./script.ts";

const STORES = [
  "2+1 hosts=3",
  "2+2 hosts=4",
  "3+2 hosts=5",
  "3+3 hosts=3",
  "4+2 hosts=3",
  "5+4 hosts=3",
  "12+4 hosts=4",
];

/** One script for each number of holders. The first machine dies. */
function scriptsFor(store: string, kind: string): string[] {
  const { shape } = parseScript(store);
  const drives = [...new Array(sizeOf(shape)).keys()];
  const alive = drives.filter((drive) => drive % shape.hosts !== 0);
  const fates = (hit: readonly number[], letter: string): string =>
    drives.map((drive) => (hit.includes(drive) ? letter : ".")).join("");
  const dead = drives.filter((drive) => !alive.includes(drive));

  return Array.from({ length: alive.length + 1 }, (_, holders) => {
    const change = `${kind} commit1=${fates(alive.slice(holders), "h")} settle1=${fates(drives, "h")}`;
    return `${store}; put-version; put; ${change}; get rest=${fates(dead, "x")}`;
  });
}

function isServed(text: string): boolean {
  const { shape, turns } = parseScript(text);
  const play = new Play(shape);
  for (const turn of turns) play.take(turn);
  return play.lastOutcome === "ok" && play.finish() === null;
}

describe.each(STORES)("%s", (store) => {
  test.each([...PUTS, ...CHANGES, "tier"])("%s", async (kind) => {
    expect(await outsideMicrotasks(() => scriptsFor(store, kind).filter((text) => !isServed(text)))).toEqual([]);
  });
});
