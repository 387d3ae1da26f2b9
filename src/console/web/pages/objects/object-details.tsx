/** An object's facts, its lock, and its tags. */
import { Lock, Plus, X } from "lucide-react";
import { Fragment, type ReactNode, useState } from "react";
import { useAccount, useRights } from "../../api/account.ts";
import { type Entry, putTags } from "../../api/objects.ts";
import { s3 } from "../../api/s3.ts";
import { element } from "../../api/xml.ts";
import { Button, CopyButton, Name, Time } from "../../ui/controls.tsx";
import { Form, FormDialog, useDialog } from "../../ui/dialog.tsx";
import { Checkbox, Choice, Field } from "../../ui/fields.tsx";
import { formatBytes, plural } from "../../ui/format.ts";
import { notify } from "../../ui/toasts.tsx";

const METADATA = "x-amz-meta-";
const TAGS_MAX = 10;

interface Described {
  bucket: string;
  entry: Entry;
  headers: Readonly<Record<string, string>>;
}

export function Details({ bucket, entry, headers }: Described) {
  const [dialog, open] = useDialog();
  const canLock = useAccount().data?.Buckets?.find(({ name }) => name === bucket)?.details?.locking === true;
  const address = `s3://${bucket}/${entry.key}`;
  const lockedUntil = headers["x-amz-object-lock-retain-until-date"];
  const facts: [string, ReactNode][] = [
    ["Size", `${formatBytes(entry.size)} (${plural(entry.size, "byte")})`],
    ["Changed", <Time key="time" ms={entry.modifiedMs} />],
    ["Type", headers["content-type"]],
    ["ETag", entry.etag.replaceAll('"', "")],
    ["Storage class", headers["x-amz-storage-class"]],
    ["Encryption", headers["x-amz-server-side-encryption"]],
    ["Replication", headers["x-amz-replication-status"]?.toLowerCase()],
    ["Expires", /expiry-date="([^"]*)"/.exec(headers["x-amz-expiration"] ?? "")?.[1]],
    ["Locked until", lockedUntil && <Time key="lock" ms={Date.parse(lockedUntil)} />],
    ["Legal hold", headers["x-amz-object-lock-legal-hold"] === "ON" && "on"],
    ...Object.entries(headers)
      .filter(([name]) => name.startsWith(METADATA))
      .map(([name, value]): [string, ReactNode] => [name, <Name key={name}>{value}</Name>]),
  ];
  return (
    <div className="panel-body stack">
      <Field label="Address" mono value={address}>
        <CopyButton kind="plain" small text={address} label="Copy address" />
      </Field>
      <dl className="pairs">
        {facts
          .filter(([, value]) => Boolean(value))
          .map(([name, value]) => (
            <Fragment key={name}>
              <dt>{name.replace(METADATA, "")}</dt>
              <dd>{value}</dd>
            </Fragment>
          ))}
      </dl>
      {canLock && (
        <div>
          <Button
            icon={Lock}
            onClick={() =>
              open((close) => <LockDialog bucket={bucket} entry={entry} headers={headers} onClose={close} />)
            }
          >
            Lock…
          </Button>
        </div>
      )}
      {dialog}
    </div>
  );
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
    <FormDialog title="Lock this version" action="Save" onSubmit={save} onClose={onClose}>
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

export function TagsForm({ bucket, objectKey, tags }: { bucket: string; objectKey: string; tags: [string, string][] }) {
  const denied = useRights().denied("s3:PutObjectTagging", `${bucket}/${objectKey}`);
  const [draft, setDraft] = useState<[string, string][] | null>(null);
  const rows = draft ?? tags;
  const save = async () => {
    await putTags(bucket, objectKey, rows);
    notify("The tags are saved.");
  };
  return (
    <div className="panel-body">
      <Form action="Save tags" onSubmit={save} denied={denied}>
        {rows.length === 0 && <p className="soft">This object has no tags.</p>}
        {rows.map(([name, value], i) => (
          // biome-ignore lint/suspicious/noArrayIndexKey: the names are being edited
          <div className="tag-row" key={i}>
            <Field
              label="Name"
              value={name}
              onChange={(text) => setDraft(rows.with(i, [text, value]))}
              problem={rows.findIndex(([other]) => other === name) < i ? "This name is taken." : null}
              required
            />
            <Field label="Value" value={value} onChange={(text) => setDraft(rows.with(i, [name, text]))} />
            <Button kind="plain" icon={X} label={`Remove ${name}`} onClick={() => setDraft(rows.toSpliced(i, 1))} />
          </div>
        ))}
        <div>
          <Button
            small
            icon={Plus}
            denied={denied}
            disabled={rows.length >= TAGS_MAX}
            onClick={() => setDraft([...rows, ["", ""]])}
          >
            Add tag
          </Button>
        </div>
      </Form>
    </div>
  );
}
