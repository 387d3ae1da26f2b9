/** What a store is built from: its dependencies and its settings. */

import type { StorageClassTexts } from "#app/config/storage-class.ts";
import type { Codec } from "#base/codec/native.ts";
import type { CautiousTime } from "#base/core/cautious-time.ts";
import type { Peers } from "#base/core/peers.ts";
import type { Log } from "#base/observe/log.ts";
import type { Loops } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { SharedDisk } from "#base/sys/disk.ts";
import type { DamageSink } from "#store/erasure/set/damage.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { NodeNumber } from "#store/erasure/set/stamps.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import type { Flows } from "#store/storage/drive/flows.ts";
import type { ResizeNote } from "#store/storage/slot/resize-note.ts";
import type { DriveDeps } from "#store/storage/slot/use-drive.ts";
import type { QueueBudget } from "../limits/memory-budget.ts";

/** The store's dependencies. */
export interface StoreDeps extends Omit<DriveDeps, "syncs" | "warn" | "makePlain"> {
  readonly codec: Codec;
  /** Reads and writes the drives' files, and runs the codec's jobs. */
  readonly disk: SharedDisk;
  /** How many of the codec's jobs run at once. Default: 1. */
  readonly cores?: number;
  readonly flows: Flows;
  readonly log: Log;
  readonly loops: Loops;
  /** Returns a view of `clock` that attributes event loop stalls to `job`. Default: every job uses `clock`. */
  readonly clockOf?: (job: string) => Clock;
  /** Yields to the event loop before newly allocated memory is used. Default: no yield. */
  readonly nextTurn?: () => Promise<void>;
  /** This node's position in the cluster. Default: a single node. */
  readonly node?: NodeNumber;
  /** Keeps stamps and cleanup from following a clock that is far ahead. Default: they follow it. */
  readonly time?: CautiousTime;
  /** The other nodes. Default: none. */
  readonly peers?: Peers;
  /** The numbers of the nodes that have these drives. Default: all nodes. */
  readonly nodesWith?: (endpoints: readonly string[]) => readonly number[];
  /** The connections to the peers. Without it, node numbers are fixed and drives are exposed by other means. */
  readonly hosts?: ClusterHosts;
  /** Called with the sets that requests will use, before anything is written to them. Waits for enough drives. */
  readonly awaitQuorum?: (sets: readonly ErasureSet[]) => Promise<void>;
  /** Whether to refuse drives without a deployment, instead of formatting them. Default: no. */
  readonly refusesNew?: boolean;
  /** Makes the path of an endpoint absolute. */
  readonly absolute: (endpoint: string) => string;
  /** The note of the StoreShape that the pools are from. Default: the drives were never resized. */
  readonly resizeNote?: ResizeNote | null;
  /** Receives damage reports. Default: the heal queue. */
  readonly damage?: DamageSink;
  /** Wraps the drive at a position of its set. Simulations inject faults here. */
  readonly seenAs?: (drive: Drive, position: number, setSize: number) => Drive | null;
}

export interface StoreSettings {
  /** Each pool derives its parities from these. */
  readonly classes: StorageClassTexts;
  /** True unless the operator chose the reduced class. See `SetResources`. */
  readonly reducedCoversNode?: boolean;
  /** A PUT whose shards have at most this many bytes is stored inside `xl.meta`. */
  readonly inlineBytesMax: number;
  /** Whether objects written while drives are offline get more parity. */
  readonly parityGrows: boolean;
  readonly writeBytesMax: number;
  readonly readBytesMax: number;
  readonly gatheringBytes?: number;
  readonly spareBytes?: number;
  /** Default: that of a node without a memory limit. */
  readonly queueBudget?: QueueBudget;
  /** Limit for the hints of one drive. */
  readonly hintBytesMax?: number;
}

/** The interface through which startup informs the peer connections. */
export interface ClusterHosts {
  /** The peers are the processes of a single node. That has the number 0, as it has with one process. */
  readonly isSingleNode?: boolean;
  /** Lets the other nodes use these drives. */
  serve(deploymentId: string, own: readonly Drive[]): void;
  /** Keeps out the peers whose builds cannot run this level. */
  requireLevel(floor: number): void;
  /** The names of the hosts of these drives, each once, in the order of the drives. */
  hostsOf(endpoints: readonly string[]): readonly string[];
  /** Gives every host its number. */
  renumber(numbers: ReadonlyMap<string, number>): void;
  /** Declares, for each pool of the arguments, whether a node that lacks the pool must not serve. */
  requirePools(areRequired: readonly boolean[]): void;
}
