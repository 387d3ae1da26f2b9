/** What can be done with objects and folders: from a row's menu, the panel, the selection bar, or the keyboard. */

import { ClipboardCopy, Copy, Download, FolderInput, History, Inbox, Link, Pencil, Tag, Trash2 } from "lucide-react";
import { useRights } from "../../api/account.ts";
import { background } from "../../api/background.ts";
import { type Entry, keepsVersions, splitKey, undelete } from "../../api/objects.ts";
import { queueDelete } from "../../tasks/bulk.ts";
import { copyText } from "../../ui/browser.ts";
import { useDialog } from "../../ui/dialog.tsx";
import { plural, visibleName } from "../../ui/format.ts";
import type { Action } from "../../ui/menu.tsx";
import { runChange } from "../../ui/queries.ts";
import { notify } from "../../ui/toasts.tsx";
import { downloadMany, downloadObject } from "./download.ts";
import { DeleteDialog, RenameDialog, TransferDialog } from "./object-dialogs.tsx";
import { ShareDialog, UploadLinkDialog } from "./share-dialog.tsx";
import { TagDialog } from "./tags.tsx";

export type ActionName =
  | "download"
  | "share"
  | "request"
  | "tag"
  | "address"
  | "rename"
  | "copy"
  | "move"
  | "delete"
  | "restore";
/** Actions that do not apply to the entries are false. `targetPrefix` is proposed for copying and moving. */
export type ActionsOf = (entries: readonly Entry[], targetPrefix?: string) => Record<ActionName, Action | false>;

/** Returns the open dialog, and the actions for entries of the folder `prefix`. `started` is called when a change begins. */
export function useObjectActions(bucket: string, prefix: string, started: () => void) {
  const rights = useRights();
  const [dialog, open] = useDialog();
  const actionsOf: ActionsOf = (chosen, targetPrefix = prefix) => {
    const entries = chosen.filter(({ kind }) => kind !== "marker");
    const deleted = chosen.filter(({ kind }) => kind === "marker");
    const one = entries.length === 1 ? entries[0] : undefined;
    const file = one?.kind === "object" ? one : undefined;
    const what = one === undefined ? plural(entries.length, "item") : visibleName(splitKey(one.key)[1]);
    const subject = { bucket, prefix, entries, what, onStarted: started };
    const denied = (action: string) => rights.denied(action, `${bucket}/${chosen[0]?.key}`);
    const some = entries.length > 0;
    const remove = async () => {
      const canUndo = await keepsVersions(bucket);
      if (!canUndo || entries.length >= 1000 || entries.some(({ kind }) => kind === "folder"))
        return open((close) => <DeleteDialog {...subject} canUndo={canUndo} onClose={close} />);
      queueDelete(bucket, entries, what);
      started();
    };
    const restore = async () => {
      for (const { key } of deleted) await undelete(bucket, key);
      notify(`Restored ${plural(deleted.length, "object")}.`);
      started();
    };
    const download = () =>
      file
        ? downloadObject(bucket, file.key)
        : downloadMany(
            bucket,
            prefix,
            entries.map(({ key }) => key),
          );
    const transfer = (isMove: boolean) => () =>
      open((close) => <TransferDialog {...subject} isMove={isMove} targetPrefix={targetPrefix} onClose={close} />);
    const copyAddress = () => copyText(`s3://${bucket}/${one?.key}`).then(() => notify("The address is copied."));
    return {
      download: some && {
        label: "Download",
        icon: Download,
        denied: denied("s3:GetObject"),
        run: () => background(download()),
      },
      share: file !== undefined && {
        label: "Share",
        icon: Link,
        denied: denied("s3:GetObject"),
        run: () => open((close) => <ShareDialog bucket={bucket} objectKey={file.key} onClose={close} />),
      },
      request: one?.kind === "folder" && {
        label: "Request files by link",
        icon: Inbox,
        denied: denied("s3:PutObject"),
        run: () => open((close) => <UploadLinkDialog bucket={bucket} prefix={one.key} onClose={close} />),
      },
      address: one !== undefined && {
        label: "Copy address",
        icon: ClipboardCopy,
        run: () => background(copyAddress()),
      },
      rename: one !== undefined && {
        label: "Rename",
        icon: Pencil,
        denied: denied("s3:DeleteObject"),
        run: () => open((close) => <RenameDialog {...subject} entry={one} onClose={close} />),
      },
      copy: some && { label: "Copy to…", icon: Copy, denied: denied("s3:GetObject"), run: transfer(false) },
      move: some && { label: "Move to…", icon: FolderInput, denied: denied("s3:DeleteObject"), run: transfer(true) },
      tag: some && {
        label: "Tag…",
        icon: Tag,
        denied: denied("s3:PutObjectTagging"),
        run: () => open((close) => <TagDialog {...subject} onClose={close} />),
      },
      delete: some && {
        label: "Delete",
        icon: Trash2,
        isDanger: true,
        denied: denied("s3:DeleteObject"),
        run: () => background(remove()),
      },
      restore: deleted.length > 0 && {
        label: "Restore",
        icon: History,
        denied: denied("s3:DeleteObject"),
        run: () => runChange(restore()),
      },
    };
  };
  return [dialog, actionsOf] as const;
}
