/** The rules of a lifecycle, replication, notification or CORS document, each as a sentence with its actions. */

import { Code, Pause, Pencil, Play, Trash2 } from "lucide-react";
import { type ComponentProps, type ReactNode, useState } from "react";
import { parseTag } from "../../api/tags.ts";
import { textOf } from "../../api/xml.ts";
import { Card } from "../../ui/card.tsx";
import { Button, Name, SearchBox } from "../../ui/controls.tsx";
import { ConfirmDialog, FormDialog, type OpenDialog, useDialog } from "../../ui/dialog.tsx";
import { Field } from "../../ui/fields.tsx";
import { formatBytes, formatCount, matchesFilter, plural } from "../../ui/format.ts";
import { type Action, ActionMenu } from "../../ui/menu.tsx";
import { useParam } from "../../ui/route.ts";
import { Empty } from "../../ui/states.tsx";
import { changeRule, xmlOf } from "./documents.ts";
import { changed, conditionsOf, indented, prefixOf, setText, typedRule } from "./rule-xml.ts";

const RULES_AT_ONCE = 50;
const RULES_WITHOUT_FILTER = 10;

interface Props {
  bucket: string;
  setting: Parameters<typeof changeRule>[1];
  rules: readonly Element[];
  describe: (rule: Element) => ReactNode;
  /** Returns the dialog that edits a rule. */
  edit: (rule: Element, close: () => void) => ReactNode;
  /** Shows what a rule, given as XML, would do. */
  preview?: (xml: string) => ReactNode;
  /** Why the person may not change the rules. */
  denied: string | undefined;
  afterRemoval?: (rule: Element) => Promise<unknown>;
}

/** A tab with the rules of one document, and `children` below them. `add` is the button that adds a rule. */
export function RulesTab(props: Props & { add: ReactNode; empty: ComponentProps<typeof Empty>; children?: ReactNode }) {
  const { add, empty, children, ...list } = props;
  if (list.rules.length === 0) return <Empty {...empty}>{add}</Empty>;

  return (
    <div className="page tab">
      <Card title="Rules" aside={add}>
        <RuleList {...list} />
      </Card>
      {children}
    </div>
  );
}

export function RuleList(props: Props) {
  const { rules, describe } = props;
  const [dialog, open] = useDialog();
  const [filter, setFilter] = useParam("rule");
  const [limit, setLimit] = useState(RULES_AT_ONCE);

  const found = [...rules.entries()].filter(([, rule]) => matchesFilter(rule.textContent ?? "", filter));

  return (
    <>
      {(rules.length > RULES_WITHOUT_FILTER || filter !== "") && (
        <div className="row rule-filter">
          <SearchBox label="Prefix, tag or ID" value={filter} onChange={setFilter} />
          <span className="quiet" role="status">
            {filter !== "" && `${formatCount(found.length)} of `}
            {plural(rules.length, "rule")}
          </span>
        </div>
      )}
      <ul className="rules">
        {found.slice(0, limit).map(([i, rule]) => (
          <li key={i}>
            <p>{describe(rule)}</p>
            {textOf(rule, "Status") === "Disabled" && <span className="tag">Disabled</span>}
            <ActionMenu label={`Actions for rule ${i + 1}`} actions={actionsOf(props, rule, open)} />
          </li>
        ))}
      </ul>
      {found.length > limit && (
        <Button small onClick={() => setLimit(limit + RULES_AT_ONCE)}>
          Show more
        </Button>
      )}
      {dialog}
    </>
  );
}

function actionsOf(list: Props, rule: Element, open: OpenDialog): (Action | false)[] {
  const { denied } = list;
  const status = textOf(rule, "Status");
  const isEnabled = status === "Enabled";
  const opener = (Shown: typeof XmlDialog) => () => open((close) => <Shown {...list} rule={rule} onClose={close} />);

  return [
    { label: "Edit", icon: Pencil, denied, run: () => open((close) => list.edit(rule, close)) },
    { label: denied === undefined ? "Edit as XML" : "Show XML", icon: Code, run: opener(XmlDialog) },
    status !== "" && {
      label: isEnabled ? "Disable" : "Enable",
      icon: isEnabled ? Pause : Play,
      denied,
      run: opener(ToggleDialog),
    },
    { label: "Remove", icon: Trash2, isDanger: true, denied, run: opener(RemoveDialog) },
  ];
}

interface RuleDialogProps extends Props {
  rule: Element;
  onClose: () => void;
}

function ToggleDialog({ bucket, setting, rule, describe, preview, onClose }: RuleDialogProps) {
  const verb = textOf(rule, "Status") === "Enabled" ? "Disable" : "Enable";
  const to = changed(rule, (copy) => setText(copy, ["Status"], `${verb}d`));
  const submit = () => changeRule(bucket, setting, { from: xmlOf(rule), to });

  return (
    <FormDialog name="toggle-rule" title={`${verb} this rule?`} action={verb} onSubmit={submit} onClose={onClose}>
      <p>{describe(rule)}</p>
      {verb === "Enable" && preview?.(to)}
    </FormDialog>
  );
}

function RemoveDialog({ bucket, setting, rule, describe, afterRemoval, onClose }: RuleDialogProps) {
  const remove = async () => {
    await changeRule(bucket, setting, { from: xmlOf(rule) });
    await afterRemoval?.(rule);
  };

  return (
    <ConfirmDialog name="remove-rule" title="Remove this rule?" action="Remove" onSubmit={remove} onClose={onClose}>
      <p>{describe(rule)}</p>
    </ConfirmDialog>
  );
}

function XmlDialog({ bucket, setting, rule, preview, denied, onClose }: RuleDialogProps) {
  const [text, setXml] = useState(() => indented(rule));
  const to = typedRule(text, rule.localName);
  const submit = async () => to !== null && (await changeRule(bucket, setting, { from: xmlOf(rule), to }));

  return (
    <FormDialog
      name="rule-xml"
      large
      title="The rule as XML"
      action="Save rule"
      denied={denied}
      onSubmit={submit}
      onClose={onClose}
    >
      <Field
        label="XML"
        mono
        rows={14}
        value={text}
        onChange={denied === undefined ? setXml : undefined}
        problem={to === null ? `Enter one well-formed ${rule.localName} element.` : null}
      />
      {to !== null && denied === undefined && preview?.(to)}
    </FormDialog>
  );
}

/** Describes a prefix: "All files", or "Files starting with tmp/". */
export function Scope({ prefix }: { prefix: string }) {
  if (prefix === "") return "All files";

  return (
    <>
      Files starting with{" "}
      <code>
        <Name>{prefix}</Name>
      </code>
    </>
  );
}

/** The whole filter of a lifecycle or replication rule: "All files tagged a=b, larger than 1.00 MiB". */
export function RuleScope({ rule }: { rule: Element }) {
  return (
    <>
      <Scope prefix={prefixOf(rule)} />
      <Name>{conditionsOf(rule).map(conditionText).join(",")}</Name>
    </>
  );
}

function conditionText(condition: Element): string {
  if (condition.localName === "Tag") return ` tagged ${parseTag(condition).join("=")}`;

  const comparison = condition.localName === "ObjectSizeLessThan" ? "smaller" : "larger";
  return ` ${comparison} than ${formatBytes(Number(condition.textContent))}`;
}
