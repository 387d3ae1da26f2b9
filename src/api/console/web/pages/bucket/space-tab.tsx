/** What takes a bucket's space: current files, old versions and unfinished uploads. And the ways to free it. */
import { Trash2 } from "lucide-react";
import { type Rights, useBucketDetails, useRights } from "../../api/account.ts";
import { orElse } from "../../api/errors.ts";
import { s3 } from "../../api/s3.ts";
import { type Amount, bytesOf, type OpenUpload, openUploadsOf, sizeOf } from "../../api/space.ts";
import { queueAbortUploads, queueEmptyBucket } from "../../tasks/empty-bucket.ts";
import { forgetUpload } from "../../tasks/unfinished-uploads.ts";
import { Card, Table } from "../../ui/card.tsx";
import { Button, Name, Time } from "../../ui/controls.tsx";
import { ConfirmDialog, useDialog } from "../../ui/dialog.tsx";
import { formatBytes, formatCount, visibleName } from "../../ui/format.ts";
import { Failure } from "../../ui/states.tsx";
import { CountingState, Figure } from "../objects/space.tsx";
import { type Counting, useCounting } from "../objects/use-counting.ts";

const UPLOADS_SHOWN_MAX = 100;
const WHOLE_BUCKET = [{ key: "", kind: "folder", size: 0 }] as const;

/** `bytes` are NaN if the person may not list the parts. */
type MeasuredUpload = OpenUpload & { readonly bytes: number };

interface Uploads {
  readonly total: Amount;
  readonly largest: readonly MeasuredUpload[];
}

async function* countUploads(bucket: string, rights: Rights, signal: AbortSignal): AsyncGenerator<Uploads> {
  let total: Amount = { count: 0, bytes: 0 };
  let largest: MeasuredUpload[] = [];

  for await (const upload of openUploadsOf(bucket, signal)) {
    const mayMeasure = rights.may("s3:ListMultipartUploadParts", `${bucket}/${upload.key}`);
    const bytes = mayMeasure ? await bytesOf(bucket, upload, signal) : Number.NaN;
    if (bytes === null) continue;

    total = { count: total.count + 1, bytes: total.bytes + bytes };
    largest = [...largest, { ...upload, bytes }].sort((a, b) => (b.bytes || 0) - (a.bytes || 0));
    largest = largest.slice(0, UPLOADS_SHOWN_MAX);
    yield { total, largest };
  }

  yield { total, largest };
}

export function SpaceTab({ bucket }: { bucket: string }) {
  const rights = useRights();
  const hasVersions = rights.mayListVersions(bucket, "");
  const size = useCounting((signal) => sizeOf(bucket, WHOLE_BUCKET, hasVersions ? "all versions" : "current", signal));
  const uploads = useCounting((signal) => countUploads(bucket, rights, signal));

  const isSized = size.state === "done";
  const oldVersions = hasVersions ? size.latest?.oldVersions : undefined;

  const countAgain = () => {
    size.restart();
    uploads.restart();
  };

  return (
    <div className="page tab">
      <Card title="What takes the space" aside={<CountingState of={[size, uploads]} />}>
        <dl className="facts figures">
          <Figure label="Current files" noun="file" amount={size.latest?.files} isFinal={isSized} />
          <Figure label="Old versions" noun="version" amount={oldVersions} isFinal={isSized} />
          <Figure
            label="Unfinished uploads"
            noun="upload"
            amount={uploads.latest?.total}
            isFinal={uploads.state === "done"}
          />
        </dl>
        {size.state === "failed" && <Failure error={size.error} needs={`s3:ListBucket on ${bucket}`} />}
      </Card>
      <UnfinishedUploads bucket={bucket} uploads={uploads} />
      <EmptyBucket bucket={bucket} onEnd={countAgain} />
    </div>
  );
}

function UnfinishedUploads({ bucket, uploads }: { bucket: string; uploads: Counting<Uploads> }) {
  const rights = useRights();
  const [dialog, open] = useDialog();

  const { largest = [], total } = uploads.latest ?? {};
  const denied = (key: string) => rights.denied("s3:AbortMultipartUpload", `${bucket}/${key}`);

  const abortOne = (upload: OpenUpload) =>
    open((close) => <AbortDialog bucket={bucket} upload={upload} onEnd={uploads.restart} onClose={close} />);

  const abortAll = () =>
    open((close) => (
      <ConfirmDialog
        name="abort-all-uploads"
        title="Abort all unfinished uploads?"
        action="Abort all"
        typed={bucket}
        onSubmit={() => queueAbortUploads(bucket, uploads.restart)}
        onClose={close}
      >
        <p className="soft">Their parts are deleted. Uploads that are running right now fail too.</p>
      </ConfirmDialog>
    ));

  const rowOf = (upload: MeasuredUpload) =>
    [
      upload.uploadId,
      <Name key="file">{upload.key}</Name>,
      <Time key="started" ms={upload.startedMs} />,
      Number.isNaN(upload.bytes) ? "–" : formatBytes(upload.bytes),
      <Button key="abort" small denied={denied(upload.key)} onClick={() => abortOne(upload)}>
        Abort
      </Button>,
    ] as const;

  const allButton = (
    <Button denied={denied("*")} onClick={abortAll}>
      Abort all
    </Button>
  );

  return (
    <Card title="Unfinished uploads" aside={largest.length > 1 && allButton}>
      {uploads.state === "failed" && (
        <Failure error={uploads.error} needs={`s3:ListBucketMultipartUploads on ${bucket}`} />
      )}
      {uploads.state === "done" && largest.length === 0 && <p className="soft">There are none.</p>}
      {largest.length > 0 && (
        <Table label="Unfinished uploads" titles={["File", "Started", ">Size", ""]} rows={largest.map(rowOf)} />
      )}
      {total !== undefined && total.count > largest.length && (
        <p className="quiet">
          These are the largest {largest.length} of {formatCount(total.count)}.
        </p>
      )}
      <p className="quiet">Uploads that were begun on MinIO cannot be listed here. They expire by themselves.</p>
      {dialog}
    </Card>
  );
}

function AbortDialog(props: { bucket: string; upload: OpenUpload; onEnd: () => void; onClose: () => void }) {
  const { bucket, upload, onEnd, onClose } = props;
  const { key, uploadId } = upload;

  const abort = async () => {
    try {
      // An abort also succeeds if the upload has been completed meanwhile. Listing its parts reports that.
      await orElse(s3("GET", bucket, { key, query: { uploadId, "max-parts": "1" } }), null, "AccessDenied");
      await s3("DELETE", bucket, { key, query: { uploadId } });
      forgetUpload(upload);
    } finally {
      onEnd();
    }
  };

  return (
    <ConfirmDialog
      name="abort-upload"
      title={`Abort the upload of ${visibleName(key)}?`}
      action="Abort upload"
      needs={`s3:AbortMultipartUpload on ${bucket}/${key}`}
      onSubmit={abort}
      onClose={onClose}
    >
      <p className="soft">Its parts are deleted. If it is still running, it fails.</p>
    </ConfirmDialog>
  );
}

function EmptyBucket({ bucket, onEnd }: { bucket: string; onEnd: () => void }) {
  const denied = useRights().denied("s3:DeleteObject", `${bucket}/*`);
  const details = useBucketDetails(bucket);
  const [dialog, open] = useDialog();

  const confirm = () =>
    open((close) => (
      <ConfirmDialog
        name="empty-bucket"
        title={`Empty ${bucket}?`}
        action="Empty bucket"
        typed={bucket}
        onSubmit={() => queueEmptyBucket(bucket, onEnd)}
        onClose={close}
      >
        <p className="soft">All files, old versions and unfinished uploads are deleted. This cannot be undone.</p>
        {details?.locking && <p className="soft">Versions that are locked stay.</p>}
        {details?.replication && <p className="bad">Replication can pass these deletions on to the bucket's copies.</p>}
      </ConfirmDialog>
    ));

  const button = (
    <Button icon={Trash2} denied={denied} onClick={confirm}>
      Empty bucket
    </Button>
  );

  return (
    <Card title="Empty this bucket" aside={button}>
      <p className="soft">Permanently deletes everything in the bucket. The bucket and its settings stay.</p>
      {dialog}
    </Card>
  );
}
