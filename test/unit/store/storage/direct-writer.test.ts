/** Frames appended past the page cache are in the file as they came, whatever their sizes and alignment. */

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadCodec } from "#base/codec/native.ts";
import { NativePool } from "#base/codec/pool.ts";
import { good } from "#base/core/fan-out.ts";
import { Semaphore } from "#base/core/semaphore.ts";
import { PAGE_BYTES, step } from "#base/sys/disk.ts";
import { FrameAppender } from "#store/erasure/shards/frame-appender.ts";
import { DirectWriter } from "#store/storage/files/direct-writer.ts";

const pool = new NativePool(loadCodec(), { threads: 2, threadsMax: 4 });
const folder = mkdtempSync(join(tmpdir(), "sherd-direct-"));
afterAll(() => rmSync(folder, { recursive: true }));

test.each([
  [[32 + 524_288, 32 + 524_288, 32 + 100_001]],
  [[1, 4095, 4096, 4097, 1, 1, 8191, 12_288]],
  [[32 + 349_526, 32 + 349_526, 32 + 349_526, 32 + 1]],
])("frames of %p bytes", async (sizes) => {
  for (const [skew, isKept] of [
    [0, true],
    [1, true],
    [512, true],
    [0, false],
    [1, false],
  ] as const) {
    const path = join(folder, `${sizes.length}-${skew}`);
    const disk = { run: pool.run.bind(pool), keptFiles: new Semaphore(1) };
    if (!isKept) disk.keptFiles.tryAcquire(1);
    const file = await DirectWriter.create(
      disk,
      { before: step.stat(folder), path },
      {
        outcome: (errno) => {
          expect(errno).toBe(0);
          return good(undefined);
        },
        claiming: (_, write) => write(),
      },
    );
    if (typeof file === "number") throw new Error(`errno ${file}`);
    const writer = new FrameAppender(file);
    const wanted: Uint8Array[] = [];
    for (let i = 0, written = 0; i < sizes.length; i++) {
      const lead = written % PAGE_BYTES;
      const bytes = sizes[i] as number;
      const region = new Uint8Array(new ArrayBuffer(lead + bytes + 2 * PAGE_BYTES)).subarray(skew, skew + lead + bytes);
      for (let at = 0; at < region.length; at += 65_536)
        crypto.getRandomValues(region.subarray(at, Math.min(region.length, at + 65_536)));
      wanted.push(region.slice(lead));
      await writer.append({ region, lead, isLast: skew === 1 && i === sizes.length - 1 });
      written += bytes;
    }
    await writer.close();
    expect(disk.keptFiles.inUse).toBe(isKept ? 0 : 1);
    expect(Buffer.compare(readFileSync(path), Buffer.concat(wanted))).toBe(0);
    rmSync(path);
  }
});
