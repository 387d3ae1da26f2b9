/** The receivers of alerts: webhooks and mail addresses that are told when the state on Health changes. */
import { useQuery } from "@tanstack/react-query";
import { Pencil, Plus, Send, Trash2 } from "lucide-react";
import { useState } from "react";
import type { AlertReceiver } from "#base/responses/settings.ts";
import { admin, adminQuery } from "../../api/admin.ts";
import { ApiError, messageOf } from "../../api/errors.ts";
import { Card, Table } from "../../ui/card.tsx";
import { Button, Name } from "../../ui/controls.tsx";
import { ConfirmDialog, FormDialog, useDialog } from "../../ui/dialog.tsx";
import { Checkbox, Choice, Field, FieldError, Select } from "../../ui/fields.tsx";
import { formatMoment, plural } from "../../ui/format.ts";
import { ActionMenu } from "../../ui/menu.tsx";
import { useChange } from "../../ui/queries.ts";
import { Failure, Loaded } from "../../ui/states.tsx";
import { notify } from "../../ui/toasts.tsx";
import { lineOf } from "./config-lines.ts";

type Kind = "alert_webhook" | "alert_mail";
type Values = Readonly<Record<string, string>>;

interface FieldRow {
  readonly key: string;
  readonly label: string;
  readonly placeholder?: string;
  readonly hint?: string;
  readonly required?: boolean;
  readonly type?: "password";
}

const KINDS = [
  ["alert_webhook", "Webhook"],
  ["alert_mail", "Mail"],
] as const;

const FIELDS: Readonly<Record<Kind, readonly FieldRow[]>> = {
  alert_webhook: [
    {
      key: "endpoint",
      label: "URL",
      placeholder: "https://chat.example.org/hooks/…",
      hint: "An incoming webhook of Slack or Mattermost, or your own program.",
      required: true,
    },
    { key: "auth_token", label: "Token", hint: "Optional. It is sent as a bearer token.", type: "password" },
  ],
  alert_mail: [
    { key: "to", label: "To", placeholder: "ops@example.org, anna@example.org", required: true },
    { key: "from", label: "From", placeholder: "sherd@example.org", required: true },
    { key: "server", label: "Mail server", placeholder: "smtp.example.org:587", required: true },
    { key: "username", label: "User name", hint: "Leave it empty if the server needs no login." },
    { key: "password", label: "Password", type: "password" },
  ],
};

const DELAY: FieldRow = {
  key: "delay",
  label: "Delay",
  hint: "How long a change must last. Raise it, for example to 5m, if restarts cause alerts.",
};

const SECURITIES = [
  ["starttls", "STARTTLS, usually on port 587"],
  ["tls", "TLS, usually on port 465"],
  ["none", "None, for a server on this machine"],
] as const;

const kindOf = ({ name }: AlertReceiver) => name.split(":")[0] as Kind;
const shortNameOf = ({ name }: AlertReceiver) => name.split(":")[1] ?? "default";

export function Alerts() {
  const query = useQuery({ ...adminQuery("sherd/alerts"), refetchInterval: 10_000 });

  const [dialog, open] = useDialog();
  const test = useChange(sendTest);

  const edit = (receiver?: AlertReceiver) =>
    open((close) => <ReceiverDialog receiver={receiver} others={query.data ?? []} onClose={close} />);
  const remove = (receiver: AlertReceiver) => open((close) => <RemoveDialog receiver={receiver} onClose={close} />);

  const rowOf = (receiver: AlertReceiver) => {
    const denied = Object.keys(receiver.variables).length > 0 ? "Environment variables set it." : undefined;
    const actions = [
      { label: "Edit", icon: Pencil, run: () => edit(receiver) },
      { label: "Remove", icon: Trash2, isDanger: true, denied, run: () => remove(receiver) },
    ];

    const controls = (
      <>
        <Button
          small
          icon={Send}
          disabled={test.isPending || !receiver.isEnabled}
          onClick={() => test.mutate(receiver)}
        >
          Send a test
        </Button>{" "}
        <ActionMenu label={`Actions for ${shortNameOf(receiver)}`} actions={actions} />
      </>
    );

    const kind = kindOf(receiver) === "alert_mail" ? "Mail" : "Webhook";
    const address = <Name>{receiver.address}</Name>;
    return [receiver.name, shortNameOf(receiver), kind, address, stateOf(receiver), controls] as const;
  };

  const add = (
    <Button icon={Plus} onClick={() => edit()}>
      Add receiver
    </Button>
  );

  return (
    <Card title="Alerts" aside={add}>
      <div className="stack">
        <p className="soft">
          Get a message when a drive or a node fails, and again when all is well. Each change of the state on{" "}
          <a href="#/health">Health</a> is sent once, by webhook or mail.
        </p>
        <Loaded query={query} needs="admin:ConfigUpdate">
          {(all) =>
            all.length > 0 && (
              <Table label="Receivers" titles={["Name", "Type", "To", "State", ""]} rows={all.map(rowOf)} />
            )
          }
        </Loaded>
        {test.error && <Failure error={messageOf(test.error)} />}
      </div>
      {dialog}
    </Card>
  );
}

async function sendTest(receiver: AlertReceiver): Promise<void> {
  await admin("POST", "sherd/alerts/test", { query: { name: receiver.name } });
  notify(`The test was delivered to ${shortNameOf(receiver)}.`);
}

function stateOf({ isEnabled, pending, failure, sentMs }: AlertReceiver) {
  if (!isEnabled) return "Disabled";
  if (failure !== null) return <span className="bad">{`${plural(pending, "alert")} not delivered: ${failure}`}</span>;
  return sentMs === null ? "No alert so far" : `Last alert ${formatMoment(sentMs)}`;
}

function RemoveDialog({ receiver, onClose }: { receiver: AlertReceiver; onClose: () => void }) {
  return (
    <ConfirmDialog
      name="remove-alert-receiver"
      title={`Remove ${shortNameOf(receiver)}?`}
      action="Remove"
      onSubmit={() => admin("DELETE", "del-config-kv", { sealed: receiver.name })}
      onClose={onClose}
    >
      <p>
        <Name>{receiver.address}</Name> gets no more alerts.
      </p>
    </ConfirmDialog>
  );
}

function ReceiverDialog(props: { receiver?: AlertReceiver; others: readonly AlertReceiver[]; onClose: () => void }) {
  const { receiver, others, onClose } = props;
  const [kind, setKind] = useState<Kind>(receiver === undefined ? "alert_webhook" : kindOf(receiver));
  const [name, setName] = useState("");

  // Only what was changed is sent, so secrets stay as they are.
  const [changes, setChanges] = useState<Values>({});

  const id = receiver?.name ?? `${kind}:${name}`;
  const shown = (key: string, fallback = "") => changes[key] ?? receiver?.values[key] ?? fallback;
  const setter = (key: string) => (value: string) => setChanges({ ...changes, [key]: value });

  const changeKind = (next: Kind) => {
    setKind(next);
    setChanges({});
  };

  const field = ({ key, ...row }: FieldRow) => {
    const variable = receiver?.variables[key];
    const isKept = receiver !== undefined && !(key in receiver.values) && !(key in changes);
    const kept = isKept ? { required: false, placeholder: "Unchanged" } : {};
    const fixed = variable === undefined ? { onChange: setter(key) } : { hint: `${variable} sets it.` };
    return <Field key={key} {...row} {...kept} {...fixed} value={shown(key, key === "delay" ? "30s" : "")} />;
  };

  const nameProblem = others.some((other) => other.name === id) ? "Another receiver has this name." : problemOf(name);

  return (
    <FormDialog
      name="alert-receiver"
      title={receiver === undefined ? "Add a receiver of alerts" : `Edit ${shortNameOf(receiver)}`}
      action="Save"
      needs="admin:ConfigUpdate"
      onSubmit={() => save(id, kind, changes)}
      onClose={onClose}
    >
      {receiver === undefined && (
        <>
          <Choice label="Type" value={kind} onChange={changeKind} options={KINDS} />
          <Field
            label="Name"
            placeholder="ops"
            value={name}
            onChange={setName}
            problem={nameProblem}
            required
            autoFocus
          />
        </>
      )}
      {FIELDS[kind].map(field)}
      {kind === "alert_mail" && (
        <Select
          label="Encryption"
          value={shown("security", "starttls")}
          onChange={setter("security")}
          options={SECURITIES}
        />
      )}
      {field(DELAY)}
      {receiver !== undefined && (
        <Checkbox
          label="Enabled"
          checked={shown("enable") !== "off"}
          onChange={(isOn) => setter("enable")(isOn ? "on" : "off")}
        />
      )}
    </FormDialog>
  );
}

function problemOf(name: string): string | null {
  return /^(?:[A-Za-z0-9][\w.-]{0,63})?$/.test(name) ? null : "Use letters, digits, dots and hyphens.";
}

async function save(id: string, kind: Kind, changes: Values): Promise<void> {
  if (Object.keys(changes).length === 0) return;

  const trimmed = Object.entries(changes).map(([key, value]) => [key, key === "password" ? value : value.trim()]);
  try {
    await admin("PUT", "set-config-kv", { sealed: lineOf(id, Object.fromEntries(trimmed)) });
  } catch (error) {
    throw (error instanceof ApiError && refusedField(kind, error.message)) || error;
  }
}

/**
 * Finds the field that a refusal is about. The server names the key whose value it refuses, or the list of destinations
 * that does not have the address.
 */
function refusedField(kind: Kind, message: string): FieldError | null {
  const [, named, wanted] = /the value of '(\w+)' (must be .*)/.exec(message) ?? [];
  const addressKey = kind === "alert_mail" ? "server" : "endpoint";
  const key = message.includes("SHERD_ALLOWED_DESTINATIONS") ? addressKey : named;

  const label = [...FIELDS[kind], DELAY].find((row) => row.key === key)?.label;
  return label === undefined ? null : new FieldError(label, wanted === undefined ? message : `This ${wanted}.`);
}
