/** A file's addresses, its facts, its metadata, and its lock. */
import { Lock, Pencil } from "lucide-react";
import { Fragment, type ReactNode, useState } from "react";
import { useBucketDetails, useRights } from "../../api/account.ts";
import { headerText, metadataOf } from "../../api/metadata.ts";
import type { Entry } from "../../api/objects.ts";
import { s3 } from "../../api/s3.ts";
import { element } from "../../api/xml.ts";
import { Button, Name, Time } from "../../ui/controls.tsx";
import { FormDialog, useDialog } from "../../ui/dialog.tsx";
import { Checkbox, Choice, Field } from "../../ui/fields.tsx";
import { formatBytes, plural } from "../../ui/format.ts";
import { Address, urlOf, useIsPublic } from "./addresses.tsx";
import { MetadataDialog } from "./metadata-dialog.tsx";

interface Described {
  bucket: string;
  entry: Entry;
  headers: Readonly<Record<string, string>>;
}

export function Details({ bucket, entry, headers }: Described) {
  const [dialog, open] = useDialog();
  const canLock = useBucketDetails(bucket)?.locking === true;
  const isPublic = useIsPublic(bucket)(entry);

  const denied = useRights().denied("s3:PutObject", `${bucket}/${entry.key}`);

  const described = { bucket, entry, headers };

  return (
    <div className="panel-body stack">
      <Address
        label="URL"
        text={urlOf(bucket, entry.key)}
        hint={
          isPublic
            ? "Public: anyone can download it."
            : "Unless the file is public, it needs a key. Share makes a link."
        }
      />
      <Address label="S3 address" text={`s3://${bucket}/${entry.key}`} />
      <dl className="pairs">
        {factsOf(entry, headers).map(([name, value]) => (
          <Fragment key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </Fragment>
        ))}
      </dl>
      <div className="row">
        <Button
          icon={Pencil}
          denied={denied}
          onClick={() => open((close) => <MetadataDialog {...described} onClose={close} />)}
        >
          Edit metadata
        </Button>
        {canLock && (
          <Button icon={Lock} onClick={() => open((close) => <LockDialog {...described} onClose={close} />)}>
            Lock…
          </Button>
        )}
      </div>
      {dialog}
    </div>
  );
}

function factsOf(entry: Entry, headers: Described["headers"]): [name: string, value: ReactNode][] {
  const lockedUntil = headers["x-amz-object-lock-retain-until-date"];
  const text = (name: string) => headers[name] && <Name>{headerText(headers[name])}</Name>;

  const facts: [string, ReactNode][] = [
    ["Size", formatBytes(entry.size) + (entry.size < 1000 ? "" : ` (${plural(entry.size, "byte")})`)],
    ["Changed", <Time key="time" ms={entry.modifiedMs} />],
    ["Type", text("content-type")],
    ["Cache control", text("cache-control")],
    ["Disposition", text("content-disposition")],
    ["Encoding", text("content-encoding")],
    ["ETag", entry.etag.replaceAll('"', "")],
    ["Storage class", headers["x-amz-storage-class"]],
    ["Encryption", headers["x-amz-server-side-encryption"]],
    ["Replication", headers["x-amz-replication-status"]?.toLowerCase()],
    ["Expires", /expiry-date="([^"]*)"/.exec(headers["x-amz-expiration"] ?? "")?.[1]],
    ["Locked until", lockedUntil && <Time key="lock" ms={Date.parse(lockedUntil)} />],
    ["Legal hold", headers["x-amz-object-lock-legal-hold"] === "ON" && "on"],
    ...metadataOf(headers).map(([name, value]): [string, ReactNode] => [name, <Name key={name}>{value}</Name>]),
  ];
  return facts.filter(([, value]) => Boolean(value));
}

function LockDialog({ bucket, entry: { key }, headers, onClose }: Described & { onClose: () => void }) {
  const wasHeld = headers["x-amz-object-lock-legal-hold"] === "ON";
  const [isHeld, setHeld] = useState(wasHeld);
  const [mode, setMode] = useState(headers["x-amz-object-lock-mode"] ?? "GOVERNANCE");
  const [until, setUntil] = useState("");

  const save = async () => {
    const versionId = headers["x-amz-version-id"];
    if (until !== "") {
      const body = element("Retention", [
        element("Mode", mode),
        element("RetainUntilDate", new Date(until).toISOString()),
      ]);
      await s3("PUT", bucket, { key, query: { retention: "", versionId }, body });
    }

    const body = element("LegalHold", [element("Status", isHeld ? "ON" : "OFF")]);
    if (isHeld !== wasHeld) await s3("PUT", bucket, { key, query: { "legal-hold": "", versionId }, body });
  };

  return (
    <FormDialog name="lock-version" title="Lock this version" action="Save" onSubmit={save} onClose={onClose}>
      <Field
        label="Protect it from deletion until"
        type="datetime-local"
        value={until}
        onChange={setUntil}
        problem={Date.parse(until) < Date.now() ? "This time is in the past." : null}
        hint="Leave it empty to keep the current retention."
      />
      <Choice
        label="Mode"
        value={mode}
        onChange={setMode}
        options={[
          ["GOVERNANCE", "Governance"],
          ["COMPLIANCE", "Compliance"],
        ]}
      />
      <p className={mode === "COMPLIANCE" ? "bad" : "soft"}>
        {mode === "COMPLIANCE"
          ? "Nobody can shorten or remove this lock, not even an administrator."
          : "People with a special permission can remove this lock."}
      </p>
      <Checkbox
        label="Legal hold"
        hint="Protects the version until the hold is lifted."
        checked={isHeld}
        onChange={setHeld}
      />
    </FormDialog>
  );
}
