/** The versions of one file, newest first, which can be restored, downloaded and deleted. */

import { Download, Lock, Trash2 } from "lucide-react";
import { useBucketDetails, useRights } from "../../api/account.ts";
import { background } from "../../api/background.ts";
import { type Entry, headersOf, restoreVersion, undelete } from "../../api/objects.ts";
import { s3 } from "../../api/s3.ts";
import { serverNowMs } from "../../api/server.ts";
import { Button, classes, Icon, IconButton, Time } from "../../ui/controls.tsx";
import { ConfirmDialog, useDialog } from "../../ui/dialog.tsx";
import { formatBytes, formatMoment, formatTime } from "../../ui/format.ts";
import { useChange, usePermittedQuery } from "../../ui/queries.ts";
import { Failure } from "../../ui/states.tsx";
import { notify } from "../../ui/toasts.tsx";
import { downloadObject } from "./download.ts";

/** A listing does not tell locks, so each costs a request. */
const LOCKS_SHOWN = 50;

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

export function Versions({ bucket, versions }: { bucket: string; versions: readonly Entry[] }) {
  const rights = useRights();
  const [dialog, open] = useDialog();
  const canLock = useBucketDetails(bucket)?.locking === true;

  const restore = useChange(async (version: Entry) => {
    const isBelowMarkers = versions.find(({ kind }) => kind === "object") === version;
    await (isBelowMarkers ? undelete(bucket, version.key) : restoreVersion(bucket, version));
    notify("The version is restored.");
  });

  const buttonsOf = (version: Entry) => {
    const { key, versionId, isLatest } = version;
    const download = () => background(downloadObject(bucket, key, versionId));
    const remove = () => open((close) => <DeleteVersionDialog bucket={bucket} version={version} onClose={close} />);

    return (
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
        <IconButton icon={Download} label="Download this version" onClick={download} />
        <IconButton icon={Trash2} label="Delete this version" onClick={remove} />
      </span>
    );
  };

  const byTime = Map.groupBy(versions, ({ modifiedMs }) => formatTime(modifiedMs));
  const sharesTime = (timeMs: number) => (byTime.get(formatTime(timeMs))?.length ?? 0) > 1;

  return (
    <>
      {restore.error && <Failure error={restore.error} />}
      <ol className="versions">
        {versions.map((version, i) => {
          const { versionId, kind, isLatest, size, modifiedMs } = version;

          return (
            <li key={versionId}>
              <span className={classes("dot", kind === "marker" ? "gone" : isLatest && "now")} />
              <span className="when">
                <Time ms={modifiedMs} isExact={sharesTime(modifiedMs)} />
                {isLatest && <span className="tag cobalt">Current</span>}
                {canLock && kind === "object" && i < LOCKS_SHOWN && <LockTag bucket={bucket} version={version} />}
              </span>
              <span className="what">{kind === "marker" ? "Deleted" : formatBytes(size)}</span>
              {kind === "object" && buttonsOf(version)}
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

function DeleteVersionDialog({ bucket, version, onClose }: { bucket: string; version: Entry; onClose: () => void }) {
  const { key, versionId, modifiedMs } = version;

  return (
    <ConfirmDialog
      name="delete-version"
      title="Delete this version permanently?"
      action="Delete version"
      needs={`s3:DeleteObjectVersion on ${bucket}/${key}`}
      onSubmit={() => s3("DELETE", bucket, { key, query: { versionId } })}
      onClose={onClose}
    >
      <p className="soft">
        The version of <Time ms={modifiedMs} isExact /> cannot be restored afterwards.
      </p>
    </ConfirmDialog>
  );
}
