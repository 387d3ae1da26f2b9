/** What the trials of a resize share: objects to check, orders to a server, and views of the drives. */
import { expect } from "bun:test";
import { mkdirSync, readdirSync, readFileSync } from "node:fs";
import { PROGRAM } from "../../support/program.ts";
import type { Answer, S3Client } from "../../support/s3-client.ts";
import { SECRET, ServerProcess, USER } from "../../support/server-process.ts";
import { bytesOf } from "../../support/traffic.ts";
import { waitFor } from "../../support/wait-for.ts";

/** The admin API requires the hash of the body, here an empty one. */
const SIGNED = { "x-amz-content-sha256": new Bun.CryptoHasher("sha256").digest("hex") };
const SIZES = [0, 700, 40_000, 300_000, 1_200_000];
const CONTENTS = Array.from({ length: 15 }, (_, i) => `${SIZES[i % SIZES.length]} object ${i}`);

export function makeDrives(cwd: string, ...names: readonly string[]): void {
  for (const name of names) mkdirSync(`${cwd}/${name}`, { recursive: true, mode: 0o700 });
}

export async function fill(client: S3Client): Promise<void> {
  for (const bucket of ["/kept", "/empty", "/traffic"]) expect((await client.put(bucket, "")).status).toBe(200);
  for (const [i, content] of CONTENTS.entries()) {
    expect((await client.put(`/kept/folder/${i}`, bytesOf(content))).status).toBe(200);
  }
}

/** All that `fill` has written is there, once. */
export async function expectFilled(client: S3Client): Promise<void> {
  for (const [i, content] of CONTENTS.entries()) {
    const { status, bytes } = await served(() => client.get(`/kept/folder/${i}`));
    expect([i, status, bytes.equals(bytesOf(content))]).toEqual([i, 200, true]);
  }

  const versions = await served(() => client.get("/kept", "versions"));
  expect(versions.text.match(/<Version>/g)?.length).toBe(CONTENTS.length);
  const buckets = await served(() => client.get("/"));
  expect(buckets.text.match(/(?<=<Name>)[^<]*/g)).toEqual(["empty", "kept", "traffic"]);
}

function served(request: () => Promise<Answer>): Promise<Answer> {
  return waitFor("a response other than 503", async () => {
    const answer = await request();
    return answer.status !== 503 && answer;
  });
}

export function admin(client: S3Client, method: string, path: string, query = ""): Promise<Answer> {
  return client.call(method, `/minio/admin/v3/${path}`, { query, headers: SIGNED });
}

/** At one byte per second a drain stays where it is. */
export const HELD = { SHERD_MOVE_BANDWIDTH: "1" };

export async function release(client: S3Client): Promise<void> {
  expect((await served(() => admin(client, "POST", "pools/bandwidth", "bytes=0"))).status).toBe(200);
}

export async function abortUploads(client: S3Client, begunBeforeMs = Number.POSITIVE_INFINITY): Promise<void> {
  const { text } = await served(() => client.get("/traffic", "uploads"));
  const uploads = text.matchAll(/<Upload>.*?<Key>([^<]*).*?<UploadId>([^<]*).*?<Initiated>([^<]*)/gs);
  for (const [, key, id = "", begun = ""] of uploads) {
    if (Date.parse(begun) > begunBeforeMs) continue;
    await served(() => client.delete(`/traffic/${key}`, `uploadId=${encodeURIComponent(id)}`));
  }
}

/** Resolves when one of the servers has logged the event. */
export async function logged(event: string, ...servers: readonly ServerProcess[]): Promise<void> {
  await waitFor(`the line "${event}"`, () => {
    const ended = servers.find(({ exitCode }) => exitCode !== null);
    if (ended !== undefined) throw new Error(`a server has ended: ${ended.lines.join("\n")}${ended.errorText.value}`);
    return servers.some((server) => server.log().some((line) => line.event === event));
  });
}

/** Resolves when a slot has the note that its resize has ended. */
export async function noted(slot: string): Promise<void> {
  const note = `${slot}/.minio.sys/sherd/resize`;
  const hasEnded = async (): Promise<boolean> =>
    (await Bun.file(note).exists()) && (await Bun.file(note).json()).hasEnded;
  await waitFor(`the end of the resize on ${slot}`, hasEnded);
}

/** The drives are an ordinary pool of this size. */
export function expectPlain(size: number, ...drives: readonly string[]): void {
  for (const drive of drives) {
    expect([drive, readdirSync(drive).sort()]).toEqual([drive, [".minio.sys", "empty", "kept", "traffic"]]);
    expect(JSON.parse(readFileSync(`${drive}/.minio.sys/format.json`, "utf8")).xl.sets.flat().length).toBe(size);
  }
}

/** Starts a server that must refuse its arguments, and returns its exit code and error output. */
export async function refusedStart(cwd: string, ...words: readonly string[]): Promise<{ code: number; text: string }> {
  await using server = ServerProcess.spawn({ cwd, flags: ["--allow-root-drive"], endpoints: words });
  expect(await server.until(({ event }) => event === "listening")).toBeNull();

  return { code: await server.exited(), text: server.errorText.value };
}

/** Runs a command of sherd to its end. */
export async function run(cwd: string, ...words: readonly string[]): Promise<{ code: number; text: string }> {
  const env = { ...process.env, SHERD_ROOT_USER: USER, SHERD_ROOT_PASSWORD: SECRET, SHERD_ALLOW_ROOT_DRIVE: "on" };
  const child = Bun.spawn([...PROGRAM, ...words], { cwd, env, stdout: "pipe", stderr: "pipe" });
  const texts = await Promise.all([child.stdout.text(), child.stderr.text()]);
  return { code: await child.exited, text: texts.join("") };
}
