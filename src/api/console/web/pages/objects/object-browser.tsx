/** The Files tab: the entries of one folder, and the panel of the open file. */

import { Folder, FolderOpen, RefreshCw, SearchX, Upload } from "lucide-react";
import { useMemo, useState } from "react";
import { ApiError } from "../../api/errors.ts";
import { type Entry, splitKey } from "../../api/objects.ts";
import { Button, Chip, Icon, IconButton, Name, SearchBox, Time } from "../../ui/controls.tsx";
import type { Column } from "../../ui/data-table.tsx";
import { formatBytes, formatCount, plural } from "../../ui/format.ts";
import { ActionButton, ActionMenu } from "../../ui/menu.tsx";
import { refreshAll } from "../../ui/queries.ts";
import { href, hrefWith, navigate, useRoute } from "../../ui/route.ts";
import { useShortcuts } from "../../ui/shortcuts.ts";
import { Empty, Loaded } from "../../ui/states.tsx";
import { notify } from "../../ui/toasts.tsx";
import { Places } from "../buckets/places.tsx";
import { useIsPublic } from "./addresses.tsx";
import { FILE_ICONS, fileKindOf } from "./file-kinds.ts";
import { type ActionsOf, useObjectActions } from "./object-actions.tsx";
import { ObjectPanel } from "./object-panel.tsx";
import { ListOrGrid, ThumbnailSwitch } from "./previews/thumbnail-grid.tsx";
import { useRowDragging } from "./row-dragging.ts";
import { SelectionBar, useSelection } from "./selection.tsx";
import { chooseUploads, DropTarget } from "./upload-controls.tsx";
import { type Listing, type ListingView, type Loading, ROWS_MAX, useListing } from "./use-listing.ts";

const UNSORTED: { loading: Loading; isSorted: boolean } = { loading: "on demand", isSorted: false };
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
  const [paging, setPaging] = useState({ viewKey, ...UNSORTED });
  if (paging.viewKey !== viewKey) setPaging({ viewKey, ...UNSORTED });

  const { loading, isSorted } = paging.viewKey === viewKey ? paging : UNSORTED;
  const stop = () => setPaging({ viewKey, isSorted, loading: view.isSearch ? "stopped" : "on demand" });
  const listing = useListing(view, loading);
  const rows = listing.query.data;
  const selection = useSelection(view, rows);
  const { keys, entries: selected } = selection;
  const isPublic = useIsPublic(bucket);
  const [dialog, actionsOf] = useObjectActions(bucket, prefix, selection.clear);
  const openKey = params.has("open") ? prefix + params.get("open") : undefined;
  const remove = actionsOf(selected).delete;
  const goUp = () => navigate(href(prefix === "" ? "/buckets" : `/buckets/${bucket}/${splitKey(prefix)[0]}`));
  useShortcuts({
    Backspace: goUp,
    r: refreshAll,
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
            <SelectionBar
              view={view}
              selection={selection}
              hasMore={!listing.isComplete || view.startAfter !== ""}
              actionsOf={actionsOf}
            />
          ) : (
            <Filters view={view} listing={listing} onStop={loading === "stopped" ? undefined : stop} />
          )}
          <Button kind="plain" className="refresh" icon={RefreshCw} label="Refresh" onClick={refreshAll} />
        </div>
        <Loaded query={listing.query} needs={`s3:ListBucket on ${bucket}/${prefix}`}>
          {(rows) =>
            rows.length === 0 ? (
              listing.isComplete && <NoObjects view={view} />
            ) : (
              <ListOrGrid
                key={viewKey}
                bucket={bucket}
                prefix={prefix}
                label="Files"
                rows={rows}
                keyOf={keyOf}
                columns={columnsOf(view, listing, actionsOf, isPublic)}
                current={openKey}
                selection={{ keys, onChange: selection.select }}
                onOpen={(entry) => navigate(hrefOf(view, entry))}
                onDrag={(entry) => drag(keys.has(entry.key) ? selected : [entry])}
                onNearEnd={listing.loadMore}
                // S3 lists by name only, so any other order needs the whole folder.
                onSort={() => setPaging({ viewKey, isSorted: true, loading: loading === "stopped" ? loading : "all" })}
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
        {isSorted && !listing.isComplete && <SortingNote listing={listing} loading={loading} onStop={stop} />}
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
          listedEtag={rows?.find(({ key }) => key === openKey)?.etag}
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

function columnsOf(
  view: ListingView,
  { versionCounts }: Listing,
  actionsOf: ActionsOf,
  isPublic: (entry: Entry) => boolean,
): Column<Entry>[] {
  const versions: Column<Entry> = {
    title: "Versions",
    className: "num soft optional",
    width: 96,
    cell: ({ key }) => versionCounts?.has(key) && formatCount(versionCounts.get(key) ?? 0),
    // Without "Show deleted", only the versions of the first files are counted.
    sortBy: view.showsDeleted ? ({ key }) => versionCounts?.get(key) ?? 0 : undefined,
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
      {isPublic(entry) && <span className="tag gold">Public</span>}
    </span>
  );
  const actions = (entry: Entry) => {
    const all = actionsOf([entry]);
    if (all.restore) return <ActionButton small action={{ ...all.restore, icon: undefined }} />;
    return (
      <span className="on-hover">
        {all.share && (
          <IconButton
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
    {
      title: "Name",
      cell: name,
      isInitialOrder: true,
      sortBy: ({ kind, key }) => (kind === "folder" ? `0${key}` : `1${key}`),
    },
    {
      title: "Size",
      className: "num soft",
      width: 96,
      cell: ({ kind, size }) => kind === "object" && formatBytes(size),
      sortBy: ({ size }) => size,
    },
    ...(versionCounts === null ? [] : [versions]),
    {
      title: "Changed",
      className: "num soft optional",
      width: 170,
      cell: ({ modifiedMs }) => <Time ms={modifiedMs} />,
      sortBy: ({ modifiedMs }) => modifiedMs || 0,
    },
    { title: "Actions", className: "actions", cell: actions },
  ];
}

function Filters({ view, listing, onStop }: { view: ListingView; listing: Listing; onStop?: () => void }) {
  const { filter, isSearch, showsDeleted } = view;
  const rows = listing.query.data;
  const folders = useMemo(() => rows?.filter(({ kind }) => kind === "folder").length ?? 0, [rows]);
  const objects = (rows?.length ?? 0) - folders;
  const counts = [folders > 0 && plural(folders, "folder"), (folders === 0 || objects > 0) && plural(objects, "file")]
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
      <ThumbnailSwitch rows={rows} />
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

/** Says that the order is not yet that of the whole folder. */
function SortingNote({ listing, loading, onStop }: { listing: Listing; loading: Loading; onStop: () => void }) {
  const count = formatCount(listing.query.data?.length ?? 0);
  const isLoading = loading === "all" && listing.continueAfter === undefined && listing.query.error === null;

  return (
    <footer className="foot">
      <span role="status">
        {isLoading ? `Loading the folder to sort it: ${count} so far.` : `Only the ${count} loaded rows are sorted.`}
      </span>
      {isLoading && (
        <Button small onClick={onStop}>
          Stop
        </Button>
      )}
    </footer>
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
