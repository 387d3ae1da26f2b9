/** Edits a small text file in place. It saves only over the content that it has read. */
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { ApiError } from "../../api/errors.ts";
import { type Entry, headersOf, headersToKeep, splitKey, tagsOf } from "../../api/objects.ts";
import { s3 } from "../../api/s3.ts";
import { Dialog, Form } from "../../ui/dialog.tsx";
import { Field } from "../../ui/fields.tsx";
import { formatBytes, visibleName } from "../../ui/format.ts";
import { Loaded } from "../../ui/states.tsx";
import { notify } from "../../ui/toasts.tsx";
import { decodeText, encodeText } from "./editable-text.ts";
import { fileKindOf } from "./file-kinds.ts";

const EDITED_BYTES_MAX = 1024 * 1024;
const BINARY_KINDS: readonly string[] = ["image", "video", "audio", "document", "archive"];
const CHANGED_CODES = ["PreconditionFailed", "ConditionalRequestConflict", "NoSuchKey", "HTTP 404"];

interface EditProps {
  bucket: string;
  objectKey: string;
  onClose: () => void;
}

type Opened = Awaited<ReturnType<typeof readText>>;

/** Whether a file is worth offering for editing. Only its content can tell for sure. */
export function mayBeText({ key, size }: Entry): boolean {
  return size <= EDITED_BYTES_MAX && !BINARY_KINDS.includes(fileKindOf(key));
}

async function readText(bucket: string, key: string, signal: AbortSignal) {
  const headers = await headersOf(bucket, { key }, signal);
  if (Number(headers["content-length"]) > EDITED_BYTES_MAX)
    throw new Error(`Only files of up to ${formatBytes(EDITED_BYTES_MAX)} can be edited here.`);

  // The browser would unpack it, and the plain text would then be stored under the old encoding.
  const encoding = headers["content-encoding"] ?? "identity";
  if (encoding !== "identity") throw new Error(`This file is encoded with ${encoding}, and cannot be edited here.`);

  const etag = headers["etag"] ?? "";
  const response = await s3("GET", bucket, { key, headers: { "if-match": etag }, signal });
  const { text, format } = decodeText(new Uint8Array(await response.arrayBuffer()));
  return { text, format, etag };
}

async function writeText(bucket: string, key: string, body: string, etag: string): Promise<void> {
  // Headers and tags are read only now, because the ETag does not tell whether they have changed.
  const current = await headersOf(bucket, { key });
  const headers = headersToKeep(current);
  if (Number(current["x-amz-tagging-count"]) > 0)
    headers["x-amz-tagging"] = new URLSearchParams(await tagsOf(bucket, key)).toString();

  headers["if-match"] = etag;
  await s3("PUT", bucket, { key, headers, body });
}

export function EditDialog(props: EditProps) {
  const { bucket, objectKey, onClose } = props;
  const query = useQuery({
    queryKey: ["edit", bucket, objectKey],
    queryFn: ({ signal }) => readText(bucket, objectKey, signal),
    staleTime: "static", // a newer ETag under the same draft would overwrite the other person's change
    gcTime: 0,
  });

  return (
    <Dialog large title={`Edit ${visibleName(splitKey(objectKey)[1])}`} onClose={onClose}>
      <Loaded query={query} needs={`s3:GetObject on ${bucket}/${objectKey}`}>
        {(opened) => <Editor {...props} opened={opened} />}
      </Loaded>
    </Dialog>
  );
}

function Editor({ bucket, objectKey, onClose, opened }: EditProps & { opened: Opened }) {
  const [original] = useState(opened);
  const [text, setText] = useState(original.text);

  const save = async () => {
    if (text === original.text) return onClose();

    try {
      await writeText(bucket, objectKey, encodeText(text, original.format), original.etag);
    } catch (error) {
      if (!(error instanceof ApiError && CHANGED_CODES.includes(error.code))) throw error;
      throw new Error("Somebody has changed or deleted this file in the meantime. Copy your text, and open it again.");
    }

    notify("The file is saved.");
    onClose();
  };

  return (
    <Form name="edit-text" action="Save" onSubmit={save} onCancel={onClose}>
      <Field
        label="Text"
        mono
        rows={20}
        value={text}
        onChange={setText}
        hint="The file keeps its type, metadata, tags and encryption."
        autoFocus
      />
    </Form>
  );
}
