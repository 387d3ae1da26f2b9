/** The parts of a replication rule that several forms share. */
import { childrenOf, element, textOf } from "../../api/xml.ts";
import { Checkbox } from "../../ui/fields.tsx";
import { changeRules, xmlOf } from "./documents.ts";
import { changed, setText } from "./rule-xml.ts";

/** By the name of its element. */
const SWITCHES = {
  ExistingObjectReplication: { label: "Copy the files that exist already" },
  DeleteMarkerReplication: { label: "Replicate deletions", hint: "The copy keeps the old versions." },
  DeleteReplication: {
    label: "Replicate permanent deletions of versions",
    hint: "The copy then does not protect against mistakes.",
  },
};
export type Switch = keyof typeof SWITCHES;
export const SWITCH_NAMES = Object.keys(SWITCHES) as Switch[];

/** Returns the ARN of a rule's target. The Role of older documents names the target of all rules. */
export function arnOf(rule: Element): string {
  return textOf(rule.parentElement ?? undefined, "Role") || textOf(rule, "Destination", "Bucket");
}

export function isEnabled(rule: Element, name: Switch): boolean {
  const isFirstSchema = childrenOf(rule, "Filter").length + childrenOf(rule, "DeleteMarkerReplication").length === 0;
  return textOf(rule, name, "Status") === "Enabled" || (isFirstSchema && name === "DeleteMarkerReplication");
}

export function Switches(props: { enabled: readonly Switch[]; onChange: (enabled: Switch[]) => void }) {
  const { enabled, onChange } = props;

  return SWITCH_NAMES.map((name) => (
    <Checkbox
      key={name}
      {...SWITCHES[name]}
      checked={enabled.includes(name)}
      onChange={(isOn) => onChange(isOn ? [...enabled, name] : enabled.filter((one) => one !== name))}
    />
  ));
}

export interface NewRule {
  readonly id: string;
  readonly arn: string;
  readonly prefix: string;
  readonly enabled: readonly Switch[];
}

/** Adds the rule with the highest priority. One with the same id is replaced, so a form can be submitted again. */
export function putRule(bucket: string, { id, arn, prefix, enabled }: NewRule): Promise<void> {
  const status = (name: Switch) => element(name, [element("Status", enabled.includes(name) ? "Enabled" : "Disabled")]);

  return changeRules(bucket, "replication", (children) => {
    const others = children.filter((one) => one.localName === "Rule" && textOf(one, "ID") !== id);
    const rule = element("Rule", [
      element("ID", id),
      element("Status", "Enabled"),
      element("Priority", 1 + Math.max(0, ...others.map((one) => Number(textOf(one, "Priority"))))),
      ...SWITCH_NAMES.map(status),
      element("Filter", [element("Prefix", prefix)]),
      element("Destination", [element("Bucket", arn)]),
    ]);

    return [...others.map(selfContained), rule];
  });
}

/**
 * Returns a rule's XML with an explicit target and priority. A Role would redirect the new rule too, so each rule names
 * its target itself. Several rules need priorities.
 */
function selfContained(rule: Element): string {
  if (textOf(rule, "Destination", "Bucket") === arnOf(rule) && textOf(rule, "Priority") !== "") return xmlOf(rule);

  return changed(rule, (copy) => {
    setText(copy, ["Destination", "Bucket"], arnOf(rule));
    setText(copy, ["Priority"], textOf(rule, "Priority") || "0");
  });
}
