/** The rows of features.ts, in the order in which they run. */
import { existsSync, mkdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { makeVersionedBucket, replicateBucket } from "../../scripts/replicate-bucket.ts";
import { Payload } from "../macro/load.ts";
import type { Deployment, Setup } from "./deployment.ts";
import { evictFolder } from "./page-cache.ts";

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
/** The number of objects of 64 MiB in one part. All rows share their keys, to spare the disk. */
const LARGE_OBJECTS = 8;
const REBUILT_OBJECTS = 200;
const DELETED_OBJECTS = 320;
/** In each round. They stay on the disk, at the source and at the target. */
const REPLICATED_OBJECTS = 4;
const DRAINED_OBJECTS = 16;
const WAIT_MS_MAX = 120_000;

export interface Workload {
  readonly name: string;
  readonly clients: number;
  /** Default: all setups. */
  readonly appliesTo?: (setup: Setup) => boolean;
  /** A program that has to be on the PATH. Without it the row is skipped. */
  readonly needs?: string;
  /** Runs once, before the first round. */
  readonly prepare?: (on: Deployment) => Promise<void>;
  /** Runs before each round, and returns the number of operations that the round may have at most. */
  readonly beforeRound?: (on: Deployment) => Promise<number>;
  /** The workload is one long operation, which is measured once. */
  readonly isSingle?: boolean;
  /** The row gets fresh deployments, which are removed after it: it changes them, or needs the disk for itself. */
  readonly isIsolated?: boolean;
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

const withTls = ({ hasTls }: Setup): boolean => hasTls;
const withoutTls = ({ hasTls }: Setup): boolean => !hasTls;
const oneNodeWithoutTls = ({ nodes, hasTls }: Setup): boolean => nodes === 1 && !hasTls;

/** The PUT and the GET of `keys` objects of one size. `signedHeaders` are those of the PUT. */
function putAndGet(
  size: string,
  bytes: number,
  clients: number,
  keys: number,
  signedHeaders: Record<string, string> = {},
): [put: Workload, get: Workload] {
  const body = new Payload(LARGE.bytes.subarray(0, bytes));
  const pathOf = (n: number): string => `${BUCKET}/${bytes}/${n % keys}`;
  const put = (on: Deployment, n: number): Promise<unknown> =>
    on.send({ method: "PUT", path: pathOf(n), body, signedHeaders });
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

async function until(what: string, isDone: () => boolean | Promise<boolean>, pollMs = 100): Promise<void> {
  for (const end = performance.now() + WAIT_MS_MAX; !(await isDone()); await Bun.sleep(pollMs))
    if (performance.now() > end) throw new Error(`${what} took more than ${WAIT_MS_MAX / 1000} s`);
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

/**
 * A PUT, until the target has the object. Only the source's CPU time counts: the target's work is a PUT, which has its
 * own row, and it answers the polls.
 */
const REPLICATION: Workload = {
  name: "replication of 64 MiB",
  clients: REPLICATED_OBJECTS,
  appliesTo: oneNodeWithoutTls,
  isIsolated: true,
  async prepare(on) {
    await on.startTarget();
    const [from, to] = [on.nextSite(), on.replicationTarget.nextSite()];
    for (const site of [from, to]) await makeVersionedBucket(site, BUCKET.slice(1));
    await replicateBucket(from, to, BUCKET.slice(1));
  },
  beforeRound: async () => REPLICATED_OBJECTS,
  async run(on) {
    const path = `${BUCKET}/replicated/${crypto.randomUUID()}`;
    await on.send({ method: "PUT", path, body: LARGE });
    await until("the replication", () => on.replicationTarget.has(path), 20);
  },
};

/** `mc admin decommission`. The objects are written before there is a second pool, so all of them have to move. */
const DRAIN: Workload = {
  name: "drain of a pool",
  clients: 1,
  appliesTo: oneNodeWithoutTls,
  isSingle: true,
  isIsolated: true,
  async prepare(on) {
    await inParallel(8, DRAINED_OBJECTS, (n) =>
      on.send({ method: "PUT", path: `${BUCKET}/drained/${n}`, body: LARGE }),
    );
    await on.addPool();
  },
  async beforeRound(on) {
    await on.untilIdle();
    return 1;
  },
  async run(on) {
    const query = `pool=${encodeURIComponent(on.poolOf(0))}`;
    await on.send({ method: "POST", path: "/minio/admin/v3/pools/decommission", query });

    await until("the drain", async () => {
      const { text } = await on.send({ method: "GET", path: "/minio/admin/v3/pools/status", query }, true);
      const { complete, failed } = JSON.parse(text).decommissionInfo;
      if (failed) throw new Error("the drain has failed");
      return complete;
    });
  },
};

const [PUT_SMALL, GET_SMALL] = putAndGet("4 KiB", 4 * KIB, 16, DELETED_OBJECTS);
const [PUT_LARGE, GET_LARGE] = putAndGet("64 MiB", 64 * MIB, 8, LARGE_OBJECTS);
const LARGE_PREFIX = `${BUCKET}/${64 * MIB}`;

/** A round reads each object at most once. It alternates between the objects of one part and those of eight. */
const GET_COLD: Workload = {
  name: "GET 64 MiB, cold cache",
  clients: 8,
  appliesTo: withoutTls,
  async prepare(on) {
    await GET_LARGE.prepare?.(on);
    await storeSources(on);
  },
  async beforeRound(on) {
    await on.untilIdle();
    for (const drive of on.drives) {
      evictFolder(join(drive, LARGE_PREFIX));
      evictFolder(join(drive, BUCKET, "source"));
    }
    return 2 * Math.min(LARGE_OBJECTS, SOURCES);
  },
  run(on, n) {
    const prefix = n % 2 === 0 ? LARGE_PREFIX : `${BUCKET}/source`;
    return on.send({ method: "GET", path: `${prefix}/${n >> 1}`, wantBytes: 64 * MIB });
  },
};

/** Without TLS, mc sends aws-chunked with a signature for every 64 KiB. Its own CPU time lowers both rates. */
const MC_COPY: Workload = {
  name: "mc cp 64 MiB",
  clients: 4,
  appliesTo: withoutTls,
  needs: "mc",
  async prepare(on) {
    await Bun.write(join(on.folder, "upload"), LARGE.bytes);
    await Bun.$`mc --config-dir mc alias list`.cwd(on.folder).quiet(); // or the clients race to create the folder
  },
  async run(on, n) {
    const { url, accessKey, secretKey } = on.nextSite();
    const env = { ...Bun.env, MC_HOST_server: url.replace("//", `//${accessKey}:${secretKey}@`) };
    const target = `server${LARGE_PREFIX}/${n % LARGE_OBJECTS}`;
    await Bun.$`mc --config-dir mc cp --quiet --disable-multipart upload ${target}`.cwd(on.folder).env(env).quiet();
  },
};

/** These rows leave encrypted objects under the shared keys, so they follow all rows that read plain ones. */
const ENCRYPTED = putAndGet("64 MiB, SSE-S3", 64 * MIB, 8, LARGE_OBJECTS, { "x-amz-server-side-encryption": "AES256" });

function withOneClient(workload: Workload): Workload {
  return { ...workload, name: `${workload.name}, one client`, clients: 1, appliesTo: withoutTls };
}

export const WORKLOADS: readonly Workload[] = [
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
  ...putAndGet("10 MiB", 10 * MIB, 16, 16).map((workload) => ({ ...workload, appliesTo: withTls })),
  PUT_LARGE,
  GET_LARGE,
  withOneClient(PUT_LARGE),
  withOneClient(GET_LARGE),
  GET_COLD,
  MC_COPY,
  ...ENCRYPTED.map((workload) => ({ ...workload, appliesTo: withoutTls })),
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
      await on.killLastNode(); // so this is the last row on the shared deployments
      await Bun.sleep(3_000); // until the others have noticed
    },
    run: range(PART_BYTES),
  },
  REPLICATION,
  DRAIN,
];
