/** The selection in the object browser: some of the loaded rows, or everything in the folder, loaded or not. */
import { X } from "lucide-react";
import { useMemo } from "react";
import type { Entry } from "../../api/objects.ts";
import { Button } from "../../ui/controls.tsx";
import { formatBytes, formatCount } from "../../ui/format.ts";
import { ActionButton, ActionMenu } from "../../ui/menu.tsx";
import { type ActionsOf, describeEntries } from "./object-actions.tsx";
import { type ListingView, useStateOfView } from "./use-listing.ts";

const NONE: ReadonlySet<string> = new Set();

type Chosen = ReadonlySet<string> | "everything";
export type Selection = ReturnType<typeof useSelection>;

/** Returns a folder entry that stands for all keys that begin like those of the view. */
function everythingIn({ prefix, filter }: ListingView): Entry {
  return { key: prefix + filter, kind: "folder", size: 0, modifiedMs: Number.NaN, etag: "", isLatest: true };
}

/**
 * Tracks the selected rows. The selection belongs to one view: rows that are no longer shown must not stay selected.
 */
export function useSelection(view: ListingView, rows: readonly Entry[] | undefined) {
  const [chosen, select] = useStateOfView<Chosen>(view, NONE);
  const isEverything = chosen === "everything";

  const chosenRows = useMemo(
    () => (rows ?? []).filter(({ key }) => chosen === "everything" || chosen.has(key)),
    [rows, chosen],
  );

  const keys = useMemo(() => new Set(chosenRows.map(({ key }) => key)), [chosenRows]);

  return {
    /** Those of the loaded rows. */
    keys,
    /** What actions apply to. */
    entries: isEverything ? [everythingIn(view)] : chosenRows,
    isEverything,
    hasAllRows: chosenRows.length === rows?.length,
    select,
    clear: () => select(NONE),
  };
}

export function SelectionBar(props: {
  view: ListingView;
  selection: Selection;
  /** Whether the folder has entries that are not loaded. */
  hasMore: boolean;
  actionsOf: ActionsOf;
}) {
  const { view, selection, hasMore, actionsOf } = props;
  const { entries, isEverything } = selection;
  const actions = actionsOf(entries);
  const more = [actions.size, actions.copy, actions.move, actions.tag, actions.restore, actions.delete].filter(
    (one) => one !== false,
  );

  const everything = describeEntries(view.bucket, view.prefix, [everythingIn(view)]);
  const isPartial = hasMore && selection.hasAllRows && !isEverything;

  const status = (): string => {
    if (isEverything) return `Selected: ${everything}`;
    if (isPartial) return `The ${formatCount(entries.length)} loaded are selected.`;

    const count = `${formatCount(entries.length)} selected`;
    if (entries.some(({ kind }) => kind === "folder")) return count;
    return `${count}, ${formatBytes(entries.reduce((sum, { size }) => sum + size, 0))}`;
  };

  return (
    <>
      <Button kind="plain" icon={X} label="Clear selection" onClick={selection.clear} />
      <b role="status">{status()}</b>
      {isPartial && !view.isSearch && (
        <Button kind="plain" className="link" onClick={() => selection.select("everything")}>
          Select {everything}
        </Button>
      )}
      <ActionButton action={actions.download} />
      {more.map((action) => (
        <ActionButton key={action.label} className="optional" action={action} />
      ))}
      <ActionMenu label="Actions for the selection" className="only menu" actions={more} />
    </>
  );
}
