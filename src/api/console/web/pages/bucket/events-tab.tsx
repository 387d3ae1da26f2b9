/** A bucket's notification rules: which events go to which target. */
import { Bell, Plus } from "lucide-react";
import { useState } from "react";
import type { ServerInfo } from "#base/responses/servers.ts";
import { useRights } from "../../api/account.ts";
import { useServerInfo } from "../../api/status.ts";
import { element, parseXml, textOf, textsOf } from "../../api/xml.ts";
import { OnlineTag } from "../../ui/card.tsx";
import { Button, Name } from "../../ui/controls.tsx";
import { FormDialog, useDialog } from "../../ui/dialog.tsx";
import { Checkbox, Field, Select } from "../../ui/fields.tsx";
import { Loaded } from "../../ui/states.tsx";
import { changeRule, useSetting, xmlOf } from "./documents.ts";
import { RulesTab, Scope } from "./rule-list.tsx";
import { changed, replaceChildren, setText } from "./rule-xml.ts";

const EVENTS: Readonly<Record<string, string>> = {
  "s3:ObjectCreated:*": "Created",
  "s3:ObjectRemoved:*": "Deleted",
  "s3:ObjectAccessed:*": "Read",
};

const NO_RULES = {
  icon: Bell,
  title: "This bucket sends no events",
  text: "A rule notifies a webhook, a queue or a database when files change.",
};

/** Returns the display name of a target: "arn:minio:sqs::orders:kafka" becomes "orders (kafka)". */
function targetName(arn: string): string {
  const [id, type] = arn.split(":").slice(-2);
  return id === "_" ? `${type}` : `${id} (${type})`;
}

/** Returns whether two ARNs name the same target. The server ignores the region in an ARN. */
function isSameTarget(arn: string, other: string): boolean {
  return targetName(arn) === targetName(other);
}

/** Shows the state of a rule's target, if the person may see the targets. */
function TargetState({ info, arn }: { info: ServerInfo | undefined; arn: string }) {
  if (info === undefined) return null;
  if (!info.sqsARN?.some((one) => isSameTarget(one, arn)))
    return <span className="tag red">Its target is gone, no events are sent</span>;

  const state = isOnline(info, arn);
  return state !== undefined && <OnlineTag isOnline={state} />;
}

function isOnline(info: ServerInfo, arn: string): boolean | undefined {
  const [id = "", type = ""] = arn.split(":").slice(-2);
  const states = (info.services.notifications ?? [])
    .flatMap((types) => types[type] ?? [])
    .flatMap((ids) => ids[id] ?? []);
  return states[0] && states[0].status === "online";
}

function filterOf(rule: Element, name: "prefix" | "suffix"): string {
  const found = [...rule.getElementsByTagName("FilterRule")].find((one) => textOf(one, "Name").toLowerCase() === name);
  return textOf(found, "Value");
}

const eventsOf = (rule: Element): string[] => textsOf(rule, "Event");
/** The element with the target's ARN: Queue in a QueueConfiguration, Topic in a TopicConfiguration. */
const arnElementOf = (rule: Element): string => rule.localName.replace("Configuration", "");

export function EventsTab({ bucket }: { bucket: string }) {
  const rights = useRights();
  const denied = rights.denied("s3:PutBucketNotification", bucket);
  const info = useServerInfo(rights.may("admin:ServerInfo")).data;
  const arns = info && (info.sqsARN ?? []);
  const [dialog, open] = useDialog();

  const describe = (rule: Element) => {
    const suffix = filterOf(rule, "suffix");
    const arn = textOf(rule, arnElementOf(rule));
    const events = eventsOf(rule).map((event) => EVENTS[event]?.toLowerCase() ?? event);

    return (
      <>
        <Scope prefix={filterOf(rule, "prefix")} />
        <Name>{suffix && ` that end in ${suffix}`}</Name>, when {events.join(" or ")}: notify <b>{targetName(arn)}</b>{" "}
        <TargetState info={info} arn={arn} />
      </>
    );
  };

  const editor = (rule: Element | undefined, close: () => void) => (
    <RuleDialog bucket={bucket} rule={rule} arns={arns} onClose={close} />
  );

  const add =
    arns?.length === 0 ? (
      <a className="btn" href="#/settings/targets">
        Set up a target first
      </a>
    ) : (
      <Button kind="primary" icon={Plus} denied={denied} onClick={() => open((close) => editor(undefined, close))}>
        Add rule
      </Button>
    );

  return (
    <>
      <Loaded query={useSetting(bucket, "notification")} needs={`s3:GetBucketNotification on ${bucket}`}>
        {(root) => (
          <RulesTab
            bucket={bucket}
            setting="notification"
            rules={[...(root?.children ?? [])]}
            denied={denied}
            describe={describe}
            edit={editor}
            add={add}
            empty={NO_RULES}
          />
        )}
      </Loaded>
      {dialog}
    </>
  );
}

const eventXml = (event: string): string => element("Event", event);
const NEW_RULE = element("QueueConfiguration", [
  element("Queue", ""),
  eventXml("s3:ObjectCreated:*"),
  eventXml("s3:ObjectRemoved:*"),
]);

/** Returns the Filter element, or none if both texts are empty. */
function keyFilterXmls(prefix: string, suffix: string): string[] {
  const rules = Object.entries({ prefix, suffix })
    .filter(([, value]) => value !== "")
    .map(([name, value]) => element("FilterRule", [element("Name", name), element("Value", value)]));
  return rules.length === 0 ? [] : [element("Filter", [element("S3Key", rules)])];
}

/** Edits `rule`, or adds one. `arns` is undefined if the person may not list the targets. */
function RuleDialog(props: { bucket: string; rule?: Element; arns?: readonly string[]; onClose: () => void }) {
  const { bucket, arns, onClose } = props;
  const rule = props.rule ?? parseXml(NEW_RULE);

  const firstArn = textOf(rule, arnElementOf(rule)) || (arns?.[0] ?? "");
  const otherArns = arns?.filter((one) => !isSameTarget(one, firstArn)) ?? [];
  const firstName = targetName(firstArn) + (otherArns.length === arns?.length ? ", which is gone" : "");

  const [arn, setArn] = useState(firstArn);
  const [events, setEvents] = useState(eventsOf(rule));
  const [prefix, setPrefix] = useState(filterOf(rule, "prefix"));
  const [suffix, setSuffix] = useState(filterOf(rule, "suffix"));

  const submit = async () => {
    if (events.length === 0) throw new Error("Choose at least one event.");

    const to = changed(rule, (copy) => {
      setText(copy, [arnElementOf(rule)], arn);
      replaceChildren(copy, "Event", events.map(eventXml));
      replaceChildren(copy, "Filter", keyFilterXmls(prefix, suffix));
    });
    await changeRule(bucket, "notification", { from: props.rule && xmlOf(props.rule), to });
  };

  return (
    <FormDialog
      name="event-rule"
      title={`${props.rule ? "Edit" : "Add"} an event rule`}
      action="Save rule"
      onSubmit={submit}
      onClose={onClose}
    >
      {arns === undefined ? (
        <Field label="Target" placeholder="arn:minio:sqs::name:webhook" mono required value={arn} onChange={setArn} />
      ) : (
        <Select
          label="Target"
          value={arn}
          onChange={setArn}
          options={[[firstArn, firstName], ...otherArns.map((one) => [one, targetName(one)] as const)]}
        />
      )}
      {[...new Set([...Object.keys(EVENTS), ...eventsOf(rule)])].map((event) => (
        <Checkbox
          key={event}
          label={EVENTS[event] ?? event}
          checked={events.includes(event)}
          onChange={(isOn) => setEvents(isOn ? [...events, event] : events.filter((one) => one !== event))}
        />
      ))}
      <div className="pair">
        <Field label="Folder or prefix" placeholder="photos/" mono value={prefix} onChange={setPrefix} />
        <Field label="Suffix" placeholder=".jpg" mono value={suffix} onChange={setSuffix} />
      </div>
    </FormDialog>
  );
}
