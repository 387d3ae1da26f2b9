/**
 * SiblingShards reads the shard files of a drive that another process of this node owns, without an RPC (ADR 0113).
 * That is safe because a shard file never changes, and the reader holds its key at the owner. Everything else, and
 * every verdict on the drive, is left to the owner.
 */
import { bad, good } from "#base/core/fan-out.ts";
import type { Clock } from "#base/sys/clock.ts";
import { type Disk, step } from "#base/sys/disk.ts";
import { DriveError, type DriveOutcome, type ShardFile, type ShardFrame, type ShardReader } from "../drive/drive.ts";
import type { PathAccess } from "../drive/shard-access.ts";
import { WAIT_MS } from "../drive/wait-limits.ts";
import { readFrameStep, shardPathOf } from "./frame-steps.ts";

export class SiblingShards implements ShardReader {
  readonly access: PathAccess;
  /** Reads that have exceeded their deadline and not ended. Each occupies a thread, so no more are started. */
  private overdue = 0;

  constructor(
    private readonly disk: Disk,
    private readonly root: string,
    private readonly clock: Clock,
  ) {
    this.access = { kind: "path", root };
  }

  readFrame(file: ShardFile, frame: ShardFrame): Promise<DriveOutcome<boolean>> {
    if (this.overdue > 0) return Promise.resolve(good(false));

    const { promise, resolve, reject } = Promise.withResolvers<DriveOutcome<boolean>>();
    const reading = this.read(file, frame);
    const cancel = this.clock.after(WAIT_MS.call, () => {
      const error = new DriveError("Timeout", `${this.root}: data transfer timed out after ${WAIT_MS.call} ms`);
      this.overdue++;
      error.buffersFreed = reading.then(() => {
        this.overdue--;
      });
      resolve(bad(error));
    });

    reading.then((errno) => {
      cancel();
      resolve(good(errno === 0));
    }, reject);
    return promise;
  }

  private async read(file: ShardFile, frame: ShardFrame): Promise<number> {
    const { error } = await this.disk.run([step.openRead(`${this.root}/${shardPathOf(file)}`), readFrameStep(frame)]);
    return error;
  }
}
