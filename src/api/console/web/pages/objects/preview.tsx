/** Shows an object's content. Nothing in it is interpreted: SVG is only an image, and HTML is shown as source text. */

import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { listPage } from "../../api/objects.ts";
import { objectUrl } from "../../api/s3.ts";
import { Name } from "../../ui/controls.tsx";
import { formatBytes } from "../../ui/format.ts";
import { type FileKind, fileKindOf } from "./file-kinds.ts";
import { type PreviewProps, readIfText, readText, TEXT_BYTES_MAX } from "./previews/content.ts";
import { PdfPreview } from "./previews/pdf-preview.tsx";
import { Placeholder } from "./previews/placeholder.tsx";
import { type TableFormat, TablePreview } from "./previews/table-preview.tsx";

const IMAGE_BYTES_MAX = 64 * 1024 * 1024;

export function Preview(props: PreviewProps) {
  const { key, size } = props.entry;
  const kind = fileKindOf(key, props.contentType);
  const format = tableFormatOf(props);

  if (size === 0) return <Placeholder kind={kind}>This file is empty</Placeholder>;
  if (/\.pdf$/i.test(key) || props.contentType === "application/pdf") return <PdfPreview {...props} />;
  if (key.endsWith(".zip")) return <Zip {...props} />;
  if (format !== null) return <TablePreview {...props} format={format} />;
  if (kind === "image" || kind === "video" || kind === "audio") return <Media {...props} kind={kind} />;
  if (kind === "archive" || kind === "document") return <Placeholder kind={kind}>No preview</Placeholder>;
  return <Text {...props} kind={kind} />;
}

function tableFormatOf({ entry: { key }, contentType }: PreviewProps): TableFormat | null {
  const extension = /\.(csv|tsv|parquet)$/.exec(key.toLowerCase())?.[1];
  if (extension !== undefined) return extension as TableFormat;

  // Programs upload "rows.csv.gz" as text/csv, too.
  if (fileKindOf(key) !== "other") return null;
  if (contentType.startsWith("text/csv")) return "csv";
  if (contentType.startsWith("text/tab-separated-values")) return "tsv";
  return contentType.endsWith("parquet") ? "parquet" : null;
}

/**
 * Lists the members of a zip archive. The server reads the archive's directory, so the size of the archive does not
 * matter.
 */
function Zip(props: PreviewProps) {
  const { bucket, entry } = props;
  const prefix = `${entry.key}/`;

  const { data, isPending } = useQuery({
    queryKey: ["zip", bucket, entry.key, entry.etag],
    queryFn: ({ signal }) => listPage(bucket, { prefix, isDeep: true, isInArchive: true }, {}, signal),
    staleTime: "static",
    gcTime: 0,
  });
  if (data === undefined || data.entries.length === 0)
    return <Placeholder kind="archive">{!isPending && "No preview"}</Placeholder>;

  return (
    <ul className="preview members" aria-label="Files in the archive" tabIndex={0}>
      {data.entries.map(({ key, size }) => (
        <li key={key} className="name">
          <Name>{key.slice(prefix.length)}</Name>
          <span className="push num quiet">{formatBytes(size)}</span>
        </li>
      ))}
      {data.next !== null && <li className="quiet">Only the first 1,000 files are shown.</li>}
    </ul>
  );
}

/** Previews a text file. A file of an unknown kind is shown if its content is text. */
function Text({ bucket, entry, kind }: PreviewProps & { kind: FileKind }) {
  const { key, size, etag } = entry;
  const { data, isPending } = useQuery({
    queryKey: ["preview", bucket, key, etag],
    queryFn: ({ signal }) => (kind === "other" ? readIfText(bucket, entry, signal) : readText(bucket, key, signal)),
    staleTime: "static",
    gcTime: 0,
  });
  if (typeof data !== "string") return <Placeholder kind={kind}>{!isPending && "No preview"}</Placeholder>;

  return (
    <pre className="preview tall" tabIndex={0}>
      {data}
      {size > TEXT_BYTES_MAX && "\n… (only the first 256 KiB are shown)"}
    </pre>
  );
}

function Media({ bucket, entry: { key, size, etag }, kind }: PreviewProps & { kind: FileKind }) {
  const [isBroken, setBroken] = useState(kind === "image" && size > IMAGE_BYTES_MAX);
  const { data, isError } = useQuery({
    queryKey: ["media", bucket, key, etag],
    queryFn: () => objectUrl(bucket, key, /\.svg$/i.test(key) ? { "response-content-type": "image/svg+xml" } : {}),
    staleTime: "static", // a new URL would restart the player
    gcTime: 0,
  });
  if (data === undefined || isBroken)
    return <Placeholder kind={kind}>{(isBroken || isError) && "No preview"}</Placeholder>;

  const media = { src: data, onError: () => setBroken(true) };
  if (kind === "image") return <img className="preview" alt="Preview" {...media} />;
  const Player = kind === "video" ? "video" : "audio";
  return <Player className="preview" controls preload="metadata" {...media} />;
}
