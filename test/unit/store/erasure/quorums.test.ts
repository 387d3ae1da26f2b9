/** The truth table of `quorumsOf`, and the table that the protocol's page prints of it. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { spareForWrites } from "#app/config/plan-text.ts";
import {
  type ChangeShape,
  copiesMin,
  fastQuorumFor,
  healthQuorum,
  holdersMin,
  lowestSpareQuorum,
  majorityOf,
  minimalQuorum,
  type QuorumSet,
  type Quorums,
  quorumsOf,
  readQuorum,
  spareMajorityOf,
  spareQuorumFor,
  versionReadQuorum,
  versionWriteQuorum,
  writeQuorum,
} from "#store/erasure/set/quorum.ts";
import { canRebuild } from "#store/storage/slot/use-drive.ts";
import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";

type Kind = ChangeShape["kind"];

interface Situation {
  readonly drives: number;
  readonly parity: number;
  readonly nodes: number;
  /** The first drives of the set are offline. */
  readonly offline: number;
  readonly k: number;
}

function quorumsIn({ drives, parity, nodes, offline, k }: Situation, kind: Kind): Quorums {
  const positions = [...new Array(drives).keys()];
  const set: QuorumSet = {
    size: drives,
    standardParity: parity,
    nodes: nodes === 1 ? [] : [...Map.groupBy(positions, (at) => Math.floor((at * nodes) / drives)).values()],
    drives: positions.map((at) => ({ state: at < offline ? "faulty" : "ok" })),
  };

  return quorumsOf({ kind, k, classParity: parity, available: drives - offline }, set);
}

const TRUTH = `
  drives parity nodes offline   k  kind        W  spare   F
       1      0     1       0   1  object      1      1   1
       2      1     1       0   1  object      2      2   2
       3      1     1       0   2  object      2      2   2
       4      0     1       0   4  object      4      4   4
       4      1     1       0   3  object      3      3   4
       4      2     1       0   2  object      3      3   3
       5      2     1       0   3  object      3      4   4
       6      3     3       0   3  object      4      4   5
      16      4     1       0  12  object     12     12  13
      16      2     4       0  14  object     14     14  15
      16      4     4       0  12  object     12     12  16
      16      4     4       1  12  object     12     12  15
      16      4     4       4  11  object     11     11  12

       3      1     3       0   -  marker      2      2   3
       4      2     1       0   -  marker      3      3   3
       5      2     1       0   -  marker      3      4   4
       6      3     3       0   -  marker      4      4   5
      16      4     1       0   -  marker      9      9   9
      16      2     4       0   -  marker      9      9  12
      16      4     4       0   -  marker      9      9  12
      16      4     4       4   -  marker      9      9   9

       5      2     1       0   3  shardless   3      4   4
       6      3     3       0   3  shardless   4      4   5
      16      4     4       0  12  shardless  12     12  12
      16      8     4       0   8  shardless   9      9  12

       5      2     1       0   -  patch       4      4   4
      16      4     4       0   -  patch       9      9   9

       1      0     1       0   -  removal     1      1   1
       5      2     1       0   -  removal     4      4   4
      16      4     4       4   -  removal     9      9   9
`;

test.each(TRUTH.trim().split(/\n+/).slice(1))("%s", (row) => {
  const cells = row.trim().split(/ +/);
  const [drives = 0, parity = 0, nodes = 0, offline = 0, k = 0, , ...expected] = cells.map(Number);

  const { quorum, spareQuorum, fastQuorum } = quorumsIn({ drives, parity, nodes, offline, k }, cells[5] as Kind);
  expect([quorum, spareQuorum, fastQuorum]).toEqual(expected);
});

test("the table in the protocol's page is the code's", () => {
  const page = readFileSync(join(import.meta.dir, "../../../..", "docs/internals/protocol.md"), "utf8");
  const table = page.slice(page.indexOf("| kind | change |")).split("\n\n")[0] ?? "";
  const [head = [], , ...rows] = table.split("\n").map((line) => line.slice(2, -2).split(" | "));

  const situations = head.slice(2).map((title): Situation => {
    const [k = 0, parity = 0, nodes = 1] = (title.match(/\d+/g) ?? []).map(Number);
    return { drives: k + parity, parity, nodes, offline: 0, k };
  });
  const cellsOf = (kind: Kind): string[] =>
    situations.map((one) => quorumsIn(one, kind)).map(({ quorum, fastQuorum }) => `${quorum} / ${fastQuorum}`);
  const expected: Record<Kind, string[]> = {
    object: cellsOf("object"),
    marker: cellsOf("marker"),
    shardless: cellsOf("shardless"),
    patch: cellsOf("patch"),
    removal: cellsOf("removal"),
  };

  const printed = Object.fromEntries(rows.map(([kind = "", , ...cells]) => [kind.replaceAll("`", ""), cells]));
  expect(printed).toEqual(expected);
});

test.each([
  { k: 2, m: 2 },
  { k: 3, m: 2 },
  { k: 12, m: 4 },
])("the table at the top of quorum.ts is the code's, for $k data and $m parity shards", ({ k, m }) => {
  const source = readFileSync(join(import.meta.dir, "../../../..", "src/store/erasure/set/quorum.ts"), "utf8");
  const lines = source.split("\n").filter((line) => line.startsWith(" * | "));
  const [head = [], ...rows] = lines.map((line) => line.split("|").map((cell) => cell.trim()));
  const column = head.indexOf(`${k}+${m}`);
  const printed = Object.fromEntries(rows.map((cells) => [cells[1], Number(cells[column])]));

  const size = k + m;
  const set = { size, dataShards: k, nodes: [], drives: [] };
  const header = { type: VERSION_TYPE.object, ecM: k, ecN: m };
  expect(printed).toEqual({
    readQuorum: readQuorum(size),
    versionReadQuorum: versionReadQuorum(header, size, k),
    minimalQuorum: minimalQuorum(set),
    copiesMin: copiesMin(set, { bucket: "bucket", path: "key" }),
    majorityOf: majorityOf(size),
    writeQuorum: writeQuorum(k, m),
    versionWriteQuorum: versionWriteQuorum(header, size, k),
    spareMajorityOf: spareMajorityOf(size),
    spareQuorumFor: spareQuorumFor(set, k, m),
    lowestSpareQuorum: lowestSpareQuorum(set, m),
    fastQuorumFor: fastQuorumFor(set, k, m, size),
    holdersMin: holdersMin(size),
    healthQuorum: healthQuorum(size, m),
  });
});

test("the formulas in layers that cannot import quorum.ts agree with quorum.ts", () => {
  for (let drives = 1; drives <= 16; drives++) {
    expect(canRebuild(readQuorum(drives), drives)).toBe(true);
    expect(canRebuild(readQuorum(drives) - 1, drives)).toBe(false);

    for (let parity = 0; 2 * parity <= drives; parity++) {
      expect(spareForWrites(drives, parity)).toBe(drives - healthQuorum(drives, parity));
    }
  }
});
