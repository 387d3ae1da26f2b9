/**
 * Four nodes rebuild a drive of a bucket with very many names in one folder. Exit status 1 if a request fails, a drive
 * goes offline, or a turn of the event loop takes over 200 ms.
 * `bun bench/macro/large-folder.ts --where /mnt/tmpfs [--start dist/sherd] [--names 4000000] [--length 64]`
 *
 * The names are empty directories, which the rebuild visits like keys. A few real objects come after all of them.
 */
import { existsSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { NodeProcesses } from "../../test/support/node-processes.ts";
import { PUBLIC_METRICS, TURN_MS_MAX, WatchedNode } from "./watched-node.ts";

const { values } = parseArgs({
  options: {
    start: { type: "string", default: "dist/sherd" },
    where: { type: "string", default: "." },
    names: { type: "string", default: "4000000" },
    length: { type: "string", default: "64" },
  },
});
/** In seconds. More often, the client would slow the rebuild to a tenth. */
const READ_EVERY = 10;
const OBJECTS = ["x", "y", "z"];

async function prepare(nodes: NodeProcesses): Promise<void> {
  await nodes.start(...nodes.numbers);
  await nodes.client(1).put("/flat", "");
  for (const key of OBJECTS) await nodes.client(1).put(`/flat/${key}`, key);

  const buckets = [1, 2, 3].map((number) => `${nodes.foldersOf(number)[0]}/flat`);
  for (let i = 0; i < Number(values.names); i++) {
    const name = Bun.SHA256.hash(String(i), "hex").padEnd(Number(values.length), "0");
    for (const bucket of buckets) mkdirSync(`${bucket}/${name}`);
  }
  await Promise.all(nodes.numbers.map((number) => nodes.node(number).stop()));
}

async function rebuild(nodes: NodeProcesses): Promise<boolean> {
  const replaced = nodes.foldersOf(4)[0] as string;
  rmSync(replaced, { recursive: true });
  mkdirSync(replaced);
  await nodes.start(...nodes.numbers);

  const watched = nodes.numbers.map((number) => new WatchedNode(nodes.node(number), nodes.urlOf(number)));
  const count = (event: string): number =>
    nodes.numbers.flatMap((number) => nodes.node(number).log()).filter((line) => line.event === event).length;

  const beganMs = performance.now();
  let failed = 0;
  for (let second = 1; count("rebuild finished") === 0; second++) {
    await Bun.sleep(1_000);
    await Promise.all(watched.map((node) => node.sample()));
    if (second % READ_EVERY === 0 && (await nodes.client(1).get("/flat/x")).status !== 200) failed++;
  }

  const seconds = ((performance.now() - beganMs) / 1000).toFixed(0);
  process.stdout.write(`rebuilt in ${seconds} s, after ${count("rebuild started")} start(s); ${failed} GETs failed\n`);
  for (const [i, node] of watched.entries()) process.stdout.write(`node ${i + 1}: ${node}\n`);

  const trouble = watched.flatMap((node) => node.trouble());
  for (const line of trouble) process.stdout.write(`${JSON.stringify(line)}\n`);

  await nodes.node(4).stop();
  const isWhole = OBJECTS.every((key) => existsSync(`${replaced}/flat/${key}/xl.meta`));
  return isWhole && failed + trouble.length === 0 && watched.every((node) => node.longestTurn.ms <= TURN_MS_MAX);
}

const folder = mkdtempSync(resolve(values.where, "large-folder-"));
try {
  const options = () => ({ program: [resolve(values.start)], env: PUBLIC_METRICS });
  await using nodes = await NodeProcesses.create(folder, { options });
  await prepare(nodes);
  if (!(await rebuild(nodes))) process.exitCode = 1;
} finally {
  rmSync(folder, { recursive: true, force: true });
}
