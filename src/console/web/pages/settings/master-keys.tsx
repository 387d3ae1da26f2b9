/** The key management service and its master keys. */
import { useQuery } from "@tanstack/react-query";
import { Plus } from "lucide-react";
import { useState } from "react";
import { admin } from "../../api/admin.ts";
import { orElse } from "../../api/errors.ts";
import { Card, Facts, OnlineTag } from "../../ui/card.tsx";
import { Button } from "../../ui/controls.tsx";
import { FormDialog, useDialog } from "../../ui/dialog.tsx";
import { Field } from "../../ui/fields.tsx";
import { Loaded } from "../../ui/states.tsx";

const API = "/minio/kms/v1";

async function readKeys() {
  type Status = { name: string; "default-key-id": string; state: { KeyStoreReachable: boolean } };
  const status = await orElse(admin<Status>("GET", `${API}/status`), null, "NotImplemented");
  if (status === null) return null;
  const keys = status.state.KeyStoreReachable ? await admin<{ name: string }[]>("GET", `${API}/key/list`) : [];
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
            <p className="soft">
              No key is configured. To encrypt buckets, start the server with <code>MINIO_KMS_SECRET_KEY</code>, or
              connect it to KES or Vault.
            </p>
          ) : (
            <Facts
              of={{
                Service: kms.name === "SecretKey" ? "Built in" : kms.name,
                State: <OnlineTag isOnline={kms.state.KeyStoreReachable} />,
                "Default key": kms["default-key-id"],
                Keys: kms.names.join(", "),
              }}
            />
          )
        }
      </Loaded>
      {dialog}
    </Card>
  );
}

function NewKey({ onClose }: { onClose: () => void }) {
  const [name, setName] = useState("");
  const submit = () => admin("POST", `${API}/key/create`, { query: { "key-id": name } });
  return (
    <FormDialog title="Create a master key" action="Create" needs="kms:CreateKey" onSubmit={submit} onClose={onClose}>
      <Field label="Name" required autoFocus value={name} onChange={setName} />
    </FormDialog>
  );
}
