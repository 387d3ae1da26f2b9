/** FrameAppender: frames of any size become writes of whole pages, and only the last write ends within one. */
import { expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { AssertionError } from "#base/core/assert.ts";
import { bad, good } from "#base/core/fan-out.ts";
import { PAGE_BYTES } from "#base/sys/disk.ts";
import { FrameAppender } from "#store/erasure/shards/frame-appender.ts";
import { DriveError, type DriveOutcome, type ShardWriter } from "#store/storage/drive/drive.ts";

const DONE = good(undefined);

class RecordedFile implements ShardWriter {
  readonly calls: string[] = [];
  readonly written: Buffer[] = [];
  outcome: DriveOutcome<void> = DONE;

  write(bytes: Uint8Array, offset: number): Promise<DriveOutcome<void>> {
    this.calls.push(`${bytes.length} at ${offset}`);
    this.written.push(Buffer.from(bytes));
    return Promise.resolve(this.outcome);
  }
  close(): Promise<DriveOutcome<void>> {
    this.calls.push("close");
    return Promise.resolve(DONE);
  }
  abort(): Promise<void> {
    this.calls.push("abort");
    return Promise.resolve();
  }
}

/** Appends random frames, and returns their bytes. Each region is overwritten afterwards, as a reused block is. */
async function appendAll(appender: FrameAppender, sizes: readonly number[], knowsLast: boolean): Promise<Buffer> {
  let content = Buffer.alloc(0);
  for (const [i, size] of sizes.entries()) {
    const lead = content.length % PAGE_BYTES;
    const region = randomBytes(lead + size);
    content = Buffer.concat([content, region.subarray(lead)]);

    expect(await appender.append({ region, lead, isLast: knowsLast && i === sizes.length - 1 })).toEqual(DONE);
    region.fill(0);
  }
  return content;
}

test.each([
  [[5000, 5000], false, ["4096 at 0", "4096 at 4096", "1808 at 8192"]],
  [[5000, 5000], true, ["4096 at 0", "5904 at 4096"]],
  [[1, 4094, 1, 8192], false, ["4096 at 0", "8192 at 4096"]],
  [[10, 20], false, ["30 at 0"]],
  [[], false, []],
])("frames of %p bytes, of which the last is known: %p", async (sizes, knowsLast, writes) => {
  const file = new RecordedFile();
  const appender = new FrameAppender(file);

  const content = await appendAll(appender, sizes, knowsLast);
  expect(await appender.close()).toEqual(DONE);

  expect(file.calls).toEqual([...writes, "close"]);
  expect(Buffer.concat(file.written).equals(content)).toBe(true);
});

test("a file whose tail cannot be written is aborted, and its close fails", async () => {
  const file = new RecordedFile();
  const appender = new FrameAppender(file);
  await appendAll(appender, [100], false);

  file.outcome = bad(new DriveError("NoSpace", "full"));
  expect(await appender.close()).toBe(file.outcome);
  expect(file.calls).toEqual(["100 at 0", "abort"]);
});

test("an abort drops the tail", async () => {
  const file = new RecordedFile();
  const appender = new FrameAppender(file);
  await appendAll(appender, [100], false);

  await appender.abort();
  expect(file.calls).toEqual(["abort"]);
});

test("a frame without headroom for the tail is refused", async () => {
  const appender = new FrameAppender(new RecordedFile());
  await appendAll(appender, [100], false);

  expect(() => appender.append({ region: new Uint8Array(200), lead: 0, isLast: false })).toThrow(AssertionError);
});
