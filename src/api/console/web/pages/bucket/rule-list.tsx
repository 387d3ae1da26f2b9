/** The rules of a lifecycle, replication, notification or CORS document, each as a sentence with its actions. */
import { Code, Pause, Pencil, Play, Trash2 } from "lucide-react";
import { type ReactNode, useState } from "react";
import { textOf } from "../../api/xml.ts";
import { Button, Name, SearchBox } from "../../ui/controls.tsx";
import { ConfirmDialog, FormDialog, useDialog } from "../../ui/dialog.tsx";
import { Field } from "../../ui/fields.tsx";
import { formatBytes, formatCount, matchesFilter, plural } from "../../ui/format.ts";
import { ActionMenu } from "../../ui/menu.tsx";
import { useParam } from "../../ui/route.ts";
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

export function RuleList(props: Props) {
  const { bucket, setting, rules, describe, denied } = props;
  const [dialog, open] = useDialog();
  const [filter, setFilter] = useParam("rule");
  const [limit, setLimit] = useState(RULES_AT_ONCE);
  const actionsOf = (rule: Element) => {
    const [from, status] = [xmlOf(rule), textOf(rule, "Status")];
    const verb = status === "Enabled" ? "Disable" : "Enable";
    const toggle = () => {
      const to = changed(rule, (copy) => setText(copy, ["Status"], `${verb}d`));
      const submit = () => changeRule(bucket, setting, { from, to });
      open((close) => (
        <FormDialog name="toggle-rule" title={`${verb} this rule?`} action={verb} onSubmit={submit} onClose={close}>
          <p>{describe(rule)}</p>
          {verb === "Enable" && props.preview?.(to)}
        </FormDialog>
      ));
    };
    const remove = async () => {
      await changeRule(bucket, setting, { from });
      await props.afterRemoval?.(rule);
    };
    const askToRemove = () =>
      open((close) => (
        <ConfirmDialog name="remove-rule" title="Remove this rule?" action="Remove" onSubmit={remove} onClose={close}>
          <p>{describe(rule)}</p>
        </ConfirmDialog>
      ));
    return [
      { label: "Edit", icon: Pencil, denied, run: () => open((close) => props.edit(rule, close)) },
      {
        label: denied === undefined ? "Edit as XML" : "Show XML",
        icon: Code,
        run: () => open((close) => <XmlDialog {...props} rule={rule} onClose={close} />),
      },
      status !== "" && { label: verb, icon: verb === "Enable" ? Play : Pause, denied, run: toggle },
      { label: "Remove", icon: Trash2, isDanger: true, denied, run: askToRemove },
    ];
  };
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
            <ActionMenu label={`Actions for rule ${i + 1}`} actions={actionsOf(rule)} />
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

function XmlDialog({
  bucket,
  setting,
  rule,
  preview,
  denied,
  onClose,
}: Props & { rule: Element; onClose: () => void }) {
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

/** "All files", or "Files starting with tmp/". */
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
  const words = conditionsOf(rule).map((one) =>
    one.localName === "Tag"
      ? ` tagged ${textOf(one, "Key")}=${textOf(one, "Value")}`
      : ` ${one.localName === "ObjectSizeLessThan" ? "smaller" : "larger"} than ${formatBytes(Number(one.textContent))}`,
  );
  return (
    <>
      <Scope prefix={prefixOf(rule)} />
      <Name>{words.join(",")}</Name>
    </>
  );
}
