/** The steps of size.ts that handle every object of the bucket: filling, listing and emptying. */
import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "#base/core/message-of.ts";
import { indexRow } from "#store/storage/index/index-row.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import { readMeta, stampOf } from "#store/storage/xl-meta/xl-meta.ts";
import type { Deployment } from "../minio/deployment.ts";
import { progress } from "../minio/programs.ts";
import { inParallel } from "../minio/workloads.ts";
import { addIndexRows } from "./indexed-drives.ts";
import { type Call, Payload } from "./load.ts";

export const BUCKET = "/size";
/** The first object that is written. Its key sorts after all other keys, so the object is also deleted last. */
export const LAST_PATH = `${BUCKET}/z`;
const BODY = Payload.random(100);
const CLIENTS = 64;
const PUT_ATTEMPTS = 5;
const RETRY_MS = 1_000;
/** Leaves room for the objects in sherd's commit log, for the index of a takeover, and for other programs. */
const RESERVE = { bytes: 6e9, inodes: 1_000_000 };
const SPACE_CHECK_OBJECTS = 1_000;
const PROGRESS_COPIES = 250_000;

/** What the bucket holds. */
export interface Contents {
  /** The number of prefixes that the objects are spread over. */
  readonly folders: number;
  /** The number of names that have been used. */
  named: number;
  /** The number of objects in the bucket. */
  stored: number;
}

/** The state of a step in progress. */
export interface Step {
  readonly on: Deployment;
  /** When the step must end, on the clock of `performance.now`. */
  readonly deadlineMs: number;
  readonly latenciesMs: number[];
  objects: number;
  retries: number;
  /** Why the step has ended early; "" = it has not. */
  stoppedBy: string;
}

/** Whether the step may send more requests. */
export function goesOn(step: Step): boolean {
  if (performance.now() > step.deadlineMs) step.stoppedBy ||= "time limit";
  return step.stoppedBy === "";
}

/** Returns the path for a new object. Names are hashed, so that consecutive objects are far apart in any index. */
function nextPath(contents: Contents): string {
  const n = contents.named++;
  const hash = Bun.hash.xxHash32(String(n));
  return `${BUCKET}/${(hash % contents.folders).toString(16)}/${hash.toString(16)}-${n}`;
}

function hasRoom(folder: string): boolean {
  const { bavail, bsize, files, ffree } = statfsSync(folder);
  // File systems without a fixed number of inodes report 0 of 0.
  return bavail * bsize > RESERVE.bytes && (files === 0 || ffree > RESERVE.inodes);
}

/** Starts the server, and creates the bucket with the object LAST_PATH. */
export async function createBucket(on: Deployment, folders: number): Promise<Contents> {
  await on.start();
  await on.send({ method: "PUT", path: BUCKET });
  await on.send({ method: "PUT", path: LAST_PATH, body: BODY });
  return { folders, named: 0, stored: 1 };
}

/**
 * Adds `count` objects to the drive of a stopped server, unless space runs out. Each object is a copy of the xl.meta
 * file of LAST_PATH. That works because the file contains the data of a small object, but not the key.
 * Returns the paths of the new objects, in sorted order.
 */
export async function addCopies(drive: string, contents: Contents, count: number): Promise<string[]> {
  const file = readFileSync(join(drive, LAST_PATH, "xl.meta"));
  // Filling one folder after the other needs far less of the page cache.
  const paths = Array.from({ length: count }, () => nextPath(contents)).sort();

  let copied = 0;
  for (const path of paths) {
    if (copied % SPACE_CHECK_OBJECTS === 0 && !hasRoom(drive)) break;
    if (copied % PROGRESS_COPIES === 0) progress(`  copying: ${copied} objects so far`);

    mkdirSync(join(drive, path), { recursive: true });
    writeFileSync(join(drive, path, "xl.meta"), file);
    copied++;
  }
  contents.stored += copied;

  // Otherwise the first server would wait for these writes.
  await Bun.$`sync -f ${drive}`;
  return paths.slice(0, copied);
}

/** Adds copies to the key index of a stopped sherd. A takeover writes the same rows, but must read every file. */
export async function indexCopies(drive: string, paths: readonly string[]): Promise<void> {
  const file = readFileSync(join(drive, LAST_PATH, "xl.meta"));
  const meta = readMeta(file);
  const stamp = stampOf(file);
  const rowCache = new RowCache();

  await addIndexRows([drive], paths.length, (number) => {
    if (number % PROGRESS_COPIES === 0) progress(`  indexing: ${number} objects so far`);

    const path = (paths[number] as string).slice(BUCKET.length + 1);
    return indexRow({ bucket: BUCKET.slice(1), path }, meta, stamp, rowCache);
  });
}

/** Writes `count` objects, unless time or space runs out. */
export async function fill(step: Step, contents: Contents, count: number): Promise<void> {
  const put = async (n: number): Promise<void> => {
    if (n % SPACE_CHECK_OBJECTS === 0 && !hasRoom(step.on.folder)) step.stoppedBy = "disk nearly full";

    const startMs = performance.now();
    await sendWithRetries(step, { method: "PUT", path: nextPath(contents), body: BODY });
    step.latenciesMs.push(performance.now() - startMs);
    step.objects++;
    contents.stored++;
  };
  await inParallel(CLIENTS, count, put, () => goesOn(step));
}

/** A single 503 should be reported, but should not end a run of hours. */
async function sendWithRetries(step: Step, call: Call): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      await step.on.send(call);
      return;
    } catch (error) {
      if (attempt === PUT_ATTEMPTS) throw error;
      if (step.retries === 0) progress(`retrying: ${messageOf(error)}`);
      step.retries++;
      await Bun.sleep(RETRY_MS);
    }
  }
}

async function timed(step: Step, call: Call): Promise<string> {
  const startMs = performance.now();
  const { text } = await step.on.send(call, true);
  step.latenciesMs.push(performance.now() - startMs);
  return text;
}

/** Yields the `<Key>` elements of each page of a recursive listing, until the time runs out. */
async function* pagesOf(step: Step): AsyncGenerator<string[]> {
  let query = "list-type=2";
  while (goesOn(step)) {
    const page = await timed(step, { method: "GET", path: BUCKET, query });
    yield page.match(/<Key>[^<]*<\/Key>/g) ?? [];

    const token = /<NextContinuationToken>([^<]+)/.exec(page)?.[1];
    if (token === undefined) return;
    query = `continuation-token=${encodeURIComponent(token)}&list-type=2`;
  }
}

export async function listFirstPage(step: Step): Promise<void> {
  const first = await pagesOf(step).next();
  step.objects = first.done === true ? 0 : first.value.length;
}

/** Lists the bucket. Throws if a complete listing does not have all objects. */
export async function listAll(step: Step, contents: Contents): Promise<void> {
  for await (const keys of pagesOf(step)) step.objects += keys.length;
  requireCount(step, contents.stored);
}

/**
 * Deletes each page of a listing with one DeleteObjects request, and stops early after about `countMax` objects.
 * Throws if any object is refused or missed.
 */
export async function empty(step: Step, contents: Contents, countMax = Number.POSITIVE_INFINITY): Promise<void> {
  const expected = contents.stored;

  for await (const keys of pagesOf(step)) {
    if (keys.length === 0) continue;

    const objects = keys.map((key) => `<Object>${key}</Object>`).join("");
    const body = new Payload(Buffer.from(`<Delete><Quiet>true</Quiet>${objects}</Delete>`));
    const signedHeaders = { "content-md5": createHash("md5").update(body.bytes).digest("base64") };
    const response = await timed(step, { method: "POST", path: BUCKET, query: "delete=", body, signedHeaders });
    if (response.includes("<Error>")) throw new Error(`DeleteObjects: ${response.slice(0, 400)}`);

    step.objects += keys.length;
    contents.stored -= keys.length;
    if (step.objects >= countMax) step.stoppedBy ||= "in part";
  }
  requireCount(step, expected);
}

function requireCount({ objects, stoppedBy }: Step, expected: number): void {
  if (stoppedBy === "" && objects !== expected) throw new Error(`${objects} objects were listed, not ${expected}`);
}
