/**
 * Facilities are the parts of a server that depend only on its settings. They are opened first, so that a wrong setting
 * is found before a drive is touched.
 */
import type { ServerOptions } from "#app/config/options.ts";
import type { Stops } from "#base/core/stops.ts";
import type { CertificateFolder } from "#base/http/tls.ts";
import { Observers } from "#base/observe/live/observers.ts";
import { LongTurns } from "#base/observe/long-turns.ts";
import { RetryLog } from "#base/observe/retry-log.ts";
import type { Clock } from "#base/sys/clock.ts";
import { threadCpuMs } from "#base/sys/machine.ts";
import { fetchTransport, type Transport } from "#base/sys/net/transport.ts";
import type { TrustStore } from "#base/sys/net/trust-store.ts";
import type { Rng } from "#base/sys/rng.ts";
import { PasswordEnvelope } from "#domain/iam/password-envelope.ts";
import { CountedKms } from "#domain/kms/counted-kms.ts";
import { openKms } from "#domain/kms/open-kms.ts";
import { validateIdentityEnvironment } from "#features/settings/identity-environment.ts";
import { type MemoryBudget, memoryBudget } from "../limits/memory-budget.ts";
import type { Runtime } from "../runtime/runtime.ts";
import { groupSecret } from "../runtime/supervisor-channel.ts";
import { type RunningCodec, startCodec } from "../store/open-store.ts";
import { certificatesOf, trustStoreOf } from "./certificate-watch.ts";

export interface Facilities {
  /** Its log, its traces and its long turns are observed. */
  readonly runtime: Runtime;
  readonly clock: Clock;
  readonly rng: Rng;
  readonly log: RetryLog;
  readonly observers: Observers;
  readonly turns: LongTurns;
  /** Returns the CPU time of the JavaScript thread. */
  readonly threadCpuMs: () => number;
  readonly budget: MemoryBudget;
  readonly threads: RunningCodec;
  /** Null: the server speaks plain HTTP. */
  readonly certificates: CertificateFolder | null;
  readonly trust: TrustStore;
  readonly transport: Transport;
  /** Null if no KMS is configured. */
  readonly kms: CountedKms | null;
  readonly envelope: PasswordEnvelope;
  readonly gatewayToken: string;
  readonly stops: Stops;
}

/**
 * Opens the parts of a node that depend only on the settings, such as the log, the certificates, the codec and the KMS.
 * Throws an OperatingError for an invalid setting.
 */
export async function openFacilities(options: ServerOptions, given: Runtime, stops: Stops): Promise<Facilities> {
  const { clock, rng } = given;
  const observers = new Observers(clock);
  const log = new RetryLog(observers.logTo(given.log), clock);
  const turns = new LongTurns(clock, log, threadCpuMs);
  // Closing the store has long turns, but by then they delay no request.
  stops.add("store", () => turns.watch.stop());
  const runtime: Runtime = { ...given, log, work: turns.watch, spans: observers };

  validateIdentityEnvironment(options.identityEnvironment);
  const certificates = await certificatesOf(options, runtime);
  const trust = trustStoreOf(options, runtime);

  const budget = memoryBudget(runtime.memoryLimitBytes);
  const threads = startCodec(options, runtime);
  const kms = await openKms(options, { codec: threads.codec, rng, trust });

  return {
    runtime,
    clock,
    rng,
    log,
    observers,
    turns,
    threadCpuMs,
    budget,
    threads,
    certificates,
    trust,
    transport: fetchTransport(trust),
    kms: kms === null ? null : new CountedKms(kms),
    envelope: new PasswordEnvelope(threads.codec, rng, budget.derivations),
    gatewayToken: gatewayTokenOf(runtime),
    stops,
  };
}

/**
 * Returns the token that marks the node's own requests to its S3 port. The workers of a node share the token: one of
 * them runs SFTP or a batch job, but any may get its requests.
 */
function gatewayTokenOf({ worker, rng }: Runtime): string {
  const token = worker === undefined ? rng.fill(new Uint8Array(32)) : groupSecret(worker.place, "gateway");
  return token.toHex();
}
