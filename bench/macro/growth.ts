/**
 * The table of docs/internals/cluster.md: what the nodes of a simulated cluster send, by its size. The arguments are
 * numbers of nodes.
 */
import { loadCodec } from "#base/codec/native.ts";
import { type Sent, Traffic } from "../../test/sim/growth/traffic.ts";
import { WiredCluster } from "../../test/sim/growth/wired-cluster.ts";

/** Time and memory grow with the square: 64 nodes take 40 s and 1.5 GB. */
const SIZES = ["4", "16", "64"];

function text(count: number): string {
  return Math.round(count).toLocaleString("en");
}

function ofEach({ mean, most }: Sent): string {
  return `${text(mean)} (${text(most)})`;
}

function ofAll({ total, most }: Sent): string {
  return `${text(total)} (${text(most)})`;
}

/** The cells of one size, by the name of their row. */
async function columnOf(nodes: number): Promise<Map<string, string>> {
  const traffic = await Traffic.of(await WiredCluster.start(loadCodec(), nodes));
  const { heartbeats, others } = await traffic.idle();

  return new Map([
    ["connections of a node", text(traffic.connections)],
    ["idle: heartbeats of a node in a second", ofEach(heartbeats)],
    ["idle: other messages of a node in a second", ofEach(others)],
    ["a PUT of 4 KiB: messages of all nodes", ofAll(await traffic.put())],
    ["a GET of 4 KiB", ofAll(await traffic.get())],
    ["a page of a listing", ofAll(await traffic.list())],
    ["a new user", ofAll(await traffic.addUser())],
    ["after a node has died: all messages of a node in a second", ofEach(await traffic.death())],
  ]);
}

const sizes = process.argv.length > 2 ? process.argv.slice(2) : SIZES;
const columns: Map<string, string>[] = [];
for (const size of sizes) columns.push(await columnOf(Number(size)));

console.log(`| nodes | ${sizes.join(" | ")} |`);
console.log(`|---|${"--:|".repeat(sizes.length)}`);
for (const row of columns[0]?.keys() ?? []) {
  console.log(`| ${row} | ${columns.map((column) => column.get(row)).join(" | ")} |`);
}
