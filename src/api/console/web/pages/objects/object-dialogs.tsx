/** The dialogs that delete, copy, move and rename files, create a folder, and restore a folder. */
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { type Rights, useAccount, useRights } from "../../api/account.ts";
import { ApiError, orElse } from "../../api/errors.ts";
import { type BucketFolder, type Entry, keepsVersions, listAll, listPage, splitKey } from "../../api/objects.ts";
import { s3 } from "../../api/s3.ts";
import { sizeOf } from "../../api/space.ts";
import { queueDelete, queueRestore, queueTransfer, type Transfer } from "../../tasks/bulk.ts";
import { ConfirmDialog, FormDialog } from "../../ui/dialog.tsx";
import { Field, FieldError } from "../../ui/fields.tsx";
import { formatBytes, plural, visibleName } from "../../ui/format.ts";
import { href, navigate } from "../../ui/route.ts";
import { Failure } from "../../ui/states.tsx";
import { useCounting } from "./use-counting.ts";

/** From this many files on, a deletion must be confirmed by typing. */
export const MANY = 1000;
const RESTORED_MAX = 100_000;
/** Before a copy or a move. Later names that are taken are reported by the task. */
const NAMES_CHECKED_MAX = 20;
const TARGET_LABEL = "To bucket and folder";

interface FolderDialogProps extends BucketFolder {
  onClose: () => void;
}

/** Some entries of a folder, for which an action is meant. */
export interface Subject extends BucketFolder {
  entries: readonly Entry[];
  /** The entries in words. */
  what: string;
  onStarted: () => void;
}

export type SubjectDialogProps = Subject & FolderDialogProps;

export function DeleteDialog({
  bucket,
  entries,
  what,
  canUndo,
  onStarted,
  onClose,
}: SubjectDialogProps & { canUndo: boolean }) {
  const counting = useCounting((signal) => sizeOf(bucket, entries, "current", signal));
  const { count, bytes } = counting.latest?.files ?? { count: 0, bytes: 0 };
  const isCounted = counting.state === "done";
  const isMany = count >= MANY;

  const start = async () => {
    queueDelete(bucket, entries, what);
    onStarted();
  };

  const extent = `${isCounted ? "" : "at least "}${plural(count, "file")} (${formatBytes(bytes)})`;

  return (
    <ConfirmDialog
      name="delete-files"
      title={`Delete ${what}?`}
      action="Delete"
      typed={isMany ? bucket : undefined}
      denied={isCounted || isMany ? undefined : "The files have not been counted yet."}
      onSubmit={start}
      onClose={onClose}
    >
      {counting.state === "failed" && <Failure error={counting.error} needs={`s3:ListBucket on ${bucket}`} />}
      <p className="soft">
        {isCounted || isMany ? `This deletes ${extent}.` : "Counting…"}{" "}
        {canUndo ? "The bucket keeps versions, so they can be restored." : "This cannot be undone."}
      </p>
    </ConfirmDialog>
  );
}

/** Whether a file, or a folder if `key` ends with a slash, is known to exist. The write itself checks again. */
async function exists(rights: Rights, bucket: string, key: string): Promise<boolean> {
  if (!rights.may("s3:ListBucket", bucket, key)) return false;

  const page = await orElse(listPage(bucket, { prefix: key, isDeep: true, max: 1 }), null, "AccessDenied");
  const first = page?.entries[0];
  return first !== undefined && (key.endsWith("/") || first.key === key);
}

/**
 * Checks the target of a copy or move. Throws FieldError if the target's bucket is missing, or if one of the first
 * files would be refused there.
 */
async function checkTarget(rights: Rights, { entries, prefix, to }: Transfer): Promise<void> {
  try {
    if (await keepsVersions(to.bucket)) return;

    for (const { key } of entries.filter(({ kind }) => kind === "object").slice(0, NAMES_CHECKED_MAX)) {
      const name = key.slice(prefix.length);
      if (await exists(rights, to.bucket, to.prefix + name))
        throw new FieldError(TARGET_LABEL, `${visibleName(name)} exists there already.`);
    }
  } catch (error) {
    const isMissing = error instanceof ApiError && ["NoSuchBucket", "InvalidBucketName"].includes(error.code);
    throw isMissing ? new FieldError(TARGET_LABEL, `There is no bucket ${visibleName(to.bucket)}.`) : error;
  }
}

function targetProblem({ bucket, prefix, entries, to }: Transfer): string | null {
  if (to.bucket === "") return "Begin with the name of a bucket.";
  if (to.bucket !== bucket) return null;
  if (to.prefix === prefix) return "Choose another folder.";

  const isInside = entries.some(({ kind, key }) => kind === "folder" && to.prefix.startsWith(key));
  return isInside ? "A folder cannot go into itself." : null;
}

export function TransferDialog(props: SubjectDialogProps & { isMove: boolean; targetPrefix: string }) {
  const { bucket, prefix, entries, what, isMove, targetPrefix, onStarted, onClose } = props;
  const [target, setTarget] = useState(`${bucket}/${targetPrefix}`);
  const rights = useRights();
  const buckets = useAccount().data?.Buckets ?? [];

  const [toBucket = "", ...folders] = target.replace(/^s3:\/\//, "").split("/");
  const to = { bucket: toBucket, prefix: folders.join("/").replace(/[^/]$/, "$&/") };
  const transfer: Transfer = { bucket, prefix, entries, to, kind: isMove ? "move" : "copy" };

  const start = async () => {
    await checkTarget(rights, transfer);

    queueTransfer(transfer, what);
    onStarted();
  };

  const verb = isMove ? "Move" : "Copy";

  return (
    <FormDialog name="copy-or-move" title={`${verb} ${what}`} action={verb} onSubmit={start} onClose={onClose}>
      <Field
        label={TARGET_LABEL}
        list="buckets"
        value={target}
        onChange={setTarget}
        problem={target === "" ? null : targetProblem(transfer)}
        hint="For example photos/2026/. A folder that does not exist is created."
        required
        autoFocus
      />
      <datalist id="buckets">
        {buckets.slice(0, 1000).map(({ name }) => (
          <option key={name} value={`${name}/`} />
        ))}
      </datalist>
    </FormDialog>
  );
}

function nameProblem(name: string): string | null {
  if (name.includes("/")) return "A name cannot contain a slash.";
  return name === "." || name === ".." ? "Many clients cannot use this name." : null;
}

export function RenameDialog({ bucket, entry, what, onStarted, onClose }: SubjectDialogProps & { entry: Entry }) {
  const rights = useRights();
  const [folder, old] = splitKey(entry.key);
  const slash = entry.kind === "folder" ? "/" : "";
  const [name, setName] = useState(old.slice(0, old.length - slash.length));

  const start = async () => {
    if (name + slash === old) return;

    const key = folder + name + slash;
    if (await exists(rights, bucket, key))
      throw new FieldError("New name", `${visibleName(name + slash)} exists already.`);

    queueTransfer({ bucket, prefix: entry.key, entries: [entry], kind: "rename", to: { bucket, prefix: key } }, what);
    onStarted();
  };

  return (
    <FormDialog name="rename" title={`Rename ${what}`} action="Rename" onSubmit={start} onClose={onClose}>
      <Field
        label="New name"
        value={name}
        onChange={setName}
        problem={nameProblem(name)}
        hint="Old versions keep the old name."
        required
        autoFocus
      />
    </FormDialog>
  );
}

export function NewFolderDialog({ bucket, prefix, onClose }: FolderDialogProps) {
  const [name, setName] = useState("");
  const rights = useRights();

  const create = async () => {
    const key = `${prefix}${name}/`;
    if (await exists(rights, bucket, key)) throw new FieldError("Folder name", `${visibleName(name)}/ exists already.`);

    await s3("PUT", bucket, { key });
    navigate(href(`/buckets/${bucket}/${key}`));
  };

  return (
    <FormDialog
      name="new-folder"
      title="New folder"
      action="Create folder"
      needs={`s3:PutObject on ${bucket}/${prefix}`}
      onSubmit={create}
      onClose={onClose}
    >
      <Field label="Folder name" value={name} onChange={setName} problem={nameProblem(name)} required autoFocus />
    </FormDialog>
  );
}

/** Returns, for each key below `prefix` that has changed since `timeMs`, the version that was current then. */
async function versionsAsOf(bucket: string, prefix: string, timeMs: number, signal: AbortSignal): Promise<Entry[]> {
  const found: Entry[] = [];
  let settledKey: string | null = null;

  for await (const batch of listAll(bucket, { prefix, isDeep: true, withVersions: true }, signal)) {
    for (const version of batch) {
      if (version.key === settledKey || version.modifiedMs > timeMs) continue;
      settledKey = version.key;
      if (!version.isLatest && version.kind === "object") found.push(version);
    }
    if (found.length > RESTORED_MAX) throw new Error("Too many files have changed. Restore the subfolders one by one.");
  }

  return found;
}

export function RestoreFolderDialog({ bucket, prefix, onClose }: FolderDialogProps) {
  const [time, setTime] = useState("");
  const { data, error, isFetching } = useQuery({
    queryKey: ["as of", bucket, prefix, time],
    queryFn: ({ signal }) => versionsAsOf(bucket, prefix, Date.parse(time), signal),
    enabled: time !== "",
    gcTime: 0,
  });

  const isCompared = time === "" || data !== undefined;

  return (
    <FormDialog
      name="restore-folder"
      title={`Restore ${bucket}/${prefix}`}
      action="Restore"
      denied={isCompared ? undefined : "The versions have not been compared yet."}
      onSubmit={async () => queueRestore(bucket, data ?? [])}
      onClose={onClose}
    >
      <Field
        label="As it was at"
        type="datetime-local"
        step={1}
        value={time}
        onChange={setTime}
        problem={data?.length === 0 ? "There is nothing to restore from that time." : null}
        required
        autoFocus
      />
      {error && <Failure error={error} needs={`s3:ListBucketVersions on ${bucket}`} />}
      <p className="soft" role="status">
        {isFetching
          ? "Comparing versions… "
          : data && `${plural(data.length, "file was", "files were")} changed or deleted since then. `}
        Restoring adds versions and removes none. Files that were added later stay.
      </p>
    </FormDialog>
  );
}
