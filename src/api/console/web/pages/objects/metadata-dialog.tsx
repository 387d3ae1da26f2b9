/** Edits an object's headers, user metadata and storage class. S3 does that by copying the object onto itself. */
import { useState } from "react";
import { metadataHeaders, metadataOf } from "../../api/metadata.ts";
import { type Entry, replaceMetadata, splitKey } from "../../api/objects.ts";
import { FormDialog } from "../../ui/dialog.tsx";
import { Field, Select } from "../../ui/fields.tsx";
import { visibleName } from "../../ui/format.ts";
import { notify } from "../../ui/toasts.tsx";
import { PairFields, type Pairs } from "./pair-fields.tsx";

const EDITED_HEADERS = [
  ["content-type", "Content type", "Tells browsers what the file is, for example image/png."],
  ["cache-control", "Cache control", "For example max-age=3600."],
  ["content-disposition", "Content disposition", "With attachment, browsers save the file instead of showing it."],
] as const;
const STORAGE_CLASSES = [
  ["STANDARD", "Standard"],
  ["REDUCED_REDUNDANCY", "Reduced redundancy (less parity)"],
] as const;

function metadataProblem(text: string, part: "name" | "value"): string | null {
  return part === "name" && /[^a-z0-9!#$%&'*+.^_`|~-]/.test(text)
    ? "Use lower-case letters, digits and hyphens."
    : null;
}

export function MetadataDialog(props: {
  bucket: string;
  entry: Entry;
  headers: Readonly<Record<string, string>>;
  onClose: () => void;
}) {
  const { bucket, entry, headers, onClose } = props;
  const [changed, setChanged] = useState<Record<string, string>>({});
  const [pairs, setPairs] = useState<Pairs>(() => metadataOf(headers));

  const set = (name: string) => (value: string) => setChanged({ ...changed, [name]: value });

  const save = async () => {
    await replaceMetadata(bucket, entry, changed, metadataHeaders(pairs));
    notify("The metadata is saved.");
  };

  const storageClass = changed["x-amz-storage-class"] ?? headers["x-amz-storage-class"];

  return (
    <FormDialog
      name="edit-metadata"
      title={`Metadata of ${visibleName(splitKey(entry.key)[1])}`}
      action="Save"
      needs={`s3:PutObject on ${bucket}/${entry.key}`}
      onSubmit={save}
      onClose={onClose}
    >
      {EDITED_HEADERS.map(([name, label, hint]) => (
        <Field
          key={name}
          label={label}
          hint={hint}
          value={changed[name] ?? headers[name] ?? ""}
          onChange={set(name)}
          problem={/[^ -~]/.test(changed[name] ?? "") ? "Use only ASCII characters." : null}
        />
      ))}
      <Select<string>
        label="Storage class"
        value={storageClass === "REDUCED_REDUNDANCY" ? storageClass : "STANDARD"}
        onChange={set("x-amz-storage-class")}
        options={STORAGE_CLASSES}
      />
      <PairFields pairs={pairs} onChange={setPairs} adds="Add metadata" problemOf={metadataProblem} />
      <p className="quiet">
        The server writes the file again, with its tags and encryption. Where versions are kept, that adds one.
      </p>
    </FormDialog>
  );
}
