/** A bucket's versioning, quota, default retention, encryption and tags. Each is saved by itself. */

import { Trash2 } from "lucide-react";
import { useIdentity, useRights } from "../../api/account.ts";
import { parseTagging, taggingXml } from "../../api/tags.ts";
import { element, findText } from "../../api/xml.ts";
import { Card } from "../../ui/card.tsx";
import { Button, Name } from "../../ui/controls.tsx";
import { useDialog } from "../../ui/dialog.tsx";
import { Checkbox, Choice, Field, Select } from "../../ui/fields.tsx";
import { DeleteBucketDialog } from "../buckets/delete-bucket.tsx";
import { PairFields, type Pairs } from "../objects/pair-fields.tsx";
import { useSetting, writeSetting, xmlOf } from "./documents.ts";
import { excludedPrefixesOf } from "./lifecycle-state.ts";
import { countProblem } from "./lifecycle-xml.ts";
import { QuotaCard } from "./quota-card.tsx";
import { refusedAt } from "./refusals.ts";
import { SettingCard } from "./setting-card.tsx";

const TAGS_MAX = 50;

export function SettingsTab({ bucket }: { bucket: string }) {
  const rights = useRights();
  const [dialog, open] = useDialog();

  const remove = () => open((close) => <DeleteBucketDialog bucket={bucket} onClose={close} />);

  return (
    <div className="page tab cards">
      <Versioning bucket={bucket} />
      {rights.may("admin:GetBucketQuota") && <QuotaCard bucket={bucket} />}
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
  const query = useSetting(bucket, "versioning");
  const excluded = excludedPrefixesOf(query.data);

  const save = (isOn: boolean, stored: Element | null) => {
    // Exceptions are kept. MinIO allows them only while versioning is enabled.
    const others = [...(stored?.children ?? [])].filter((one) => one.localName !== "Status");
    const content = isOn ? [element("Status", "Enabled"), ...others.map(xmlOf)] : [element("Status", "Suspended")];
    return writeSetting(bucket, "versioning", element("VersioningConfiguration", content));
  };

  return (
    <SettingCard
      name="bucket-versioning"
      title="Versioning"
      query={query}
      permission={["s3:PutBucketVersioning", bucket]}
      initial={(root) => findText(root, "Status") === "Enabled"}
      save={save}
    >
      {(isOn, set) => (
        <>
          <Checkbox
            label="Keep old versions"
            hint="Overwritten and deleted files can be restored, and take up space until a lifecycle rule removes their old versions. Turning this off keeps the versions that exist."
            checked={isOn}
            onChange={set}
          />
          {excluded.length > 0 && (
            <p className="soft">
              Files in <Name>{excluded.join(", ")}</Name> get no versions. Turning this off ends that exception.
            </p>
          )}
        </>
      )}
    </SettingCard>
  );
}

function Encryption({ bucket }: { bucket: string }) {
  const lacksKey = useIdentity().data?.HasMasterKey === false;
  const mayConfigure = useRights().may("admin:ConfigUpdate");

  const save = ({ algorithm, key }: { algorithm: string; key: string }) => {
    const keyId = algorithm === "aws:kms" ? element("KMSMasterKeyID", key) : "";
    const rule = element("Rule", [
      element("ApplyServerSideEncryptionByDefault", [element("SSEAlgorithm", algorithm), keyId]),
    ]);
    const xml = algorithm === "" ? null : element("ServerSideEncryptionConfiguration", [rule]);
    return writeSetting(bucket, "encryption", xml).catch(refusedAt({ "Name of the key": /^KMS\.NotFound/ }));
  };

  return (
    <SettingCard
      name="bucket-encryption"
      title="Encryption"
      query={useSetting(bucket, "encryption")}
      permission={["s3:PutEncryptionConfiguration", bucket]}
      initial={(root) => ({ algorithm: findText(root, "SSEAlgorithm"), key: findText(root, "KMSMasterKeyID") })}
      save={save}
    >
      {(draft, set) => (
        <>
          <Choice
            label="New files are encrypted with"
            value={draft.algorithm}
            onChange={(algorithm) => set({ ...draft, algorithm })}
            options={[
              ["", "Nothing"],
              ["AES256", "The default key"],
              ["aws:kms", "A named key"],
            ]}
            disabled={lacksKey ? ["AES256", "aws:kms"] : []}
          />
          {lacksKey && (
            <p className="soft">
              The server has no master key, so it cannot encrypt.{" "}
              {mayConfigure ? (
                <a className="link" href="#/settings/keys">
                  Set one up
                </a>
              ) : (
                "Ask your administrator for one."
              )}
            </p>
          )}
          {draft.algorithm === "aws:kms" && (
            <Field label="Name of the key" required value={draft.key} onChange={(key) => set({ ...draft, key })} />
          )}
        </>
      )}
    </SettingCard>
  );
}

function Tags({ bucket }: { bucket: string }) {
  const save = (tags: Pairs) => writeSetting(bucket, "tagging", tags.length === 0 ? null : taggingXml(tags));

  return (
    <SettingCard
      name="bucket-tags"
      title="Tags"
      query={useSetting(bucket, "tagging")}
      permission={["s3:PutBucketTagging", bucket]}
      initial={(root): Pairs => parseTagging(root)}
      save={save}
    >
      {(pairs, set) => <PairFields adds="Add tag" max={TAGS_MAX} problemOf={() => null} pairs={pairs} onChange={set} />}
    </SettingCard>
  );
}

function Retention({ bucket }: { bucket: string }) {
  const query = useSetting(bucket, "object-lock");

  const save = ({ mode, count, unit }: { mode: string; count: string; unit: string }) => {
    const rule = element("Rule", [element("DefaultRetention", [element("Mode", mode), element(unit, count)])]);
    const content = [element("ObjectLockEnabled", "Enabled"), mode === "" ? "" : rule];
    return writeSetting(bucket, "object-lock", element("ObjectLockConfiguration", content));
  };

  if (query.data === null) return null; // the bucket has no object lock

  return (
    <SettingCard
      name="bucket-retention"
      title="Default retention"
      query={query}
      permission={["s3:PutBucketObjectLockConfiguration", bucket]}
      initial={(root) => ({
        mode: findText(root, "Mode"),
        count: findText(root, "Days") || findText(root, "Years"),
        unit: findText(root, "Years") === "" ? "Days" : "Years",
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
            <div className="pair">
              <Field
                label="Locked for"
                inputMode="numeric"
                hint={draft.mode === "COMPLIANCE" && "Nobody can delete such a version earlier, not even root."}
                problem={countProblem(draft.count)}
                value={draft.count}
                onChange={(count) => set({ ...draft, count })}
              />
              <Select
                label="Unit"
                value={draft.unit}
                onChange={(unit) => set({ ...draft, unit })}
                options={[
                  ["Days", "Days"],
                  ["Years", "Years"],
                ]}
              />
            </div>
          )}
        </>
      )}
    </SettingCard>
  );
}
