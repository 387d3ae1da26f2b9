/** Shows an object's content. Nothing in it is interpreted: SVG is only an image, and HTML is shown as source text. */
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import type { Entry } from "../../api/objects.ts";
import { objectUrl, s3 } from "../../api/s3.ts";
import { Icon } from "../../ui/controls.tsx";
import { FILE_ICONS, fileKindOf } from "./file-kinds.ts";

const TEXT_BYTES_MAX = 256 * 1024;
const IMAGE_BYTES_MAX = 64 * 1024 * 1024;

export function Preview({ bucket, entry, contentType }: { bucket: string; entry: Entry; contentType: string }) {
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
