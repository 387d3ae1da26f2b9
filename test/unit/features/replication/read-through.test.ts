/** One client of read-through leaves room for others. */
import { expect, test } from "bun:test";
import { sourceOf } from "#base/core/streams/byte-stream.ts";
import { realClock } from "#base/sys/clock.ts";
import { newBucketMetadata } from "#domain/bucket/metadata-format.ts";
import { ReadThrough } from "#features/replication/read-through.ts";

const WANTED = {
  bucket: "bucket",
  key: "k",
  kind: "GET",
  versionId: undefined,
  partNumber: undefined,
  headers: {},
} as const;

test("whoever has the most lookups loses one to a newcomer, and an unread response holds only memory", async () => {
  const credentials = { accessKey: "a", secretKey: "s", sessionToken: "" };
  const endpoint = { origin: "http://target", region: "", credentials };
  const rules = {
    targets: () => Promise.resolve([{ arn: "arn", bucket: "bucket", allowsReadThrough: true, endpoint }]),
    match: () => [{ arn: "arn", tags: [] }],
  };
  const bucket = { name: "bucket", lifecycle: [], metadata: newBucketMetadata("bucket", 1n) };
  const objects = {
    clock: realClock(),
    time: realClock(),
    buckets: { get: () => Promise.resolve(bucket) },
    store: { readAllVersions: () => Promise.resolve([]) },
  };
  const transport = () =>
    Promise.resolve({ status: 200, headers: new Map([["content-length", "9"]]), body: sourceOf(new Uint8Array(9)) });
  const readThrough = new ReadThrough(objects as never, rules as never, transport, new Map());

  let heldBytes = 0;
  const read = (user: string) =>
    readThrough.read(WANTED, {
      client: { user, address: "" },
      throwIfAborted: () => undefined,
      holds: (bytes) => (heldBytes += bytes),
    });

  const greedy = ["a", "b", "c"].flatMap((user) => Array.from({ length: 100 }, () => read(user)));
  const found = await Promise.all([...greedy, read("honest")]);
  expect([found.filter((one) => one !== null).length, found.at(-1)?.status, heldBytes]).toEqual([64, 200, 64 * 9]);
  expect((await read("a"))?.status).toBe(200);
});
