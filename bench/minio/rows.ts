/** The setups and rows of the headline comparison, and how each row runs warp or another ready-made client. */
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { Payload } from "../macro/load.ts";
import type { Deployment, Setup } from "./deployment.ts";
import { run } from "./programs.ts";

const FILE_BYTES = 128 * 1024 * 1024;
const COMMAND_RUNS_MIN = 2;
/** How long warp may take beyond its duration, to prepare objects and to analyze the run. */
const WARP_EXTRA_MS = 120_000;
/** Sixteen drives on one disk would take minutes to prepare more objects. */
const CLUSTER_OBJECTS_MAX = 400;

export const SETUPS: readonly Setup[] = [
  { name: "one drive", nodes: 1, drives: 1, hasTls: false },
  { name: "four drives", nodes: 1, drives: 4, hasTls: false },
  { name: "four nodes", nodes: 4, drives: 4, hasTls: false },
];

/** A measured request or command. Times are milliseconds since 1970. */
export interface Operation {
  readonly startMs: number;
  readonly durationMs: number;
  readonly bytes: number;
}

export interface Trial {
  readonly on: Deployment;
  /** An empty bucket. */
  readonly bucket: string;
  readonly seconds: number;
}

export interface Row {
  readonly name: string;
  readonly client: "warp" | "aws" | "rclone" | "s5cmd";
  /** Any deferred work stems from the preparation, and does not count. */
  readonly isReadOnly?: boolean;
  /** The bucket is removed after the row, to spare the disk. */
  readonly isLarge?: boolean;
  prepare?(trial: Trial): Promise<unknown>;
  /** Throws if any operation fails. */
  run(trial: Trial): Promise<Operation[]>;
}

// ---- warp

interface WarpPlan {
  readonly command: "put" | "get" | "list" | "mixed";
  /** Default: warp's, which is 1 kB for "list" and 10 MiB otherwise. */
  readonly size?: string;
  readonly objects?: number;
  readonly flags?: readonly string[];
}

async function runWarp({ on, bucket, seconds }: Trial, plan: WarpPlan): Promise<Operation[]> {
  const { command, size, objects, flags = [] } = plan;
  const { accessKey, secretKey } = on.nextSite();
  const server = [`--host=${on.hosts.join(",")}`, `--access-key=${accessKey}`, `--secret-key=${secretKey}`];

  const load = [`--bucket=${bucket}`, `--duration=${seconds}s`, ...flags];
  if (size !== undefined) load.push(`--obj.size=${size}`);
  if (objects !== undefined) {
    load.push(`--objects=${on.setup.nodes === 1 ? objects : Math.min(objects, CLUSTER_OBJECTS_MAX)}`);
  }

  // --full logs every request. --noclear keeps warp's cleanup out of the server's CPU time.
  const log = join(on.folder, bucket);
  const output = ["--quiet", "--noclear", "--full", `--benchdata=${log}`];
  await run(["warp", command, ...server, ...load, ...output], { timeoutMs: seconds * 1000 + WARP_EXTRA_MS });

  const text = Bun.zstdDecompressSync(readFileSync(`${log}.csv.zst`)).toString();
  rmSync(`${log}.csv.zst`);
  return parseWarpLog(text, command);
}

/** The measured requests in warp's log, which has tab-separated columns. Throws if a request has failed. */
function parseWarpLog(text: string, command: WarpPlan["command"]): Operation[] {
  const lines = text.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
  const columns = lines[0]?.split("\t") ?? [];

  return lines.slice(1).flatMap((line) => {
    const cells = line.split("\t");
    const cell = (name: string): string => {
      const value = cells[columns.indexOf(name)];
      if (value === undefined) throw new Error(`warp's log lacks the column "${name}": ${line}`);
      return value;
    };
    if (cell("error") !== "") throw new Error(`warp: ${cell("op")} failed: ${cell("error")}`);

    // "get" and "list" also log the PUTs of their preparation. "mixed" does not.
    if (command !== "mixed" && cell("op") !== command.toUpperCase()) return [];
    const durationMs = Number(cell("duration_ns")) / 1e6;
    return [{ startMs: Date.parse(cell("start")), durationMs, bytes: Number(cell("bytes")) }];
  });
}

/** `factor` multiplies the duration. */
function warpRow(name: string, plan: WarpPlan, factor = 1): Row {
  return {
    name,
    client: "warp",
    isReadOnly: plan.command === "get" || plan.command === "list",
    isLarge: plan.size?.endsWith("MiB") === true,
    run: (trial) => runWarp({ ...trial, seconds: factor * trial.seconds }, plan),
  };
}

/** Requests of all kinds and of many sizes, so that the first rows do not mainly measure sherd's JIT compiler. */
export const WARM_UP = warpRow("warm-up", { command: "mixed", size: "1MiB", objects: 60, flags: ["--obj.randsize"] });

// ---- other clients

type Command = (place: { readonly url: string; readonly file: string; readonly object: string }) => string[];

/** Runs a command on the n-th object of the bucket. */
async function runCommand({ on, bucket }: Trial, command: Command, n: number): Promise<void> {
  const { url, accessKey, secretKey } = on.nextSite();
  const environment = {
    AWS_ACCESS_KEY_ID: accessKey,
    AWS_SECRET_ACCESS_KEY: secretKey,
    AWS_REGION: "us-east-1",
    AWS_DEFAULT_REGION: "us-east-1",
    AWS_CONFIG_FILE: "/dev/null",
    RCLONE_CONFIG: "/dev/null",
    RCLONE_S3_PROVIDER: "Minio",
    RCLONE_S3_ENDPOINT: url,
    RCLONE_S3_ENV_AUTH: "true",
  };
  await run(command({ url, file: join(on.folder, "upload"), object: `${bucket}/${n}` }), { environment });
}

async function writeUploadFile({ on }: Trial): Promise<void> {
  const file = Bun.file(join(on.folder, "upload"));
  if (!(await file.exists())) await Bun.write(file, Payload.random(FILE_BYTES).bytes);
}

/** Runs `work` one at a time for half of the trial's duration, because a lone command varies less than warp does. */
async function repeat({ seconds }: Trial, bytes: number, work: (n: number) => Promise<void>): Promise<Operation[]> {
  const operations: Operation[] = [];
  const endMs = Date.now() + (seconds * 1000) / 2;
  while (operations.length < COMMAND_RUNS_MIN || Date.now() < endMs) {
    const startMs = Date.now();
    await work(operations.length);
    operations.push({ startMs, durationMs: Date.now() - startMs, bytes });
  }
  return operations;
}

function uploadRow(name: string, client: Row["client"], command: Command): Row {
  return {
    name,
    client,
    isLarge: true,
    prepare: writeUploadFile,
    run: (trial) => repeat(trial, FILE_BYTES, (n) => runCommand(trial, command, n)),
  };
}

const awsCopy: Command = ({ url, file, object }) => [
  "aws",
  `--endpoint-url=${url}`,
  "s3",
  "cp",
  file,
  `s3://${object}`,
];
const s5cmdCopy: Command = ({ url, file, object }) => ["s5cmd", `--endpoint-url=${url}`, "cp", file, `s3://${object}`];
const rcloneCopy: Command = ({ file, object }) => ["rclone", "copyto", file, `:s3:${object}`];
const rcloneTouch: Command = ({ object }) => ["rclone", "touch", `:s3:${object}`];

const TOUCH: Row = {
  name: "rclone touch, 128 MiB",
  client: "rclone",
  isLarge: true,
  async prepare(trial) {
    await writeUploadFile(trial);
    await runCommand(trial, rcloneCopy, 0);
  },
  run: (trial) => repeat(trial, 0, () => runCommand(trial, rcloneTouch, 0)),
};

/** The name of the row that is measured while a setup starts. */
export const START = "start to first PUT";

/**
 * In the order in which they run. Small objects are not deleted, because ext4 can be slow to create files after many
 * deletions. So their rows come last, and the servers' scanners have little to do before.
 */
export const ROWS: readonly Row[] = [
  warpRow("PUT 2 MiB", { command: "put", size: "2MiB" }),
  warpRow("PUT 10 MiB", { command: "put", size: "10MiB" }),
  warpRow("GET 10 MiB", { command: "get", size: "10MiB", objects: 20 }),
  warpRow("mixed", { command: "mixed", size: "10MiB", objects: 50 }, 2), // in a short run, the share of PUTs varies
  uploadRow("aws s3 cp, 128 MiB", "aws", awsCopy),
  uploadRow("s5cmd cp, 128 MiB", "s5cmd", s5cmdCopy),
  uploadRow("rclone copyto, 128 MiB", "rclone", rcloneCopy),
  TOUCH,
  warpRow("GET 256 KiB", { command: "get", size: "256KiB", objects: 100 }),
  warpRow("PUT 256 KiB", { command: "put", size: "256KiB" }),
  warpRow("PUT 256 KiB, one client", { command: "put", size: "256KiB", flags: ["--concurrent=1"] }),
  warpRow("GET 4 KiB", { command: "get", size: "4KiB", objects: 200 }),
  warpRow("LIST", { command: "list", objects: 2000 }),
  warpRow("PUT 4 KiB", { command: "put", size: "4KiB" }),
];
