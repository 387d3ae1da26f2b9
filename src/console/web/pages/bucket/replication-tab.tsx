/** A bucket's replication: its rules, how far each target is behind, and a form for a new target. */
import { useQuery } from "@tanstack/react-query";
import { Plus, RefreshCw } from "lucide-react";
import { useState } from "react";
import { useAccount, useRights } from "../../api/account.ts";
import { admin } from "../../api/admin.ts";
import { orElse } from "../../api/errors.ts";
import { s3 } from "../../api/s3.ts";
import { randomText } from "../../api/sign.ts";
import { childrenOf, element, textOf } from "../../api/xml.ts";
import { formatRate } from "../../charts/charts.ts";
import { Card, Facts, OnlineTag } from "../../ui/card.tsx";
import { Button } from "../../ui/controls.tsx";
import { FormDialog, useDialog } from "../../ui/dialog.tsx";
import { Checkbox, Field } from "../../ui/fields.tsx";
import { formatBytes, plural } from "../../ui/format.ts";
import { Empty, Failure, Loaded } from "../../ui/states.tsx";
import { notify } from "../../ui/toasts.tsx";
import { Lag, useTargetStats, verdictText } from "../replication/lag.tsx";
import { useRemoteFields } from "../replication/remote-fields.tsx";
import { Refused, Waiting } from "./backlog.tsx";
import { changeRule, findText, readSetting, useSetting, writeSetting, xmlOf } from "./documents.ts";
import { RuleList, RuleScope } from "./rule-list.tsx";
import { changed, prefixOf, setPrefix, setText } from "./rule-xml.ts";

const NO_TARGET = "XMinioAdminRemoteTargetNotFoundError";

interface Target {
  readonly arn: string;
  readonly endpoint: string;
  readonly targetbucket: string;
  readonly isOnline: boolean;
}

/** The Role of older documents names the target of all rules. */
function arnOf(rule: Element): string {
  return textOf(rule.parentElement ?? undefined, "Role") || textOf(rule, "Destination", "Bucket");
}

/** The element of each switch → its label and its hint. */
const SWITCHES = {
  ExistingObjectReplication: ["Copy the objects that exist already", undefined],
  DeleteMarkerReplication: ["Replicate deletions", "The copy keeps the old versions."],
  DeleteReplication: ["Replicate permanent deletions of versions", "The copy then does not protect against mistakes."],
} as const;
type Switch = keyof typeof SWITCHES;
const SWITCH_NAMES = Object.keys(SWITCHES) as Switch[];

function isEnabled(rule: Element, name: Switch): boolean {
  const isFirstSchema = childrenOf(rule, "Filter").length + childrenOf(rule, "DeleteMarkerReplication").length === 0;
  return textOf(rule, name, "Status") === "Enabled" || (isFirstSchema && name === "DeleteMarkerReplication");
}

function Switches({ enabled, onChange }: { enabled: readonly Switch[]; onChange: (enabled: Switch[]) => void }) {
  return SWITCH_NAMES.map((name) => (
    <Checkbox
      key={name}
      label={SWITCHES[name][0]}
      hint={SWITCHES[name][1]}
      checked={enabled.includes(name)}
      onChange={(isOn) => onChange(isOn ? [...enabled, name] : enabled.filter((one) => one !== name))}
    />
  ));
}

export function ReplicationTab({ bucket }: { bucket: string }) {
  const rights = useRights();
  const denied = rights.denied("s3:PutReplicationConfiguration", bucket);
  const [dialog, open] = useDialog();
  const query = useSetting(bucket, "replication");
  const rules = childrenOf(query.data ?? undefined, "Rule");
  const { data: targets = [] } = useQuery({
    queryKey: ["targets", bucket],
    queryFn: () => orElse(admin<Target[]>("GET", "list-remote-targets", { query: { bucket } }), [], NO_TARGET),
    refetchInterval: 5_000,
    enabled: rights.may("admin:GetBucketTarget"),
  });
  // The rules of site replication are not stored in the bucket.
  const mayListSites = rights.may("admin:SiteReplicationInfo");
  const sites = useQuery({
    queryKey: ["site-info"],
    queryFn: () => admin<{ enabled: boolean }>("GET", "site-replication/info"),
    enabled: mayListSites,
  });
  const hasSites = sites.data?.enabled === true;
  const targetOf = (arn: string) => targets.find((target) => target.arn === arn);
  const nameOf = (arn: string) => [targetOf(arn)?.endpoint, arn.split(":").at(-1)].filter(Boolean).join("/");
  const describe = (rule: Element) => (
    <>
      <RuleScope rule={rule} /> are copied to <b>{nameOf(arnOf(rule))}</b>.{" "}
      {isEnabled(rule, "DeleteReplication") && "Versions that are deleted here are deleted there."}
    </>
  );
  // Without its last rule, the bucket has no targets either.
  const removeTarget = async (removed: Element) => {
    const isUsed = rules.some((rule) => rule !== removed && arnOf(rule) === arnOf(removed));
    if (isUsed || rules.length === 1 || !rights.may("admin:SetBucketTarget")) return;
    await admin("DELETE", "remove-remote-target", { query: { bucket, arn: arnOf(removed) } });
  };
  const add = (
    <Button
      kind="primary"
      icon={Plus}
      denied={denied ?? rights.denied("admin:SetBucketTarget")}
      onClick={() => open((close) => <NewTarget bucket={bucket} onClose={close} />)}
    >
      Add target
    </Button>
  );
  return (
    <>
      <Loaded query={query} needs={`s3:GetReplicationConfiguration on ${bucket}`}>
        {(root) =>
          root === null ? (
            <Empty
              icon={RefreshCw}
              title={hasSites ? "This bucket is replicated to all sites" : "This bucket has no replication rules"}
              text={
                hasSites ? (
                  <a href="#/replication">See how far each site is behind</a>
                ) : (
                  "Replication keeps a copy on another server up to date."
                )
              }
            >
              {add}
            </Empty>
          ) : (
            <div className="page tab">
              <Card title="Rules" aside={add}>
                <RuleList
                  {...{ bucket, denied, describe, rules }}
                  setting="replication"
                  afterRemoval={removeTarget}
                  edit={(rule, close) => <EditRule {...{ bucket, rule }} name={nameOf(arnOf(rule))} onClose={close} />}
                />
              </Card>
              {[...new Set(rules.map(arnOf))].map((arn) => (
                <TargetCard key={arn} {...{ bucket, arn }} name={nameOf(arn)} target={targetOf(arn)} />
              ))}
            </div>
          )
        }
      </Loaded>
      {dialog}
    </>
  );
}

function TargetCard({ bucket, arn, name, target }: { bucket: string; arn: string; name: string; target?: Target }) {
  const rights = useRights();
  const [dialog, open] = useDialog();
  const query = useTargetStats(bucket, 2_000);
  const stats = query.data?.[arn];
  const resync = async () => {
    await s3("PUT", bucket, { query: { "replication-reset": "", arn } });
    notify(`The resync to ${name} has started.`);
  };
  const askResync = () =>
    open((close) => (
      <FormDialog title={`Resync ${name}`} action="Start" onSubmit={resync} onClose={close}>
        <p>Every version is sent again unless the target has it. Use this after the target has lost data.</p>
      </FormDialog>
    ));
  return (
    <Card
      title={name}
      note={target && <OnlineTag isOnline={target.isOnline} />}
      aside={
        <>
          {Boolean(stats?.pendingReplicationCount) && (
            <Button
              small
              denied={rights.denied("admin:ReplicationDiff")}
              onClick={() => open((close) => <Waiting {...{ bucket, arn }} onClose={close} />)}
            >
              Show waiting
            </Button>
          )}
          {Boolean(stats?.failedReplicationCount) && (
            <Button
              small
              denied={rights.denied("admin:ReplicationDiff")}
              onClick={() => open((close) => <Refused {...{ bucket, arn }} onClose={close} />)}
            >
              Show refused
            </Button>
          )}
          <Button small denied={rights.denied("s3:ResetBucketReplicationState", bucket)} onClick={askResync}>
            Resync
          </Button>
        </>
      }
    >
      {query.error && <Failure error={query.error} retry={query.refetch} />}
      {stats && (
        <Facts
          of={{
            State: (
              <Lag
                pending={stats.pendingReplicationCount}
                failed={stats.failedReplicationCount}
                seconds={stats.oldestPendingSeconds}
                isBacklogComplete={stats.isBacklogComplete}
                comparison={stats.comparison}
              />
            ),
            "Last comparison": verdictText(stats.comparison),
            Waiting: `${plural(stats.pendingReplicationCount, "version")}, ${formatBytes(stats.pendingReplicationSize)}`,
            "Sent since the server started": `${plural(stats.replicationCount, "version")}, ${formatBytes(stats.completedReplicationSize)}`,
            Speed: formatRate(stats.currentBandwidth),
          }}
        />
      )}
      {dialog}
    </Card>
  );
}

function NewTarget({ bucket, onClose }: { bucket: string; onClose: () => void }) {
  const [{ address, ...credentials }, fields] = useRemoteFields();
  const [targetbucket, setTargetBucket] = useState(bucket);
  const [prefix, setFolder] = useState("");
  const [enabled, setEnabled] = useState<Switch[]>(["ExistingObjectReplication", "DeleteMarkerReplication"]);
  const isVersioned = useAccount().data?.Buckets?.find(({ name }) => name === bucket)?.details?.versioning === true;
  const submit = async () => {
    if (findText(await readSetting(bucket, "versioning"), "Status") !== "Enabled")
      await writeSetting(bucket, "versioning", element("VersioningConfiguration", [element("Status", "Enabled")]));
    const { host, protocol } = new URL(address);
    const target = { endpoint: host, secure: protocol === "https:", credentials, targetbucket };
    const sealed = { ...target, sourcebucket: bucket, type: "replication", api: "s3v4", path: "auto" };
    const arn = await admin<string>("PUT", "set-remote-target", { query: { bucket }, sealed });
    const others = childrenOf((await readSetting(bucket, "replication")) ?? undefined, "Rule");
    const status = (name: Switch) =>
      element(name, [element("Status", enabled.includes(name) ? "Enabled" : "Disabled")]);
    const to = element("Rule", [
      element("ID", randomText(20)),
      element("Status", "Enabled"),
      element("Priority", 1 + Math.max(0, ...others.map((rule) => Number(textOf(rule, "Priority"))))),
      ...SWITCH_NAMES.map(status),
      element("Filter", [element("Prefix", prefix)]),
      element("Destination", [element("Bucket", arn)]),
    ]);
    await changeRule(bucket, "replication", { to });
  };
  return (
    <FormDialog title={`Replicate ${bucket}`} action="Start replicating" onSubmit={submit} onClose={onClose}>
      {fields}
      <div className="pair">
        <Field
          label="Bucket there"
          hint="It must exist, with versioning."
          required
          value={targetbucket}
          onChange={setTargetBucket}
        />
        <Field label="Folder or prefix" hint="Empty: the whole bucket." mono value={prefix} onChange={setFolder} />
      </div>
      <Switches enabled={enabled} onChange={setEnabled} />
      {!isVersioned && <p className="outcome">Replication needs versioning, so this turns it on for {bucket}.</p>}
    </FormDialog>
  );
}

function EditRule(props: { bucket: string; rule: Element; name: string; onClose: () => void }) {
  const { bucket, rule, name, onClose } = props;
  const [prefix, setFolder] = useState(prefixOf(rule));
  const [priority, setPriority] = useState(textOf(rule, "Priority"));
  const [enabled, setEnabled] = useState(SWITCH_NAMES.filter((one) => isEnabled(rule, one)));
  const submit = () => {
    const to = changed(rule, (copy) => {
      setPrefix(copy, prefix);
      if (priority !== textOf(rule, "Priority")) setText(copy, ["Priority"], priority || "0");
      for (const one of SWITCH_NAMES.filter((one) => enabled.includes(one) !== isEnabled(rule, one)))
        setText(copy, [one, "Status"], enabled.includes(one) ? "Enabled" : "Disabled");
    });
    return changeRule(bucket, "replication", { from: xmlOf(rule), to });
  };
  return (
    <FormDialog title={`Edit the rule for ${name}`} action="Save rule" onSubmit={submit} onClose={onClose}>
      <div className="pair">
        <Field
          label="Folder or prefix"
          hint="Empty: the whole bucket."
          mono
          autoFocus
          value={prefix}
          onChange={setFolder}
        />
        <Field
          label="Priority"
          hint="Where rules overlap, the highest decides."
          inputMode="numeric"
          value={priority}
          onChange={setPriority}
          problem={/^\d{0,9}$/.test(priority) ? null : "Enter a whole number."}
        />
      </div>
      <Switches enabled={enabled} onChange={setEnabled} />
    </FormDialog>
  );
}
