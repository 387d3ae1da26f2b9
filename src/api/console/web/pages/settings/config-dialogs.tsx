/** The dialogs that add, edit, test and remove an entry of the server's configuration. */
import { useMutation, useQuery } from "@tanstack/react-query";
import { PlugZap } from "lucide-react";
import { useContext, useEffect, useRef, useState } from "react";
import type { TargetBuckets } from "#base/responses/settings.ts";
import { admin, adminQuery, adminResponse } from "../../api/admin.ts";
import { messageOf } from "../../api/errors.ts";
import { callbackUrl } from "../../sign-in/openid.ts";
import { Button, CopyButton, classes, Name } from "../../ui/controls.tsx";
import { ConfirmDialog, FormDialog } from "../../ui/dialog.tsx";
import { Checkbox, Field, FieldError, RefusedField, Select } from "../../ui/fields.tsx";
import { formatCount, plural } from "../../ui/format.ts";
import { Failure, Loaded } from "../../ui/states.tsx";
import { notify } from "../../ui/toasts.tsx";
import { CONFIG_FORMS, type ConfigField, type ConfigForm } from "./config-forms.ts";
import { addressOf, type ConfigEntry, isEnabled, isSecret, lineOf } from "./config-lines.ts";
import { type ConfigProblem, problemOfChange, problemOfConnection } from "./config-problems.ts";
import { needsRestart } from "./restart.ts";

type Values = Readonly<Record<string, string>>;

/** Returns the form of a sub-system, which must be in CONFIG_FORMS. */
export function formOf(subSystem: string): ConfigForm {
  return CONFIG_FORMS[subSystem] as ConfigForm;
}

/** The name that the operator has given an entry, or else its type. */
export function nameOf({ id, subSystem }: ConfigEntry): string {
  return id.split(":")[1] ?? formOf(subSystem).title;
}

/** The text of the control that tests an entry, or null if there is nothing to test. */
export function testLabelOf(subSystem: string): string | null {
  if (/^identity_(?:openid|ldap)$/.test(subSystem)) return "Test";
  return /^(?:notify|audit|logger)_/.test(subSystem) ? "Send a test event" : null;
}

async function change(method: string, path: string, line: string): Promise<void> {
  const { headers } = await adminResponse(method, path, { sealed: line });
  if (headers.has("x-minio-config-applied")) notify("Saved. The change is in effect.");
  else needsRestart.set(true);
}

function errorOf(problem: ConfigProblem | null, otherwise: unknown): unknown {
  return problem === null ? otherwise : new FieldError(problem.field.label, problem.text);
}

/** Lets the server try a line without storing it. Returns what it has found. Throws FieldError or ApiError. */
async function test(form: ConfigForm, line: string, user = ""): Promise<string> {
  const refuse = (error: unknown): never => {
    throw errorOf(problemOfChange(form, messageOf(error)), error);
  };

  const { ok, message } = await admin("POST", "sherd/test-config", { query: { user }, sealed: line }).catch(refuse);
  if (!ok) throw errorOf(problemOfConnection(form, message), new Error(message));
  return message;
}

function Outcome({ text }: { text: string | undefined }) {
  if (text === undefined) return null;

  return (
    <p className="outcome" role="status">
      <Name>{text}</Name>
    </p>
  );
}

/** Tests an entry as it is stored. For a provider that works before the restart. */
export function TestDialog({ entry, onClose }: { entry: ConfigEntry; onClose: () => void }) {
  const [user, setUser] = useState("");
  const [outcome, setOutcome] = useState<string>();

  const submit = async () => {
    setOutcome(undefined);
    try {
      setOutcome(await test(formOf(entry.subSystem), entry.id, user));
    } catch (error) {
      // This dialog does not have the field.
      throw error instanceof FieldError ? new Error(`${error.label}: ${error.message}`) : error;
    }
  };

  return (
    <FormDialog
      name="test-config-entry"
      staysOpen
      title={`Test ${nameOf(entry)}`}
      action={testLabelOf(entry.subSystem) ?? ""}
      onSubmit={submit}
      onClose={onClose}
    >
      <p className="soft">
        The server contacts <Name>{addressOf(entry) || nameOf(entry)}</Name> with the saved settings.
      </p>
      {entry.subSystem === "identity_ldap" && (
        <Field label="User to look up" hint="Optional." value={user} onChange={setUser} />
      )}
      <Outcome text={outcome} />
    </FormDialog>
  );
}

export function RemoveDialog({ entry, onClose }: { entry: ConfigEntry; onClose: () => void }) {
  const { id, subSystem } = entry;

  return (
    <ConfirmDialog
      name="remove-config-entry"
      title={`Remove ${nameOf(entry)}?`}
      action="Remove"
      onSubmit={() => change("DELETE", "del-config-kv", id)}
      onClose={onClose}
    >
      {subSystem.startsWith("notify_") && <BucketsOfTarget id={id} />}
      {subSystem.startsWith("identity_") && <p>After the next restart, nobody can sign in this way.</p>}
      {/^(?:audit|logger)_/.test(subSystem) && <p>It gets no further entries.</p>}
    </ConfirmDialog>
  );
}

function BucketsOfTarget({ id }: { id: string }) {
  const query = useQuery({ ...adminQuery("sherd/target-buckets", { target: id }), gcTime: 0 });

  const show = ({ count, names, unreadable }: TargetBuckets) => {
    const more = count > names.length ? ` and ${formatCount(count - names.length)} more` : "";
    const list = names.length === 0 ? "" : `: ${names.join(", ")}${more}`;

    return (
      <>
        {count > 0 && (
          <p className="mending">
            {plural(count, "bucket sends", "buckets send")} events to it{list}. These events will no longer be sent.
          </p>
        )}
        {count + unreadable === 0 && <p>No bucket sends events to it.</p>}
        {unreadable > 0 && <p>The rules of {plural(unreadable, "bucket")} cannot be read, and may use it.</p>}
      </>
    );
  };

  return <Loaded query={query}>{show}</Loaded>;
}

export function EntryDialog(props: {
  noun: string;
  /** The types that a new entry can have. */
  subSystems: readonly string[];
  entries: readonly ConfigEntry[];
  /** Undefined for a new one. */
  entry: ConfigEntry | undefined;
  onClose: () => void;
}) {
  const { noun, subSystems, entries, entry, onClose } = props;
  const [subSystem, setSubSystem] = useState(entry?.subSystem ?? subSystems[0] ?? "");
  const [name, setName] = useState("");
  const [drafts, setDrafts] = useState<Record<string, Values>>({});
  const [sentLine, setSentLine] = useState("");

  const form = formOf(subSystem);
  const asksName = entry === undefined && form.isNamed;
  const id = entry?.id ?? (asksName ? `${subSystem}:${name}` : subSystem);
  const stored = entry ?? (asksName ? undefined : entries.find((one) => one.id === id));

  const draft = drafts[subSystem] ?? {};
  const changed = { ...stateToKeep(entry), ...draft };
  const line = lineOf(id, changed);

  const save = async () => {
    if (entry !== undefined && Object.keys(draft).length === 0) return;

    setSentLine(line);
    try {
      await change("PUT", "set-config-kv", line);
    } catch (error) {
      throw errorOf(problemOfChange(form, messageOf(error)), error);
    }
  };

  return (
    <FormDialog
      name="config-entry"
      large
      title={entry ? `Edit ${nameOf(entry)}` : `Add ${noun}`}
      action="Save"
      needs="admin:ConfigUpdate"
      onSubmit={save}
      onClose={onClose}
    >
      {entry === undefined && (
        <div className="halves">
          <Select
            label="Type"
            value={subSystem}
            onChange={setSubSystem}
            options={subSystems.map((one) => [one, formOf(one).title])}
          />
          {asksName && <NameField name={name} isTaken={entries.some((one) => one.id === id)} onChange={setName} />}
        </div>
      )}
      <EntryFields
        key={subSystem}
        subSystem={subSystem}
        line={line}
        wasSent={line === sentLine}
        values={{ ...stored?.values, ...changed }}
        variables={stored?.variables ?? {}}
        canDisable={entry !== undefined && subSystem !== "browser"}
        onChange={(values) => setDrafts({ ...drafts, [subSystem]: { ...draft, ...values } })}
      />
      {entry && <Changes form={form} stored={entry.values} draft={draft} />}
    </FormDialog>
  );
}

/**
 * Returns the `enable` value that keeps an entry's state. The server enables a target with any change that does not say
 * otherwise.
 */
function stateToKeep(entry: ConfigEntry | undefined): Values {
  if (entry === undefined) return { enable: "on" };
  return isEnabled(entry.values) || "enable" in entry.variables ? {} : { enable: "off" };
}

function NameField(props: { name: string; isTaken: boolean; onChange: (name: string) => void }) {
  const isValid = /^[\w.-]{1,64}$/.test(props.name);
  const problem = isValid ? null : "Use letters, digits, dots and hyphens.";

  return (
    <Field
      label="Name"
      placeholder="primary"
      autoFocus
      value={props.name}
      onChange={props.onChange}
      problem={props.isTaken ? "This name is in use." : problem}
    />
  );
}

interface ValuesProps {
  values: Values;
  /** Key → the environment variable that overrides it. */
  variables: Values;
  onChange: (changed: Values) => void;
}

/** The fields of one type, and the button that tests `line`. `wasSent`: the last attempt to save was with this line. */
function EntryFields(props: ValuesProps & { subSystem: string; line: string; wasSent: boolean; canDisable: boolean }) {
  const { subSystem, line, wasSent, canDisable, ...shared } = props;
  const form = formOf(subSystem);
  const testLabel = testLabelOf(subSystem);

  // An outcome holds only for the values that were sent.
  const trial = useMutation({ mutationFn: (tested: string) => test(form, tested) });
  const isCurrent = trial.variables === line;
  const failure = isCurrent ? trial.error : null;

  const ofSaving = useContext(RefusedField);
  const isSavingOutdated = !wasSent || (isCurrent && trial.isSuccess);
  const stillOfSaving = isSavingOutdated ? null : ofSaving;
  const refused = failure instanceof FieldError ? failure : stillOfSaving;

  const advanced = useRef<HTMLDetailsElement>(null);
  useEffect(() => {
    if (advanced.current && form.advanced.some(({ label }) => label === refused?.label)) advanced.current.open = true;
  }, [form, refused]);

  const isOdd = form.fields.filter(({ kind }) => kind !== "switch").length % 2 === 1;
  const controls = (fields: readonly ConfigField[]) =>
    fields.map((field) => <Control key={field.key} field={field} {...shared} />);

  return (
    <RefusedField value={refused}>
      {form.note && <p className="soft">{form.note}</p>}
      {form.fields.length > 0 && (
        <div className={classes("config-fields", isOdd && "wide-first")}>{controls(form.fields)}</div>
      )}
      {subSystem === "identity_openid" && <RedirectUri values={props.values} />}
      {canDisable && <Control field={{ key: "enable", label: "Enabled", kind: "switch" }} {...shared} />}
      {form.advanced.length > 0 && (
        <details ref={advanced} className="advanced">
          <summary>Advanced</summary>
          <div className="config-fields">{controls(form.advanced)}</div>
        </details>
      )}
      {testLabel !== null && (
        <div className="row">
          <Button
            icon={PlugZap}
            disabled={trial.isPending}
            onClick={({ currentTarget }) => currentTarget.form?.reportValidity() && trial.mutate(line)}
          >
            {testLabel}
          </Button>
          {trial.isPending && <span className="quiet">Waiting for the response…</span>}
        </div>
      )}
      {isCurrent && <Outcome text={trial.data} />}
      {failure !== null && !(failure instanceof FieldError) && <Failure error={failure} needs="admin:ConfigUpdate" />}
    </RefusedField>
  );
}

function Control({ field, values, variables, onChange }: ValuesProps & { field: ConfigField }) {
  const { key, label, kind, choices, turnsOn } = field;
  const value = values[key] ?? "";
  const isLocked = key in variables;
  const hint = isLocked ? `Set by ${variables[key]}` : field.hint;

  const set = (text: string) => {
    const implied = turnsOn === undefined || turnsOn in variables ? {} : { [turnsOn]: text === "" ? "off" : "on" };
    onChange({ [key]: text, ...implied });
  };

  if (kind === "switch") {
    const isOn = key === "enable" ? isEnabled(values) : /^(?:on|true)$/i.test(value);

    return (
      <Checkbox
        label={label}
        hint={hint}
        disabled={isLocked}
        checked={isOn}
        onChange={(checked) => set(checked ? "on" : "off")}
      />
    );
  }

  if (choices !== undefined && !isLocked) {
    const [chosen = ""] = choices.find(([one]) => one === value) ?? choices[0] ?? [];
    return <Select label={label} value={chosen} onChange={set} options={choices} />;
  }

  return (
    <Field
      label={label}
      hint={field.isRequired || isLocked ? hint : `Optional. ${hint ?? ""}`}
      placeholder={field.example}
      required={field.isRequired}
      type={kind === "secret" ? "password" : undefined}
      autoComplete={kind === "secret" ? "new-password" : "off"}
      value={value}
      onChange={isLocked ? undefined : set}
    />
  );
}

function RedirectUri({ values }: { values: Values }) {
  const fixed = values["redirect_uri_dynamic"] === "on" ? "" : values["redirect_uri"];
  const uri = fixed || callbackUrl();

  return (
    <Field label="Redirect URI" hint="Register it for this client at the provider." mono value={uri}>
      <CopyButton kind="plain" small text={uri} label="Copy the redirect URI" />
    </Field>
  );
}

function Changes({ form, stored, draft }: { form: ConfigForm; stored: Values; draft: Values }) {
  const fields = [...form.fields, ...form.advanced].filter(({ key }) => key in draft && draft[key] !== stored[key]);
  if (fields.length === 0) return null;

  return (
    <div className="outcome">
      {fields.map(({ key, label }) => (
        <span key={key}>
          <b>{label}</b>{" "}
          <Name>{isSecret(key) ? "changes" : `changes from "${stored[key] ?? ""}" to "${draft[key]}"`}</Name>
        </span>
      ))}
    </div>
  );
}
