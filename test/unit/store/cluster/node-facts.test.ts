/** Which nodes accept each other while a rolling restart changes the arguments. */
import { expect, test } from "bun:test";
import { NO_FACTS, type NodeFacts, type PoolFacts } from "#store/cluster/hello.ts";
import { hostIndexAt, matchPools, refusalOf } from "#store/cluster/node-facts.ts";

/** Each pool is "argument" or "argument need", and has two hosts of its own. */
function node(...pools: string[]): NodeFacts {
  const facts = pools.map((pool, i): PoolFacts => {
    const [argument = "", need = "required"] = pool.split(" ");
    return { drives: 4, setSize: 4, argument, hosts: [2 * i, 2 * i + 1], need: need as PoolFacts["need"] };
  });
  return { ...NO_FACTS, pools: facts };
}

test.each([
  ["a pool that has not joined", node("a"), node("a", "b optional")],
  ["a pool that is drained", node("b"), node("a optional", "b")],
  ["a pool of a node that is starting", node("a"), node("a unknown", "b unknown")],
  ["the spelling of their hosts", node("localhost"), node("127.0.0.1")],
])("nodes may differ in %s", (_, one, other) => {
  expect([refusalOf(one, other), refusalOf(other, one)]).toEqual([null, null]);
});

test("a node that lacks a pool in use refuses the peer that knows it, and shows both lists", () => {
  expect(refusalOf(node("a"), node("a", "b"))).toBe(
    "the pool b is in use and is missing here: it is configured with 4 drives in sets of 4 (a) and 4 drives in sets of 4 (b), " +
      "this node with 4 drives in sets of 4 (a)",
  );
});

test("the only host of a store is not used by the nodes of a new pool", () => {
  const alone = { ...NO_FACTS, pools: node("a").pools.map((pool) => ({ ...pool, hosts: [0] })) };
  expect(refusalOf(node("a unknown", "b unknown"), alone)).toStartWith("it runs without other nodes");
});

test("pools and hosts are found at their places in the other node's arguments", () => {
  const [before, after] = [node("a optional", "b"), node("b", "c unknown")];
  expect([matchPools(before.pools, after.pools), matchPools(after.pools, before.pools)]).toEqual([
    [-1, 0],
    [1, -1],
  ]);
  expect([0, 3].map((host) => hostIndexAt(before, after, host))).toEqual([null, 1]);
  expect(matchPools(node("a", "c unknown").pools, node("a", "b optional").pools)).toEqual([0, -1]);
});

test("a node that lacks the source of a resize is told of the flag", () => {
  const { pools } = node("old", "new");
  const resizing = { ...NO_FACTS, pools: pools.map((pool, i) => (i === 0 ? { ...pool, setSize: 0 } : pool)) };
  expect(refusalOf(node("new"), resizing)).toEndWith("from old: start this node with the same --resize-from");
});
