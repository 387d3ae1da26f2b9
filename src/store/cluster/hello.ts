/**
 * The messages in which a node reports its state: a hello before its first response and after every change, and a
 * heartbeat in response to each ping.
 */

import type { Build } from "#base/core/build.ts";
import { FIRST_LEVEL } from "#base/core/level.ts";
import type { VersionRange } from "#base/core/versions.ts";
import type { DriveState } from "#store/storage/drive/drive.ts";
import { WRITE_PROGRESS, type WriteProgress } from "#store/storage/drive/stall-detector.ts";
import { DRIVE_STATES } from "./wire/drive-error-shape.ts";
import { bytes, count, flag, list, mapOf, oneOf, optional, record, type Shape, text } from "./wire/shape.ts";

interface DriveStatus {
  readonly id: string;
  readonly endpoint: string;
  readonly state: DriveState;
}

export interface PoolFacts {
  readonly drives: number;
  /** 0 = as its drives say: the pool is the source of a resize. */
  readonly setSize: number;
  /** The command-line argument, verbatim. */
  readonly argument: string;
  /** The hosts of its drives in the order of the drives, each once, as indexes like those of `NodeFacts.hosts`. */
  readonly hosts: readonly number[];
  /** Whether a node may serve without naming the pool. "unknown" until this node has read the layout. */
  readonly need: "unknown" | "required" | "optional";
}

export interface NodeFacts {
  /** Random for each start, so that a node that dials itself recognizes that. */
  readonly start: string;
  /** The deployment of the drives; "" = not known yet. */
  readonly deployment: string;
  readonly pools: readonly PoolFacts[];
  /** Settings that should be the same on all nodes, by the names under which operators know them. */
  readonly settings: ReadonlyMap<string, string>;
  /** Of this process. One that was restarted may run another executable than the rest of its node. */
  readonly build: Build;
  /** By the node's own clock. */
  readonly startedMs: number;
  /** The indices, in its own arguments, of the hosts that the node believes itself to be. Empty until it knows. */
  readonly hosts: readonly number[];
  /** How many processes the node runs. */
  readonly processes: number;
  /** Random for each start of a node with several processes, and the same in all of them. Otherwise "". */
  readonly group: string;
  /** The node is shutting down in order, so the loss of its connections is no fault. */
  readonly isStopping: boolean;
  /** The store is at this level, or on its way there. A build that cannot run it must stay out (ADR 0146). */
  readonly floor: number;
}

const NO_VERSIONS: VersionRange = { lowest: 0, highest: 0 };

export const NO_FACTS: NodeFacts = {
  start: "",
  deployment: "",
  pools: [],
  settings: new Map(),
  build: { version: "", commit: "", wire: NO_VERSIONS, levels: NO_VERSIONS, driveFormat: 0 },
  startedMs: 0,
  hosts: [],
  processes: 1,
  group: "",
  isStopping: false,
  floor: FIRST_LEVEL,
};

/** What a process tells its peers about links (shard-links.ts). */
export interface LinkOffer {
  /** The secret of their handshake: 32 random bytes for each start. Only authenticated peers get to know it. */
  readonly key: Uint8Array;
  readonly allowsClear: boolean;
}

export interface Hello {
  /** A drive's index here is its number in frames. */
  readonly drives: readonly DriveStatus[];
  readonly facts: NodeFacts;
  /** Absent: the process takes no links. */
  readonly links?: LinkOffer | undefined;
}

export interface Heartbeat {
  /** In the order of the hello. */
  readonly states: readonly DriveState[];
  /** The node's clock: ms since 1970. */
  readonly nowMs: number;
  /** In the order of the hello. */
  readonly progress: readonly WriteProgress[];
}

/** A drive in an unknown state is still called, and its responses tell whether it works. */
const driveState: Shape<DriveState> = oneOf(DRIVE_STATES, "suspect");
const range = record<VersionRange>({ lowest: count, highest: count });

const poolFacts = record<PoolFacts>({
  drives: count,
  setSize: count,
  argument: text,
  hosts: list(count),
  need: oneOf(["unknown", "required", "optional"], "required"),
});

export const heartbeat: Shape<Heartbeat> = record<Heartbeat>({
  states: list(driveState),
  nowMs: count,
  progress: list(oneOf(WRITE_PROGRESS, "slow")),
});

const nodeFacts = record<NodeFacts>({
  start: text,
  deployment: text,
  pools: list(poolFacts),
  settings: mapOf(text, text),
  build: record<Build>({ version: text, commit: text, wire: range, levels: range, driveFormat: count }),
  startedMs: count,
  hosts: list(count),
  processes: count,
  group: text,
  isStopping: flag,
  floor: count,
});

export const hello: Shape<Hello> = record<Hello>({
  drives: list(record<DriveStatus>({ id: text, endpoint: text, state: driveState })),
  facts: nodeFacts,
  links: optional(record<LinkOffer>({ key: bytes, allowsClear: flag })),
});
