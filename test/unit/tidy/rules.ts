/**
 * The house rules that no off-the-shelf tool checks completely: who may import whom, what only `src/base/sys` may call,
 * sizes, headers, swallowed errors. Each rule is a function from a source file to violations. `tidy.test.ts` runs them
 * on the tree. docs/internals/layers.md has the same table of imports: change it there first.
 */
import { posix } from "node:path";
import { layersBelow } from "./layers.ts";
import { codeOf, countCodeLines, lineAt, type SourceFile } from "./source-text.ts";

export interface Violation {
  readonly rule: string;
  readonly path: string;
  readonly line: number;
  readonly message: string;
}

/** Blank lines and comments count towards neither limit. */
export const FILE_LINES_MAX = 600;
export const FUNCTION_LINES_MAX = 70;

const ACTING_FOR_USERS = ["src/api/admin/", "src/features/batch/", "src/api/console/", "src/api/sftp/"];
/** A speed test uses objects of its own, and the browser has only the S3 API. */
const WITH_VERDICT = ["src/features/batch/owner.ts", "src/api/admin/speed/", "src/api/console/web/"];
const ASK_FOR_VERDICT =
  "reach a user's objects through the S3 port, or like src/features/batch/owner.ts, with a verdict for each";
/** The parts of `object/` that reach no object. A new file there is an operation until it is listed here. */
const NO_OPERATION =
  /^src\/domain\/object\/(?:context\/|coding\/sealed-targets|(?:audit|buckets|object-lock|sent-objects)\.ts)/;

/** The folders of `src`, from the lowest. Each imports only those before it. */
export const GROUPS = ["base", "store", "domain", "features", "api", "app"];

/**
 * A folder of a group → the folders that it may import besides itself. Type-only imports count. "features" stands for
 * the one file that is directly in that group.
 */
export const IMPORT_TABLE: Readonly<Record<string, readonly string[]>> = {
  core: [],
  sys: ["core"],
  http: ["core", "sys"],
  codec: ["core"],
  config: ["core", "settings"],
  observe: ["core", "sys", "http"],
  storage: ["core", "sys", "observe", "codec"],
  cluster: ["core", "sys", "http", "observe", "storage"],
  erasure: ["core", "sys", "observe", "codec", "storage"],
  kms: ["core", "sys", "observe", "codec"],
  remote: ["core", "sys", "codec"],
  responses: ["observe"],
  migration: ["core", "remote"],
  client: ["core", "sys", "codec", "config", "observe", "iam", "remote", "responses", "console"],
  bucket: ["core", "sys", "observe", "erasure"],
  iam: ["core", "sys", "http", "observe", "codec", "kms", "erasure", "jobs"],
  object: ["core", "sys", "observe", "codec", "kms", "erasure", "bucket"],
  select: ["core", "sys", "codec", "object"],
  settings: ["core", "sys", "bucket", "iam", "features"],
  jobs: ["core", "sys", "http", "observe", "storage", "erasure"],
  features: ["core", "sys", "observe", "codec", "erasure", "iam", "object", "jobs"],
  move: ["core", "sys", "observe", "storage", "erasure", "jobs"],
  heal: ["core", "sys", "observe", "storage", "erasure", "jobs"],
  lifecycle: ["core", "sys", "observe", "responses", "erasure", "jobs", "bucket", "object", "features"],
  replication: [
    "core",
    "sys",
    "observe",
    "codec",
    "storage",
    "erasure",
    "jobs",
    "bucket",
    "object",
    "remote",
    "features",
  ],
  tiers: [
    "core",
    "sys",
    "observe",
    "codec",
    "storage",
    "erasure",
    "jobs",
    "bucket",
    "object",
    "remote",
    "responses",
    "features",
  ],
  batch: ["core", "sys", "http", "observe", "erasure", "jobs", "bucket", "iam", "object", "remote", "features"],
  sftp: ["core", "sys", "http", "observe", "iam", "remote", "features"],
  sites: ["core", "sys", "observe", "erasure", "bucket", "iam", "object", "remote", "replication", "features"],
  events: ["core", "sys", "observe", "codec", "erasure", "bucket", "object", "settings", "features"],
  s3: [
    "core",
    "sys",
    "http",
    "observe",
    "codec",
    "bucket",
    "object",
    "select",
    "iam",
    "replication",
    "events",
    "features",
  ],
  alerts: ["core", "sys", "observe", "settings", "features"],
  links: ["core", "http", "observe", "bucket", "iam"],
  admin: [
    "core",
    "sys",
    "http",
    "observe",
    "codec",
    "kms",
    "erasure",
    "bucket",
    "object",
    "iam",
    "settings",
    "move",
    "heal",
    "lifecycle",
    "remote",
    "responses",
    "replication",
    "tiers",
    "batch",
    "sites",
    "events",
    "alerts",
    "features",
  ],
  console: ["core", "sys", "http", "observe", "responses", "iam"],
  /** Puts the parts together: it imports anything, and only `cli` and `main.ts` import it. */
  node: ["any"],
  cli: ["any"],
};

/** They import anything, and nothing else imports them. */
const ROOTS = ["src/start.ts", "src/main.ts"];
/** Runs in a browser tab, which has its own clock, randomness and network: there is no `sys`, and no simulator. */
const WEB = "src/api/console/web/";

interface Ban {
  readonly rule: string;
  /** Matched against code without comments and literals. */
  readonly pattern: RegExp;
  /** Path prefixes where it is allowed. */
  readonly allowed: readonly string[];
  /** Path prefixes to which the ban is limited. Default: all. */
  readonly within?: readonly string[];
  /** Limits the ban to the files whose code matches. */
  readonly ifFileHas?: RegExp;
  readonly instead: string;
}

const BANNED_CALLS: readonly Ban[] = [
  {
    rule: "time",
    pattern:
      /\bDate\.now\b|\bnew Date\s*\(\s*\)|(?<!new )(?<![.\w])Date\s*\(|\bperformance\.now\b|\bBun\.nanoseconds\b|(?<![.\w])(?:setTimeout|setInterval|setImmediate|clearTimeout|clearInterval)\s*\(|\bBun\.sleep(?:Sync)?\b|\bAbortSignal\.timeout\b/g,
    allowed: ["src/base/sys/", "src/base/http/", WEB],
    instead: "take a clock (src/base/sys/clock.ts) as an argument",
  },
  {
    rule: "chance",
    pattern:
      /\bMath\.random\b|\brandomUUID(?:v7)?\b|\brandomUUIDv7\b|\bgetRandomValues\b|\brandomBytes\b|\brandomFill(?:Sync)?\b/g,
    allowed: ["src/base/sys/", "src/base/http/", WEB],
    instead: "take a random source (src/base/sys/rng.ts) as an argument",
  },
  {
    rule: "outside world",
    pattern:
      /(?<![.\w])fetch\s*\(|\bBun\.(?:file|write|serve|listen|connect|udpSocket|spawn|spawnSync|stdin|stdout|stderr|mmap|dns|\$|redis|sql|s3|S3Client|openInEditor)(?!\w)|\bnew (?:WebSocket|Worker|XMLHttpRequest)\b/g,
    allowed: ["src/base/sys/", "src/base/http/", WEB],
    instead: "take it as an argument from who builds the server (src/app/node/server.ts)",
  },
  {
    rule: "environment",
    pattern: /\bprocess\.(?:env|argv|execArgv)\b|\bBun\.(?:env|argv)\b|\bimport\.meta\.env\b/g,
    allowed: ROOTS,
    instead: "only src/main.ts reads argv and the environment; add a row to src/app/config/options.ts",
  },
  {
    rule: "process",
    pattern: /(?<![.\w])process\.(?!env\b|argv\b|execArgv\b)\w+/g,
    allowed: [...ROOTS, "src/base/sys/", "src/base/http/", "src/base/codec/native.ts"],
    instead: "the process is seen by src/main.ts and src/base/sys only",
  },
  {
    rule: "version change",
    pattern: /\bstore\.(?:commit|completeUpload|clearDamage)\s*\(/g,
    // The tier configuration is a system document, which Store.changeDocument cannot encrypt as MinIO does.
    allowed: ["src/domain/object/write-version.ts", "src/features/tiers/tier-config.ts"],
    instead: "a version comes, changes and goes through src/domain/object/write-version.ts only",
  },
  {
    rule: "version without its verdict",
    pattern: /\bstore\s*\.(?:read(?:All)?Versions?|open(?:Version|Key))\s*\(/g,
    within: ["src/domain/object/", "src/api/s3/", "src/domain/select/", "src/api/links/"],
    allowed: [
      "src/domain/object/get-object.ts",
      // These read for a verdict, or ask for one on what they have read.
      "src/api/s3/auth/access-facts.ts",
      "src/domain/object/coding/listed-metadata.ts",
      // An ETag for a listing or a condition, and content that stays in its key.
      "src/domain/object/coding/listed-etags.ts",
      "src/domain/object/context/known-etag.ts",
      "src/domain/object/displace-null.ts",
      // Lifecycle rules act for no user.
      "src/domain/object/expire-key.ts",
    ],
    instead: "readChecked or openChecked (src/domain/object/get-object.ts)",
  },
  {
    rule: "decoder without a budget",
    pattern: /\b(?:create(?:Zstd|Brotli)Decompress|zstdDecompress(?:Sync)?|DecompressionStream)\b/g,
    allowed: ["src/domain/object/coding/decoders.ts"],
    instead: "decoded (src/domain/object/coding/decoders.ts), which limits the window and counts it",
  },
  {
    rule: "schema that describes every wrong element",
    pattern: /(?<!URL|JSON)\.parse\((?:JSON\.parse\(|await )/g,
    // Commands, and documents that are read from the drives.
    allowed: [
      "src/app/",
      "src/domain/bucket/replication.ts",
      "src/features/sites/bucket-fields.ts",
      "src/features/sites/minio-state.ts",
    ],
    instead: "validated (src/base/core/formats/validated.ts)",
  },
  {
    rule: "own verdict",
    pattern: /\bprincipalNames\s*:/g,
    // The admin API and STS evaluate only their own actions. The console's verdicts merely grey out buttons.
    allowed: ["src/domain/iam/", "src/api/s3/auth/access.ts", "src/api/admin/call.ts", WEB],
    instead: "ask Access (src/api/s3/auth/access.ts), or UserRights outside of the S3 API",
  },
  {
    rule: "object without a verdict",
    // All calls of the store on keys and uploads. `checkImport` keeps the operations of `object/` away.
    pattern:
      /\.(?:read(?:All)?Versions?|open(?:Version|Key|Upload)|clearDamage|listUploads|listParts|completeUpload|abortUploads?)\s*\(|\b(?:store|pools)\.(?:list|commit)\s*\(/g,
    within: ACTING_FOR_USERS,
    allowed: WITH_VERDICT,
    instead: ASK_FOR_VERDICT,
  },
  {
    rule: "private document",
    pattern: /\bJSON\.parse\b|\b(?:from|encode)\(\s*(?:`\$\{)?JSON\.stringify\b/g,
    ifFileHas:
      /\.(?:read|write|change)Document\(|\.(?:read|write)Note\(|\b(?:documents|notes)\.(?:read|write|change)\(/,
    // The configuration and a bucket's targets are in MinIO's formats.
    allowed: [
      "src/base/core/formats/document-type.ts",
      "src/features/settings/config-store.ts",
      "src/features/sites/minio-sites.ts",
    ],
    instead: "declare what is stored with documentType (src/base/core/formats/document-type.ts)",
  },
  {
    rule: "job of the first set",
    pattern: /\bactiveSets(?:\[0\]|\.at\(0\))\s*[!=]==|[!=]==\s*(?:\w+\.)*activeSets(?:\[0\]|\.at\(0\))(?![?.])/g,
    // It runs no job: a report shows the usage of the store as that of the first set.
    allowed: ["src/api/admin/cluster-info.ts"],
    instead: "work that belongs to no set is a task: see addTasks and addPeriodic in src/store/jobs/job-table.ts",
  },
  {
    rule: "tuple in place of statements",
    pattern: /^ *(?:const |let )?\[[\w., ]+\](?:: [^=\n]+)? = \[(?!\.\.\.)[^\n]*\];$/gm,
    allowed: [],
    instead: "give each variable a line of its own",
  },
  {
    rule: "spread of a literal",
    pattern: /\.\.\.\{/g,
    allowed: [],
    instead: "list the fields, and let the formatter give each a line",
  },
  {
    rule: "mutable module state",
    pattern: /^(?:export\s+)?(?:let|var)\s/gm,
    // A tab is one instance.
    allowed: [WEB],
    instead: "keep state in an object that src/app/node builds: several nodes run in one process in tests",
  },
  {
    rule: "default export",
    pattern: /\bexport\s+default\b|\bas\s+default\b/g,
    allowed: [],
    instead: "export by name",
  },
  {
    rule: "barrel",
    pattern: /\bexport\s+(?:type\s+)?(?:\*|\{[^}]*\})[^;=]*?\bfrom\s*["']/g,
    allowed: [],
    instead: "import from the file that owns the name",
  },
  {
    rule: "empty catch",
    pattern: /\bcatch\s*(?:\([^)]*\)\s*)?\{\s*\}/g,
    allowed: [],
    instead: "handle, translate or rethrow the error; a comment is not handling",
  },
  {
    rule: "swallowed rejection",
    pattern: /\.catch\(\s*(?:\(\s*\w*\s*\)|\w+)\s*=>\s*(?:\{\s*\}|undefined|null|void 0)\s*,?\s*\)|\.catch\(\s*\)/g,
    allowed: [],
    instead: "a failure is a value, an error to the caller, or a log line",
  },
  {
    rule: "void promise",
    pattern: /(?:^|[;{}]|=>)[ \t]*void[ \t]+(?=[\w(])/gm,
    allowed: [],
    instead: "await it, or hand it to an owner that waits for it",
  },
];

const WHILE_NOT_STOPPED = /\b(?:while \(|for \([^;\n]*; )![\w.]*(?:aborted|isStopped)\b/;
/** A method that arms a timer, and calls itself from there on. */
const REARMING_METHOD =
  /^ {2}(?:private )?(?:async )?(\w+)(?=\(.*\{\n(?: {4}.*\n|\n)*?.*\.after\((?:.*\n {4})*?.*this\.\1\()/;

/** Each of these mechanisms exists once. */
const PRIVATE_MECHANISMS: readonly Ban[] = [
  {
    rule: "private loop",
    pattern: new RegExp(`${WHILE_NOT_STOPPED.source}|${REARMING_METHOD.source}`, "gm"),
    allowed: [
      "src/base/observe/loops.ts",
      // Deadlines and heartbeats of the data path, and work that ends with its drive or connection.
      "src/base/core/deadline-watch.ts",
      "src/store/storage/",
      "src/store/cluster/",
      "src/store/erasure/protocol/",
      "src/store/erasure/shards/",
      // They last as long as one client.
      "src/base/observe/live/feed.ts",
      "src/api/s3/call/early-response.ts",
      // Queues.
      "src/base/sys/targets/delivery.ts",
      "src/api/sftp/ssh/admission.ts",
      // They watch a child process.
      "src/app/node/processes/",
      "src/api/sftp/service.ts",
      // It measures its own timer.
      "src/base/observe/event-loop-lag.ts",
      // A browser has no Loops: its loops end with their component.
      WEB,
    ],
    instead: "add a loop to Loops (src/base/observe/loops.ts), which shows it in the metrics and the status",
  },
  {
    rule: "private backoff",
    pattern:
      /\b2 \*\* \(?[\w.]*(?:[aA]ttempt|[tT]ries|[fF]ail|[pP]asses|[rR]epeats)\w*|(?<![\w.])([\w.]+Ms) =[^;]*\b2 \* \1\b/g,
    allowed: [
      "src/base/core/backoff.ts",
      "src/store/erasure/protocol/contention.ts", // a random pause within a request
    ],
    instead: "count the failures, and ask delayAfter (src/base/core/backoff.ts)",
  },
  {
    rule: "private timeout",
    pattern: /\bPromise\.race\((?:(?<=\.after\((?:.*\n){1,4}.*)|(?=.*\.sleep\())/g,
    allowed: [
      "src/base/core/timeout.ts",
      "src/base/core/rpc-topic.ts", // one timer for the calls to all peers
    ],
    instead: "use withTimeout (src/base/core/timeout.ts)",
  },
  {
    rule: "private log limit",
    pattern: /\bnext\w*LogMs\b|\bprivate (?:isLogged|hasLogged|hasWarned|isDropping)\b/g,
    allowed: [
      "src/store/cluster/clock-difference.ts", // the state of a hysteresis, without a clock
    ],
    instead: "ask a LogLimiter (src/base/observe/log-limiter.ts)",
  },
];

interface ModuleBan {
  readonly pattern: RegExp;
  readonly allowed: readonly string[];
  readonly instead: string;
}

const BANNED_MODULES: readonly ModuleBan[] = [
  {
    pattern: /^bun:ffi$/,
    allowed: ["src/base/codec/native.ts"],
    instead: "src/base/codec/native.ts is the only door to native code",
  },
  {
    pattern: /^(?:node:)?(?:fs|fs\/promises)$/,
    // native.ts reads the library that is embedded in the executable, once, at start.
    allowed: ["src/base/sys/", "src/base/http/", "src/base/codec/native.ts"],
    instead: "take a Disk (src/base/sys/disk.ts) as an argument",
  },
  {
    pattern:
      /^(?:node:)?(?:net|http|https|http2|tls|dns|dgram|child_process|cluster|os|process|readline|worker_threads|timers)(?:\/.*)?$/,
    // Like the HTTP server, the SSH server owns its sockets.
    allowed: ["src/base/sys/", "src/base/http/", "src/api/sftp/ssh/"],
    instead: "take it as an argument from who builds the server (src/app/node/server.ts)",
  },
  {
    pattern: /^bun:sqlite$/,
    allowed: ["src/base/sys/", "src/base/http/"],
    instead: "take a Tables (src/base/sys/ordered-table.ts) as an argument",
  },
  {
    pattern: /^bun$/,
    allowed: ["src/base/sys/", "src/base/http/"],
    instead: "use the global Bun for what is pure; I/O belongs to src/base/sys",
  },
];

interface ImportSite {
  readonly specifier: string;
  readonly line: number;
}

/** Every module named by a file: static, type-only, side-effect, dynamic, `typeof import()`, re-export. */
export function importsOf(file: SourceFile, masked = codeOf(file)): ImportSite[] {
  const sites: ImportSite[] = [];
  const opening =
    /\b(?:import|export)\b[^;"'=]*?\bfrom\s*(?=["'])|\b(?:import|require)\s*\(\s*(?=["'])|\bimport\s+(?=["'])/g;
  for (const match of masked.matchAll(opening)) {
    const at = match.index + match[0].length;
    const end = masked.indexOf(masked[at] as string, at + 1);
    if (end > 0) sites.push({ specifier: file.text.slice(at + 1, end), line: lineAt(file.text, at) });
  }
  return sites;
}

/** "src/api/s3/xml/a.ts" → "s3"; "src/features/node.ts" → "features"; a file directly in src → "". */
export function folderOf(path: string): string {
  return posix.dirname(path).split("/").slice(1, 3).at(-1) ?? "";
}

/** The file that the one at `path` means by `specifier`, or null for a package. */
export function targetOf(path: string, specifier: string): string | null {
  if (specifier.startsWith("#")) return `src/${specifier.slice(1)}`;
  return specifier.startsWith(".") ? posix.join(posix.dirname(path), specifier) : null;
}

const listed = (prefixes: readonly string[], path: string): boolean =>
  prefixes.some((prefix) => path.startsWith(prefix));

function checkImport(file: SourceFile, site: ImportSite): Violation | null {
  const fail = (rule: string, message: string): Violation => ({ rule, path: file.path, line: site.line, message });
  const target = targetOf(file.path, site.specifier);
  if (target === null) {
    const ban = BANNED_MODULES.find((row) => row.pattern.test(site.specifier));
    if (ban === undefined || listed(ban.allowed, file.path)) return null;
    return fail("banned module", `${site.specifier} is not imported here: ${ban.instead}`);
  }

  if (!target.startsWith("src/")) {
    // The codec library and the console are build products; everything else outside src is not part of the program.
    if (file.path === "src/base/codec/native.ts" && target.startsWith("build/")) return null;
    if (file.path === "src/base/sys/console-archive.ts" && target === "build/console.zip") return null;

    return fail("import table", `${target} is outside src; a file of src imports src only`);
  }
  if (ROOTS.includes(file.path)) return null;
  if (ROOTS.includes(target))
    return fail("import table", `nothing imports ${target}; pass what is needed as an argument`);

  const needsVerdict = listed(ACTING_FOR_USERS, file.path) && !listed(WITH_VERDICT, file.path);
  if (needsVerdict && target.startsWith("src/domain/object/") && !NO_OPERATION.test(target))
    return fail("object without a verdict", ASK_FOR_VERDICT);

  const from = folderOf(file.path);
  const to = folderOf(target);
  if (from === to && from !== "") return checkLayer(target, file.path, fail);
  if (!site.specifier.startsWith("#")) return fail("import form", `write #${target.slice("src/".length)}`);

  const allowed = IMPORT_TABLE[from];
  if (allowed === undefined) return fail("import table", `${from} has no row in the import table`);
  if (allowed.includes(to) || allowed.includes("any")) return null;
  const may = allowed.length === 0 ? "nothing but itself" : allowed.join(", ");
  const hint = to === "config" ? "; declare the option that is needed, src/app/node passes it" : "";
  return fail("import table", `${from} must not import ${to} (${target}); ${from} may import ${may}${hint}`);
}

function checkLayer(
  target: string,
  path: string,
  fail: (rule: string, message: string) => Violation,
): Violation | null {
  const found = layersBelow(path, target);
  if (found === null) return null;
  return fail(
    "layer",
    `${target} is in ${found.layer}; here may be imported, besides the same sub-folder: ${found.below}`,
  );
}

function checkCalls(file: SourceFile, masked: string): Violation[] {
  const found: Violation[] = [];
  for (const ban of [...BANNED_CALLS, ...PRIVATE_MECHANISMS]) {
    if (listed(ban.allowed, file.path) || !listed(ban.within ?? [""], file.path)) continue;
    if (ban.ifFileHas?.test(masked) === false) continue;
    for (const match of masked.matchAll(ban.pattern)) {
      const skipped = match[0].length - match[0].trimStart().length;
      const line = lineAt(file.text, match.index + skipped);
      found.push({ rule: ban.rule, path: file.path, line, message: `"${match[0].trim()}": ${ban.instead}` });
    }
  }
  return found;
}

const CONTROL = /\b(?:if|for|while|switch|catch|with)\s*(?:await\s*)?$/;

/**
 * Says whether the block that opens at `open` is the body of a function: its head ends with `=>`, or with `)` and
 * perhaps a return type.
 */
function opensFunction(masked: string, open: number): boolean {
  const head = masked.slice(Math.max(0, open - 2000), open).trimEnd();
  if (head.endsWith("=>")) return true;
  const close = head.search(/\)\s*(?::[^;{}()=]*(?:\([^()]*\)[^;{}()=]*)?)?$/);
  if (close < 0) return false;
  let depth = 0;
  for (let i = close; i >= 0; i--) {
    if (head[i] === ")") depth++;
    if (head[i] === "(" && --depth === 0) return !CONTROL.test(head.slice(0, i));
  }
  return false;
}

function checkFunctions(file: SourceFile, masked: string): Violation[] {
  const found: Violation[] = [];
  const opens: number[] = [];
  for (let i = 0; i < masked.length; i++) {
    if (masked[i] === "{") opens.push(i);
    if (masked[i] !== "}") continue;
    const open = opens.pop();
    if (open === undefined) continue;
    const first = lineAt(masked, open);
    const lines = countCodeLines(masked.slice(open, i + 1));
    if (lines > FUNCTION_LINES_MAX && opensFunction(masked, open)) {
      const message = `a function of ${lines} lines; ${FUNCTION_LINES_MAX} at most: name its steps`;
      found.push({ rule: "function size", path: file.path, line: first, message });
    }
  }
  return found;
}

function checkShape(file: SourceFile, masked: string): Violation[] {
  const found: Violation[] = [];
  const fail = (rule: string, line: number, message: string): void => {
    found.push({ rule, path: file.path, line, message });
  };
  const lines = countCodeLines(masked);
  if (lines > FILE_LINES_MAX) {
    fail(
      "file size",
      FILE_LINES_MAX + 1,
      `${lines} lines of code; ${FILE_LINES_MAX} at most: give a part its own file`,
    );
  }
  const opening = /\.tsx?$/.test(file.path) ? "/**" : "/*";
  if (!file.text.startsWith(opening)) {
    fail("header", 1, `starts with a comment (${opening}) that says what the file owns`);
  }
  const name = posix.basename(file.path).replace(/(?:\.d)?\.[^.]*$/, "");
  if (!/^[a-z0-9]+(?:-[a-z0-9]+)*$/.test(name)) fail("file name", 1, "file names are kebab-case");
  if (/(?:^|-)(?:utils?|helpers?|common|manager|misc)$/.test(name)) {
    fail("file name", 1, `"${name}" says nothing: name the file after what it owns`);
  }
  return found;
}

/** `x+$` without a fixed beginning is tried at every x of a long run: a client's text costs its length squared. */
const RUN_BEFORE_END =
  /(?<!\\)[/|(](?:\[(?:[^\]\\\n]|\\.)+\]|\\.|[^\s\\()|[\]^$])[+*]\$(?:\)|\|[^/\n]*)*\/[a-z]*[.,;) ]/g;

function checkRegularExpressions(file: SourceFile): Violation[] {
  return [...file.text.matchAll(RUN_BEFORE_END)].map((match) => ({
    rule: "regular expression",
    path: file.path,
    line: lineAt(file.text, match.index),
    message: `"${match[0]}" takes quadratic time: trim ends with src/base/core/formats/trim.ts`,
  }));
}

/** All violations in one file of `src`: TypeScript by every rule, C by size, header and name. */
export function evaluate(file: SourceFile): Violation[] {
  const masked = codeOf(file);
  const found = checkShape(file, masked);
  if (!/\.tsx?$/.test(file.path)) return found;

  for (const site of importsOf(file, masked)) {
    const violation = checkImport(file, site);
    if (violation !== null) found.push(violation);
  }
  // A declaration file describes a module of somebody else's making.
  if (!file.path.endsWith(".d.ts")) found.push(...checkCalls(file, masked));
  found.push(...checkFunctions(file, masked), ...checkRegularExpressions(file));
  return found;
}

export function formatViolation(v: Violation): string {
  return `${v.path}:${v.line}: [${v.rule}] ${v.message}`;
}
