/** Exports and imports of identities, bucket settings and the configuration, and the history of changes. */
import { useQuery } from "@tanstack/react-query";
import { Download, Upload } from "lucide-react";
import { useState } from "react";
import type { ConfigChange } from "#base/responses/settings.ts";
import { useRights } from "../../api/account.ts";
import { admin, adminQuery, adminResponse, adminText } from "../../api/admin.ts";
import { background } from "../../api/background.ts";
import { saveFile } from "../../ui/browser.ts";
import { Card, Table } from "../../ui/card.tsx";
import { Button, Name, Snippet, Time } from "../../ui/controls.tsx";
import { FormDialog, useDialog } from "../../ui/dialog.tsx";
import { Loaded } from "../../ui/states.tsx";
import { notify } from "../../ui/toasts.tsx";
import { needsRestart } from "./restart.ts";

interface Backup {
  readonly title: string;
  readonly file: string;
  readonly needs: readonly [toExport: string, toImport: string];
  read(): Promise<BlobPart>;
  /** Returns what could not be imported. */
  write(file: File): Promise<string[]>;
}

const archiveOf = async (path: string) => await (await adminResponse("GET", path)).blob();
const bodyOf = async (file: File) => ({ body: new Uint8Array(await file.arrayBuffer()) });

const BACKUPS: readonly Backup[] = [
  {
    title: "Users, groups, policies and keys",
    file: "identities.zip",
    needs: ["admin:ExportIAM", "admin:ImportIAM"],
    read: () => archiveOf("export-iam"),
    async write(file) {
      const { failed } = await admin("PUT", "import-iam-v2", await bodyOf(file));
      return Object.values(failed).flatMap((list) => list.map(({ name, error }) => `${name}: ${error}`));
    },
  },
  {
    title: "Settings of all buckets",
    file: "bucket-settings.zip",
    needs: ["admin:ExportBucketMetadata", "admin:ImportBucketMetadata"],
    read: () => archiveOf("export-bucket-metadata"),
    async write(file) {
      const { buckets } = await admin("PUT", "import-bucket-metadata", await bodyOf(file));

      return Object.entries(buckets).flatMap(([bucket, results]) =>
        Object.values(results).flatMap((one) => {
          const error = typeof one === "string" ? one : one.error;
          return error ? `${bucket}: ${error}` : [];
        }),
      );
    },
  },
  {
    title: "Server configuration",
    file: "configuration.txt",
    needs: ["admin:ConfigUpdate", "admin:ConfigUpdate"],
    read: () => adminText("GET", "config"),
    async write(file) {
      await admin("PUT", "config", { sealed: await file.text() });
      needsRestart.set(true);
      return [];
    },
  },
];

export function Backups() {
  const rights = useRights();
  const [dialog, open] = useDialog();

  return (
    <>
      <Card title="Export and import">
        <p className="soft">
          These files contain secrets, and no objects. Keep them as safe as the root password. Root's own access keys
          are not exported. Import the server configuration first, because the rules of buckets name its targets.
        </p>
        <ul className="rules">
          {BACKUPS.map((backup) => (
            <li key={backup.file}>
              <p>{backup.title}</p>
              <Button
                small
                icon={Download}
                denied={rights.denied(backup.needs[0])}
                onClick={() => background(backup.read().then((content) => saveFile(backup.file, content)))}
              >
                Export
              </Button>
              <Button
                small
                icon={Upload}
                denied={rights.denied(backup.needs[1])}
                onClick={() => open((close) => <Import backup={backup} onClose={close} />)}
              >
                Import
              </Button>
            </li>
          ))}
        </ul>
        {dialog}
      </Card>
      {rights.may("admin:ConfigUpdate") && <History />}
    </>
  );
}

function Import({ backup, onClose }: { backup: Backup; onClose: () => void }) {
  const [file, setFile] = useState<File>();

  const submit = async () => {
    const failures = await backup.write(file as File);
    if (failures.length > 0) throw new Error(`Imported, except for: ${failures.join("; ")}`);
    notify(`Imported ${file?.name}.`);
  };

  return (
    <FormDialog
      name="import-backup"
      title={backup.title}
      action="Import"
      needs={backup.needs[1]}
      onSubmit={submit}
      onClose={onClose}
    >
      <p className="soft">What is in the file replaces entries with the same name. Other entries stay.</p>
      <input type="file" aria-label="File" required onChange={(event) => setFile(event.target.files?.[0])} />
    </FormDialog>
  );
}

function History() {
  const query = useQuery(adminQuery("list-config-history-kv", { count: "50" }));

  const [dialog, open] = useDialog();

  const rowOf = ({ restoreId, createTime, data }: ConfigChange) => {
    const apply = async () => {
      await admin("PUT", "restore-config-history-kv", { query: { restoreId } });
      if (data.includes("identity_")) needsRestart.set(true);
    };

    const ask = () =>
      open((close) => (
        <FormDialog
          name="apply-change-again"
          large
          title="Set these values again?"
          action="Apply"
          onSubmit={apply}
          onClose={close}
        >
          <Snippet label="the change" text={data} />
        </FormDialog>
      ));

    const time = <Time ms={Date.parse(createTime)} />;
    const button = (
      <Button small onClick={ask}>
        Apply again
      </Button>
    );

    return [restoreId, time, <Name key="what">{data.slice(0, 100)}</Name>, button] as const;
  };

  return (
    <Card title="Changes of the configuration">
      <Loaded query={query}>
        {(changes) => (
          <Table
            label="Changes"
            titles={["Time", "Change", ""]}
            rows={changes.toSorted((a, b) => Date.parse(b.createTime) - Date.parse(a.createTime)).map(rowOf)}
            empty="Nothing has been changed yet."
          />
        )}
      </Loaded>
      {dialog}
    </Card>
  );
}
