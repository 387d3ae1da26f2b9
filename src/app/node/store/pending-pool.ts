/**
 * Classifies a pool whose drives do not show a format: the pool may be new, drained, or only offline (ADR 0085). This
 * file does no I/O. `open-pools.ts` inspects the drives, and acts on the result.
 */
import type { PoolLayout } from "#app/config/endpoints.ts";
import { entryOf, NO_LAYOUT, type PoolEntry } from "#store/erasure/layout/layout.ts";
import type { Reports } from "#store/erasure/layout/pool-report.ts";
import { type Root, unreadable } from "#store/storage/slot/drive-root.ts";
import { type DriveFormat, poolIdOf } from "#store/storage/slot/format.ts";
import { derivedFormat } from "#store/storage/slot/joining-pool.ts";
import type { PoolInspection } from "#store/storage/slot/open-pool.ts";
import type { InspectedPool } from "./seen-pools.ts";

/** A pool that is not open yet, as it was last inspected. */
export interface PendingPool extends Omit<InspectedPool, "pool"> {
  readonly inspection: PoolInspection;
}

/** What the open pools know of the store. */
export interface KnownStore {
  readonly deploymentId: string;
  readonly reports: Reports;
  readonly acceptsLoss: boolean;
}

/** The evidence about a pending pool. */
export interface PoolSigns {
  /** The store's layout has a usable format for the pool. */
  readonly isRecorded: boolean;
  /** The layout or a pool.bin names the pool. */
  readonly isListed: boolean;
  /** The pool is the old pool of a resize. */
  readonly mustExist: boolean;
  readonly hasLayout: boolean;
  /** A drive has another format than a new pool would get. */
  readonly hasOtherFormat: boolean;
  /** All drives of the pool have responded, and none has a format. */
  readonly isEmpty: boolean;
}

/**
 * How startup treats a pending pool.
 *
 * - "recorded": open the pool with the layout's format, however few drives are online.
 * - "new": format this node's drives of the pool.
 * - "foreign": refuse to start, because this store never had the pool.
 * - "unknown": wait until enough of the pool's own drives show a format.
 */
export type PoolKind = "recorded" | "new" | "foreign" | "unknown";

/** Decides how startup treats a pool with these signs. */
export function kindOf(signs: PoolSigns): PoolKind {
  if (signs.isRecorded) return "recorded";
  if (signs.mustExist) return signs.hasLayout && !signs.isListed ? "foreign" : "unknown";
  if (signs.hasOtherFormat) return "unknown";
  return signs.isListed && !signs.isEmpty ? "unknown" : "new";
}

/** Collects the evidence about a pending pool from the pool's drives and from the reports. */
export function signsOf(one: PendingPool, store: KnownStore): PoolSigns {
  const { layout, options, inspection } = one;
  const { reports } = store;
  const hasLayout = reports.layout !== null;
  const isListed =
    layout.resize?.isAdded === true && hasLayout
      ? entryFor(one, reports) !== undefined
      : reports.pools.some(({ argument }) => argument === layout.argument);

  const format = newFormat(layout, store);
  const hasOtherFormat = withoutDrained(one, format, reports).some(
    ({ reading }) => reading.kind === "format" && poolIdOf(reading.format) !== poolIdOf(format),
  );

  const isRecorded = recordedFormat(one, store) !== null;
  const mustExist = options.mustExist === true;
  return { isRecorded, isListed, mustExist, hasLayout, hasOtherFormat, isEmpty: isEmpty(inspection) };
}

/**
 * Returns the format that the layout has recorded for the pool, or null if no recorded format fits. Also returns null
 * if all drives are empty although the pool should hold objects, because the drives may just be unmounted.
 */
export function recordedFormat(
  one: PendingPool,
  { deploymentId, reports, acceptsLoss }: KnownStore,
): DriveFormat | null {
  const { layout, inspection } = one;
  const entry = entryFor(one, reports);
  if (entry?.format == null || entry.format.sets.flat().length !== layout.endpoints.length) return null;
  if (isEmpty(inspection) && entry.state !== "drained" && !acceptsLoss) return null;
  return { ...entry.format, deploymentId, driveId: entry.id };
}

/** The format that every node derives for a new pool. */
export function newFormat({ argument, setCount, setSize }: PoolLayout, store: KnownStore): DriveFormat {
  const { deploymentId, reports } = store;
  const drained = reports.layout?.pools.filter(({ state }) => state === "drained") ?? [];
  const generation = drained.filter((entry) => entry.argument === argument).length;
  return derivedFormat({ deploymentId, argument, generation }, setCount, setSize);
}

/** Finds the pool's entry in the layout. Earlier pools, now drained, may have had the same argument. */
export function entryFor({ layout, inspection }: PendingPool, reports: Reports): PoolEntry | undefined {
  const entries = reports.layout?.pools.filter(({ argument }) => argument === layout.argument) ?? [];
  if (layout.resize === undefined) return entries.find(({ isRemoved }) => !isRemoved);

  const own = entries.findLast(({ id }) => ownPoolIds(inspection).includes(id));
  return own ?? entries.findLast(({ state }) => state !== "drained" || layout.resize?.isAdded === false);
}

/** The ids of the pools whose formats this node's drives have. */
export function ownPoolIds({ roots }: PoolInspection): string[] {
  const own = roots.filter(({ remote }) => remote == null);
  return own.flatMap(({ reading }) => (reading.kind === "format" ? [poolIdOf(reading.format)] : []));
}

/**
 * Returns the pool's drives. During a resize, drives of a drained pool are marked as unreadable, so that they are
 * neither rebuilt nor mistaken for drives of the new pool.
 *
 * Race: (1) a store is resized from A to B; (2) a rolling restart begins a resize back to A; (3) nodes that have not
 * been restarted still show the first A under that argument. Without this filter, the drained pool's format would count
 * as evidence about the new pool.
 */
export function withoutDrained(
  { layout, inspection }: PendingPool,
  format: DriveFormat,
  reports: Reports,
): readonly Root[] {
  if (layout.resize === undefined) return inspection.roots;

  const isDrained = (one: DriveFormat): boolean =>
    entryOf(reports.layout ?? NO_LAYOUT, { id: poolIdOf(one) })?.state === "drained";
  const isLeftOut = ({ remote, reading }: Root): boolean =>
    reading.kind === "format" ? remote != null && isDrained(reading.format) : isDrained(format);
  return inspection.roots.map((root) =>
    isLeftOut(root) ? unreadable(root, { problem: "its pool is drained" }) : root,
  );
}

function isEmpty(inspection: PoolInspection): boolean {
  return inspection.kind === "classified" && inspection.verdict.kind === "fresh";
}
