/** Connect: a new access key for one bucket, with the settings to paste into an application. */
import { Download, TriangleAlert } from "lucide-react";
import { useState } from "react";
import { bucketPolicy, createAccessKey } from "../../api/access-keys.ts";
import { region, s3Endpoint } from "../../api/server.ts";
import type { Keys } from "../../api/sign.ts";
import { saveFile } from "../../ui/browser.ts";
import { Button, CopyButton, Icon, Snippet } from "../../ui/controls.tsx";
import { Dialog, Form } from "../../ui/dialog.tsx";
import { Choice, Field } from "../../ui/fields.tsx";
import { CLIENT_SETTINGS } from "./client-settings.ts";

/** Returns what is wrong with the name of an access key, or null. */
export function keyNameProblem(name: string): string | null {
  return /^(?:[A-Za-z][\w -]{0,31})?$/.test(name)
    ? null
    : "Use up to 32 letters, digits, spaces and hyphens, beginning with a letter.";
}

export function ConnectDialog({ bucket, onClose }: { bucket: string; onClose: () => void }) {
  const [access, setAccess] = useState<"read" | "write">("write");
  const [name, setName] = useState("");
  const [keys, setKeys] = useState<Keys>();
  const description = `${access === "read" ? "Reads" : "Reads and writes"} ${bucket}`;
  const create = async () =>
    setKeys(await createAccessKey({ name, description, policy: bucketPolicy(bucket, access) }));
  return (
    <Dialog title={`Connect an application to ${bucket}`} large={keys !== undefined} onClose={onClose}>
      {keys === undefined ? (
        <Form action="Create key" onSubmit={create} onCancel={onClose} needs="admin:CreateServiceAccount">
          <p className="soft">The application gets its own access key, which works for this bucket only.</p>
          <Field
            label="Name of the application"
            value={name}
            onChange={setName}
            problem={keyNameProblem(name)}
            hint="Optional. It helps you find the key later."
            autoFocus
          />
          <Choice
            label="It may"
            value={access}
            onChange={setAccess}
            options={[
              ["write", "Read and write"],
              ["read", "Only read"],
            ]}
          />
        </Form>
      ) : (
        <NewCredentials keys={keys} bucket={bucket} onClose={onClose} />
      )}
    </Dialog>
  );
}

/** Shows a secret key for the only time. With `bucket`, which may be "", also the settings for clients. */
export function NewCredentials({ keys, bucket, onClose }: { keys: Keys; bucket?: string; onClose: () => void }) {
  const [client, setClient] = useState("AWS CLI");
  const connection = { ...keys, endpoint: s3Endpoint(), region: region(), bucket: bucket || "BUCKET" };
  const values = [
    [bucket === undefined ? "User name" : "Access key", keys.accessKeyId],
    ["Secret key", keys.secretAccessKey],
    ...(bucket === undefined
      ? []
      : [
          ["Endpoint", connection.endpoint],
          ["Region", connection.region],
        ]),
  ] as [string, string][];
  const file = {
    url: connection.endpoint,
    accessKey: keys.accessKeyId,
    secretKey: keys.secretAccessKey,
    api: "s3v4",
    path: "auto",
  };
  return (
    <>
      <div className={bucket === undefined ? "stack" : "halves"}>
        {values.map(([label, value]) => (
          <Field key={label} label={label} value={value} mono autoFocus={label === "Secret key"}>
            <CopyButton kind="plain" small text={value} label={`Copy the ${label.toLowerCase()}`} />
          </Field>
        ))}
      </div>
      <p className="note mending">
        <Icon of={TriangleAlert} />
        Copy the secret key now. It cannot be shown again.
      </p>
      {bucket !== undefined && (
        <>
          <Choice
            label="Settings for"
            value={client}
            onChange={setClient}
            options={Object.keys(CLIENT_SETTINGS).map((name) => [name, name])}
          />
          <Snippet text={CLIENT_SETTINGS[client]?.(connection) ?? ""} label="the settings" />
        </>
      )}
      <footer>
        <Button icon={Download} onClick={() => saveFile("credentials.json", JSON.stringify(file, null, 2))}>
          Download as file
        </Button>
        <Button kind="primary" onClick={onClose}>
          Done
        </Button>
      </footer>
    </>
  );
}
