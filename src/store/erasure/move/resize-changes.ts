/** Layout transitions of a resize (docs/internals/special-cases.md §8). Pure functions. Times are ms since 1970. */
import { shellWord } from "#base/core/formats/shell-word.ts";
import { entryOf, type Layout, type PoolName, type WantedResize, withEntry, withNewPool } from "../layout/layout.ts";
import { type LayoutChange, startDrain } from "./layout-changes.ts";

/** The command that resizes a store, for an operator to copy. */
export function resizeCommand(from: readonly string[], to: readonly string[]): string {
  return ["sherd", "server", ...to, "--resize-from", from.join(" ")].map(shellWord).join(" ");
}

/**
 * Drains the sources into the targets. Changes nothing unless the targets are open, and repeating it changes nothing.
 * Throws LayoutChangeError.
 */
export function startResize(layout: Layout, { sources, targets }: WantedResize, order: LayoutChange): Layout {
  if (!targets.every((id) => entryOf(layout, { id })?.state === "open")) return layout;

  const started = startDrain(layout, sources, order);
  if (started === layout && isRecorded(layout, { sources, targets })) return layout;

  // The layout lists pools by age.
  const ageOf = (ids: readonly string[]): number => layout.pools.findIndex(({ id }) => ids.includes(id));
  const isTurnedBack = ageOf(sources) > ageOf(targets);
  return { ...started, resize: { from: [...sources], to: [...targets], startedMs: order.nowMs, isTurnedBack } };
}

/** True if the layout's last resize is this one. */
export function isRecorded({ resize }: Layout, wanted: Pick<WantedResize, "sources" | "targets">): boolean {
  return resize?.from.join() === wanted.sources.join() && resize.to.join() === wanted.targets.join();
}

/** Gives up a pool that has not joined. No request has read or written it, so it is empty without a proof. */
export function abandonPool(layout: Layout, pool: PoolName, nowMs: number): Layout {
  if (entryOf(layout, pool) !== undefined) return layout;

  // Numbers for its hosts would shift those that running nodes have given to the hosts of another new pool.
  const listed = withNewPool(layout, { ...pool, nodes: [], startsEmpty: true }, "joining", nowMs);
  return withEntry(listed, pool.id, { state: "drained" });
}
