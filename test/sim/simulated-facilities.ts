/** What `buildNode` needs of a process, for a simulated one. */
import { createHash } from "node:crypto";
import type { Facilities } from "#app/node/facilities/facilities.ts";
import { memoryBudget } from "#app/node/limits/memory-budget.ts";
import type { Runtime } from "#app/node/runtime/runtime.ts";
import type { RunningCodec } from "#app/node/store/open-store.ts";
import type { Codec } from "#base/codec/native.ts";
import { Stops } from "#base/core/stops.ts";
import { Observers } from "#base/observe/live/observers.ts";
import type { Log } from "#base/observe/log.ts";
import { LongTurns } from "#base/observe/long-turns.ts";
import type { RetryLog } from "#base/observe/retry-log.ts";
import type { Clock } from "#base/sys/clock.ts";
import { TrustStore } from "#base/sys/net/trust-store.ts";
import { PasswordEnvelope } from "#domain/iam/password-envelope.ts";
import type { SimulatedDisk } from "./simulated-disk.ts";

const SALT_BYTES = 32;

/** Derives its keys at once. Argon2 and PBKDF2 would finish at times that no seed decides. */
export class InstantEnvelope extends PasswordEnvelope {
  protected override derive(head: Uint8Array, password: string) {
    const key = createHash("sha256").update(head.subarray(0, SALT_BYTES)).update(password).digest();
    return Promise.resolve({ key, cipher: "AES-256-GCM" as const });
  }
}

export interface SimulatedParts extends Pick<Facilities, "clock" | "rng" | "transport"> {
  readonly codec: Codec;
  readonly disk: SimulatedDisk;
  readonly log: Log;
}

export function simulatedFacilities(parts: SimulatedParts): Facilities {
  const { codec, disk, rng, log, transport } = parts;
  const clock = plainClock(parts.clock);
  // There are no threads. Their metrics have no values.
  const native = Object.assign(disk, { stats: () => ({}) });

  return {
    runtime: { cores: 1 } as Runtime,
    clock,
    rng,
    log: log as RetryLog,
    observers: new Observers(clock),
    // Work takes no simulated time, so there are no long turns to watch for.
    turns: new LongTurns({ ...clock, after: () => () => undefined }, log, () => 0),
    threadCpuMs: () => 0,
    budget: memoryBudget(),
    threads: {
      codec,
      native,
      flowThreads: { counts: {} },
      links: { dialled: {}, served: {} },
    } as unknown as RunningCodec,
    certificates: null,
    trust: new TrustStore(clock, {}, []),
    transport,
    kms: null,
    envelope: new InstantEnvelope(codec, rng),
    gatewayToken: "",
    stops: new Stops(),
  };
}

/** The server makes views of its clock by spreading it, which drops the methods of a class. */
function plainClock(clock: Clock): Clock {
  return {
    nowMs: () => clock.nowMs(),
    nowNs: () => clock.nowNs(),
    elapsedMs: () => clock.elapsedMs(),
    sleep: (ms, signal) => clock.sleep(ms, signal),
    yieldNow: () => clock.yieldNow(),
    after: (ms, run) => clock.after(ms, run),
  };
}
