/** The form for a new bucket. */
import { useState } from "react";
import { useAccount, useRights } from "../../api/account.ts";
import { admin } from "../../api/admin.ts";
import { messageOf } from "../../api/errors.ts";
import { s3 } from "../../api/s3.ts";
import { element } from "../../api/xml.ts";
import { Form } from "../../ui/dialog.tsx";
import { Checkbox, Field } from "../../ui/fields.tsx";
import { href, navigate } from "../../ui/route.ts";
import { notify } from "../../ui/toasts.tsx";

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
  const [quotaGiB, setQuota] = useState("");
  const mayVersion = rights.may("s3:PutBucketVersioning", name || "*");

  const configure = async () => {
    const body = element("VersioningConfiguration", [element("Status", "Enabled")]);
    if (hasVersions && mayVersion && !hasLock) await s3("PUT", name, { query: { versioning: "" }, body });
    const quota = Math.round(Number(quotaGiB) * 1024 ** 3);
    const json = { quota, size: quota, quotatype: "hard" };
    if (quota > 0) await admin("PUT", "set-bucket-quota", { query: { bucket: name }, json });
  };
  const create = async () => {
    await s3("PUT", name, { headers: hasLock ? { "x-amz-bucket-object-lock-enabled": "true" } : {} });
    await configure().catch((error) =>
      notify(`${name} was created, but without some of its settings: ${messageOf(error)}`, { isError: true }),
    );
    navigate(href(`/buckets/${name}/`));
  };

  return (
    <Form action="Create bucket" onSubmit={create} onCancel={onCancel} needs={`s3:CreateBucket on ${name}`}>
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
        checked={(hasVersions && mayVersion) || hasLock}
        disabled={hasLock || !mayVersion}
        onChange={setVersions}
      />
      <details>
        <summary className="soft">Object lock and quota</summary>
        <div className="stack folded">
          <Checkbox
            label="Allow object locks"
            hint="Versions can be protected from deletion for a set time. This cannot be turned off."
            checked={hasLock}
            onChange={setLock}
          />
          {rights.may("admin:SetBucketQuota") && (
            <Field
              label="Quota in GiB"
              inputMode="decimal"
              value={quotaGiB}
              onChange={setQuota}
              problem={Number(quotaGiB) >= 0 ? null : "Enter a number."}
              hint="Leave it empty for no limit."
            />
          )}
        </div>
      </details>
    </Form>
  );
}
