/** Edits one policy, with its mistakes, what it allows, and who holds it. */

import type { Diagnostic } from "@codemirror/lint";
import { CircleAlert, CircleCheck, GitCompareArrows, Users } from "lucide-react";
import { useMemo, useState } from "react";
import { ACTION_NAMES } from "#domain/iam/policy/policy-lint.ts";
import { useAccount, useRights } from "../../api/account.ts";
import { admin } from "../../api/admin.ts";
import { type Holders, useHolders, usePolicies } from "../../api/identities.ts";
import { Store } from "../../api/store.ts";
import { Button, Icon, Name } from "../../ui/controls.tsx";
import { Dialog, FormDialog, useDialog } from "../../ui/dialog.tsx";
import { Field } from "../../ui/fields.tsx";
import { plural } from "../../ui/format.ts";
import { JsonEditor } from "../../ui/json-editor.tsx";
import { useLeaveWarning } from "../../ui/listeners.ts";
import { PageHead, type Tab, Tabs } from "../../ui/page.tsx";
import { href, hrefWith, navigate, useRoute } from "../../ui/route.ts";
import { Empty } from "../../ui/states.tsx";
import { notify } from "../../ui/toasts.tsx";
import { useStore } from "../../ui/use-store.ts";
import { Difference, PolicyHistory } from "./policy-history.tsx";
import { lineAt, mistakesIn, type Span } from "./policy-text.ts";
import { rulesOf } from "./simulation.ts";
import { Reach, TryIt } from "./try-it.tsx";

const OTHER_WORDS = [
  ..."Effect Allow Deny Action NotAction Resource NotResource Condition Sid".split(" "),
  ..."StringEquals StringLike IpAddress Bool s3:prefix aws:username aws:SourceIp aws:SecureTransport".split(" "),
];

/** Unsaved texts by the name of the policy, "" for a new one. They survive a visit to another page. */
const drafts = new Store<ReadonlyMap<string, string>>(new Map());

function setDraft(name: string, text: string | null): void {
  const all = new Map(drafts.get());
  if (text === null) all.delete(name);
  else all.set(name, text);
  drafts.set(all);
}

/** Returns who holds a policy, in words. */
export function holdersText({ users, groups }: Holders = { users: [], groups: [] }): string {
  const counts = [
    groups.length > 0 && plural(groups.length, "group"),
    users.length > 0 && plural(users.length, "user"),
  ];
  return counts.filter(Boolean).join(", ") || "nobody";
}

function lint(text: string): Diagnostic[] {
  return mistakesIn(text).map(({ fix, ...mistake }) => ({
    ...mistake,
    severity: "error",
    actions:
      fix === undefined
        ? []
        : [{ name: `Use ${fix}`, apply: (view, from, to) => view.dispatch({ changes: { from, to, insert: fix } }) }],
  }));
}

/** Shows the editor of a policy. `name` is "" for a new policy, and `stored` is then the text to start from. */
export function PolicyEditor({ name, stored }: { name: string; stored: string }) {
  const text = useStore(drafts).get(name) ?? stored;
  const isChanged = text !== stored || name === "";

  const holders = useHolders().data?.get(name);
  const tab = useRoute().params.get("tab") ?? "rules";
  const [dialog, open] = useDialog();
  const denied = useRights().denied("admin:CreatePolicy");

  const isValid = useMemo(() => mistakesIn(text).length === 0, [text]);
  useLeaveWarning(text !== stored);

  const edit = (next: string) => setDraft(name, next === stored ? null : next);

  const restore = (earlier: string) => {
    edit(earlier);
    navigate(hrefWith({ tab: null }));
  };

  const compare = (close: () => void) => (
    <Dialog title="Your changes" large onClose={close}>
      <Difference before={stored} after={text} />
    </Dialog>
  );

  const tabs: Tab[] = [{ id: "rules", text: "Rules", href: hrefWith({ tab: null }) }];
  if (name !== "") {
    tabs.push({ id: "holders", text: "Used by", count: holdersText(holders), href: hrefWith({ tab: "holders" }) });
    tabs.push({ id: "history", text: "History", href: hrefWith({ tab: "history" }) });
  }

  const body = () => {
    if (tab === "holders") return <HolderList holders={holders} />;
    if (tab === "history") return <PolicyHistory name={name} stored={stored} onRestore={restore} />;
    return <Rules name={name} text={text} onChange={edit} />;
  };

  return (
    <>
      <PageHead
        title={name || "New policy"}
        parents={[{ text: "Policies", href: "#/policies" }]}
        badge={isChanged && <span className="tag gold">Not saved</span>}
      >
        {text !== stored && (
          <Button kind="plain" onClick={() => setDraft(name, null)}>
            Discard
          </Button>
        )}
        {text !== stored && name !== "" && (
          <Button icon={GitCompareArrows} onClick={() => open(compare)}>
            Compare
          </Button>
        )}
        <Button
          kind="primary"
          disabled={!isChanged || !isValid}
          denied={denied}
          onClick={() => open((close) => <SaveDialog name={name} stored={stored} text={text} onClose={close} />)}
        >
          Save
        </Button>
      </PageHead>
      <Tabs label="Policy" tabs={tabs} current={tab} />
      {body()}
      {dialog}
    </>
  );
}

function Rules({ name, text, onChange }: { name: string; text: string; onChange: (text: string) => void }) {
  const buckets = useAccount().data?.Buckets;
  const words = useMemo(
    () => [
      ...ACTION_NAMES,
      ...OTHER_WORDS,
      ...(buckets ?? []).flatMap((one) => [`arn:aws:s3:::${one.name}`, `arn:aws:s3:::${one.name}/*`]),
    ],
    [buckets],
  );

  const mistakes = useMemo(() => mistakesIn(text), [text]);
  const rules = useMemo(() => rulesOf(name, text), [name, text]);
  const [decisive, setDecisive] = useState<Span | null>(null);

  return (
    <div className="editor">
      <JsonEditor
        label="Policy document"
        value={text}
        onChange={onChange}
        lint={lint}
        words={words}
        highlight={decisive}
      />
      <aside className="side" aria-label="Analysis">
        <section>
          <h2>What it allows</h2>
          <Reach rules={rules} user="user" />
        </section>
        <section>
          <h2>Before you save</h2>
          {mistakes.map(({ from, to, message, fix }) => (
            <p className="note" key={from}>
              <Icon of={CircleAlert} className="bad" />
              <span>
                Line {lineAt(text, from)}: {message}{" "}
                {fix && (
                  <Button small onClick={() => onChange(text.slice(0, from) + fix + text.slice(to))}>
                    Use {JSON.parse(fix)}
                  </Button>
                )}
              </span>
            </p>
          ))}
          {mistakes.length === 0 && (
            <p className="note">
              <Icon of={CircleCheck} className="ok" />
              No mistakes were found.
            </p>
          )}
        </section>
        <section>
          <h2>Try it</h2>
          <TryIt draft={{ name, rules }} onDecided={setDecisive} />
        </section>
      </aside>
    </div>
  );
}

function HolderList({ holders }: { holders: Holders | undefined }) {
  if (holders === undefined)
    return (
      <Empty icon={Users} title="Nobody has this policy">
        <a className="btn" href="#/users">
          Attach it to a user or a group
        </a>
      </Empty>
    );

  const list = (title: string, names: readonly string[], tab: string) =>
    names.length > 0 && (
      <section className="places">
        <h2>{title}</h2>
        {names.map((name) => (
          <p className="name" key={name}>
            <a href={href("/users", { tab, open: name })}>
              <Name>{name}</Name>
            </a>
          </p>
        ))}
      </section>
    );

  return (
    <div className="scroll">
      {list("Groups", holders.groups, "groups")}
      {list("Users", holders.users, "")}
    </div>
  );
}

function SaveDialog(props: { name: string; stored: string; text: string; onClose: () => void }) {
  const { name, stored, text, onClose } = props;
  const [newName, setNewName] = useState("");
  const policies = usePolicies();
  const holders = useHolders().data?.get(name);

  const save = async () => {
    await admin("PUT", "add-canned-policy", { query: { name: name || newName }, body: text });
    await policies.refetch();
    setDraft(name, null);
    notify(`Saved ${name || newName}.`);
    navigate(href(`/policies/${name || newName}`), { replace: true });
  };

  const spelling = /[,/\s]/.test(newName) ? "A name cannot contain spaces, commas or slashes." : null;
  const problem = policies.data?.has(newName) ? "A policy with this name exists." : spelling;

  return (
    <FormDialog
      name="save-policy"
      title={name === "" ? "Save the new policy" : `Save ${name}?`}
      large={name !== ""}
      action="Save policy"
      needs="admin:CreatePolicy, and all that this policy grants"
      onSubmit={save}
      onClose={onClose}
    >
      {name === "" ? (
        <Field label="Policy name" value={newName} onChange={setNewName} problem={problem} required autoFocus />
      ) : (
        <>
          <p className="soft">The change takes effect at once, for {holdersText(holders)}.</p>
          <Difference before={stored} after={text} />
        </>
      )}
    </FormDialog>
  );
}
