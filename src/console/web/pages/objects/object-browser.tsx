/** The Objects tab: the entries of one folder, and the panel of the open object. */

import { Folder, FolderOpen, SearchX, Upload, X } from "lucide-react";
import { useMemo, useState } from "react";
import { ApiError } from "../../api/errors.ts";
import { type Entry, splitKey } from "../../api/objects.ts";
import { Button, Chip, Icon, Name, SearchBox, Time } from "../../ui/controls.tsx";
import { type Column, DataTable } from "../../ui/data-table.tsx";
import { formatBytes, formatCount, plural } from "../../ui/format.ts";
import { ActionButton, ActionMenu } from "../../ui/menu.tsx";
import { href, hrefWith, navigate, useRoute } from "../../ui/route.ts";
import { useShortcuts } from "../../ui/shortcuts.ts";
import { Empty, Loaded } from "../../ui/states.tsx";
import { notify } from "../../ui/toasts.tsx";
import { Places } from "../buckets/places.tsx";
import { FILE_ICONS, fileKindOf } from "./file-kinds.ts";
import { type ActionsOf, useObjectActions } from "./object-actions.tsx";
import { ObjectPanel } from "./object-panel.tsx";
import { useRowDragging } from "./row-dragging.ts";
import { chooseUploads, DropTarget } from "./upload-controls.tsx";
import { type ListingView, ROWS_MAX, useListing } from "./use-listing.ts";

const NONE: ReadonlySet<string> = new Set();
const change = (params: Parameters<typeof hrefWith>[0]) => navigate(hrefWith(params), { replace: true });

export function ObjectBrowser({ bucket, prefix }: { bucket: string; prefix: string }) {
  const { params } = useRoute();
  const view: ListingView = {
    bucket,
    prefix,
    filter: params.get("filter") ?? "",
    isSearch: params.has("search"),
    showsDeleted: params.has("deleted"),
    startAfter: params.get("after") ?? "",
  };
  const viewKey = JSON.stringify(view);
  // Both belong to one listing: rows that are no longer shown must not stay selected.
  const [selection, setSelection] = useState({ viewKey, keys: NONE });
  const [stoppedView, setStoppedView] = useState("");
  const keys = selection.viewKey === viewKey ? selection.keys : NONE;
  const select = (keys: ReadonlySet<string>) => setSelection({ viewKey, keys });
  const listing = useListing(view, stoppedView === viewKey);
  const rows = listing.query.data;
  const selected = useMemo(
    () => (keys.size === 0 ? [] : (rows ?? []).filter(({ key }) => keys.has(key))),
    [rows, keys],
  );
  const [dialog, actionsOf] = useObjectActions(bucket, prefix, () => select(NONE));
  const openKey = params.has("open") ? prefix + params.get("open") : undefined;
  const remove = actionsOf(selected).delete;
  const goUp = () => navigate(href(prefix === "" ? "/buckets" : `/buckets/${bucket}/${splitKey(prefix)[0]}`));
  useShortcuts({
    Backspace: goUp,
    Delete: remove && remove.denied === undefined ? remove.run : undefined,
  });
  const drag = useRowDragging(bucket, (entries, target) => {
    const { move } = actionsOf(entries, target);
    if (move) move.denied === undefined ? move.run() : notify(move.denied, { isError: true });
  });
  const opener = (step: 1 | -1) => {
    const entry = neighbourOf(rows ?? [], openKey, step);
    return entry && (() => change({ open: entry.key.slice(prefix.length) }));
  };
  const { error } = listing.query;
  return (
    <div className="body">
      <div className="list">
        <div className="tools">
          {selected.length > 0 ? (
            <SelectionBar selected={selected} actionsOf={actionsOf} onClear={() => select(NONE)} />
          ) : (
            <Filters
              view={view}
              listing={listing}
              onStop={stoppedView === viewKey ? undefined : () => setStoppedView(viewKey)}
            />
          )}
        </div>
        <Loaded query={listing.query} needs={`s3:ListBucket on ${bucket}/${prefix}`}>
          {(rows) =>
            rows.length === 0 ? (
              listing.isComplete && <NoObjects view={view} />
            ) : (
              <DataTable
                key={viewKey}
                label="Objects"
                rows={rows}
                keyOf={keyOf}
                columns={columnsOf(view, listing, actionsOf)}
                current={openKey}
                selection={{ keys, onChange: select }}
                onOpen={(entry) => navigate(hrefOf(view, entry))}
                onDrag={(entry) => drag(keys.has(entry.key) ? selected : [entry])}
                onNearEnd={listing.loadMore}
              />
            )
          }
        </Loaded>
        {error instanceof ApiError && error.status === 403 && <Places bucket={bucket} />}
        {error instanceof ApiError && error.status === 503 && (
          <p className="tools">
            <a href="#/health">See the health of the drives</a>
          </p>
        )}
        {listing.continueAfter !== undefined && (
          <footer className="foot">
            {formatCount(ROWS_MAX)} rows are loaded.{" "}
            <a href={hrefWith({ after: listing.continueAfter })}>Continue with the next ones</a>
          </footer>
        )}
        <DropTarget bucket={bucket} prefix={prefix} />
      </div>
      {openKey !== undefined && (
        <ObjectPanel
          key={openKey}
          bucket={bucket}
          objectKey={openKey}
          actionsOf={actionsOf}
          onClose={() => navigate(hrefWith({ open: null, view: null, large: null }))}
          onPrevious={opener(-1)}
          onNext={opener(1)}
        />
      )}
      {dialog}
    </div>
  );
}

const keyOf = ({ key }: Entry) => key;

/** Returns the object before or after the one with this key, in the order of names. */
function neighbourOf(rows: readonly Entry[], key: string | undefined, step: 1 | -1): Entry | undefined {
  let at = rows.findIndex((row) => row.key === key);
  if (at < 0) return undefined;
  do at += step;
  while (rows[at] !== undefined && rows[at]?.kind !== "object");
  return rows[at];
}

function hrefOf({ bucket, prefix, showsDeleted }: ListingView, { kind, key }: Entry): string {
  if (kind === "folder") return href(`/buckets/${bucket}/${key}`, { deleted: showsDeleted ? "1" : null });
  return hrefWith({ open: key.slice(prefix.length), view: null });
}

/** Sorting needs the whole folder, because S3 lists by name only. */
function columnsOf(
  view: ListingView,
  { isComplete, versionCounts }: ReturnType<typeof useListing>,
  actionsOf: ActionsOf,
): Column<Entry>[] {
  const hint = "Sorting needs the whole folder. Scroll to its end, or narrow it down with the filter.";
  const sortable = (sortBy: Column<Entry>["sortBy"]) => (isComplete ? { sortBy } : { hint });
  const versions: Column<Entry> = {
    title: "Versions",
    className: "num soft optional",
    width: 96,
    cell: ({ key }) => versionCounts.has(key) && formatCount(versionCounts.get(key) ?? 0),
    ...sortable(({ key }) => versionCounts.get(key) ?? 0),
  };
  const name = (entry: Entry) => (
    <span className="name">
      {entry.kind === "folder" ? (
        <Icon of={Folder} className="folder" />
      ) : (
        <Icon of={FILE_ICONS[fileKindOf(entry.key)]} />
      )}
      <a href={hrefOf(view, entry)} tabIndex={-1}>
        <Name>{entry.key.slice(view.prefix.length) || "/"}</Name>
      </a>
      {entry.kind === "marker" && <span className="tag red">Deleted</span>}
    </span>
  );
  const actions = (entry: Entry) => {
    const all = actionsOf([entry]);
    if (all.restore) return <ActionButton small action={{ ...all.restore, icon: undefined }} />;
    return (
      <span className="on-hover">
        {all.share && (
          <Button
            kind="plain"
            small
            className="optional"
            icon={all.share.icon}
            label={`Share ${splitKey(entry.key)[1]}`}
            denied={all.share.denied}
            onClick={all.share.run}
          />
        )}
        <ActionMenu label={`Actions for ${splitKey(entry.key)[1]}`} actions={Object.values(all)} />
      </span>
    );
  };
  return [
    { title: "Name", cell: name, ...sortable(({ kind, key }) => (kind === "folder" ? `0${key}` : `1${key}`)) },
    {
      title: "Size",
      className: "num soft",
      width: 96,
      cell: ({ kind, size }) => kind === "object" && formatBytes(size),
      ...sortable(({ size }) => size),
    },
    ...(view.showsDeleted ? [versions] : []),
    {
      title: "Changed",
      className: "num soft optional",
      width: 170,
      cell: ({ modifiedMs }) => <Time ms={modifiedMs} />,
      ...sortable(({ modifiedMs }) => modifiedMs || 0),
    },
    { title: "Actions", className: "actions", cell: actions },
  ];
}

function Filters({
  view,
  listing,
  onStop,
}: {
  view: ListingView;
  listing: ReturnType<typeof useListing>;
  onStop?: () => void;
}) {
  const { filter, isSearch, showsDeleted } = view;
  const rows = listing.query.data;
  const folders = useMemo(() => rows?.filter(({ kind }) => kind === "folder").length ?? 0, [rows]);
  const objects = (rows?.length ?? 0) - folders;
  const counts = [folders > 0 && plural(folders, "folder"), (folders === 0 || objects > 0) && plural(objects, "object")]
    .filter(Boolean)
    .join(", ");
  const found = `${formatCount(listing.seen)} seen, ${formatCount(rows?.length ?? 0)} found`;
  return (
    <>
      <SearchBox
        label="Name starts with…"
        value={filter}
        onChange={(filter) => change({ filter, search: null, after: null })}
        onEnter={() => change({ search: filter && "1" })}
      />
      <Chip isOn={showsDeleted} onChange={(isOn) => change({ deleted: isOn ? "1" : null })}>
        Show deleted
      </Chip>
      {filter !== "" && (
        <Chip isOn={isSearch} onChange={(isOn) => change({ search: isOn ? "1" : null })}>
          Search subfolders
        </Chip>
      )}
      {rows && (
        <span className="push soft optional">
          {isSearch ? found : listing.isComplete ? counts : `${formatCount(rows.length)} and more`}
        </span>
      )}
      {isSearch && !listing.isComplete && onStop && (
        <Button small onClick={onStop}>
          Stop
        </Button>
      )}
    </>
  );
}

function SelectionBar({
  selected,
  actionsOf,
  onClear,
}: {
  selected: Entry[];
  actionsOf: ActionsOf;
  onClear: () => void;
}) {
  const actions = actionsOf(selected);
  const more = [actions.copy, actions.move, actions.tag, actions.restore, actions.delete].filter(
    (one) => one !== false,
  );
  const hasFolders = selected.some(({ kind }) => kind === "folder");
  return (
    <>
      <Button kind="plain" icon={X} label="Clear selection" onClick={onClear} />
      <b role="status">
        {formatCount(selected.length)} selected
        {hasFolders ? "" : `, ${formatBytes(selected.reduce((sum, { size }) => sum + size, 0))}`}
      </b>
      <ActionButton action={actions.download} />
      {more.map((action) => (
        <ActionButton key={action.label} className="optional" action={action} />
      ))}
      <ActionMenu label="Actions for the selection" className="only menu" actions={more} />
    </>
  );
}

function NoObjects({ view }: { view: ListingView }) {
  if (view.isSearch)
    return (
      <Empty
        icon={SearchX}
        title="Nothing was found"
        text="Search for words in names, *.mp4, >1GiB, or older than 30d."
      />
    );
  if (view.filter !== "")
    return (
      <Empty icon={SearchX} title={`Nothing starts with “${view.filter}”`}>
        <Button onClick={() => change({ search: "1" })}>Search below this folder</Button>
      </Empty>
    );
  return (
    <Empty
      icon={FolderOpen}
      title={`This ${view.prefix === "" ? "bucket" : "folder"} is empty`}
      text="Drop files or folders here to upload them."
    >
      <Button icon={Upload} onClick={() => chooseUploads(view, "files")}>
        Choose files
      </Button>
      <Button icon={Folder} onClick={() => chooseUploads(view, "folder")}>
        Choose a folder
      </Button>
    </Empty>
  );
}
