/**
 * TravellingDrive: the drive of another node of a simulated cluster. Its calls are made from the tables of
 * drive-calls.ts, and travel as plain data over the simulated network. The drive's own node guards it.
 */

import { bad, good } from "#base/core/fan-out.ts";
import { CallerHolds } from "#store/storage/drive/caller-holds.ts";
import type { DriveMaintenance } from "#store/storage/drive/drive.ts";
import {
  type Change,
  type Drive,
  type DriveCalls,
  DriveError,
  type DriveNode,
  type DriveOutcome,
  type DriveState,
  type MetaCopies,
  type NodeHold,
  type ObjectPath,
  type ShardFrame,
  type ShardWriter,
  type Stamp,
} from "#store/storage/drive/drive.ts";
import {
  type AnyCalls,
  type CallName,
  type CallPolicy,
  DRIVE_CALLS,
  forwarding,
  MAINTENANCE_CALLS,
} from "#store/storage/drive/drive-calls.ts";
import { COPY_BYTES_MAX } from "#store/storage/local/meta-copier.ts";
import type { Caller, Undelivered } from "./simulated-network.ts";

type Arguments = [unknown, unknown, unknown, unknown];
type Answer = Promise<DriveOutcome<unknown>>;

/** By connection. */
const HOLDS = new WeakMap<object, CallerHolds>();

function holdsOf({ connection, whenEnded }: Caller): CallerHolds {
  const known = HOLDS.get(connection);
  if (known !== undefined) return known;
  const fresh = new CallerHolds();
  HOLDS.set(connection, fresh);
  whenEnded(() => {
    fresh.end().catch((error: unknown) => {
      throw error; // drives return errors as values
    });
  });
  return fresh;
}

/** The link to the drive's node. */
export interface Way {
  readonly isOpen: boolean;
  /** `serve` runs there, with the drive that the node has at this position at that time. */
  call<T>(serve: (drive: Drive, caller: Caller) => Promise<DriveOutcome<T>>): Promise<DriveOutcome<T> | Undelivered>;
}

/**
 * Copies a value as serialization would: only what the receiver needs, and nothing shared. Throws for non-data values.
 */
export function copied<T>(value: T): T {
  if (value === null || typeof value !== "object") {
    if (typeof value === "function") throw new Error("a function cannot be sent");
    return value;
  }
  if (value instanceof Uint8Array) return new Uint8Array(value) as T;
  if (Array.isArray(value)) return value.map(copied) as T;
  if (value instanceof Map) return new Map([...value].map(([key, one]) => [key, copied(one)])) as T;
  if (value instanceof Set) return new Set(value) as T;
  return Object.fromEntries(Object.entries(value).map(([key, one]) => [key, copied(one)])) as T;
}

/** The serialized form of an argument: a put is sent without what the drive can derive from its body. */
function plain(argument: unknown): unknown {
  const change = argument as Change | undefined;
  if (change?.kind !== "put") return argument;
  const { kind, body, versionId, dataDir, data } = change;
  return { kind, body, versionId, dataDir, data };
}

function sent<T>(outcome: DriveOutcome<T>): DriveOutcome<T> {
  if (outcome.ok) return good(copied(outcome.value));
  const { code, message, detail } = outcome.error;
  return bad(new DriveError(code, message, copied(detail)));
}

function arrived<T>(endpoint: string, answer: DriveOutcome<T> | Undelivered): DriveOutcome<T> {
  if (answer === "lost") return bad(new DriveError("Timeout", `${endpoint}: the connection was lost`));
  if (answer === "refused") return bad(new DriveError("Faulty", `${endpoint}: its node cannot be reached`));
  return answer;
}

let lastHold = 0;

class TravellingUpkeep extends forwarding<DriveMaintenance>(MAINTENANCE_CALLS) {
  constructor(private readonly of: TravellingDrive) {
    super();
  }
  override forward(name: CallName, _policy: CallPolicy, ...given: Arguments): Answer {
    return this.of.ask(name, given, (drive) => drive.maintenance);
  }
}

export class TravellingDrive extends forwarding<DriveCalls>(DRIVE_CALLS) implements Drive {
  readonly local = null;
  readonly maintenance: DriveMaintenance = new TravellingUpkeep(this);

  constructor(
    readonly id: string,
    readonly endpoint: string,
    private readonly way: Way,
    readonly node: DriveNode,
  ) {
    super();
  }
  get state(): DriveState {
    return this.way.isOpen ? "ok" : "faulty";
  }

  override forward(name: CallName, policy: CallPolicy, ...given: Arguments): Answer {
    if (policy === "opens") return this.open(given as unknown as [string, string, number]);
    if (name === "readFrames") return this.readSlots(given[0], given[1] as readonly ShardFrame[]);
    return this.ask(name, given, (drive) => drive);
  }

  async ask(name: CallName, given: Arguments, whose: (drive: Drive) => unknown): Answer {
    const copies = copied(given.map(plain)) as Arguments;
    const answer = await this.way.call(async (drive, caller) => {
      const [key, dataDir] = copies as [ObjectPath, string, unknown, unknown];
      if (name === "hold") return sent(await holdsOf(caller).hold(drive, key, dataDir));
      if (name === "release") return sent<unknown>(await holdsOf(caller).release(drive, key));
      return sent(await (whose(drive) as AnyCalls)[name](...copies));
    });
    return arrived(this.endpoint, answer);
  }

  /** This drive's part of DriveNode.hold. */
  holdKey(key: ObjectPath): NodeHold {
    const number = ++lastHold;
    const granted = this.way
      .call((drive, caller) => Promise.resolve(good(holdsOf(caller).holdNow(number, [drive], copied(key)))))
      .then((answer) => arrived(this.endpoint, answer));
    const release = async (): Promise<void> => {
      await granted;
      await this.way.call((_, caller) => holdsOf(caller).releaseNumber(number));
    };
    return { granted, release };
  }

  /** This drive's part of DriveNode.copyMetas. */
  async copyMeta(key: ObjectPath, fileBytes: number): Promise<DriveOutcome<Uint8Array | null>> {
    const answer = await this.way.call(async (drive) => {
      const into = new Uint8Array(new ArrayBuffer(fileBytes === 0 ? COPY_BYTES_MAX : fileBytes + 1));
      const bytes = (await drive.local?.copy(copied(key), into)) ?? good(0);
      const isCopied = bytes.ok && bytes.value > 0 && (fileBytes === 0 || bytes.value === fileBytes);
      return good(isCopied ? into.slice(0, bytes.value) : null);
    });
    return arrived(this.endpoint, answer);
  }

  /** The frames come back as bytes, and are copied to the caller's memory before the call returns, never later. */
  private async readSlots(file: unknown, frames: readonly ShardFrame[]): Answer {
    const asked = copied(file) as Parameters<Drive["readFrames"]>[0];
    const sizes = frames.map(({ slot, ...at }) => ({ bytes: slot.length, ...at }));
    const answer = await this.way.call<Uint8Array[]>(async (drive) => {
      const slots = sizes.map(({ bytes, ...at }) => ({ slot: new Uint8Array(bytes), ...at }));
      const read = await drive.readFrames(asked, slots);
      return read.ok ? good(slots.map(({ slot }) => slot)) : sent(read);
    });
    const outcome = arrived(this.endpoint, answer);
    if (!outcome.ok) return outcome;
    for (const [i, { slot }] of frames.entries()) slot.set(outcome.value[i] as Uint8Array);
    return good(undefined);
  }

  /** The file is open at the drive's node until it is closed, or the connection ends. */
  private async open(given: [op: string, dataDir: string, part: number]): Promise<DriveOutcome<ShardWriter>> {
    const opened = await this.way.call<{ writer: ShardWriter; connection: object }>(async (drive, caller) => {
      const outcome = await drive.stage(...given);
      if (!outcome.ok) return sent(outcome);
      const writer = closedOnce(outcome.value, () => withdraw());
      let withdraw = (): void => undefined; // the connection may have ended already
      withdraw = caller.whenEnded(() => {
        writer.abort().catch((error: unknown) => {
          throw error; // it does not fail
        });
      });
      return good({ writer, connection: caller.connection });
    });
    const outcome = arrived(this.endpoint, opened);
    if (!outcome.ok) return outcome;
    const { writer, connection } = outcome.value;
    const pass = async (work: () => Promise<DriveOutcome<void>>): Promise<DriveOutcome<void>> =>
      arrived(
        this.endpoint,
        await this.way.call(async (_, caller) => {
          if (caller.connection !== connection)
            return bad(new DriveError("Io", `${this.endpoint}: no such file is open`));
          return sent(await work());
        }),
      );
    return good({
      write: (bytes, offset) => {
        const copy = new Uint8Array(new ArrayBuffer(bytes.length + 1024)).subarray(0, bytes.length);
        copy.set(bytes); // as from the network
        return pass(() => writer.write(copy, offset));
      },
      close: () => pass(() => writer.close()),
      abort: async () => {
        await pass(async () => {
          await writer.abort();
          return good(undefined);
        });
      },
    });
  }
}

/** The drives of one other node. Each gets a message of its own, which allows more orders of events. */
export class TravellingNode implements DriveNode {
  /** The holds on their way. A real connection delivers them before later calls. */
  private readonly holding = new Set<Promise<unknown>>();

  hold(drives: readonly Drive[], key: ObjectPath): NodeHold {
    const holds = (drives as TravellingDrive[]).map((drive) => drive.holdKey(key));
    const granted = Promise.all(holds.map((hold) => hold.granted)).then((answers) => {
      this.holding.delete(granted);
      return answers.find(({ ok }) => !ok) ?? good(undefined);
    });
    this.holding.add(granted);
    return { granted, release: () => Promise.all(holds.map((hold) => hold.release())).then(() => undefined) };
  }

  async settle(drives: readonly Drive[], key: ObjectPath, stamp: Stamp): Promise<DriveOutcome<void>> {
    const answers = await Promise.all(drives.map((drive) => drive.settle(key, stamp)));
    return answers.find(({ ok }) => !ok) ?? good(undefined);
  }

  async copyMetas(
    drives: readonly Drive[],
    key: ObjectPath,
    fileBytes: number,
  ): Promise<DriveOutcome<MetaCopies | null>> {
    if (this.holding.size > 0) await Promise.all(this.holding);
    const answers = await Promise.all((drives as TravellingDrive[]).map((drive) => drive.copyMeta(key, fileBytes)));
    const files: Uint8Array[] = [];
    for (const answer of answers) {
      if (!answer.ok) return answer;
      if (answer.value === null) return good(null);
      files.push(answer.value);
    }
    if (files.some(({ length }) => length !== files[0]?.length)) return good(null);
    const joined = new Uint8Array(Buffer.concat(files));
    return good({ files: joined, [Symbol.dispose]: () => joined.fill(0) });
  }
}

/** It accepts nothing after its end: the client may have disconnected. */
function closedOnce(writer: ShardWriter, onOver: () => void): ShardWriter {
  let isOver = false;
  const over = (): Promise<DriveOutcome<void>> =>
    Promise.resolve(bad(new DriveError("Io", "the shard's connection has ended")));
  return {
    write: (bytes, offset) => (isOver ? over() : writer.write(bytes, offset)),
    close: () => {
      if (isOver) return over();
      isOver = true;
      onOver();
      return writer.close();
    },
    abort: async () => {
      if (isOver) return;
      isOver = true;
      onOver();
      await writer.abort();
    },
  };
}
