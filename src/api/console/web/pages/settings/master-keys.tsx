/** The key management service and its master keys. */

import { useQuery } from "@tanstack/react-query";
import { Plus } from "lucide-react";
import { useEffect, useState } from "react";
import { type KeyScanLine, usageText } from "#base/observe/status/key-usage.ts";
import { admin, adminLines } from "../../api/admin.ts";
import { background } from "../../api/background.ts";
import { base64Of } from "../../api/encoding.ts";
import { orElse } from "../../api/errors.ts";
import { Card, Facts, OnlineTag } from "../../ui/card.tsx";
import { Button, Snippet } from "../../ui/controls.tsx";
import { FormDialog, useDialog } from "../../ui/dialog.tsx";
import { Field } from "../../ui/fields.tsx";
import { plural } from "../../ui/format.ts";
import { Failure, Loaded } from "../../ui/states.tsx";
import { refusedAt } from "../bucket/refusals.ts";

const API = "/minio/kms/v1";
const KEY_BYTES = 32;

async function readKeys() {
  const status = await orElse(admin("GET", `${API}/status`), null, "NotImplemented");
  if (status === null) return null;
  const keys = status.state.KeyStoreReachable ? await admin("GET", `${API}/key/list`) : [];
  return { ...status, names: keys.map(({ name }) => name) };
}

export function MasterKeys() {
  const query = useQuery({ queryKey: ["master-keys"], queryFn: readKeys });
  const [dialog, open] = useDialog();

  const canCreate = query.data != null && query.data.name !== "SecretKey";

  return (
    <Card
      title="Master keys"
      aside={
        canCreate && (
          <Button icon={Plus} onClick={() => open((close) => <NewKey onClose={close} />)}>
            Create key
          </Button>
        )
      }
    >
      <Loaded query={query} needs="kms:Status and kms:ListKeys">
        {(kms) =>
          kms === null ? (
            <FirstKey />
          ) : (
            <div className="stack">
              <Facts
                of={{
                  Service: kms.name === "SecretKey" ? "Built in" : kms.name,
                  State: <OnlineTag isOnline={kms.state.KeyStoreReachable} />,
                  "Default key": kms["default-key-id"],
                  Keys: kms.names.join(", "),
                }}
              />
              <KeyUsage />
            </div>
          )
        }
      </Loaded>
      {dialog}
    </Card>
  );
}

/**
 * Offers a scan for the master keys in use. The scan reads the metadata of every object, so the scan starts only on
 * request.
 */
function KeyUsage() {
  const [scans, setScans] = useState(0);

  return (
    <>
      <div>
        <Button onClick={() => setScans(scans + 1)}>Check which keys are needed</Button>
      </div>
      {scans > 0 && <KeyScan key={scans} />}
    </>
  );
}

/** Runs one scan. Leaving the page cancels the scan. */
function KeyScan() {
  const [line, setLine] = useState<KeyScanLine | null>(null);
  const [error, setError] = useState<unknown>(null);

  useEffect(() => {
    const abort = new AbortController();
    const run = async () => {
      for await (const next of adminLines("POST", "sherd/key-usage", { signal: abort.signal })) setLine(next);
    };

    background(run().catch(setError));
    return () => abort.abort();
  }, []);

  if (error !== null) return <Failure error={error} />;
  if (line?.keys === undefined) return <p role="status">Checked {plural(line?.objects ?? 0, "file")} so far.</p>;

  return (
    <>
      <Facts of={Object.fromEntries(line.keys.map((key) => [key.name, usageText(key)]))} />
      {line.failures > 0 && <p className="bad">The check is incomplete, so keep all keys. {line.lastFailure}</p>}
      <p className="quiet">
        To move everything from an old key to the default key, run{" "}
        <code>sherd client admin kms key retire ALIAS KEY</code>.
      </p>
    </>
  );
}

/** Proposes a key. It is made in the browser, and reaches the server only through the operator. */
function FirstKey() {
  const [key] = useState(() => base64Of(crypto.getRandomValues(new Uint8Array(KEY_BYTES))));

  return (
    <div className="stack">
      <p className="soft">
        The server has no master key, so it cannot encrypt. To give it one, set this variable on every node and restart
        them. The key was just made in your browser, and is stored nowhere.
      </p>
      <Snippet label="the variable" text={`SHERD_KMS_SECRET_KEY=main:${key}`} />
      <p className="mending">
        Keep a copy of it away from this server. Without it, nobody can read the encrypted files again, and only root
        can sign in.
      </p>
      <p className="quiet">
        If this store had a key before, set that one instead. The keys can also be kept in KES or Vault.
      </p>
    </div>
  );
}

function NewKey({ onClose }: { onClose: () => void }) {
  const [name, setName] = useState("");

  const submit = () =>
    admin("POST", `${API}/key/create`, { query: { "key-id": name } }).catch(
      refusedAt({ Name: /^(?:InvalidArgument|XMinioKMSKeyExists)/ }),
    );

  return (
    <FormDialog
      name="create-master-key"
      title="Create a master key"
      action="Create"
      needs="kms:CreateKey"
      onSubmit={submit}
      onClose={onClose}
    >
      <Field label="Name" required autoFocus value={name} onChange={setName} />
    </FormDialog>
  );
}
