/** The ways to start an upload: buttons, dropping, and pasting. */

import { ChevronDown, FileUp, FolderUp, Inbox, Upload } from "lucide-react";
import { useState } from "react";
import { useRights } from "../../api/account.ts";
import { background } from "../../api/background.ts";
import type { BucketFolder } from "../../api/objects.ts";
import { chooseFiles, transferredFiles, uploadFiles } from "../../tasks/local-files.ts";
import { Button, Name } from "../../ui/controls.tsx";
import { useDialog } from "../../ui/dialog.tsx";
import { useListener } from "../../ui/listeners.ts";
import { ActionMenu } from "../../ui/menu.tsx";
import { useShortcuts } from "../../ui/shortcuts.ts";
import { UploadLinkDialog } from "./share-dialog.tsx";

/** Opens the browser's dialog for files or for a folder, and uploads what is chosen. */
export function chooseUploads({ bucket, prefix }: BucketFolder, what: "files" | "folder"): void {
  chooseFiles(what, (files) => background(uploadFiles(bucket, prefix, files)));
}

export function UploadButton(target: BucketFolder) {
  const denied = useRights().denied("s3:PutObject", `${target.bucket}/${target.prefix}*`);
  const files = () => chooseUploads(target, "files");
  const [dialog, open] = useDialog();
  const request = () => open((close) => <UploadLinkDialog {...target} onClose={close} />);
  useShortcuts({ u: denied === undefined ? files : undefined });

  return (
    <span className="split">
      <Button kind="primary" icon={Upload} denied={denied} onClick={files}>
        Upload
      </Button>
      <ActionMenu
        label="Upload files or a folder"
        icon={ChevronDown}
        className="primary"
        actions={[
          { label: "Upload files", icon: FileUp, denied, run: files },
          { label: "Upload a folder", icon: FolderUp, denied, run: () => chooseUploads(target, "folder") },
          { label: "Request files by link", icon: Inbox, denied, run: request },
        ]}
      />
      {dialog}
    </span>
  );
}

/** Accepts files that are dropped or pasted anywhere in the window. */
export function DropTarget({ bucket, prefix }: BucketFolder) {
  const [isOver, setOver] = useState(false);

  const take = (event: Event, data: DataTransfer | null) => {
    setOver(false);
    if (!hasFiles(data)) return;

    event.preventDefault();
    background(transferredFiles(data).then((files) => uploadFiles(bucket, prefix, files)));
  };

  useListener("dragover", (event) => {
    if (!hasFiles(event.dataTransfer)) return;
    event.preventDefault();
    setOver(true);
  });

  useListener("dragleave", (event) => event.relatedTarget === null && setOver(false));
  useListener("drop", (event) => take(event, event.dataTransfer));
  useListener("paste", (event) => take(event, event.clipboardData));

  return (
    isOver && (
      <div className="drop">
        <p>
          Drop to upload to <Name>{`${bucket}/${prefix}`}</Name>
        </p>
      </div>
    )
  );
}

function hasFiles(data: DataTransfer | null): data is DataTransfer {
  return data?.types.includes("Files") === true;
}
