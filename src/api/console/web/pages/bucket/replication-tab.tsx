/** A bucket's replication: its rules, how far each target is behind, and its address. */

import { useQuery } from "@tanstack/react-query";
import { Plus, RefreshCw } from "lucide-react";
import { useState } from "react";
import type { Target } from "#base/responses/buckets.ts";
import { useRights } from "../../api/account.ts";
import { s3 } from "../../api/s3.ts";
import { childrenOf, textOf } from "../../api/xml.ts";
import { formatRate } from "../../charts/charts.ts";
import { Card, Facts, OnlineTag } from "../../ui/card.tsx";
import { Button } from "../../ui/controls.tsx";
import { FormDialog, useDialog } from "../../ui/dialog.tsx";
import { Field } from "../../ui/fields.tsx";
import { formatBytes, plural } from "../../ui/format.ts";
import { ActionButton } from "../../ui/menu.tsx";
import { Failure, Loaded } from "../../ui/states.tsx";
import { notify } from "../../ui/toasts.tsx";
import { bandwidthText } from "../replication/bandwidth-field.tsx";
import { type TargetStats, TargetsLag, useTargetStats, verdictText } from "../replication/lag.tsx";
import { useSiteInfo } from "../replication/site-forms.tsx";
import { Refused, Waiting } from "./backlog.tsx";
import { changeRule, useSetting, xmlOf } from "./documents.ts";
import { refusedAt } from "./refusals.ts";
import { arnOf, isEnabled, SWITCH_NAMES, Switches } from "./replication-rule.tsx";
import { RuleScope, RulesTab } from "./rule-list.tsx";
import { changed, prefixOf, setPrefix, setText } from "./rule-xml.ts";
import { EditTarget, NewTarget } from "./target-forms.tsx";
import { listTargets, removeUnusedTarget } from "./targets.ts";

const NO_RULES = {
  icon: RefreshCw,
  title: "This bucket has no replication rules",
  text: "Replication keeps a copy on another server up to date.",
};
const ONLY_SITES = {
  icon: RefreshCw,
  title: "This bucket is replicated to all sites",
  text: <a href="#/replication">See how far each site is behind</a>,
};

export function ReplicationTab({ bucket }: { bucket: string }) {
  const rights = useRights();
  const denied = rights.denied("s3:PutReplicationConfiguration", bucket);
  const [dialog, open] = useDialog();
  const query = useSetting(bucket, "replication");
  const rules = childrenOf(query.data, "Rule");

  const { data: targets, dataUpdatedAt: listedMs } = useQuery({
    queryKey: ["targets", bucket],
    queryFn: () => listTargets(bucket),
    refetchInterval: 5_000,
    enabled: rights.may("admin:GetBucketTarget"),
  });

  // The rules of site replication are not stored in the bucket.
  const hasSites = useSiteInfo().data?.enabled === true;

  const targetOf = (arn: string) => targets?.find((target) => target.arn === arn);
  // A list that is older than the rules may lack a target that was just added.
  const isGone = (arn: string) => listedMs >= query.dataUpdatedAt && targetOf(arn) === undefined;
  const nameOf = (arn: string) => targetName(arn, targetOf(arn));

  const describe = (rule: Element) => (
    <>
      <RuleScope rule={rule} /> are copied to <b>{nameOf(arnOf(rule))}</b>.{" "}
      {isEnabled(rule, "DeleteReplication") && "Versions that are deleted here are deleted there. "}
      {isGone(arnOf(rule)) && <span className="tag red">Its target is gone, nothing is copied</span>}
    </>
  );

  // Without its last rule, the bucket has no targets either.
  const removeTarget = async (removed: Element) => {
    const isUsed = rules.some((rule) => rule !== removed && arnOf(rule) === arnOf(removed));
    if (isUsed || rules.length === 1 || !rights.may("admin:SetBucketTarget")) return;
    await removeUnusedTarget(bucket, arnOf(removed));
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
        {() => (
          <RulesTab
            bucket={bucket}
            setting="replication"
            rules={rules}
            denied={denied}
            describe={describe}
            edit={(rule, close) => <EditRule bucket={bucket} rule={rule} name={nameOf(arnOf(rule))} onClose={close} />}
            afterRemoval={removeTarget}
            add={add}
            empty={hasSites ? ONLY_SITES : NO_RULES}
          >
            {[...new Set(rules.map(arnOf))].map((arn) => (
              <TargetCard key={arn} bucket={bucket} arn={arn} name={nameOf(arn)} target={targetOf(arn)} />
            ))}
          </RulesTab>
        )}
      </Loaded>
      {dialog}
    </>
  );
}

/** Returns a target's display name. An ARN ends with the bucket that the target had when it was added. */
function targetName(arn: string, target: Target | undefined): string {
  return target === undefined ? `${arn.split(":").at(-1)}` : `${target.endpoint}/${target.targetbucket}`;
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
      <FormDialog name="resync-target" title={`Resync ${name}`} action="Start" onSubmit={resync} onClose={close}>
        <p>Every version is sent again unless the target has it. Use this after the target has lost data.</p>
      </FormDialog>
    ));

  const showWaiting = () => open((close) => <Waiting bucket={bucket} arn={arn} onClose={close} />);
  const showRefused = () => open((close) => <Refused bucket={bucket} arn={arn} onClose={close} />);
  const edit = () => target && open((close) => <EditTarget bucket={bucket} target={target} onClose={close} />);

  const diffDenied = rights.denied("admin:ReplicationDiff");
  const actions = [
    Boolean(stats?.pendingReplicationCount) && { label: "Show waiting", denied: diffDenied, run: showWaiting },
    Boolean(stats?.failedReplicationCount) && { label: "Show refused", denied: diffDenied, run: showRefused },
    { label: "Resync", denied: rights.denied("s3:ResetBucketReplicationState", bucket), run: askResync },
    target !== undefined && { label: "Edit target", denied: rights.denied("admin:SetBucketTarget"), run: edit },
  ];

  const buttons = actions.map((action) => action && <ActionButton key={action.label} small action={action} />);

  return (
    <Card title={name} className="target" note={target && <OnlineTag isOnline={target.isOnline} />} aside={buttons}>
      {query.error && <Failure error={query.error} retry={query.refetch} />}
      {stats && <TargetFacts stats={stats} bandwidthLimit={target?.bandwidthlimit} />}
      {dialog}
    </Card>
  );
}

function TargetFacts({ stats, bandwidthLimit }: { stats: TargetStats; bandwidthLimit: number | undefined }) {
  const amount = (versions: number, bytes: number) => `${plural(versions, "version")}, ${formatBytes(bytes)}`;

  return (
    <Facts
      of={{
        State: <TargetsLag targets={[stats]} />,
        "Last comparison": verdictText(stats.comparison),
        Waiting: amount(stats.pendingReplicationCount, stats.pendingReplicationSize),
        "Sent since the server started": amount(stats.replicationCount, stats.completedReplicationSize),
        Speed: formatRate(stats.currentBandwidth),
        Limit: bandwidthLimit ? `${bandwidthText(bandwidthLimit)} MB/s` : null,
      }}
    />
  );
}

function EditRule(props: { bucket: string; rule: Element; name: string; onClose: () => void }) {
  const { bucket, rule, name, onClose } = props;
  const [folder, setFolder] = useState(prefixOf(rule));
  const [priority, setPriority] = useState(textOf(rule, "Priority"));
  const [enabled, setEnabled] = useState(SWITCH_NAMES.filter((one) => isEnabled(rule, one)));

  const applyTo = (copy: Element) => {
    setPrefix(copy, folder);
    if (priority !== textOf(rule, "Priority")) setText(copy, ["Priority"], priority || "0");

    const flipped = SWITCH_NAMES.filter((one) => enabled.includes(one) !== isEnabled(rule, one));
    for (const one of flipped) setText(copy, [one, "Status"], enabled.includes(one) ? "Enabled" : "Disabled");
  };

  const submit = () => {
    const saving = changeRule(bucket, "replication", { from: xmlOf(rule), to: changed(rule, applyTo) });
    return saving.catch(refusedAt({ Priority: /different priority/ }));
  };

  return (
    <FormDialog
      name="edit-replication-rule"
      title={`Edit the rule for ${name}`}
      action="Save rule"
      onSubmit={submit}
      onClose={onClose}
    >
      <div className="pair">
        <Field
          label="Folder or prefix"
          hint="Empty: the whole bucket."
          mono
          autoFocus
          value={folder}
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
