/** Lists and edits parts of the server's configuration. The forms are made from the keys that the server reports. */
import { useQuery } from "@tanstack/react-query";
import { Pencil, PlugZap, Plus, Trash2 } from "lucide-react";
import { useState } from "react";
import { customPolicyOf } from "../../../browser-settings.ts";
import { admin, adminResponse, adminText } from "../../api/admin.ts";
import { uriEncode } from "../../api/sign.ts";
import { Card, Facts, Table } from "../../ui/card.tsx";
import { Button, Name } from "../../ui/controls.tsx";
import { ConfirmDialog, FormDialog, useDialog } from "../../ui/dialog.tsx";
import { Checkbox, Field, Select } from "../../ui/fields.tsx";
import { formatDuration } from "../../ui/format.ts";
import { ActionMenu } from "../../ui/menu.tsx";
import { Loaded } from "../../ui/states.tsx";
import { notify } from "../../ui/toasts.tsx";
import { addressOf, type ConfigEntry, isSecret, lineOf, parseEntries } from "./config-lines.ts";
import { needsRestart } from "./restart.ts";

interface SubSystem {
  readonly key: string;
  readonly description: string;
  readonly multipleTargets: boolean;
}

interface KeyHelp {
  readonly key: string;
  readonly type: string;
  readonly description: string;
}

/** The server marks the sub-systems that it only stores. A form for them would change nothing. */
const UNUSED = "not used by sherd";

async function readConfiguration() {
  const [help, text] = await Promise.all([
    admin<{ keysHelp: SubSystem[] }>("GET", "help-config-kv"),
    adminText("GET", "config"),
  ]);
  return {
    kinds: help.keysHelp.filter(({ description }) => !description.includes(UNUSED)),
    entries: parseEntries(text),
  };
}

async function change(method: string, path: string, line: string): Promise<void> {
  const { headers } = await adminResponse(method, path, { sealed: line });
  if (headers.has("x-minio-config-applied")) notify("Saved. The change is in effect.");
  else needsRestart.set(true);
}

const capitalized = (text: string): string => text.replace(/^./, (first) => first.toUpperCase());

/** `names` matches the sub-systems to show. `noun` is what one entry is called. */
export function SubSystems({
  title,
  noun,
  names,
  empty,
}: {
  title: string;
  noun: string;
  names: RegExp;
  empty: string;
}) {
  const query = useQuery({ queryKey: ["config"], queryFn: readConfiguration });
  const [dialog, open] = useDialog();
  const kinds = (query.data?.kinds ?? []).filter(({ key }) => names.test(key));
  const edit = (entry?: ConfigEntry) =>
    open((close) => <EntryDialog {...{ noun, kinds, entry }} entries={query.data?.entries ?? []} onClose={close} />);
  const remove = ({ id }: ConfigEntry) =>
    open((close) => (
      <ConfirmDialog
        title={`Remove ${id}?`}
        action="Remove"
        onSubmit={() => change("DELETE", "del-config-kv", id)}
        onClose={close}
      >
        <p>Its settings are deleted, and whatever uses this {noun} stops working.</p>
      </ConfirmDialog>
    ));
  const rows = (query.data?.entries ?? []).flatMap((entry) => {
    const kind = kinds.find(({ key }) => key === entry.subSystem);
    const { id, values, variables } = entry;
    if (kind === undefined || (addressOf(entry) === "" && values["enable"] !== "on")) return [];
    const denied = Object.keys(variables).length > 0 ? "Environment variables set it." : undefined;
    const actions = [
      { label: "Edit", icon: Pencil, run: () => edit(entry) },
      /^identity_(openid|ldap)$/.test(entry.subSystem) && {
        label: "Test",
        icon: PlugZap,
        run: () => open((close) => <TestDialog entry={entry} onClose={close} />),
      },
      { label: "Remove", icon: Trash2, isDanger: true, denied, run: () => remove(entry) },
    ];
    const state = values["enable"] === "off" && !denied ? "Disabled" : "Enabled";
    const cells = [
      <Name key="at">{addressOf(entry)}</Name>,
      state,
      <ActionMenu key="menu" label={`Actions for ${id}`} actions={actions} />,
    ];
    return [[id, id, capitalized(kind.description), ...cells] as const];
  });
  return (
    <Card
      title={title}
      aside={
        <Button icon={Plus} disabled={kinds.length === 0} onClick={() => edit()}>
          Add {noun}
        </Button>
      }
    >
      <Loaded query={query} needs="admin:ConfigUpdate">
        {() =>
          rows.length === 0 ? (
            <p className="soft">{empty}</p>
          ) : (
            <Table label={title} titles={["Name", "Type", "Address", "State", ""]} rows={rows} />
          )
        }
      </Loaded>
      {dialog}
    </Card>
  );
}

/** The sub-system `browser`. It warns if the console's content security policy has been replaced. */
export function SecurityHeaders() {
  const query = useQuery({ queryKey: ["config"], queryFn: readConfiguration });
  const [dialog, open] = useDialog();
  const { kinds = [], entries = [] } = query.data ?? {};
  const entry = entries.find(({ id }) => id === "browser");
  if (entry === undefined) return null;
  const isCustom = customPolicyOf(new Map(Object.entries(entry.values))) !== null;
  const seconds = Number(entry.values["hsts_seconds"]);
  const edit = () => open((close) => <EntryDialog noun="setting" {...{ kinds, entries, entry }} onClose={close} />);
  return (
    <Card
      title="Security headers of the console"
      aside={
        <Button icon={Pencil} onClick={edit}>
          Edit
        </Button>
      }
    >
      {isCustom && (
        <p className="mending">
          csp_policy replaces the console's own policy, which limits the harm of an injected script. Empty it unless you
          need it.
        </p>
      )}
      <Facts
        of={{
          "Content security policy": isCustom ? "Custom" : "Built in",
          HSTS: seconds > 0 ? formatDuration(1000 * seconds) : "Off",
        }}
      />
      {dialog}
    </Card>
  );
}

/** Lets the server contact a sign-in provider with the stored settings. That works before the restart. */
function TestDialog({ entry, onClose }: { entry: ConfigEntry; onClose: () => void }) {
  const [user, setUser] = useState("");
  const [outcome, setOutcome] = useState("");
  const [type, name = "_"] = entry.id.replace("identity_", "").split(":");
  const test = async () => {
    setOutcome("");
    const path = `idp-config/${type}/${uriEncode(name)}/test`;
    const { ok, message } = await admin<{ ok: boolean; message: string }>("POST", path, { query: { user } });
    if (!ok) throw new Error(message);
    setOutcome(message);
  };
  return (
    <FormDialog staysOpen title={`Test ${entry.id}`} action="Test" onSubmit={test} onClose={onClose}>
      <p className="soft">
        The server contacts <Name>{addressOf(entry)}</Name> with the saved settings.
      </p>
      {type === "ldap" && <Field label="User to look up" hint="Optional." value={user} onChange={setUser} />}
      {outcome !== "" && (
        <p className="outcome" role="status">
          <Name>{outcome}</Name>
        </p>
      )}
    </FormDialog>
  );
}

function EntryDialog(props: {
  noun: string;
  kinds: readonly SubSystem[];
  entries: readonly ConfigEntry[];
  /** Undefined for a new one. */
  entry: ConfigEntry | undefined;
  onClose: () => void;
}) {
  const { noun, kinds, entries, entry, onClose } = props;
  const [subSys, setSubSys] = useState(entry?.subSystem ?? kinds[0]?.key ?? "");
  const [name, setName] = useState("");
  const [drafts, setDrafts] = useState<Record<string, Record<string, string>>>({});
  const draft = drafts[subSys] ?? {};
  const help = useQuery({
    queryKey: ["config-help", subSys],
    queryFn: () => admin<{ keysHelp: KeyHelp[] }>("GET", "help-config-kv", { query: { subSys } }),
  });
  const hasName = entry === undefined && kinds.some(({ key, multipleTargets }) => key === subSys && multipleTargets);
  const id = entry?.id ?? (hasName ? `${subSys}:${name}` : subSys);
  const stored = entry ?? (hasName ? undefined : entries.find((one) => one.id === id));
  const defaultOf = ({ description }: KeyHelp) => /by default (.*)$/.exec(description)?.[1] ?? "";
  const changed = { ...(entry === undefined && { enable: "on" }), ...draft };
  const control = (one: KeyHelp) => {
    const { key, type } = one;
    const value = (changed as Record<string, string>)[key] ?? stored?.values[key] ?? defaultOf(one);
    const variable = stored?.variables[key];
    const hint = variable && `Set by ${variable}`;
    const set = (text: string) => setDrafts({ ...drafts, [subSys]: { ...draft, [key]: text } });
    if (type === "on|off" || key === "enable") {
      const isOn = key === "enable" ? value !== "off" : value === "on";
      return (
        <Checkbox
          key={key}
          label={key}
          hint={hint}
          disabled={!!variable}
          checked={isOn}
          onChange={(on) => set(on ? "on" : "off")}
        />
      );
    }
    const secret = isSecret(key) && key !== "url" ? { type: "password", autoComplete: "new-password" } : {};
    return <Field key={key} label={key} hint={hint} value={value} onChange={variable ? undefined : set} {...secret} />;
  };
  const save = async () =>
    Object.keys(changed).length > 0 && (await change("PUT", "set-config-kv", lineOf(id, changed)));
  const nameProblem = entries.some((one) => one.id === id)
    ? "This name is in use."
    : /^[\w.-]{1,64}$/.test(name)
      ? null
      : "Use letters, digits, dots and hyphens.";
  return (
    <FormDialog
      large
      title={entry ? `Edit ${id}` : `Add ${noun}`}
      action="Save"
      needs="admin:ConfigUpdate"
      onSubmit={save}
      onClose={onClose}
    >
      {entry === undefined && (
        <div className="pair">
          <Select
            label="Type"
            value={subSys}
            onChange={setSubSys}
            options={kinds.map((kind) => [kind.key, capitalized(kind.description)])}
          />
          {hasName && <Field label="Name" required autoFocus value={name} onChange={setName} problem={nameProblem} />}
        </div>
      )}
      <Loaded query={help}>
        {({ keysHelp }) => {
          const controls = keysHelp.map(control);
          return (
            <>
              <div className="pair">{controls.filter(({ type }) => type === Field)}</div>
              <div className="pair">{controls.filter(({ type }) => type === Checkbox)}</div>
            </>
          );
        }}
      </Loaded>
      {entry && Object.keys(draft).length > 0 && (
        <div className="outcome">
          {Object.entries(draft).map(([key, value]) => (
            <span key={key}>
              <b>{key}</b>{" "}
              <Name>{isSecret(key) ? "changes" : `changes from "${entry.values[key] ?? ""}" to "${value}"`}</Name>
            </span>
          ))}
        </div>
      )}
    </FormDialog>
  );
}
