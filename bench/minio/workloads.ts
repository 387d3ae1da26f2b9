/** The rows of the comparison, in the order in which they run. */
import { existsSync, mkdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { Payload } from "../macro/load.ts";
import type { Deployment, Setup } from "./deployment.ts";

export const BUCKET = "/bench";
const [KIB, MIB] = [1024, 1024 * 1024];
const LARGE = Payload.random(64 * MIB);
/** The part size of the AWS SDKs. */
const PART_BYTES = 8 * MIB;
const PARTS = Array.from(
  { length: 8 },
  (_, n) => new Payload(LARGE.bytes.subarray(n * PART_BYTES, (n + 1) * PART_BYTES)),
);
/** The number of multipart objects that ranges are read from, and that are rebuilt. */
const SOURCES = 8;
const REBUILT_OBJECTS = 200;
const DELETED_OBJECTS = 320;
const REBUILD_MS_MAX = 120_000;

export interface Workload {
  readonly name: string;
  readonly clients: number;
  /** Default: all setups. */
  readonly appliesTo?: (setup: Setup) => boolean;
  /** Runs once, before the first round. */
  readonly prepare?: (on: Deployment) => Promise<void>;
  /** Runs before each round, and returns the number of operations that the round may have at most. */
  readonly beforeRound?: (on: Deployment) => Promise<number>;
  /** The workload is one long operation, which is measured once. */
  readonly isSingle?: boolean;
  /** The n-th operation of a round. */
  run(on: Deployment, n: number): Promise<unknown>;
}

/** Runs `work` for 0 to count - 1 with concurrent clients, while `goesOn`. Returns the number of operations. */
export async function inParallel(
  clients: number,
  count: number,
  work: (n: number) => Promise<unknown>,
  goesOn = (): boolean => true,
): Promise<number> {
  let next = 0;
  const client = async (): Promise<void> => {
    while (next < count && goesOn()) await work(next++);
  };
  const failed = (await Promise.allSettled(Array.from({ length: clients }, client))).find((one) => "reason" in one);
  if (failed !== undefined) throw failed.reason;
  return next;
}

const withoutTls = ({ hasTls }: Setup): boolean => !hasTls;

/** The PUT and the GET of `keys` objects of one size. */
function putAndGet(size: string, bytes: number, clients: number, keys: number): [put: Workload, get: Workload] {
  const body = new Payload(LARGE.bytes.subarray(0, bytes));
  const pathOf = (n: number): string => `${BUCKET}/${bytes}/${n % keys}`;
  const put = (on: Deployment, n: number): Promise<unknown> => on.send({ method: "PUT", path: pathOf(n), body });
  const prepare = once((on) => inParallel(clients, keys, (n) => put(on, n)));
  const get: Workload["run"] = (on, n) => on.send({ method: "GET", path: pathOf(n * 7), wantBytes: bytes });
  return [
    { name: `PUT ${size}`, clients, prepare, run: put },
    { name: `GET ${size}`, clients, prepare, run: get },
  ];
}

/** Makes `work` run only once for each deployment. */
function once(work: (on: Deployment) => Promise<unknown>): (on: Deployment) => Promise<void> {
  const done = new WeakSet<Deployment>();
  return async (on) => {
    if (!done.has(on)) await work(on);
    done.add(on);
  };
}

async function upload(on: Deployment, path: string): Promise<void> {
  const { text } = await on.send({ method: "POST", path, query: "uploads=" }, true);
  const id = `uploadId=${encodeURIComponent(/<UploadId>([^<]+)/.exec(text)?.[1] ?? "")}`;
  let list = "";
  for (const [i, body] of PARTS.entries()) {
    const { etag } = await on.send({ method: "PUT", path, query: `partNumber=${i + 1}&${id}`, body });
    list += `<Part><PartNumber>${i + 1}</PartNumber><ETag>${etag}</ETag></Part>`;
  }
  const body = new Payload(Buffer.from(`<CompleteMultipartUpload>${list}</CompleteMultipartUpload>`));
  await on.send({ method: "POST", path, query: id, body });
}

const storeSources = once((on) => inParallel(SOURCES, SOURCES, (n) => upload(on, `${BUCKET}/source/${n}`)));

function range(bytes: number): Workload["run"] {
  return (on, n) => {
    const anywhere = (n * 7919 * 4099) % (LARGE.bytes.length - bytes + 1);
    const from = bytes === PART_BYTES ? anywhere - (anywhere % bytes) : anywhere;
    const headers = { Range: `bytes=${from}-${from + bytes - 1}` };
    return on.send({ method: "GET", path: `${BUCKET}/source/${(n >> 2) % SOURCES}`, headers, wantBytes: bytes });
  };
}

async function until(what: string, isDone: () => boolean): Promise<void> {
  for (const end = performance.now() + REBUILD_MS_MAX; !isDone(); await Bun.sleep(100))
    if (performance.now() > end) throw new Error(`${what} took more than ${REBUILD_MS_MAX / 1000} s`);
}

/** An empty drive replaces a full one. It is timed from when the server has formatted it until all shards are back. */
const REBUILD: Workload = {
  name: "rebuild of a drive",
  clients: 1,
  appliesTo: withoutTls,
  isSingle: true,
  async prepare(on) {
    await storeSources(on);
    const body = new Payload(LARGE.bytes.subarray(0, 2 * MIB));
    await inParallel(8, REBUILT_OBJECTS, (n) => on.send({ method: "PUT", path: `${BUCKET}/rebuilt/${n}`, body }));
  },
  async beforeRound(on) {
    const drive = on.driveOf(0, 0);
    await on.untilIdle();
    renameSync(drive, `${drive}.old`);
    mkdirSync(drive);
    await until("formatting the drive", () => existsSync(join(drive, ".minio.sys/format.json")));
    return 1;
  },
  run(on) {
    const files = new Bun.Glob(`${BUCKET.slice(1)}/*/*/*/part.*`);
    const wanted = SOURCES * PARTS.length + REBUILT_OBJECTS;
    return until("the rebuild", () => [...files.scanSync(on.driveOf(0, 0))].length >= wanted);
  },
};

const [PUT_SMALL, GET_SMALL] = putAndGet("4 KiB", 4 * KIB, 16, DELETED_OBJECTS);

export const WORKLOADS: readonly Workload[] = [
  ...[PUT_SMALL, GET_SMALL].map((workload) => ({ ...workload, appliesTo: withoutTls })),
  {
    ...GET_SMALL,
    name: "HEAD 4 KiB",
    appliesTo: withoutTls,
    run: (on, n) => on.send({ method: "HEAD", path: `${BUCKET}/${4 * KIB}/${n % DELETED_OBJECTS}` }),
  },
  {
    name: "DELETE 4 KiB",
    clients: 16,
    appliesTo: withoutTls,
    async beforeRound(on) {
      await inParallel(16, DELETED_OBJECTS, (n) => PUT_SMALL.run(on, n));
      await on.untilIdle();
      return DELETED_OBJECTS;
    },
    run: (on, n) => on.send({ method: "DELETE", path: `${BUCKET}/${4 * KIB}/${n}` }),
  },
  ...putAndGet("1 MiB", MIB, 16, 64).map((workload) => ({ ...workload, appliesTo: withoutTls })),
  ...putAndGet("10 MiB", 10 * MIB, 16, 16),
  ...putAndGet("64 MiB", 64 * MIB, 8, 8),
  { name: "multipart upload, 8 × 8 MiB", clients: 8, run: (on, n) => upload(on, `${BUCKET}/multipart/${n % 8}`) },
  { name: "range of 64 KiB", clients: 16, appliesTo: withoutTls, prepare: storeSources, run: range(64 * KIB) },
  { name: "range of 8 MiB", clients: 8, prepare: storeSources, run: range(PART_BYTES) },
  REBUILD,
  {
    name: "range of 8 MiB, one node dead",
    clients: 8,
    appliesTo: ({ nodes, hasTls }) => nodes > 1 && !hasTls,
    async prepare(on) {
      await storeSources(on);
      await on.killLastNode(); // so this row comes last
      await Bun.sleep(3_000); // until the others have noticed
    },
    run: range(PART_BYTES),
  },
];
