/** Connect: a new access key for one bucket, with the settings to paste into an application. */
import { Download, TriangleAlert } from "lucide-react";
import { useState } from "react";
import { policyOf } from "#domain/iam/policy/grant-policy.ts";
import { createAccessKey, descriptionOf, keyNameFor, LINK_NAME } from "../../api/access-keys.ts";
import { region, s3Endpoint } from "../../api/server.ts";
import type { Keys } from "../../api/sign.ts";
import { saveFile } from "../../ui/browser.ts";
import { Button, Chip, CopyButton, Icon, Snippet } from "../../ui/controls.tsx";
import { Dialog, Form } from "../../ui/dialog.tsx";
import { Choice, Field } from "../../ui/fields.tsx";
import { ACCESS_OPTIONS } from "../identities/grant-fields.tsx";
import { CLIENT_SETTINGS, type Connection } from "./client-settings.ts";

/** Returns what is wrong with the name of an access key, or null. */
export function keyNameProblem(name: string): string | null {
  if (LINK_NAME.test(name)) return "Names of this form belong to shared links.";
  return /^(?:[A-Za-z][\w -]{0,31})?$/.test(name)
    ? null
    : "Use up to 32 letters, digits, spaces and hyphens, beginning with a letter.";
}

export function ConnectDialog({ bucket, onClose }: { bucket: string; onClose: () => void }) {
  const [access, setAccess] = useState<"read" | "write">("write");
  const [name, setName] = useState("");
  const [keys, setKeys] = useState<Keys>();

  const create = async () => {
    const grants = [{ bucket, folder: "", access }];
    const created = await createAccessKey({
      name: name || keyNameFor(bucket),
      description: descriptionOf(grants),
      policy: policyOf(grants),
    });
    setKeys(created);
  };

  return (
    <Dialog title={`Connect an application to ${bucket}`} large={keys !== undefined} onClose={onClose}>
      {keys === undefined ? (
        <Form
          name="connect"
          action="Create key"
          onSubmit={create}
          onCancel={onClose}
          needs="admin:CreateServiceAccount"
        >
          <p className="soft">The application gets its own access key, which works for this bucket only.</p>
          <Field
            label="Name of the application"
            value={name}
            onChange={setName}
            problem={keyNameProblem(name)}
            hint="Optional. Without it, the key is named after the bucket."
            autoFocus
          />
          <Choice label="It may" value={access} onChange={setAccess} options={ACCESS_OPTIONS} />
        </Form>
      ) : (
        <NewCredentials keys={keys} bucket={bucket} onClose={onClose} />
      )}
    </Dialog>
  );
}

/** Shows a secret key for the only time. With `bucket`, which may be "", also the settings for clients. */
export function NewCredentials(props: { keys: Keys; bucket?: string; folder?: string; onClose: () => void }) {
  const { keys, bucket, folder = "", onClose } = props;
  const connection = { ...keys, endpoint: s3Endpoint(), region: region(), bucket: bucket || "BUCKET", folder };

  const values: [label: string, value: string][] = [
    [bucket === undefined ? "User name" : "Access key", keys.accessKeyId],
    ["Secret key", keys.secretAccessKey],
  ];

  if (bucket !== undefined) values.push(["Endpoint", connection.endpoint], ["Region", connection.region]);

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
      {bucket !== undefined && <ClientSettings connection={connection} />}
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

function ClientSettings({ connection }: { connection: Connection }) {
  const [client, setClient] = useState("AWS CLI");

  return (
    <>
      <fieldset className="clients">
        <legend className="label">Settings for</legend>
        {Object.keys(CLIENT_SETTINGS).map((name) => (
          <Chip key={name} isOn={name === client} onChange={() => setClient(name)}>
            {name}
          </Chip>
        ))}
      </fieldset>
      <Snippet text={CLIENT_SETTINGS[client]?.(connection) ?? ""} label="the settings" />
      <p className="quiet">
        If the application has a setting for path-style addressing, turn it on. Otherwise it may put the bucket into the
        host name, which needs <code>SHERD_DOMAIN</code> and a wildcard in DNS.
      </p>
    </>
  );
}
