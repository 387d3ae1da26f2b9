/** Deletes a bucket, and on request everything in it. */
import { useState } from "react";
import { ApiError } from "../../api/errors.ts";
import { s3 } from "../../api/s3.ts";
import { ConfirmDialog } from "../../ui/dialog.tsx";
import { Checkbox } from "../../ui/fields.tsx";
import { navigate } from "../../ui/route.ts";
import { notify } from "../../ui/toasts.tsx";

export function DeleteBucketDialog({ bucket, onClose }: { bucket: string; onClose: () => void }) {
  const [withContent, setWithContent] = useState(false);

  const remove = async () => {
    try {
      await s3("DELETE", bucket, { headers: withContent ? { "x-minio-force-delete": "true" } : {} });
    } catch (error) {
      if (!(error instanceof ApiError && error.code === "BucketNotEmpty")) throw error;
      throw new Error("The bucket still has files or old versions. Tick the box to delete them too.");
    }

    notify(`Deleted ${bucket}.`);
    navigate("#/buckets");
  };

  return (
    <ConfirmDialog
      name="delete-bucket"
      title={`Delete ${bucket}?`}
      action="Delete bucket"
      typed={bucket}
      needs={`s3:${withContent ? "Force" : ""}DeleteBucket on ${bucket}`}
      onSubmit={remove}
      onClose={onClose}
    >
      <p className="soft">The bucket and its settings are deleted. This cannot be undone.</p>
      <Checkbox label="Also delete all its files and their versions" checked={withContent} onChange={setWithContent} />
    </ConfirmDialog>
  );
}
