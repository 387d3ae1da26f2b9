/** The calls of a DriveNode on the wire: client and server side. */
import { bad, good, isFulfilled } from "#base/core/fan-out.ts";
import { FormatError } from "#base/core/format-error.ts";
import type { MsgpackWriter } from "#base/core/formats/msgpack.ts";
import type { CallerHolds } from "#store/storage/drive/caller-holds.ts";
import {
  type Drive,
  DriveError,
  type DriveNode,
  type DriveOutcome,
  type MetaCopies,
  type NodeHold,
  type ObjectPath,
  type Stamp,
} from "#store/storage/drive/drive.ts";
import { isInRange } from "#store/storage/drive/stamp-range.ts";
import { COPY_BYTES_MAX, type Copied, type MetaCopier } from "#store/storage/local/meta-copier.ts";
import type { CallClient, CallRequest } from "./call-client.ts";
import type { ShardLinks } from "./flows/shard-links.ts";
import { refuseStamp, type ServedCall } from "./served-call.ts";
import type { Frame } from "./wire/frame.ts";
import type { FramingOptions } from "./wire/framed-connection.ts";
import { objectPath } from "./wire/name-shapes.ts";

/** Distinct from the numbers of PLAIN_CALLS and DATA_CALL; never reused. */
export const NODE_CALL = { settle: 110, copyMetas: 111, hold: 112, release: 113 } as const;
/** The fields of such a call are a key, a number and a few drives. */
export const NODE_CALL_BYTES: number = 64 * 1024;
/** The maximum number of drives in a set. */
const DRIVES_MAX = 16;
const DONE = good(undefined);

/** The connections to a node; null = there is none now. */
export interface PeerLanes {
  readonly calls: CallClient | null;
  readonly data: CallClient | null;
  /** Absent: shard files travel by RPC. */
  readonly links?: ShardLinks | undefined;
  /** The peer's number for the drive; -1 = it does not have the drive. */
  numberOf(id: string): number;
}

export class NodeCalls implements DriveNode {
  private lastHold = 0;

  constructor(
    private readonly lanes: PeerLanes,
    private readonly spareBuffers: FramingOptions["spareBuffers"],
  ) {}

  settle(drives: readonly Drive[], key: ObjectPath, stamp: Stamp): Promise<DriveOutcome<void>> {
    const numbers = this.numbersOf(drives);
    return this.send(drives, {
      number: NODE_CALL.settle,
      name: "settle",
      isTimed: true,
      write(to) {
        writeTarget(to, numbers, key);
        to.int64(stamp);
      },
      read: () => undefined,
    });
  }

  copyMetas(drives: readonly Drive[], key: ObjectPath, fileBytes: number): Promise<DriveOutcome<MetaCopies | null>> {
    const numbers = drives.map(({ id }) => this.lanes.numberOf(id));
    if (numbers.includes(-1) || fileBytes > COPY_BYTES_MAX) return Promise.resolve(good(null));

    return this.send(drives, {
      number: NODE_CALL.copyMetas,
      name: "copyMetas",
      isTimed: true,
      keepsRegion: true,
      write(to) {
        writeTarget(to, numbers, key);
        to.uint(fileBytes);
      },
      read: ({ region }) => {
        if (region === null) return null;

        const bytes = fileBytes > 0 ? fileBytes : Math.min(Math.floor(region.length / drives.length), COPY_BYTES_MAX);
        if (region.length !== drives.length * bytes) {
          throw new FormatError("the response does not match the requested files");
        }
        return { files: region, [Symbol.dispose]: () => this.spareBuffers.give(region) };
      },
    });
  }

  hold(drives: readonly Drive[], key: ObjectPath): NodeHold {
    const id = ++this.lastHold;
    const call = (name: "hold" | "release", numbers: readonly number[]): Promise<DriveOutcome<void>> =>
      this.send(drives, {
        number: NODE_CALL[name],
        name,
        isTimed: true,
        write(to) {
          writeTarget(to, numbers, key);
          to.uint(id);
        },
        read: () => undefined,
      });

    return {
      granted: call("hold", this.numbersOf(drives)),
      release: () => call("release", []).then(() => undefined),
    };
  }

  private numbersOf(drives: readonly Drive[]): number[] {
    return drives.map(({ id }) => this.lanes.numberOf(id)).filter((number) => number >= 0);
  }

  private send<T>(drives: readonly Drive[], request: CallRequest<T>): Promise<DriveOutcome<T>> {
    const endpoint = drives[0]?.endpoint ?? "";
    const { calls } = this.lanes;
    if (calls !== null) return calls.call(request, 0, endpoint);
    return Promise.resolve(bad(new DriveError("Faulty", `${endpoint}: ${request.name}: no connection to its node`)));
  }
}

function writeTarget(to: MsgpackWriter, numbers: readonly number[], key: ObjectPath): void {
  to.arrayHeader(numbers.length);
  for (const number of numbers) to.uint(number);
  objectPath.write(to, key);
}

export function isNodeCall(number: number): boolean {
  return number >= NODE_CALL.settle && number <= NODE_CALL.release;
}

/** The handler for the calls of one connection. */
export interface NodeDeps extends Pick<FramingOptions, "clock" | "spareBuffers"> {
  readonly copier: MetaCopier;
  readonly holds: CallerHolds;
}

/**
 * Serves a call for some of `own`, this node's drives. `begin` is called once the call is fully decoded, before a drive
 * sees it. Throws FormatError.
 */
export function serveNodeCall(
  own: readonly Drive[],
  { number, fields, region }: Frame,
  call: ServedCall,
  { clock, spareBuffers, copier, holds }: NodeDeps,
  begin: () => void,
): void {
  const count = fields.arrayHeader();
  if (count > DRIVES_MAX || region !== null) {
    throw new FormatError(`call ${number} has too many drives or an unexpected payload`);
  }

  const drives: Drive[] = [];
  while (drives.length < count) {
    const drive = own[fields.uint()];
    if (drive === undefined) throw new FormatError("call for an unknown drive");
    drives.push(drive);
  }
  const key = objectPath.read(fields);

  if (number === NODE_CALL.settle) {
    const stamp = fields.int64();
    begin();
    if (isInRange(stamp, clock)) settleAll(drives, key, stamp, call);
    else refuseStamp(call);
    return;
  }

  if (number !== NODE_CALL.copyMetas) {
    const id = fields.uint();
    begin();
    if (number === NODE_CALL.release) {
      call.follow(holds.releaseNumber(id));
    } else {
      holds.holdNow(id, drives, key);
      call.onResponded(DONE);
    }
    return;
  }

  const fileBytes = fields.uint();
  if (count === 0 || fileBytes > COPY_BYTES_MAX) throw new FormatError("invalid drive count or file size");
  begin();

  const respond = (files: Copied): void => {
    if (files === null) call.onResponded(DONE);
    else if (!call.completeWithBulk(files)) spareBuffers.give(files);
  };
  const copied = copier.copy(drives, key, fileBytes);
  if (copied instanceof Promise) copied.then(respond, call.failed);
  else respond(copied);
}

function settleAll(drives: readonly Drive[], key: ObjectPath, stamp: Stamp, call: ServedCall): void {
  const responses = drives.map((drive) => drive.settle(key, stamp));
  const worst = (all: readonly DriveOutcome<void>[]): DriveOutcome<void> => all.find(({ ok }) => !ok) ?? DONE;

  if (responses.every(isFulfilled)) {
    call.onResponded(worst(responses.map((response) => Bun.peek(response) as DriveOutcome<void>)));
  } else {
    call.follow(Promise.all(responses).then(worst));
  }
}
