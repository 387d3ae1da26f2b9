/** The form for a new bucket. */
import { useState } from "react";
import { useAccount, useRights } from "../../api/account.ts";
import { admin } from "../../api/admin.ts";
import { messageOf } from "../../api/errors.ts";
import { s3 } from "../../api/s3.ts";
import { Form } from "../../ui/dialog.tsx";
import { Checkbox, Field } from "../../ui/fields.tsx";
import { href, navigate } from "../../ui/route.ts";
import { bytesOf, type Size, SizeField, sizeOf } from "../../ui/size-field.tsx";
import { notify } from "../../ui/toasts.tsx";
import { changeRule, enableVersioning } from "../bucket/documents.ts";
import { countProblem, OLD_VERSION_DAYS, versionLimitXml } from "../bucket/lifecycle-xml.ts";
import { refusedAt } from "../bucket/refusals.ts";

function nameProblem(name: string): string | null {
  if (/[^a-z0-9.-]/.test(name)) return "Use only lower-case letters, digits, dots and hyphens.";
  if (name.length < 3 || name.length > 63) return "A name has 3 to 63 characters.";
  if (/^[.-]|[.-]$/.test(name)) return "A name begins and ends with a letter or a digit.";
  if (/\.\.|\.-|-\./.test(name)) return "A dot must stand between letters or digits.";
  return /^\d+\.\d+\.\d+\.\d+$/.test(name) ? "A name must not look like an IP address." : null;
}

/** Creates a bucket and opens it. */
export function CreateBucketForm({ onCancel }: { onCancel?: () => void }) {
  const rights = useRights();
  const existing = useAccount().data?.Buckets ?? [];

  const [name, setName] = useState("");
  const [hasVersions, setVersions] = useState(true);
  const [hasLock, setLock] = useState(false);
  const [oldDays, setOldDays] = useState(OLD_VERSION_DAYS);
  const [quota, setQuota] = useState(sizeOf(null, "GiB"));

  const mayVersion = rights.may("s3:PutBucketVersioning", name || "*");
  const isVersioned = (hasVersions && mayVersion) || hasLock;
  const offersLimit = isVersioned && rights.may("s3:PutLifecycleConfiguration", name || "*");

  const configure = async () => {
    if (isVersioned && !hasLock) await enableVersioning(name);

    const size = bytesOf(quota);
    const json = { quota: size, size, quotatype: "hard" };
    if (size !== null) await admin("PUT", "set-bucket-quota", { query: { bucket: name }, json });

    if (offersLimit && oldDays !== "") await changeRule(name, "lifecycle", { to: versionLimitXml(oldDays) });
  };

  const create = async () => {
    const headers: Record<string, string> = hasLock ? { "x-amz-bucket-object-lock-enabled": "true" } : {};
    await s3("PUT", name, { headers }).catch(refusedAt({ "Bucket name": /^(?:BucketAlready|InvalidBucketName)/ }));

    await configure().catch((error) =>
      notify(`${name} was created, but without some of its settings: ${messageOf(error)}`, { isError: true }),
    );
    navigate(href(`/buckets/${name}/`));
  };

  return (
    <Form
      name="create-bucket"
      action="Create bucket"
      onSubmit={create}
      onCancel={onCancel}
      needs={`s3:CreateBucket on ${name}`}
    >
      <Field
        label="Bucket name"
        value={name}
        onChange={setName}
        problem={existing.some((one) => one.name === name) ? "A bucket with this name exists." : nameProblem(name)}
        hint="Lower-case letters, digits, dots and hyphens. It cannot be changed later."
        autoFocus
      />
      <Checkbox
        label="Keep old versions"
        hint="Overwritten and deleted files can be restored. They still take up space."
        checked={isVersioned}
        disabled={hasLock || !mayVersion}
        onChange={setVersions}
      />
      {offersLimit && (
        <Field
          label="Remove old versions after days"
          placeholder="Never"
          hint="Empty: they are kept for ever."
          inputMode="numeric"
          problem={oldDays === "" ? null : countProblem(oldDays)}
          value={oldDays}
          onChange={setOldDays}
        />
      )}
      <LockAndQuota hasLock={hasLock} onLock={setLock} quota={quota} onQuota={setQuota} />
    </Form>
  );
}

function LockAndQuota(props: {
  hasLock: boolean;
  onLock: (hasLock: boolean) => void;
  quota: Size;
  onQuota: (quota: Size) => void;
}) {
  const maySetQuota = useRights().may("admin:SetBucketQuota");

  return (
    <details>
      <summary className="soft">Object lock and quota</summary>
      <div className="stack folded">
        <Checkbox
          label="Allow object locks"
          hint="Versions can be protected from deletion for a set time. This cannot be turned off."
          checked={props.hasLock}
          onChange={props.onLock}
        />
        {maySetQuota && (
          <SizeField label="Quota" hint="Empty: no limit." value={props.quota} onChange={props.onQuota} />
        )}
      </div>
    </details>
  );
}
