/** Runtime is what the process gives to a server or a command. `main.ts` builds it, and tests pass their own. */
import type { TurnWatch } from "#base/core/turn-watch.ts";
import type { SpanSink } from "#base/observe/live/trace.ts";
import type { Log } from "#base/observe/log.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { SystemTrust } from "#base/sys/net/trust-store.ts";
import type { Rng } from "#base/sys/rng.ts";
import type { OwnerIdentity } from "#store/storage/slot/drive-owners.ts";
import type { WorkerRole } from "./supervisor-channel.ts";

export interface Runtime {
  readonly clock: Clock;
  readonly rng: Rng;
  readonly log: Log;
  readonly cores: number;
  /** Default: no limit. */
  readonly memoryLimitBytes?: number;
  /** Makes a path argument absolute. */
  readonly absolute: (path: string) => string;
  /** The process user's home directory. Certificates are loaded from there if no option names a directory. */
  readonly homeFolder?: string;
  /** The location of the system trust store according to the environment. Default: the usual paths. */
  readonly systemTrust?: SystemTrust;
  /** Written to the drives' lock files, so that a waiting process can report who holds them. */
  readonly owner: OwnerIdentity;
  /** How long to wait for drives that another process has locked. */
  readonly driveWaitMs: number;
  /** Whether drives without a deployment are refused, and not formatted. Only the server formats drives. */
  readonly refusesNew: boolean;
  /** Set by `sherd plan`: the read-only store takes no locks, and refuses what a writable store would. */
  readonly isRehearsal?: boolean;
  /** Ends the wait for locked drives. */
  readonly stop?: AbortSignal;
  /** Measures event loop stalls. Set only in the server. */
  readonly work?: TurnWatch | undefined;
  /** Receives traces of this work. Default: none are made. */
  readonly spans?: SpanSink | undefined;
  /** Set if the node runs several processes. `memoryLimitBytes` is then the share of this one. */
  readonly worker?: WorkerRole | undefined;
}

/** Returns whether this is the node's first or only process, which logs what concerns the whole node. */
export function isFirstProcess({ worker }: Pick<Runtime, "worker">): boolean {
  return (worker?.place.index ?? 0) === 0;
}
