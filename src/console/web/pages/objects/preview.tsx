/** Shows an object's content. Nothing in it is interpreted: SVG is only an image, and HTML is shown as source text. */

import { useQuery } from "@tanstack/react-query";
import { ExternalLink } from "lucide-react";
import { useState } from "react";
import { background } from "../../api/background.ts";
import { type Entry, listPage } from "../../api/objects.ts";
import { objectUrl, pathOf, s3 } from "../../api/s3.ts";
import { s3Endpoint } from "../../api/server.ts";
import { currentKeys } from "../../api/session.ts";
import { presignedUrl } from "../../api/sign.ts";
import { Button, Icon, Name } from "../../ui/controls.tsx";
import { formatBytes } from "../../ui/format.ts";
import { FILE_ICONS, fileKindOf } from "./file-kinds.ts";

const TEXT_BYTES_MAX = 256 * 1024;
const IMAGE_BYTES_MAX = 64 * 1024 * 1024;
const PDF_SECONDS = 3600;

interface PreviewProps {
  bucket: string;
  entry: Entry;
  contentType: string;
}

export function Preview(props: PreviewProps) {
  const { entry, contentType } = props;
  if (entry.size > 0 && (/\.pdf$/i.test(entry.key) || contentType === "application/pdf")) return <Pdf {...props} />;
  return entry.size > 0 && entry.key.endsWith(".zip") ? <Zip {...props} /> : <Content {...props} />;
}

/** A browser's PDF viewer runs scripts, so it gets the S3 address. The forced type keeps HTML from posing as a PDF. */
function Pdf({ bucket, entry: { key } }: PreviewProps) {
  const show = async () => {
    const query = { "response-content-type": "application/pdf", "response-content-disposition": "inline" };
    const request = { method: "GET", path: pathOf(bucket, key), query };
    open(await presignedUrl(await currentKeys(), request, PDF_SECONDS, s3Endpoint()), "_blank", "noopener");
  };
  return (
    <div className="preview none">
      <Icon of={FILE_ICONS.document} />
      <Button small icon={ExternalLink} onClick={() => background(show())}>
        Open the PDF
      </Button>
    </div>
  );
}

/** The server reads the archive's directory, so the size of the archive does not matter. */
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
    return (
      <div className="preview none">
        <Icon of={FILE_ICONS.archive} />
        {!isPending && "No preview"}
      </div>
    );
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

function Content({ bucket, entry, contentType }: PreviewProps) {
  const { key, size, etag } = entry;
  const kind = fileKindOf(key, contentType);
  const isText = kind === "text" || kind === "code";
  const isMedia = kind === "video" || kind === "audio" || (kind === "image" && size <= IMAGE_BYTES_MAX);
  const [isBroken, setBroken] = useState(false);
  const { data, isError } = useQuery({
    queryKey: ["preview", bucket, key, etag],
    enabled: size > 0 && (isText || isMedia),
    staleTime: "static", // a new URL would restart the player
    gcTime: 0,
    async queryFn({ signal }) {
      if (isMedia)
        return await objectUrl(bucket, key, /\.svg$/i.test(key) ? { "response-content-type": "image/svg+xml" } : {});
      const text = await (
        await s3("GET", bucket, { key, headers: { range: `bytes=0-${TEXT_BYTES_MAX - 1}` }, signal })
      ).text();
      return size > TEXT_BYTES_MAX ? `${text.slice(0, TEXT_BYTES_MAX)}\n… (only the first 256 KiB are shown)` : text;
    },
  });
  const media = { src: data, onError: () => setBroken(true) };
  if (data === undefined || isBroken)
    return (
      <div className="preview none">
        <Icon of={FILE_ICONS[kind]} />
        {(isBroken || isError || size === 0 || !(isText || isMedia)) &&
          (size === 0 ? "This file is empty" : "No preview")}
      </div>
    );
  if (isText)
    return (
      <pre className="preview" tabIndex={0}>
        {data}
      </pre>
    );
  if (kind === "image") return <img className="preview" alt="Preview" {...media} />;
  const Player = kind === "video" ? "video" : "audio";
  return <Player className="preview" controls preload="metadata" {...media} />;
}
