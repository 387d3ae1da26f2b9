import { expect, test } from "bun:test";
import { Generations } from "#base/core/generations.ts";

test("recently used entries stay, others are dropped, and the bound holds", () => {
  const gone: string[] = [];
  const map = new Generations<number>(8, (entries) => gone.push(...entries.keys()));
  for (let i = 0; i < 100; i++) {
    map.set(`key ${i}`, i);
    expect(map.get("key 0")).toBe(0);
    expect(map.size).toBeLessThanOrEqual(8);
    for (let back = 0; back < 3 && i - back >= 0; back++) expect(map.peek(`key ${i - back}`)).toBe(i - back);
  }
  expect(gone).toContain("key 1");
  expect(gone).not.toContain("key 0");
  expect(gone.length + map.size).toBe(100);
});

test("a key that is set again has the new value and is not reported as dropped", () => {
  const gone: string[] = [];
  const map = new Generations<number>(4, (entries) => gone.push(...entries.keys()));
  for (const [key, value] of [
    ["a", 1],
    ["b", 2],
    ["a", 3],
    ["c", 4],
  ] as const)
    map.set(key, value);
  expect(map.get("a")).toBe(3);
  expect(gone).toEqual(["b"]);
});

test("`peek` does not count as use", () => {
  const map = new Generations<number>(4);
  map.set("a", 1);
  for (const key of ["b", "c", "d"]) {
    map.peek("a");
    map.set(key, 0);
  }
  expect(map.peek("a")).toBeUndefined();
});

test("heavy entries are dropped before their number is reached", () => {
  const map = new Generations<number>(1000, undefined, { max: 100, of: (weight) => weight });
  for (let i = 0; i < 40; i++) map.set(`light ${i}`, 1);
  expect(map.size).toBe(40);

  for (let i = 0; i < 42; i++) map.set(`heavy ${i}`, 10);
  expect(map.size).toBe(6);
});
