/** What can be done with files and folders: from a row's menu, the panel, the selection bar, or the keyboard. */

import {
  Calculator,
  ClipboardCopy,
  Copy,
  Download,
  FilePenLine,
  FolderInput,
  History,
  Inbox,
  Link,
  Pencil,
  Tag,
  Trash2,
} from "lucide-react";
import { useBucketDetails, useRights } from "../../api/account.ts";
import { background } from "../../api/background.ts";
import { type Entry, keepsVersions, splitKey, undelete } from "../../api/objects.ts";
import { queueDelete } from "../../tasks/bulk.ts";
import { copyText } from "../../ui/browser.ts";
import { type OpenDialog, useDialog } from "../../ui/dialog.tsx";
import { plural, visibleName } from "../../ui/format.ts";
import type { Action } from "../../ui/menu.tsx";
import { runChange } from "../../ui/queries.ts";
import { notify } from "../../ui/toasts.tsx";
import { urlOf } from "./addresses.tsx";
import { downloadMany, downloadObject } from "./download.ts";
import { EditDialog, mayBeText } from "./edit-dialog.tsx";
import {
  DeleteDialog,
  MANY,
  RenameDialog,
  RestoreFolderDialog,
  type Subject,
  TransferDialog,
} from "./object-dialogs.tsx";
import { ShareDialog, UploadLinkDialog } from "./share-dialog.tsx";
import { SizeDialog } from "./space.tsx";
import { TagDialog } from "./tags.tsx";

type ActionName = keyof ReturnType<typeof usingActions> | keyof ReturnType<typeof changingActions>;
/** Actions that do not apply to the entries are false. `targetPrefix` is proposed for copying and moving. */
export type ActionsOf = (entries: readonly Entry[], targetPrefix?: string) => Record<ActionName, Action | false>;

/** Whether a folder entry is no subfolder of `prefix`, but stands for all keys that begin with its own. */
function isEverything({ kind, key }: Entry, prefix: string): boolean {
  return kind === "folder" && (key === prefix || !key.endsWith("/"));
}

/** Names entries of the folder `prefix` inside a sentence: "a.txt", "3 items", "everything in photos/2026/". */
export function describeEntries(bucket: string, prefix: string, entries: readonly Entry[]): string {
  const [first] = entries;
  if (first === undefined || entries.length > 1) return plural(entries.length, "item");
  if (!isEverything(first, prefix)) return visibleName(splitKey(first.key)[1]);

  if (first.key === prefix) return `everything in ${visibleName(`${bucket}/${prefix}`)}`;
  return `everything that starts with “${visibleName(first.key.slice(prefix.length))}”`;
}

/** What the actions for some entries are made of. */
interface Context {
  readonly subject: Subject;
  /** The only entry, if there is just one. */
  readonly one: Entry | undefined;
  readonly hasVersions: boolean;
  readonly open: OpenDialog;
  readonly denied: (action: string) => string | undefined;
}

/** Returns the open dialog, and the actions for entries of a folder. `onStarted` is called when a change begins. */
export function useObjectActions(bucket: string, prefix: string, onStarted: () => void) {
  const rights = useRights();
  const hasVersions = useBucketDetails(bucket)?.versioning === true;
  const [dialog, open] = useDialog();

  const actionsOf: ActionsOf = (chosen, targetPrefix = prefix) => {
    const entries = chosen.filter(({ kind }) => kind !== "marker");
    const markers = chosen.filter(({ kind }) => kind === "marker");

    const context: Context = {
      subject: { bucket, prefix, entries, what: describeEntries(bucket, prefix, entries), onStarted },
      one: entries.length === 1 ? entries[0] : undefined,
      hasVersions,
      open,
      denied: (action) => rights.denied(action, `${bucket}/${chosen[0]?.key}`),
    };

    return { ...usingActions(context), ...changingActions(context, markers, targetPrefix) };
  };

  return [dialog, actionsOf] as const;
}

function usingActions({ subject, one, open, denied }: Context) {
  const { bucket, entries } = subject;
  const file = one?.kind === "object" ? one : undefined;
  // An archive is made of files and whole folders.
  const canDownload = entries.length > 0 && (one?.kind !== "folder" || one.key.endsWith("/"));
  const canEdit = file !== undefined && mayBeText(file);
  const copy = (text: string, noun: string) => () =>
    background(copyText(text).then(() => notify(`The ${noun} is copied.`)));

  return {
    download: canDownload && {
      label: "Download",
      icon: Download,
      denied: denied("s3:GetObject"),
      run: () => background(download(subject, one)),
    },
    share: one !== undefined && {
      label: "Share",
      icon: Link,
      denied: denied("s3:GetObject"),
      run: () => open((close) => <ShareDialog bucket={bucket} objectKey={one.key} onClose={close} />),
    },
    request: one?.kind === "folder" && {
      label: "Request files by link",
      icon: Inbox,
      denied: denied("s3:PutObject"),
      run: () => open((close) => <UploadLinkDialog bucket={bucket} prefix={one.key} onClose={close} />),
    },
    edit: canEdit && {
      label: "Edit text",
      icon: FilePenLine,
      denied: denied("s3:GetObject") ?? denied("s3:PutObject"),
      run: () => open((close) => <EditDialog bucket={bucket} objectKey={file.key} onClose={close} />),
    },
    size: entries.some(({ kind }) => kind === "folder") && {
      label: "Calculate size",
      icon: Calculator,
      run: () => open((close) => <SizeDialog {...subject} onClose={close} />),
    },
    url: file !== undefined && { label: "Copy URL", icon: ClipboardCopy, run: copy(urlOf(bucket, file.key), "URL") },
    address: one !== undefined && {
      label: "Copy S3 address",
      icon: ClipboardCopy,
      run: copy(`s3://${bucket}/${one.key}`, "S3 address"),
    },
  };
}

function changingActions(
  { subject, one, hasVersions, open, denied }: Context,
  markers: readonly Entry[],
  targetPrefix: string,
) {
  const hasEntries = subject.entries.length > 0;
  const canRewind = hasVersions && one?.kind === "folder";
  const deleteDenied = denied("s3:DeleteObject");
  const transfer = (isMove: boolean) => () =>
    open((close) => <TransferDialog {...subject} isMove={isMove} targetPrefix={targetPrefix} onClose={close} />);

  return {
    restoreFolder: canRewind && {
      label: "Restore as of…",
      icon: History,
      denied: denied("s3:PutObject"),
      run: () => open((close) => <RestoreFolderDialog bucket={subject.bucket} prefix={one.key} onClose={close} />),
    },
    rename: one !== undefined && {
      label: "Rename",
      icon: Pencil,
      denied: deleteDenied,
      run: () => open((close) => <RenameDialog {...subject} entry={one} onClose={close} />),
    },
    copy: hasEntries && { label: "Copy to…", icon: Copy, denied: denied("s3:GetObject"), run: transfer(false) },
    move: hasEntries && { label: "Move to…", icon: FolderInput, denied: deleteDenied, run: transfer(true) },
    tag: hasEntries && {
      label: "Tag…",
      icon: Tag,
      denied: denied("s3:PutObjectTagging"),
      run: () => open((close) => <TagDialog {...subject} onClose={close} />),
    },
    delete: hasEntries && {
      label: "Delete",
      icon: Trash2,
      isDanger: true,
      denied: deleteDenied,
      run: () => background(remove(subject, open)),
    },
    restore: markers.length > 0 && {
      label: "Restore",
      icon: History,
      denied: deleteDenied,
      run: () => runChange(restore(subject, markers)),
    },
  };
}

function download({ bucket, prefix, entries }: Subject, one: Entry | undefined): Promise<void> {
  if (one?.kind === "object") return downloadObject(bucket, one.key);

  const keys = entries.map(({ key }) => key);
  return downloadMany(bucket, one?.key === prefix ? splitKey(prefix)[0] : prefix, keys);
}

/** Deletes the selection after a confirmation, which is skipped for a few files that can be restored. */
async function remove(subject: Subject, open: OpenDialog): Promise<void> {
  const { bucket, entries, what, onStarted } = subject;
  const canUndo = await keepsVersions(bucket);
  if (!canUndo || entries.length >= MANY || entries.some(({ kind }) => kind === "folder"))
    return open((close) => <DeleteDialog {...subject} canUndo={canUndo} onClose={close} />);

  queueDelete(bucket, entries, what);
  onStarted();
}

async function restore({ bucket, onStarted }: Subject, markers: readonly Entry[]): Promise<void> {
  for (const { key } of markers) await undelete(bucket, key);
  notify(`Restored ${plural(markers.length, "file")}.`);
  onStarted();
}
