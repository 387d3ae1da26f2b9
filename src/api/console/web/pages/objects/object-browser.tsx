/** The Files tab: the entries of one folder, and the panel of the open file. */

import { useQuery } from "@tanstack/react-query";
import { Folder, FolderOpen, RefreshCw, SearchX, Upload } from "lucide-react";
import { ApiError } from "../../api/errors.ts";
import { type BucketFolder, type Entry, listPage, splitKey } from "../../api/objects.ts";
import { Button, Chip, IconButton, Name, SearchBox, Time } from "../../ui/controls.tsx";
import type { Column } from "../../ui/data-table.tsx";
import { formatBytes, formatCount, plural } from "../../ui/format.ts";
import { ActionButton, ActionMenu } from "../../ui/menu.tsx";
import { refreshAll } from "../../ui/queries.ts";
import { href, hrefWith, navigate, type Params, useRoute } from "../../ui/route.ts";
import { useShortcuts } from "../../ui/shortcuts.ts";
import { Empty, Loaded } from "../../ui/states.tsx";
import { notify } from "../../ui/toasts.tsx";
import { PermittedFolders } from "../buckets/permitted-folders.tsx";
import { useIsPublic } from "./addresses.tsx";
import { EntryIcon } from "./entry-icon.tsx";
import { type ActionsOf, useObjectActions } from "./object-actions.tsx";
import { ObjectPanel } from "./object-panel.tsx";
import { ListOrGrid, ThumbnailSwitch } from "./previews/thumbnail-grid.tsx";
import { useRowDragging } from "./row-dragging.ts";
import { type Selection, SelectionBar, useSelection } from "./selection.tsx";
import { chooseUploads, DropTarget } from "./upload-controls.tsx";
import { type Listing, type ListingView, type Loading, ROWS_MAX, useListing, useStateOfView } from "./use-listing.ts";

const UNSORTED: { loading: Loading; isSorted: boolean } = { loading: "on demand", isSorted: false };
const change = (params: Params) => navigate(hrefWith(params), { replace: true });

export function ObjectBrowser({ bucket, prefix }: BucketFolder) {
  const view = useView(bucket, prefix);
  const paging = usePaging(view);
  const listing = useListing(view, paging.loading);
  const selection = useSelection(view, listing.query.data);
  const [dialog, actionsOf] = useObjectActions(bucket, prefix, selection.clear);

  const { params } = useRoute();
  const openKey = params.has("open") ? prefix + params.get("open") : undefined;

  const remove = actionsOf(selection.entries).delete;
  const goUp = () => navigate(href(prefix === "" ? "/buckets" : `/buckets/${bucket}/${splitKey(prefix)[0]}`));

  useShortcuts({
    Backspace: goUp,
    r: refreshAll,
    Delete: remove && remove.denied === undefined ? remove.run : undefined,
  });

  const rows = listing.query.data ?? [];

  const opener = (step: 1 | -1) => {
    const entry = neighbourOf(rows, openKey, step);
    return entry && (() => change({ open: entry.key.slice(prefix.length) }));
  };

  const hasMore = !listing.isComplete || view.startAfter !== "";

  return (
    <div className="body">
      <div className="list">
        <div className="tools">
          {selection.entries.length > 0 ? (
            <SelectionBar view={view} selection={selection} hasMore={hasMore} actionsOf={actionsOf} />
          ) : (
            <Filters view={view} listing={listing} paging={paging} />
          )}
          <Button kind="plain" className="refresh" icon={RefreshCw} label="Refresh" onClick={refreshAll} />
        </div>
        <Files
          view={view}
          listing={listing}
          selection={selection}
          actionsOf={actionsOf}
          openKey={openKey}
          onSort={paging.sort}
        />
        <ListingNotes bucket={bucket} listing={listing} paging={paging} />
        <DropTarget bucket={bucket} prefix={prefix} />
      </div>
      {openKey !== undefined && (
        <ObjectPanel
          key={openKey}
          bucket={bucket}
          objectKey={openKey}
          listedEtag={rows.find(({ key }) => key === openKey)?.etag}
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

function useView(bucket: string, prefix: string): ListingView {
  const { params } = useRoute();

  return {
    bucket,
    prefix,
    filter: params.get("filter") ?? "",
    isSearch: params.has("search"),
    showsDeleted: params.has("deleted"),
    startAfter: params.get("after") ?? "",
  };
}

type Paging = ReturnType<typeof usePaging>;

/** Tracks how much of a folder to load. S3 lists by name only, so any other order needs the whole folder. */
function usePaging(view: ListingView) {
  const [{ loading, isSorted }, setState] = useStateOfView(view, UNSORTED);

  return {
    loading,
    isSorted,
    sort: () => setState({ isSorted: true, loading: loading === "stopped" ? loading : "all" }),
    stop: () => setState({ isSorted, loading: view.isSearch ? "stopped" : "on demand" }),
  };
}

function Files(props: {
  view: ListingView;
  listing: Listing;
  selection: Selection;
  actionsOf: ActionsOf;
  openKey: string | undefined;
  onSort: () => void;
}) {
  const { view, listing, selection, actionsOf, openKey, onSort } = props;
  const { bucket, prefix } = view;
  const isPublic = useIsPublic(bucket);

  const drag = useRowDragging(bucket, (entries, target) => {
    const { move } = actionsOf(entries, target);
    if (move === false) return;

    if (move.denied === undefined) move.run();
    else notify(move.denied, { isError: true });
  });

  const list = (rows: readonly Entry[]) => {
    if (rows.length === 0) return listing.isComplete && <NoObjects view={view} />;

    return (
      <ListOrGrid
        key={JSON.stringify(view)}
        bucket={bucket}
        prefix={prefix}
        label="Files"
        rows={rows}
        keyOf={keyOf}
        columns={columnsOf(view, listing, actionsOf, isPublic)}
        current={openKey}
        selection={{ keys: selection.keys, onChange: selection.select }}
        onOpen={(entry) => navigate(hrefOf(view, entry))}
        onDrag={(entry) => drag(selection.keys.has(entry.key) ? selection.entries : [entry])}
        onNearEnd={listing.loadMore}
        onSort={onSort}
      />
    );
  };

  return (
    <Loaded query={listing.query} needs={`s3:ListBucket on ${bucket}/${prefix}`}>
      {list}
    </Loaded>
  );
}

/** What to do about a listing that has failed, or that is not the whole folder. */
function ListingNotes({ bucket, listing, paging }: { bucket: string; listing: Listing; paging: Paging }) {
  const { error } = listing.query;
  const status = error instanceof ApiError ? error.status : null;

  return (
    <>
      {status === 403 && <PermittedFolders bucket={bucket} />}
      {status === 503 && (
        <p className="tools">
          <a href="#/health">See the health of the drives</a>
        </p>
      )}
      {paging.isSorted && !listing.isComplete && <SortingNote listing={listing} paging={paging} />}
      {listing.continueAfter !== undefined && (
        <footer className="foot">
          {formatCount(ROWS_MAX)} rows are loaded.{" "}
          <a href={hrefWith({ after: listing.continueAfter })}>Continue with the next ones</a>
        </footer>
      )}
    </>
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

  return [
    {
      title: "Name",
      cell: (entry) => <EntryName view={view} entry={entry} isPublic={isPublic(entry)} />,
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
    { title: "Actions", className: "actions", cell: (entry) => <EntryActions entry={entry} actionsOf={actionsOf} /> },
  ];
}

function EntryName({ view, entry, isPublic }: { view: ListingView; entry: Entry; isPublic: boolean }) {
  return (
    <span className="name">
      <EntryIcon entry={entry} />
      <a href={hrefOf(view, entry)} tabIndex={-1}>
        <Name>{entry.key.slice(view.prefix.length) || "/"}</Name>
      </a>
      {entry.kind === "marker" && <span className="tag red">Deleted</span>}
      {entry.kind === "folder" && view.showsDeleted && <DeletedFolderTag bucket={view.bucket} prefix={entry.key} />}
      {isPublic && <span className="tag gold optional">Public</span>}
    </span>
  );
}

/** Marks a folder that has no current files. A listing of versions does not tell that, so each visible row asks. */
function DeletedFolderTag({ bucket, prefix }: BucketFolder) {
  const { data: page } = useQuery({
    queryKey: ["first file", bucket, prefix],
    queryFn: ({ signal }) => listPage(bucket, { prefix, isDeep: true, max: 1 }, {}, signal),
    refetchOnWindowFocus: false,
  });

  return page?.entries.length === 0 && page.next === null && <span className="tag red">Deleted</span>;
}

function EntryActions({ entry, actionsOf }: { entry: Entry; actionsOf: ActionsOf }) {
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
}

/** Describes a folder's size, such as "2 folders, 14 files", or how far a listing or a search has come. */
function countText(view: ListingView, listing: Listing, rows: readonly Entry[]): string {
  if (view.isSearch) return `${formatCount(listing.seen)} seen, ${formatCount(rows.length)} found`;
  if (!listing.isComplete) return `${formatCount(rows.length)} and more`;

  const folders = rows.filter(({ kind }) => kind === "folder").length;
  const files = rows.length - folders;
  if (folders === 0) return plural(files, "file");
  return files === 0 ? plural(folders, "folder") : `${plural(folders, "folder")}, ${plural(files, "file")}`;
}

function Filters({ view, listing, paging }: { view: ListingView; listing: Listing; paging: Paging }) {
  const { filter, isSearch, showsDeleted } = view;
  const rows = listing.query.data;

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
      {rows && <span className="push soft optional">{countText(view, listing, rows)}</span>}
      {isSearch && !listing.isComplete && paging.loading !== "stopped" && (
        <Button small onClick={paging.stop}>
          Stop
        </Button>
      )}
    </>
  );
}

/** Says that the order is not yet that of the whole folder. */
function SortingNote({ listing, paging }: { listing: Listing; paging: Paging }) {
  const count = formatCount(listing.query.data?.length ?? 0);
  const isLoading = paging.loading === "all" && listing.continueAfter === undefined && listing.query.error === null;

  return (
    <footer className="foot">
      <span role="status">
        {isLoading ? `Loading the folder to sort it: ${count} so far.` : `Only the ${count} loaded rows are sorted.`}
      </span>
      {isLoading && (
        <Button small onClick={paging.stop}>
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
