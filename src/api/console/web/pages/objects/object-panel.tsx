/** The panel beside the list: one file's preview, details, versions and tags. */

import { ChevronLeft, ChevronRight, Download, Lock, Maximize2, Minimize2, Trash2, X } from "lucide-react";
import { useEffect, useRef } from "react";
import { useBucketDetails, useRights } from "../../api/account.ts";
import { background } from "../../api/background.ts";
import { orElse } from "../../api/errors.ts";
import { type Entry, headersOf, restoreVersion, splitKey, tagsOf, undelete, versionsOf } from "../../api/objects.ts";
import { s3 } from "../../api/s3.ts";
import { serverNowMs } from "../../api/server.ts";
import { Button, classes, Icon, IconButton, Name, Time } from "../../ui/controls.tsx";
import { ConfirmDialog, useDialog } from "../../ui/dialog.tsx";
import { formatBytes, formatMoment, formatTime } from "../../ui/format.ts";
import { ActionButton, ActionMenu } from "../../ui/menu.tsx";
import { Tabs } from "../../ui/page.tsx";
import { queryClient, useChange, usePermittedQuery } from "../../ui/queries.ts";
import { hrefWith, useParam, useRoute } from "../../ui/route.ts";
import { useShortcuts } from "../../ui/shortcuts.ts";
import { Failure, Loaded } from "../../ui/states.tsx";
import { notify } from "../../ui/toasts.tsx";
import { downloadObject } from "./download.ts";
import type { ActionsOf } from "./object-actions.tsx";
import { Details } from "./object-details.tsx";
import { Preview } from "./preview.tsx";
import { TagsForm } from "./tags.tsx";

/** A listing does not tell locks, so each costs a request. */
const LOCKS_SHOWN = 50;

interface PanelProps {
  bucket: string;
  objectKey: string;
  /** The ETag in the file's row. The list is reloaded by itself, and the panel follows it. */
  listedEtag: string | undefined;
  actionsOf: ActionsOf;
  onClose: () => void;
  /** Each opens a neighbouring object of the list, if there is one. */
  onPrevious: (() => void) | undefined;
  onNext: (() => void) | undefined;
}

/** Returns the current object with its headers, or null if there is none. */
async function describe(bucket: string, key: string) {
  const headers = await orElse(headersOf(bucket, { key }), null, "NoSuchKey", "HTTP 404");
  if (headers === null) return null;
  const modifiedMs = Date.parse(headers["last-modified"] ?? "");
  const entry: Entry = {
    key,
    kind: "object",
    size: Number(headers["content-length"]),
    modifiedMs,
    etag: headers["etag"] ?? "",
    isLatest: true,
  };
  return { entry, headers };
}

function useFileQueries(bucket: string, key: string, listedEtag: string | undefined) {
  const rights = useRights();

  const head = usePermittedQuery(rights.may("s3:GetObject", `${bucket}/${key}`), {
    queryKey: ["head", bucket, key],
    queryFn: () => describe(bucket, key),
  });
  const versions = usePermittedQuery(rights.mayListVersions(bucket, key), {
    queryKey: ["versions", bucket, key],
    queryFn: () => versionsOf(bucket, key),
  });
  const tags = usePermittedQuery(rights.may("s3:GetObjectTagging", `${bucket}/${key}`), {
    queryKey: ["tags", bucket, key],
    queryFn: () => tagsOf(bucket, key),
    enabled: Boolean(head.data) || head.error !== null,
  });

  const lastEtag = useRef(listedEtag);
  useEffect(() => {
    if (listedEtag === lastEtag.current) return;
    lastEtag.current = listedEtag;

    for (const name of ["head", "versions", "tags"])
      background(queryClient.invalidateQueries({ queryKey: [name, bucket, key] }, { cancelRefetch: false }));
  }, [bucket, key, listedEtag]);

  return { head, versions, tags };
}

export function ObjectPanel(props: PanelProps) {
  const { bucket, objectKey: key, listedEtag, actionsOf, onClose, onPrevious, onNext } = props;
  const [large, setLarge] = useParam("large");
  const isLarge = large !== "";
  const { head, versions, tags } = useFileQueries(bucket, key, listedEtag);
  const tab = useRoute().params.get("view") ?? ((versions.data?.length ?? 0) > 1 ? "versions" : "details");
  const entry = head.data?.entry;
  const { download, share, ...more } = actionsOf(entry === undefined ? [] : [entry]);
  useShortcuts({
    Escape: isLarge ? () => setLarge("") : onClose,
    ArrowLeft: onPrevious,
    ArrowRight: onNext,
    d: download ? download.run : undefined,
    s: share ? share.run : undefined,
  });
  const tabs = [
    { id: "details", text: "Details" },
    { id: "versions", text: "Versions", count: versions.data?.length },
    { id: "tags", text: "Tags", count: tags.data?.length || undefined },
  ].map((one) => ({ ...one, href: hrefWith({ view: one.id }) }));
  const gone = <p className="panel-body soft">This file does not exist, or it has been deleted.</p>;
  return (
    <aside className={classes("panel", isLarge && "large")} aria-label="File">
      <header>
        {entry && (
          <Preview
            key={entry.etag}
            bucket={bucket}
            entry={entry}
            contentType={head.data?.headers["content-type"] ?? ""}
          />
        )}
        <div className="row">
          <h2>
            <Name>{splitKey(key)[1]}</Name>
          </h2>
          <span className="push row">
            {entry && (
              <IconButton
                className="optional"
                icon={isLarge ? Minimize2 : Maximize2}
                label={isLarge ? "Shrink" : "Enlarge"}
                onClick={() => setLarge(isLarge ? "" : "1")}
              />
            )}
            <IconButton icon={X} label="Close" onClick={onClose} />
          </span>
        </div>
        {entry && (
          <div className="row">
            <ActionButton action={download} />
            <ActionButton action={share} />
            <ActionMenu label="More actions" className="only" actions={Object.values(more)} />
            <IconButton
              className="push"
              icon={ChevronLeft}
              label="Previous file"
              disabled={!onPrevious}
              onClick={onPrevious}
            />
            <IconButton icon={ChevronRight} label="Next file" disabled={!onNext} onClick={onNext} />
          </div>
        )}
      </header>
      <Tabs label="File" tabs={tabs} current={tab} />
      {tab === "versions" ? (
        <Loaded query={versions} needs={`s3:ListBucketVersions on ${bucket}`}>
          {(all) => <Versions bucket={bucket} versions={all} />}
        </Loaded>
      ) : head.data === null ? (
        gone
      ) : tab === "tags" ? (
        <Loaded query={tags} needs={`s3:GetObjectTagging on ${bucket}/${key}`}>
          {(all) => <TagsForm bucket={bucket} objectKey={key} tags={all} />}
        </Loaded>
      ) : (
        <Loaded query={head} needs={`s3:GetObject on ${bucket}/${key}`}>
          {(found) => found && <Details bucket={bucket} {...found} />}
        </Loaded>
      )}
    </aside>
  );
}

function LockTag({ bucket, version }: { bucket: string; version: Entry }) {
  const { data } = usePermittedQuery(useRights().may("s3:GetObjectVersion", `${bucket}/${version.key}`), {
    queryKey: ["head", bucket, version.key, version.versionId],
    queryFn: ({ signal }) => headersOf(bucket, version, signal),
  });
  const isHeld = data?.["x-amz-object-lock-legal-hold"] === "ON";
  const untilMs = Date.parse(data?.["x-amz-object-lock-retain-until-date"] ?? "");
  if (!isHeld && !(untilMs > serverNowMs())) return null;
  return (
    <span className="tag">
      <Icon of={Lock} />
      {isHeld ? "legal hold" : `until ${formatMoment(untilMs)}`}
    </span>
  );
}

function Versions({ bucket, versions }: { bucket: string; versions: readonly Entry[] }) {
  const rights = useRights();
  const [dialog, open] = useDialog();
  const canLock = useBucketDetails(bucket)?.locking === true;
  const restore = useChange(async (version: Entry) => {
    const isBelowMarkers = versions.find(({ kind }) => kind === "object") === version;
    await (isBelowMarkers ? undelete(bucket, version.key) : restoreVersion(bucket, version));
    notify("The version is restored.");
  });
  const destroy = ({ key, versionId, modifiedMs }: Entry) =>
    open((close) => (
      <ConfirmDialog
        name="delete-version"
        title="Delete this version for good?"
        action="Delete version"
        needs={`s3:DeleteObjectVersion on ${bucket}/${key}`}
        onSubmit={() => s3("DELETE", bucket, { key, query: { versionId } })}
        onClose={close}
      >
        <p className="soft">
          The version of <Time ms={modifiedMs} isExact /> cannot be restored afterwards.
        </p>
      </ConfirmDialog>
    ));

  const byTime = Map.groupBy(versions, ({ modifiedMs }) => formatTime(modifiedMs));
  const sharesTime = (timeMs: number) => (byTime.get(formatTime(timeMs))?.length ?? 0) > 1;

  return (
    <>
      {restore.error && <Failure error={restore.error} />}
      <ol className="versions">
        {versions.map((version, i) => {
          const { key, versionId, kind, isLatest, size, modifiedMs } = version;
          return (
            <li key={versionId}>
              <span className={classes("dot", kind === "marker" ? "gone" : isLatest && "now")} />
              <span className="when">
                <Time ms={modifiedMs} isExact={sharesTime(modifiedMs)} />
                {isLatest && <span className="tag cobalt">Current</span>}
                {canLock && kind === "object" && i < LOCKS_SHOWN && <LockTag bucket={bucket} version={version} />}
              </span>
              <span className="what">{kind === "marker" ? "Deleted" : formatBytes(size)}</span>
              {kind === "object" && (
                <span className="acts">
                  {!isLatest && (
                    <Button
                      small
                      disabled={restore.isPending}
                      denied={rights.denied("s3:PutObject", `${bucket}/${key}`)}
                      onClick={() => restore.mutate(version)}
                    >
                      Restore
                    </Button>
                  )}
                  <IconButton
                    icon={Download}
                    label="Download this version"
                    onClick={() => background(downloadObject(bucket, key, versionId))}
                  />
                  <IconButton icon={Trash2} label="Delete this version" onClick={() => destroy(version)} />
                </span>
              )}
            </li>
          );
        })}
      </ol>
      <footer className="foot">
        {formatBytes(versions.reduce((sum, { size }) => sum + size, 0))} in{" "}
        {versions.length < 1000 ? "all versions" : "the newest 1,000 versions"}
      </footer>
      {dialog}
    </>
  );
}
