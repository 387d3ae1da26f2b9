import { expect, test } from "bun:test";
import { definitionOf } from "#features/batch/definition.ts";
import { expireTask } from "#features/batch/expire.ts";
import { keyrotateTask } from "#features/batch/keyrotate.ts";
import type { TaskContext } from "#features/batch/task.ts";

const STARTED_MS = Date.UTC(2026, 0);
const DATES = { before: STARTED_MS - 1, ahead: Date.UTC(2099, 0) };

async function* keys() {
  for (const [key, modTimeMs] of Object.entries(DATES)) {
    yield { key, versions: [{ modTimeMs, isDeleteMarker: false, sizeBytes: 1 }] };
  }
}

async function visitedBy(type: string, fields: object): Promise<string[]> {
  const record = { startedMs: STARTED_MS, agesFromMs: STARTED_MS };
  const context = { record, owner: { requireListing: () => undefined, keys } } as unknown as TaskContext;
  const job = definitionOf({ [type]: { apiVersion: "v1", bucket: "bucket", ...fields } });
  if (job.type === "replicate") throw new Error("it needs a remote side");

  const task = job.type === "expire" ? expireTask(context, job) : keyrotateTask(context, job);
  const items = await Array.fromAsync(task(""));
  return items.flatMap(({ key, visit }) => (visit === null ? [] : [key]));
}

test("a version that a wrong clock has dated ahead gets the new key, and does not expire", async () => {
  expect(await visitedBy("keyrotate", { encryption: { type: "sse-s3" } })).toEqual(["before", "ahead"]);
  expect(await visitedBy("expire", { rules: [{ type: "object" }] })).toEqual(["before"]);
});
