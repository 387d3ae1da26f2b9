/** A bucket's versioning, quota, default retention, encryption and tags. Each is saved by itself. */
import { useQuery } from "@tanstack/react-query";
import { Trash2 } from "lucide-react";
import { useRights } from "../../api/account.ts";
import { admin } from "../../api/admin.ts";
import { element, textOf } from "../../api/xml.ts";
import { Card } from "../../ui/card.tsx";
import { Button } from "../../ui/controls.tsx";
import { useDialog } from "../../ui/dialog.tsx";
import { Checkbox, Choice, Field } from "../../ui/fields.tsx";
import { DeleteBucketDialog } from "../buckets/delete-bucket.tsx";
import { findText, readSetting, useSetting, writeSetting, xmlOf } from "./documents.ts";
import { SettingCard } from "./setting-card.tsx";

const GIB = 2 ** 30;

export function SettingsTab({ bucket }: { bucket: string }) {
  const rights = useRights();
  const [dialog, open] = useDialog();
  const remove = () => open((close) => <DeleteBucketDialog bucket={bucket} onClose={close} />);
  return (
    <div className="page tab cards">
      <Versioning bucket={bucket} />
      {rights.may("admin:GetBucketQuota") && <Quota bucket={bucket} />}
      <Encryption bucket={bucket} />
      <Tags bucket={bucket} />
      <Retention bucket={bucket} />
      <Card title="Delete this bucket" className="setting">
        <div className="stack">
          <p className="soft">This cannot be undone.</p>
          <footer className="row">
            <Button icon={Trash2} denied={rights.denied("s3:DeleteBucket", bucket)} onClick={remove}>
              Delete bucket
            </Button>
          </footer>
        </div>
      </Card>
      {dialog}
    </div>
  );
}

function Versioning({ bucket }: { bucket: string }) {
  const save = async (isOn: boolean) => {
    // Excluded prefixes are kept. They are allowed only while versioning is enabled.
    const others = [...((await readSetting(bucket, "versioning"))?.children ?? [])].filter(
      (one) => one.localName !== "Status",
    );
    const content = isOn ? [element("Status", "Enabled"), ...others.map(xmlOf)] : [element("Status", "Suspended")];
    await writeSetting(bucket, "versioning", element("VersioningConfiguration", content));
  };
  return (
    <SettingCard
      title="Versioning"
      query={useSetting(bucket, "versioning")}
      permission={["s3:PutBucketVersioning", bucket]}
      initial={(root) => findText(root, "Status") === "Enabled"}
      save={save}
    >
      {(isOn, set) => (
        <Checkbox
          label="Keep old versions"
          hint="Overwritten and deleted objects can be restored. Turning this off keeps the versions that exist."
          checked={isOn}
          onChange={set}
        />
      )}
    </SettingCard>
  );
}

function Quota({ bucket }: { bucket: string }) {
  const query = useQuery({
    queryKey: ["quota", bucket],
    queryFn: () => admin<{ quota: number; size: number }>("GET", "get-bucket-quota", { query: { bucket } }),
  });
  const save = (text: string) => {
    const size = Math.round(Number(text) * GIB);
    return admin("PUT", "set-bucket-quota", { query: { bucket }, json: { quota: size, size, quotatype: "hard" } });
  };
  return (
    <SettingCard
      title="Quota"
      query={query}
      permission={["admin:SetBucketQuota"]}
      initial={({ quota, size }) => (size || quota ? String(Number(((size || quota) / GIB).toPrecision(6))) : "")}
      save={save}
    >
      {(text, set) => (
        <Field
          label="Limit in GiB"
          hint="Empty: no limit. Old versions count."
          problem={Number(text) >= 0 ? null : "Enter a number."}
          inputMode="decimal"
          value={text}
          onChange={set}
        />
      )}
    </SettingCard>
  );
}

function Encryption({ bucket }: { bucket: string }) {
  const save = ({ algorithm, key }: { algorithm: string; key: string }) => {
    const keyId = algorithm === "aws:kms" ? element("KMSMasterKeyID", key) : "";
    const rule = element("Rule", [
      element("ApplyServerSideEncryptionByDefault", [element("SSEAlgorithm", algorithm), keyId]),
    ]);
    return writeSetting(
      bucket,
      "encryption",
      algorithm === "" ? null : element("ServerSideEncryptionConfiguration", [rule]),
    );
  };
  return (
    <SettingCard
      title="Encryption"
      query={useSetting(bucket, "encryption")}
      permission={["s3:PutEncryptionConfiguration", bucket]}
      initial={(root) => ({ algorithm: findText(root, "SSEAlgorithm"), key: findText(root, "KMSMasterKeyID") })}
      save={save}
    >
      {(draft, set) => (
        <>
          <Choice
            label="New objects are encrypted with"
            value={draft.algorithm}
            onChange={(algorithm) => set({ ...draft, algorithm })}
            options={[
              ["", "Nothing"],
              ["AES256", "The default key"],
              ["aws:kms", "A named key"],
            ]}
          />
          {draft.algorithm === "aws:kms" && (
            <Field label="Name of the key" required value={draft.key} onChange={(key) => set({ ...draft, key })} />
          )}
        </>
      )}
    </SettingCard>
  );
}

function Tags({ bucket }: { bucket: string }) {
  const linesOf = (text: string) => text.split("\n").filter((line) => line.trim() !== "");
  const save = (text: string) => {
    const tags = linesOf(text).map((line) => {
      const [key = "", ...value] = line.split("=");
      return element("Tag", [element("Key", key), element("Value", value.join("="))]);
    });
    return writeSetting(bucket, "tagging", tags.length === 0 ? null : element("Tagging", [element("TagSet", tags)]));
  };
  return (
    <SettingCard
      title="Tags"
      query={useSetting(bucket, "tagging")}
      permission={["s3:PutBucketTagging", bucket]}
      initial={(root) =>
        [...(root?.getElementsByTagName("Tag") ?? [])]
          .map((tag) => `${textOf(tag, "Key")}=${textOf(tag, "Value")}`)
          .join("\n")
      }
      save={save}
    >
      {(text, set) => (
        <Field
          label="One key=value on each line"
          problem={
            linesOf(text).every((line) => line.indexOf("=") > 0) ? null : "Each line needs a key and an equals sign."
          }
          mono
          rows={2}
          value={text}
          onChange={set}
        />
      )}
    </SettingCard>
  );
}

function Retention({ bucket }: { bucket: string }) {
  const query = useSetting(bucket, "object-lock");
  const save = ({ mode, days }: { mode: string; days: string }) => {
    const rule = element("Rule", [element("DefaultRetention", [element("Mode", mode), element("Days", days)])]);
    const content = [element("ObjectLockEnabled", "Enabled"), mode === "" ? "" : rule];
    return writeSetting(bucket, "object-lock", element("ObjectLockConfiguration", content));
  };
  if (query.data === null) return null; // the bucket has no object lock
  return (
    <SettingCard
      title="Default retention"
      query={query}
      permission={["s3:PutBucketObjectLockConfiguration", bucket]}
      initial={(root) => ({
        mode: findText(root, "Mode"),
        days: findText(root, "Days") || String(365 * Number(findText(root, "Years")) || ""),
      })}
      save={save}
    >
      {(draft, set) => (
        <>
          <Choice
            label="New versions are locked by"
            value={draft.mode}
            onChange={(mode) => set({ ...draft, mode })}
            options={[
              ["", "Nothing"],
              ["GOVERNANCE", "Governance"],
              ["COMPLIANCE", "Compliance"],
            ]}
          />
          {draft.mode !== "" && (
            <Field
              label="For days"
              hint={draft.mode === "COMPLIANCE" && "Nobody can delete such a version earlier, not even root."}
              problem={/^[1-9]\d*$/.test(draft.days) ? null : "Enter a whole number from 1."}
              value={draft.days}
              onChange={(days) => set({ ...draft, days })}
            />
          )}
        </>
      )}
    </SettingCard>
  );
}
