/**
 * The build that is one version ahead: edits of exact text, which make from the sources what the next release could be.
 * It has a new call, an appended member and a new record type. It prints a line when it first uses one of them.
 */
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { LEVELS, WIRE_VERSIONS } from "#base/core/versions.ts";

export const ROOT = join(import.meta.dir, "../../..");
export const AHEAD_LEVEL = LEVELS.highest + 1;
const WIRE = WIRE_VERSIONS.highest + 1;
const RECORD_TYPE = 200;

/** The events of the lines that it prints. */
export type Use = "call served" | "call fell back" | "member read" | "record written" | "record replayed";

export interface Edit {
  readonly file: string;
  /** Occurs once in the file. */
  readonly find: string;
  readonly replace: string;
}

/** An expression that prints the line once in each process. */
function say(use: Use): string {
  return `(globalThis["${use}"] ??= (process.stdout.write('{"event":"${use}"}\\n'), true))`;
}

function after(file: string, find: string, added: string): Edit {
  return { file, find, replace: `${find}${added}` };
}

function before(file: string, find: string, added: string): Edit {
  return { file, find, replace: `${added}${find}` };
}

const VERSIONS: readonly Edit[] = [
  { file: "src/app/config/version.ts", find: "  version: VERSION,", replace: '  version: VERSION + "+ahead",' },
  {
    file: "src/base/core/versions.ts",
    find: `WIRE_VERSIONS: VersionRange = { lowest: ${WIRE_VERSIONS.lowest}, highest: ${WIRE_VERSIONS.highest} }`,
    replace: `WIRE_VERSIONS: VersionRange = { lowest: ${WIRE_VERSIONS.highest}, highest: ${WIRE} }`,
  },
  {
    file: "src/base/core/versions.ts",
    find: `LEVELS: VersionRange = { lowest: ${LEVELS.lowest}, highest: ${LEVELS.highest} }`,
    replace: `LEVELS: VersionRange = { lowest: ${LEVELS.lowest}, highest: ${AHEAD_LEVEL} }`,
  },
];

/** Every read of a key on a peer tries `readAhead` first. */
const CALL: readonly Edit[] = [
  after("src/store/storage/drive/drive-calls.ts", '  read: "timed",\n', '  readAhead: "timed",\n'),
  before(
    "src/store/cluster/wire/call-shapes.ts",
    "  read: { number: 1,",
    `  readAhead: { number: 200, since: ${WIRE}, args: [objectPath], response: keyState },\n`,
  ),
  after(
    "src/store/storage/local/local-drive.ts",
    "  // ---- the commit protocol\n",
    `readAhead(key) { ${say("call served")}; return this.read(key); }\n`,
  ),
  before(
    "src/store/cluster/remote-drive.ts",
    "  get id(): string {\n",
    `async read(key) {
      const response = await this.readAhead(key);
      if (response.ok || response.error.code !== "Unsupported") return response;
      ${say("call fell back")};
      return await this.forward("read", "timed", key);
    }\n`,
  ),
];

/** The facts of a hello, which other members follow. */
const MEMBER: readonly Edit[] = [
  before("src/store/cluster/hello.ts", "interface DriveStatus {", 'import { shape, since } from "./wire/shape.ts";\n'),
  before(
    "src/store/cluster/hello.ts",
    "});\n\nexport const hello",
    `ahead: since(${WIRE}, shape((to) => to.uint(7), (from) => from.uint() === 7 && ${say("member read")}), false),\n`,
  ),
];

/** From its level on, a drive writes all commits with the new type. */
const RECORD: readonly Edit[] = [
  after("src/store/storage/local/local-drive.ts", "    const log = await DriveLog.open({\n", "level,\n"),
  after("src/store/storage/commit/drive-log.ts", "    const log = new CommitLog({\n", "level: options.level,\n"),
  after(
    "src/store/storage/log/commit-log.ts",
    "    const { padded, images } = batch.writer.write(record, offset);\n",
    `if (record.type === "commit" && this.options.level.current >= ${AHEAD_LEVEL}) {
      batch.bytes[offset + 20] = ${RECORD_TYPE};
      if (!record.key.bucket.startsWith(".")) ${say("record written")};
    }\n`,
  ),
  after(
    "src/store/storage/log/log-record.ts",
    "    if (type === TYPE.commit) return this.commit();\n",
    `if (type === ${RECORD_TYPE}) { ${say("record replayed")}; return this.commit(); }\n`,
  ),
];

export const AHEAD_EDITS: readonly Edit[] = [...VERSIONS, ...CALL, ...MEMBER, ...RECORD];

/** Compiles the build from a copy of the sources in the new folder `tree`. Returns the path of the executable. */
export function buildAhead(tree: string): string {
  mkdirSync(tree);
  for (const name of ["src", "package.json", "tsconfig.json"]) {
    cpSync(join(ROOT, name), join(tree, name), { recursive: true });
  }
  for (const name of ["build", "node_modules"]) symlinkSync(join(ROOT, name), join(tree, name));

  for (const { file, find, replace } of AHEAD_EDITS) {
    const parts = readFileSync(join(tree, file), "utf8").split(find);
    if (parts.length !== 2) throw new Error(`an edit does not apply to ${file}: ${find}`);
    writeFileSync(join(tree, file), parts.join(replace));
  }

  const executable = join(tree, "sherd");
  const compiled = Bun.spawnSync([process.execPath, join(ROOT, "scripts/compile.ts"), executable], { cwd: tree });
  if (!compiled.success) throw new Error(`the build that is ahead does not compile: ${compiled.stderr}`);
  return executable;
}
