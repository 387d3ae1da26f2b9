/** The panel beside the list: one file's preview, details, versions and tags. */

import { ChevronLeft, ChevronRight, Maximize2, Minimize2, X } from "lucide-react";
import { useEffect, useRef } from "react";
import { useRights } from "../../api/account.ts";
import { background } from "../../api/background.ts";
import { orElse } from "../../api/errors.ts";
import { type Entry, headersOf, splitKey, tagsOf, versionsOf } from "../../api/objects.ts";
import { classes, IconButton, Name } from "../../ui/controls.tsx";
import { ActionButton, ActionMenu } from "../../ui/menu.tsx";
import { Tabs } from "../../ui/page.tsx";
import { queryClient, usePermittedQuery } from "../../ui/queries.ts";
import { hrefWith, useParam, useRoute } from "../../ui/route.ts";
import { useShortcuts } from "../../ui/shortcuts.ts";
import { Loaded } from "../../ui/states.tsx";
import type { ActionsOf } from "./object-actions.tsx";
import { Details } from "./object-details.tsx";
import { Preview } from "./preview.tsx";
import { TagsForm } from "./tags.tsx";
import { Versions } from "./versions.tsx";

interface PanelProps {
  bucket: string;
  objectKey: string;
  /** The ETag in the file's row. The list is reloaded by itself, and the panel follows it. */
  listedEtag: string | undefined;
  actionsOf: ActionsOf;
  onClose: () => void;
  /** Each opens a neighbouring object of the list, if there is one. */
  onPrevious: (() => void) | undefined;
  onNext: (() => void) | undefined;
}

/** Returns the current object with its headers, or null if there is none. */
async function describe(bucket: string, key: string) {
  const headers = await orElse(headersOf(bucket, { key }), null, "NoSuchKey", "HTTP 404");
  if (headers === null) return null;

  const modifiedMs = Date.parse(headers["last-modified"] ?? "");
  const entry: Entry = {
    key,
    kind: "object",
    size: Number(headers["content-length"]),
    modifiedMs,
    etag: headers["etag"] ?? "",
    isLatest: true,
  };

  return { entry, headers };
}

function useFileQueries(bucket: string, key: string, listedEtag: string | undefined) {
  const rights = useRights();

  const head = usePermittedQuery(rights.may("s3:GetObject", `${bucket}/${key}`), {
    queryKey: ["head", bucket, key],
    queryFn: () => describe(bucket, key),
  });

  const versions = usePermittedQuery(rights.mayListVersions(bucket, key), {
    queryKey: ["versions", bucket, key],
    queryFn: () => versionsOf(bucket, key),
  });

  const tags = usePermittedQuery(rights.may("s3:GetObjectTagging", `${bucket}/${key}`), {
    queryKey: ["tags", bucket, key],
    queryFn: () => tagsOf(bucket, key),
    enabled: Boolean(head.data) || head.error !== null,
  });

  const lastEtag = useRef(listedEtag);
  useEffect(() => {
    if (listedEtag === lastEtag.current) return;
    lastEtag.current = listedEtag;

    for (const name of ["head", "versions", "tags"])
      background(queryClient.invalidateQueries({ queryKey: [name, bucket, key] }, { cancelRefetch: false }));
  }, [bucket, key, listedEtag]);

  return { head, versions, tags };
}

export function ObjectPanel(props: PanelProps) {
  const { bucket, objectKey: key, listedEtag } = props;
  const [large] = useParam("large");
  const { head, versions, tags } = useFileQueries(bucket, key, listedEtag);

  const tab = useRoute().params.get("view") ?? ((versions.data?.length ?? 0) > 1 ? "versions" : "details");

  const tabs = [
    { id: "details", text: "Details" },
    { id: "versions", text: "Versions", count: versions.data?.length },
    { id: "tags", text: "Tags", count: tags.data?.length || undefined },
  ].map((one) => ({ ...one, href: hrefWith({ view: one.id }) }));

  const body = () => {
    if (tab === "versions")
      return (
        <Loaded query={versions} needs={`s3:ListBucketVersions on ${bucket}`}>
          {(all) => <Versions bucket={bucket} versions={all} />}
        </Loaded>
      );

    if (head.data === null) return <p className="panel-body soft">This file does not exist, or it has been deleted.</p>;
    if (tab === "tags")
      return (
        <Loaded query={tags} needs={`s3:GetObjectTagging on ${bucket}/${key}`}>
          {(all) => <TagsForm bucket={bucket} objectKey={key} tags={all} />}
        </Loaded>
      );

    return (
      <Loaded query={head} needs={`s3:GetObject on ${bucket}/${key}`}>
        {(found) => found && <Details bucket={bucket} {...found} />}
      </Loaded>
    );
  };

  return (
    <aside className={classes("panel", large !== "" && "large")} aria-label="File">
      <PanelHeader {...props} entry={head.data?.entry} contentType={head.data?.headers["content-type"] ?? ""} />
      <Tabs label="File" tabs={tabs} current={tab} />
      {body()}
    </aside>
  );
}

/** The preview, the name and the actions. `entry` is undefined while it loads, and if there is no such file. */
function PanelHeader(props: PanelProps & { entry: Entry | undefined; contentType: string }) {
  const { bucket, objectKey, entry, contentType, actionsOf, onClose, onPrevious, onNext } = props;
  const [large, setLarge] = useParam("large");
  const isLarge = large !== "";

  const { download, share, ...more } = actionsOf(entry === undefined ? [] : [entry]);
  useShortcuts({
    Escape: isLarge ? () => setLarge("") : onClose,
    ArrowLeft: onPrevious,
    ArrowRight: onNext,
    d: download ? download.run : undefined,
    s: share ? share.run : undefined,
  });

  return (
    <header>
      {entry && <Preview key={entry.etag} bucket={bucket} entry={entry} contentType={contentType} />}
      <div className="row">
        <h2>
          <Name>{splitKey(objectKey)[1]}</Name>
        </h2>
        <span className="push row">
          {entry && (
            <IconButton
              className="optional"
              icon={isLarge ? Minimize2 : Maximize2}
              label={isLarge ? "Shrink" : "Enlarge"}
              onClick={() => setLarge(isLarge ? "" : "1")}
            />
          )}
          <IconButton icon={X} label="Close" onClick={onClose} />
        </span>
      </div>
      {entry && (
        <div className="row">
          <ActionButton action={download} />
          <ActionButton action={share} />
          <ActionMenu label="More actions" className="only" actions={Object.values(more)} />
          <IconButton
            className="push"
            icon={ChevronLeft}
            label="Previous file"
            disabled={!onPrevious}
            onClick={onPrevious}
          />
          <IconButton icon={ChevronRight} label="Next file" disabled={!onNext} onClick={onNext} />
        </div>
      )}
    </header>
  );
}
