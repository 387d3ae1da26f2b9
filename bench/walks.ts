/**
 * Counts the files that a reader opens to follow a small PUT, a large GET, a LIST and a heal, and how often the reader
 * comes back to a file. ADR 0056 has the rule. `bun bench/walks.ts [TREE]` counts this checkout or another one; with
 * `--steps` it prints the walks. The tree's server runs in this process on four fresh folders, and notes what it runs.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { ENGINE_OPTIONS } from "../src/sys/process-life.ts";
import { maskSource } from "../test/tidy/source-text.ts";
import { type Call, Client, Payload } from "./macro/load.ts";

const WALKED = /\/src\/(?:object|erasure|storage)\/.*\.ts$/;
/** The reader takes a function with fewer statements by its name, and does not open it. */
const STATEMENTS_MIN = 6;
const ADDRESS = "127.0.0.1:9412";
const CREDENTIALS = { accessKey: "walks-user", secretKey: "walks-password" };
/** What a parenthesis with a block behind it belongs to, if not to a function. */
const CONTROL = /\b(?:(?:if|for|while|switch|catch)\s*(?:await\s*)?|extends\s+[\w.$]+)$/;
/** Statements that the transpiler adds for `using`. */
const FOR_USING = /^\s*(?:(?:let|var) __bun_temp|__bun_temp|__callDispose)/;

interface Routine {
  readonly file: string;
  readonly name: string;
  statements: number;
}

const { values, positionals } = parseArgs({ options: { steps: { type: "boolean" } }, allowPositionals: true });
const sources = resolve(positionals[0] ?? join(import.meta.dir, ".."), "src");
/** For each place that was marked, the function in which it lies. */
const places: Routine[] = [];
/** The places that have run, in the order of their first run. */
const reached = new Set<number>();
/** The function with which the present walk begins, until it is called. */
let awaited: string | null = null;

function reach(place: number): void {
  if (places[place]?.name === awaited) {
    reached.clear();
    awaited = null;
  }
  reached.add(place);
}

/** Marks the start of each function, and each place between two of its statements, in what the transpiler prints. */
function withMarks(code: string, file: string): string {
  const masked = maskSource(code);
  const open: { readonly head: string; readonly routine: Routine | null }[] = [];
  let [marked, copied, head] = ["", 0, ""];
  const mark = (at: number, routine: Routine): void => {
    marked += `${code.slice(copied, at)}$reach(${places.push(routine) - 1});`;
    copied = at;
  };
  for (const { 0: sign, index } of masked.matchAll(/[(){}]|;$/gm)) {
    const before = masked.slice(Math.max(0, index - 80), index);
    const within = open.at(-1)?.routine ?? null;
    if (sign === "(") open.push({ head: before, routine: null });
    else if (sign === ")" || sign === "}") head = open.pop()?.head ?? "";
    else if (sign === ";") {
      if (within === null || FOR_USING.test(masked.slice(masked.lastIndexOf("\n", index), index))) continue;
      within.statements++;
      if (!/^\s*(?:\}|else\b|while\b)/.test(masked.slice(index + 1, index + 80))) mark(index + 1, within);
    } else if (before.endsWith("=> ") || (before.endsWith(") ") && !CONTROL.test(head))) {
      const name = before.endsWith("=> ") ? "=>" : (/\b\w+$/.exec(head)?.[0] ?? "");
      const routine = { file, name, statements: 0 };
      open.push({ head: "", routine });
      mark(index + 1, routine);
    } else open.push({ head: "", routine: /\bclass\b.*$/.test(before) ? null : within });
  }
  return marked + code.slice(copied);
}

async function startServer(folder: string): Promise<void> {
  const transpiler = new Bun.Transpiler({ loader: "ts", target: "node" }); // for "bun" it would join statements
  Object.assign(globalThis, { $reach: reach });
  await Bun.plugin({
    name: "walks",
    setup(build) {
      build.onLoad({ filter: WALKED }, ({ path }) => {
        const code = transpiler.transformSync(readFileSync(path, "utf8"));
        return { contents: withMarks(code, path.slice(sources.length + 1)), loader: "js" };
      });
    },
  });
  process.argv.splice(2, Infinity, "server", "--quiet", "--address", ADDRESS, join(folder, "d{1...4}"));
  Object.assign(process.env, {
    SHERD_ROOT_USER: CREDENTIALS.accessKey,
    SHERD_ROOT_PASSWORD: CREDENTIALS.secretKey,
    SHERD_ALLOW_ROOT_DRIVE: "on",
    ...ENGINE_OPTIONS, // without them the server replaces its process
  });
  const started = import(join(sources, "main.ts"));
  while ((await fetch(`http://${ADDRESS}/minio/health/ready`).catch(() => null))?.ok !== true)
    await Promise.all([Bun.sleep(100), Promise.race([started, null])]);
}

/** Runs the work, and prints the walk from the function `from` on, up to the function `until`. */
async function count(title: string, from: string, work: () => Promise<void>, until?: string): Promise<void> {
  awaited = from;
  await work();
  await Bun.sleep(50); // the server goes on after its last byte
  const all = [...reached].map((place) => places[place] as Routine);
  const end = until === undefined ? all.length : all.findIndex(({ name }) => name === until);
  if (all[0]?.name !== from || end < 0) throw new Error(`${title} did not go its way`);
  const run = all.slice(0, end);
  const read = run.filter(({ statements }) => statements >= STATEMENTS_MIN);
  const visits = read.filter(({ file }, i) => file !== read[i - 1]?.file);
  const [files, touched] = [read, run].map((part) => new Set(part.map(({ file }) => file)).size) as [number, number];
  process.stdout.write(`${title}: ${files} files, ${visits.length - files} returns (${touched} files run)\n`);
  if (values.steps !== true) return;
  for (const [i, { file, name }] of read.entries())
    if (read[i] !== read[i - 1])
      process.stdout.write(`  ${file === read[i - 1]?.file ? " ".repeat(file.length) : file} ${name}\n`);
}

/** From now on no drive answers from its index, so that listings walk the directories. */
async function hideIndexes(): Promise<void> {
  const [path] = new Bun.Glob("**/drive-index.ts").scanSync({ cwd: sources, absolute: true });
  const { DriveIndex } = (await import(path as string)) as { DriveIndex: { prototype: object } };
  Object.assign(DriveIndex.prototype, { list: () => Promise.resolve(null) });
}

/** Changes one bit in a shard of the large object. */
function damage(folder: string, drive: number): void {
  const [path] = new Bun.Glob(`d${drive}/walks/large/*/part.1`).scanSync({ cwd: folder, absolute: true });
  const bytes = readFileSync(path as string);
  bytes.writeUInt8(bytes.readUInt8(100) ^ 1, 100);
  writeFileSync(path as string, bytes);
}

const folder = mkdtempSync(join(tmpdir(), "sherd-walks-"));
process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
await startServer(folder);
const client = new Client({ endpoint: new URL(`http://${ADDRESS}`), ...CREDENTIALS, signsPayload: false });
const send = async (call: Call): Promise<void> => {
  const { status } = await client.send(call);
  if (status !== 200) throw new Error(`${call.method} ${call.path}: status ${status}`);
};
const put = (key: string, bytes: number): Promise<void> =>
  send({ method: "PUT", path: `/walks/${key}`, body: Payload.random(bytes) });
const get = (): Promise<void> => send({ method: "GET", path: "/walks/large" });
const getDamaged = async (): Promise<void> => {
  for (const drive of [1, 3]) damage(folder, drive); // one of them has a data shard
  await get();
  await Bun.sleep(1000);
};
const list = (): Promise<void> => send({ method: "GET", path: "/walks", query: "list-type=2" });

await send({ method: "PUT", path: "/walks" });
await put("first", 4096);
await put("large", 8_000_000);
await Bun.sleep(1500); // the indexes are built, and what follows the writes is done
await list();
await count("small PUT", "putObject", () => put("small", 4096));
await count("large GET", "openObject", get);
await count("LIST", "listObjects", () => list().then(hideIndexes).then(list));
await count("heal", "healKey", getDamaged, "lackingVersions");
process.exit(0);
