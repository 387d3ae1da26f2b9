/** Remote tiers, to which lifecycle rules move objects. */
import { useQuery } from "@tanstack/react-query";
import { Plus } from "lucide-react";
import { useState } from "react";
import type { Tier } from "#base/responses/buckets.ts";
import { useRights } from "../../api/account.ts";
import { admin, adminQuery } from "../../api/admin.ts";
import { messageOf } from "../../api/errors.ts";
import { uriEncode } from "../../api/sign.ts";
import { Card, Table } from "../../ui/card.tsx";
import { Button } from "../../ui/controls.tsx";
import { ConfirmDialog, FormDialog, useDialog } from "../../ui/dialog.tsx";
import { Field, FieldError, NewPasswordField } from "../../ui/fields.tsx";
import { ActionMenu } from "../../ui/menu.tsx";
import { runChange } from "../../ui/queries.ts";
import { Loaded } from "../../ui/states.tsx";
import { notify } from "../../ui/toasts.tsx";
import { useRemoteFields } from "../replication/remote-fields.tsx";

/** Queries the tiers, if the person may list them. */
export function useTiers() {
  const enabled = useRights().may("admin:ListTier");
  return useQuery({ ...adminQuery("tier"), enabled });
}

export function Tiers() {
  const denied = useRights().denied("admin:SetTier");
  const [dialog, open] = useDialog();

  const rowOf = ({ Name, S3, MinIO, Azure, GCS }: Tier) => {
    const { Endpoint, Bucket, Prefix, AccessKey = "" } = { ...S3, ...MinIO, ...Azure, ...GCS };
    const path = `tier/${uriEncode(Name)}`;

    const remove = () =>
      open((close) => (
        <ConfirmDialog
          name="remove-tier"
          title={`Remove ${Name}?`}
          action="Remove"
          onSubmit={() => admin("DELETE", path)}
          onClose={close}
        >
          <p>The server refuses this while a rule names the tier or objects are in it.</p>
        </ConfirmDialog>
      ));

    const actions = [
      {
        label: "Test",
        run: () => runChange(admin("GET", path).then(() => notify(`${Name} can be written and read.`))),
      },
      {
        label: "Change keys",
        denied,
        run: () => open((close) => <TierKeys name={Name} accessKey={AccessKey} onClose={close} />),
      },
      { label: "Remove", isDanger: true, denied, run: remove },
    ];

    return [
      Name,
      Name,
      Endpoint,
      Bucket,
      Prefix,
      <ActionMenu key="menu" label={`Actions for ${Name}`} actions={actions} />,
    ] as const;
  };

  return (
    <Card
      title="Tiers"
      aside={
        <Button icon={Plus} denied={denied} onClick={() => open((close) => <NewTier onClose={close} />)}>
          Add tier
        </Button>
      }
    >
      <Loaded query={useTiers()} needs="admin:ListTier">
        {(tiers) => (
          <Table
            label="Tiers"
            titles={["Name", "Address", "Bucket", "Prefix", ""]}
            rows={tiers.map(rowOf)}
            empty="A tier is a bucket on another S3 server. Lifecycle rules can move old objects there."
          />
        )}
      </Loaded>
      {dialog}
    </Card>
  );
}

/** The first match counts. */
const REFUSALS: readonly (readonly [pattern: RegExp, label: string, text: string])[] = [
  [/SignatureDoesNotMatch/, "Secret key", "The secret key is wrong."],
  [/InvalidAccessKeyId/, "Access key", "The other server does not know this access key."],
  [/403 AccessDenied/, "Access key", "This key may not write, read and delete in the tier's bucket."],
];
const REFUSALS_OF_NEW: typeof REFUSALS = [
  ...REFUSALS,
  [/NoSuchBucket/, "Bucket", "The other server has no such bucket."],
  [/cannot reach/, "Address", "The server cannot reach this address."],
  [/objects below the tier's prefix/, "Prefix", "There are objects below this prefix already. Choose another one."],
  [/tier already exists/, "Name of the tier", "A tier with this name exists."],
];

/** Rethrows the server's refusal, as a FieldError if the refusal is about a particular field. */
function blameField(error: unknown, refusals: typeof REFUSALS): never {
  const [, label, text = ""] = refusals.find(([pattern]) => pattern.test(messageOf(error))) ?? [];
  throw label === undefined ? error : new FieldError(label, text);
}

function TierKeys({ name, accessKey, onClose }: { name: string; accessKey: string; onClose: () => void }) {
  const [access, setAccess] = useState(accessKey);
  const [secret, setSecret] = useState("");

  const submit = async () => {
    const sealed = { access: access.trim(), secret: secret.trim() };
    await admin("POST", `tier/${uriEncode(name)}`, { sealed }).catch((error) => blameField(error, REFUSALS));
    notify(`${name} uses the new keys.`);
  };

  return (
    <FormDialog
      name="tier-keys"
      title={`Change the keys of ${name}`}
      action="Test and save"
      needs="admin:SetTier"
      onSubmit={submit}
      onClose={onClose}
    >
      <p className="soft">The old keys stay in use unless the new ones can write, read and delete there.</p>
      <Field label="Access key" required value={access} onChange={setAccess} />
      <NewPasswordField label="Secret key" required autoFocus value={secret} onChange={setSecret} />
    </FormDialog>
  );
}

function NewTier({ onClose }: { onClose: () => void }) {
  const [{ address, accessKey, secretKey }, fields] = useRemoteFields();
  const [tier, setTier] = useState({ Name: "", Bucket: "", Prefix: "", Region: "" });

  const bind = (key: keyof typeof tier) => ({
    value: tier[key],
    onChange: (value: string) => setTier({ ...tier, [key]: key === "Name" ? value.toUpperCase() : value }),
  });

  const { Name, ...backend } = tier;
  const S3 = { Endpoint: address, AccessKey: accessKey, SecretKey: secretKey, ...backend };

  const submit = () =>
    admin("PUT", "tier", { sealed: { Version: "v1", Type: "s3", Name, S3 } }).catch((error) =>
      blameField(error, REFUSALS_OF_NEW),
    );

  return (
    <FormDialog name="add-tier" title="Add tier" action="Test and add" onSubmit={submit} onClose={onClose}>
      {fields}
      <div className="pair">
        <Field label="Bucket" required {...bind("Bucket")} />
        <Field label="Prefix" {...bind("Prefix")} />
        <Field label="Name of the tier" placeholder="COLD" required {...bind("Name")} />
        <Field label="Region" {...bind("Region")} />
      </div>
    </FormDialog>
  );
}
