/** The page of an upload link. It needs no account, and shows nothing of what the folder holds. */

import { Check, CircleAlert, File, FileUp, FolderUp, Link2Off, RotateCw, Upload } from "lucide-react";
import { useState } from "react";
import { createRoot } from "react-dom/client";
import { background } from "../api/background.ts";
import { ApiError, messageOf } from "../api/errors.ts";
import { serverNowMs } from "../api/server.ts";
import { Store } from "../api/store.ts";
import { chooseFiles, type LocalFile, transferredFiles } from "../tasks/local-files.ts";
import { Button, Icon, IconButton, Name } from "../ui/controls.tsx";
import { formatBytes, formatMoment, plural } from "../ui/format.ts";
import { useLeaveWarning, useListener } from "../ui/listeners.ts";
import { useTitle } from "../ui/page.tsx";
import { useRoute } from "../ui/route.ts";
import { Empty } from "../ui/states.tsx";
import { useStore } from "../ui/use-store.ts";
import { grantOf, postFile, type UploadGrant } from "./post-form.ts";

/** Of the files that wait or are stored, only this many have a row. */
const ROWS_MAX = 100;

interface Item {
  readonly id: number;
  readonly file: Blob;
  name: string;
  state: "waiting" | "sending" | "stored" | "failed";
  sentBytes: number;
  problem: string;
}

/** Sends files one after the other. */
class Sender {
  readonly items: Item[] = [];
  readonly version = new Store(0);
  private queue = Promise.resolve();

  constructor(private readonly grant: UploadGrant) {}

  add(files: readonly LocalFile[]): void {
    for (const [name, file] of files.filter(([path]) => !path.endsWith("/"))) {
      const item: Item = { id: this.items.length, name, file, state: "waiting", sentBytes: 0, problem: "" };
      this.items.push(item);
      this.enqueue(item);
    }
  }

  enqueue(item: Item): void {
    this.update(item, { state: "waiting" });
    this.queue = this.queue.then(() => this.send(item));
  }

  private update(item: Item, change: Partial<Item>): void {
    Object.assign(item, change);
    this.version.set(this.version.get() + 1);
  }

  private async send(item: Item): Promise<void> {
    const { grant } = this;
    try {
      if (item.file.size > grant.bytesMax) throw new Error(`It is larger than ${formatBytes(grant.bytesMax)}.`);
      this.update(item, { state: "sending", sentBytes: 0 });
      const name = await postFile(grant, item.name, item.file, (sentBytes) => this.update(item, { sentBytes }));
      this.update(item, { state: "stored", name });
    } catch (error) {
      const hasEnded = error instanceof ApiError && error.status === 403;
      this.update(item, { state: "failed", problem: hasEnded ? "This link no longer works." : messageOf(error) });
    }
  }
}

/** Renders the page into `container`. */
export function mountUploadPage(container: HTMLElement): void {
  createRoot(container).render(<UploadPage />);
}

function UploadPage() {
  const { params } = useRoute();
  const grant = grantOf(params);
  useTitle("Upload files");

  return (
    <main className="upload-link stack">
      <div className="brand">
        <i className="mark" />
        <b>sherd</b>
      </div>
      {grant === null || grant.expiresMs <= serverNowMs() ? (
        <Empty
          icon={Link2Off}
          title={grant === null ? "This link is incomplete" : "This link has expired"}
          text="Ask the person who sent it for a new one."
        />
      ) : (
        <Uploads key={params.get("signature")} grant={grant} />
      )}
    </main>
  );
}

function Uploads({ grant }: { grant: UploadGrant }) {
  const [sender] = useState(() => new Sender(grant));
  useStore(sender.version);
  const { failed = [], sending = [], waiting = [], stored = [] } = Object.groupBy(sender.items, ({ state }) => state);
  const isBusy = sending.length + waiting.length > 0;
  const add = (files: readonly LocalFile[]) => sender.add(files);

  useLeaveWarning(isBusy);
  useListener("dragover", (event) => event.preventDefault());

  useListener("drop", (event) => {
    event.preventDefault();
    if (event.dataTransfer) background(transferredFiles(event.dataTransfer).then(add));
  });

  return (
    <>
      <h1>
        Upload files to <Name>{`${grant.bucket}/${grant.prefix}`}</Name>
      </h1>
      <Empty
        icon={Upload}
        title="Drop files or folders here"
        text={`Each file may have up to ${formatBytes(grant.bytesMax)}. The link works until ${formatMoment(grant.expiresMs)}.`}
      >
        <Button kind="primary" icon={FileUp} onClick={() => chooseFiles("files", add)}>
          Choose files
        </Button>
        <Button icon={FolderUp} onClick={() => chooseFiles("folder", add)}>
          Choose a folder
        </Button>
      </Empty>
      <h2 role="status">
        {sender.items.length > 0 && `Uploaded ${stored.length} of ${plural(sender.items.length, "file")}`}
      </h2>
      <ul>
        {[...failed, ...sending, ...[...waiting, ...stored].slice(0, ROWS_MAX)].map((item) => (
          <Row key={item.id} item={item} onRetry={() => sender.enqueue(item)} />
        ))}
      </ul>
    </>
  );
}

function Row({ item: { name, file, state, sentBytes, problem }, onRetry }: { item: Item; onRetry: () => void }) {
  return (
    <li className="row">
      {state === "stored" && <Icon of={Check} className="ok" />}
      {state === "failed" && <Icon of={CircleAlert} className="bad" />}
      {(state === "waiting" || state === "sending") && <Icon of={File} className="quiet" />}
      <span className="name">
        <Name>{name}</Name>
      </span>
      {state === "sending" && <progress className="push" max={file.size || 1} value={sentBytes} aria-label={name} />}
      {(state === "waiting" || state === "stored") && (
        <span className="push soft num">{state === "waiting" ? "waiting" : formatBytes(file.size)}</span>
      )}
      {state === "failed" && (
        <>
          <span className="push bad">{problem}</span>
          <IconButton icon={RotateCw} label={`Retry ${name}`} onClick={onRetry} />
        </>
      )}
    </li>
  );
}
