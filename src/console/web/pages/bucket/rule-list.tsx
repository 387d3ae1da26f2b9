/** The rules of a lifecycle, replication or notification document, each as a sentence with its actions. */
import { Code, Pause, Play, Trash2 } from "lucide-react";
import type { ReactNode } from "react";
import { textOf } from "../../api/xml.ts";
import { Name, Snippet } from "../../ui/controls.tsx";
import { ConfirmDialog, Dialog, FormDialog, useDialog } from "../../ui/dialog.tsx";
import { ActionMenu } from "../../ui/menu.tsx";
import { changeRule, xmlOf } from "./documents.ts";

export function RuleList(props: {
  bucket: string;
  setting: Parameters<typeof changeRule>[1];
  rules: readonly Element[];
  describe: (rule: Element) => ReactNode;
  /** Why the person may not change the rules. */
  denied: string | undefined;
  afterRemoval?: (rule: Element) => Promise<unknown>;
}) {
  const { bucket, setting, rules, describe, denied } = props;
  const [dialog, open] = useDialog();
  const actionsOf = (rule: Element) => {
    const [from, status] = [xmlOf(rule), textOf(rule, "Status")];
    const verb = status === "Enabled" ? "Disable" : "Enable";
    const toggle = () => {
      const copy = rule.cloneNode(true) as Element;
      for (const child of copy.children) if (child.localName === "Status") child.textContent = `${verb}d`;
      return changeRule(bucket, setting, { from, to: xmlOf(copy) });
    };
    const remove = async () => {
      await changeRule(bucket, setting, { from });
      await props.afterRemoval?.(rule);
    };
    const ask = (Kind: typeof FormDialog, action: string, onSubmit: () => Promise<void>) => () =>
      open((close) => (
        <Kind title={`${action} this rule?`} action={action} onSubmit={onSubmit} onClose={close}>
          <p>{describe(rule)}</p>
        </Kind>
      ));
    const show = () =>
      open((close) => (
        <Dialog large title="The rule as XML" onClose={close}>
          <Snippet label="the rule" text={from.replace(/><(?!\/)/g, ">\n<")} />
        </Dialog>
      ));
    return [
      status !== "" && {
        label: verb,
        icon: verb === "Enable" ? Play : Pause,
        denied,
        run: ask(FormDialog, verb, toggle),
      },
      { label: "Show XML", icon: Code, run: show },
      { label: "Remove", icon: Trash2, isDanger: true, denied, run: ask(ConfirmDialog, "Remove", remove) },
    ];
  };
  return (
    <ul className="rules">
      {rules.map((rule, i) => (
        <li key={xmlOf(rule)}>
          <p>{describe(rule)}</p>
          {textOf(rule, "Status") === "Disabled" && <span className="tag">Disabled</span>}
          <ActionMenu label={`Actions for rule ${i + 1}`} actions={actionsOf(rule)} />
        </li>
      ))}
      {dialog}
    </ul>
  );
}

/** "All objects", or "Objects starting with tmp/". */
export function Scope({ prefix }: { prefix: string }) {
  if (prefix === "") return "All objects";
  return (
    <>
      Objects starting with{" "}
      <code>
        <Name>{prefix}</Name>
      </code>
    </>
  );
}
