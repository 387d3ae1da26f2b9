/** The dialogs that delete, copy, move and rename objects, create a folder, and restore a folder. */
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { useAccount } from "../../api/account.ts";
import { type Entry, listAll, objectsIn, splitKey } from "../../api/objects.ts";
import { s3 } from "../../api/s3.ts";
import { queueDelete, queueRestore, queueTransfer } from "../../tasks/bulk.ts";
import { ConfirmDialog, FormDialog } from "../../ui/dialog.tsx";
import { Field } from "../../ui/fields.tsx";
import { formatBytes, plural } from "../../ui/format.ts";
import { href, navigate } from "../../ui/route.ts";
import { Failure } from "../../ui/states.tsx";

/** From this many objects on, a deletion must be confirmed by typing. Counting stops here. */
const MANY = 1000;
const RESTORED_MAX = 100_000;

interface Place {
  bucket: string;
  prefix: string;
  onClose: () => void;
}

interface Subject extends Place {
  entries: readonly Entry[];
  /** The entries in words. */
  what: string;
  onStarted: () => void;
}

export function DeleteDialog({ bucket, entries, what, canUndo, onStarted, onClose }: Subject & { canUndo: boolean }) {
  const { data, error } = useQuery({
    queryKey: ["count", bucket, entries.length, entries[0]?.key],
    gcTime: 0,
    async queryFn({ signal }) {
      const total = { count: 0, bytes: 0 };
      for await (const batch of objectsIn(bucket, entries, signal)) {
        total.count += batch.length;
        total.bytes += batch.reduce((sum, { size }) => sum + size, 0);
        if (total.count >= MANY) break;
      }
      return total;
    },
  });
  const isMany = (data?.count ?? 0) >= MANY;
  const start = async () => {
    queueDelete(bucket, entries, what);
    onStarted();
  };
  return (
    <ConfirmDialog
      title={`Delete ${what}?`}
      action="Delete"
      typed={isMany ? bucket : undefined}
      denied={data ? undefined : "The objects have not been counted yet."}
      onSubmit={start}
      onClose={onClose}
    >
      {error && <Failure error={error} needs={`s3:ListBucket on ${bucket}`} />}
      <p className="soft">
        {data === undefined
          ? "Counting…"
          : `This deletes ${isMany ? "at least " : ""}${plural(data.count, "object")} (${formatBytes(data.bytes)}).`}{" "}
        {canUndo ? "The bucket keeps versions, so they can be restored." : "This cannot be undone."}
      </p>
    </ConfirmDialog>
  );
}

export function TransferDialog({
  bucket,
  prefix,
  entries,
  what,
  isMove,
  targetPrefix,
  onStarted,
  onClose,
}: Subject & { isMove: boolean; targetPrefix: string }) {
  const [target, setTarget] = useState(`${bucket}/${targetPrefix}`);
  const buckets = useAccount().data?.Buckets ?? [];
  const [toBucket = "", ...folders] = target.replace(/^s3:\/\//, "").split("/");
  const toPrefix = folders.join("/").replace(/[^/]$/, "$&/");
  const isInside = entries.some(({ kind, key }) => kind === "folder" && toPrefix.startsWith(key));
  const here =
    toBucket === bucket &&
    (toPrefix === prefix ? "Choose another folder." : isInside && "A folder cannot go into itself.");
  const start = async () => {
    queueTransfer({ bucket, prefix, entries, isMove, to: { bucket: toBucket, prefix: toPrefix } }, what);
    onStarted();
  };
  const verb = isMove ? "Move" : "Copy";
  return (
    <FormDialog title={`${verb} ${what}`} action={verb} onSubmit={start} onClose={onClose}>
      <Field
        label="To bucket and folder"
        list="buckets"
        value={target}
        onChange={setTarget}
        problem={here || null}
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

export function RenameDialog({ bucket, entry, what, onStarted, onClose }: Subject & { entry: Entry }) {
  const [folder, old] = splitKey(entry.key);
  const slash = entry.kind === "folder" ? "/" : "";
  const [name, setName] = useState(old.slice(0, old.length - slash.length));
  const start = async () => {
    if (name + slash === old) return;
    queueTransfer(
      { bucket, prefix: entry.key, entries: [entry], isMove: true, to: { bucket, prefix: folder + name + slash } },
      what,
    );
    onStarted();
  };
  return (
    <FormDialog title={`Rename ${what}`} action="Rename" onSubmit={start} onClose={onClose}>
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

export function NewFolderDialog({ bucket, prefix, onClose }: Place) {
  const [name, setName] = useState("");
  const create = async () => {
    await s3("PUT", bucket, { key: `${prefix}${name}/` });
    navigate(href(`/buckets/${bucket}/${prefix}${name}/`));
  };
  return (
    <FormDialog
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
    if (found.length > RESTORED_MAX)
      throw new Error("Too many objects have changed. Restore the subfolders one by one.");
  }
  return found;
}

export function RestoreFolderDialog({ bucket, prefix, onClose }: Place) {
  const [time, setTime] = useState("");
  const { data, error, isFetching } = useQuery({
    queryKey: ["as of", bucket, prefix, time],
    queryFn: ({ signal }) => versionsAsOf(bucket, prefix, Date.parse(time), signal),
    enabled: time !== "",
    gcTime: 0,
  });
  const denied = data === undefined || data.length === 0 ? "There is nothing to restore yet." : undefined;
  return (
    <FormDialog
      title={`Restore ${bucket}/${prefix}`}
      action="Restore"
      denied={denied}
      onSubmit={async () => queueRestore(bucket, data ?? [])}
      onClose={onClose}
    >
      <Field label="As it was at" type="datetime-local" step={1} value={time} onChange={setTime} required autoFocus />
      {error && <Failure error={error} needs={`s3:ListBucketVersions on ${bucket}`} />}
      <p className="soft" role="status">
        {isFetching
          ? "Comparing versions… "
          : data && `${plural(data.length, "object was", "objects were")} changed or deleted since then. `}
        Restoring adds versions and removes none. Objects that were added later stay.
      </p>
    </FormDialog>
  );
}
