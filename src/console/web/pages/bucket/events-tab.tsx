/** A bucket's notification rules: which events go to which target. */
import { Bell, Plus } from "lucide-react";
import { useState } from "react";
import { useRights } from "../../api/account.ts";
import { type ServerInfo, useServerInfo } from "../../api/status.ts";
import { childrenOf, element, textOf } from "../../api/xml.ts";
import { Card, OnlineTag } from "../../ui/card.tsx";
import { Button, Name } from "../../ui/controls.tsx";
import { FormDialog, useDialog } from "../../ui/dialog.tsx";
import { Checkbox, Field, Select } from "../../ui/fields.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { changeRule, useSetting } from "./documents.ts";
import { RuleList, Scope } from "./rule-list.tsx";

const EVENTS: Readonly<Record<string, string>> = {
  "s3:ObjectCreated:*": "Created",
  "s3:ObjectRemoved:*": "Deleted",
  "s3:ObjectAccessed:*": "Read",
};

/** "arn:minio:sqs::orders:kafka" is "orders (kafka)". */
function targetName(arn: string): string {
  const [id, type] = arn.split(":").slice(-2);
  return id === "_" ? `${type}` : `${id} (${type})`;
}

function isOnline(info: ServerInfo | undefined, arn: string): boolean | undefined {
  const [id = "", type = ""] = arn.split(":").slice(-2);
  const states = (info?.services.notifications ?? [])
    .flatMap((types) => types[type] ?? [])
    .flatMap((ids) => ids[id] ?? []);
  return states[0] && states[0].status === "online";
}

export function EventsTab({ bucket }: { bucket: string }) {
  const rights = useRights();
  const denied = rights.denied("s3:PutBucketNotification", bucket);
  const info = useServerInfo(rights.may("admin:ServerInfo")).data;
  const [dialog, open] = useDialog();
  const describe = (rule: Element) => {
    const filters = [...rule.getElementsByTagName("FilterRule")];
    const filter = (name: string) =>
      textOf(
        filters.find((one) => textOf(one, "Name").toLowerCase() === name),
        "Value",
      );
    const events = childrenOf(rule, "Event").map(
      ({ textContent }) => EVENTS[textContent ?? ""]?.toLowerCase() ?? textContent,
    );
    const arn = textOf(rule, "Queue") || textOf(rule, "Topic") || textOf(rule, "CloudFunction");
    const state = isOnline(info, arn);
    return (
      <>
        <Scope prefix={filter("prefix")} />
        <Name>{filter("suffix") && ` that end in ${filter("suffix")}`}</Name>, when {events.join(" or ")}: notify{" "}
        <b>{targetName(arn)}</b> {state !== undefined && <OnlineTag isOnline={state} />}
      </>
    );
  };
  const add =
    info !== undefined && info.sqsARN === undefined ? (
      <a className="btn" href="#/settings/targets">
        Set up a target first
      </a>
    ) : (
      <Button
        kind="primary"
        icon={Plus}
        denied={denied}
        onClick={() => open((close) => <NewRule bucket={bucket} arns={info?.sqsARN} onClose={close} />)}
      >
        Add rule
      </Button>
    );
  return (
    <>
      <Loaded query={useSetting(bucket, "notification")} needs={`s3:GetBucketNotification on ${bucket}`}>
        {(root) =>
          root === null || root.children.length === 0 ? (
            <Empty
              icon={Bell}
              title="This bucket sends no events"
              text="A rule notifies a webhook, a queue or a database when objects change."
            >
              {add}
            </Empty>
          ) : (
            <div className="page tab">
              <Card title="Rules" aside={add}>
                <RuleList {...{ bucket, denied, describe }} setting="notification" rules={[...root.children]} />
              </Card>
            </div>
          )
        }
      </Loaded>
      {dialog}
    </>
  );
}

/** `arns` is undefined if the person may not list the targets. */
function NewRule({ bucket, arns, onClose }: { bucket: string; arns?: readonly string[]; onClose: () => void }) {
  const [arn, setArn] = useState(arns?.[0] ?? "");
  const [events, setEvents] = useState(["s3:ObjectCreated:*", "s3:ObjectRemoved:*"]);
  const [prefix, setPrefix] = useState("");
  const [suffix, setSuffix] = useState("");
  const submit = async () => {
    if (events.length === 0) throw new Error("Choose at least one event.");
    const filters = Object.entries({ prefix, suffix })
      .filter(([, value]) => value !== "")
      .map(([name, value]) => element("FilterRule", [element("Name", name), element("Value", value)]));
    const filter = filters.length === 0 ? "" : element("Filter", [element("S3Key", filters)]);
    const to = element("QueueConfiguration", [
      element("Queue", arn),
      ...events.map((one) => element("Event", one)),
      filter,
    ]);
    await changeRule(bucket, "notification", { to });
  };
  return (
    <FormDialog title="Add an event rule" action="Save rule" onSubmit={submit} onClose={onClose}>
      {arns === undefined ? (
        <Field label="Target" placeholder="arn:minio:sqs::name:webhook" mono required value={arn} onChange={setArn} />
      ) : (
        <Select label="Target" value={arn} onChange={setArn} options={arns.map((one) => [one, targetName(one)])} />
      )}
      {Object.entries(EVENTS).map(([event, text]) => (
        <Checkbox
          key={event}
          label={text}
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
