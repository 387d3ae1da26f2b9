/** The dialogs that create and edit an access key. */
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { type AccessKey, bucketPolicy, createAccessKey } from "../../api/access-keys.ts";
import { useAccount } from "../../api/account.ts";
import { admin } from "../../api/admin.ts";
import { serverNowMs } from "../../api/server.ts";
import type { Keys } from "../../api/sign.ts";
import { Dialog, Form } from "../../ui/dialog.tsx";
import { Choice, Field, Select } from "../../ui/fields.tsx";
import { JsonEditor } from "../../ui/json-editor.tsx";
import { Loaded } from "../../ui/states.tsx";
import { keyNameProblem, NewCredentials } from "../buckets/connect.tsx";
import { lineAt, mistakesIn, policyText } from "../policies/policy-text.ts";

const DAYS = [
  ["", "Never"],
  ["7", "7 days"],
  ["30", "30 days"],
  ["90", "90 days"],
  ["364", "1 year"],
] as const;
const SCOPES = [
  ["write", "Read and write one bucket"],
  ["read", "Read one bucket"],
  ["all", "Everything that its user may do"],
  ["policy", "What a policy allows"],
] as const;

const expiresMsOf = (days: string) => (days === "" ? undefined : serverNowMs() + Number(days) * 86_400_000);

function documentOf(text: string): unknown {
  const [mistake] = mistakesIn(text);
  if (mistake !== undefined) throw new Error(`Line ${lineAt(text, mistake.from)} of the policy: ${mistake.message}`);
  return JSON.parse(text);
}

function PolicyField({ text, onChange }: { text: string; onChange: (text: string) => void }) {
  return (
    <JsonEditor
      label="Policy of the key"
      value={text}
      onChange={onChange}
      lint={(now) => mistakesIn(now).map((one) => ({ ...one, severity: "error" }))}
    />
  );
}

/** `user` is "" for the signed-in person. */
export function NewKeyDialog({ user, onClose }: { user: string; onClose: () => void }) {
  const buckets = (useAccount().data?.Buckets ?? []).map(({ name }) => name);
  const [name, setName] = useState("");
  const [days, setDays] = useState<(typeof DAYS)[number][0]>("");
  // The buckets may still be loading. That must not make the widest scope the default.
  const [scope, setScope] = useState<(typeof SCOPES)[number][0]>("write");
  const [chosenBucket, setBucket] = useState("");
  const bucket = chosenBucket || (buckets[0] ?? "");
  const [text, setText] = useState(() => policyText(bucketPolicy(bucket || "example", "read")));
  const [keys, setKeys] = useState<Keys>();
  const isForBucket = scope === "read" || scope === "write";
  const create = async () => {
    if (isForBucket && bucket === "") throw new Error("There is no bucket to choose. Choose what else the key may do.");
    const policy = isForBucket ? bucketPolicy(bucket, scope) : scope === "policy" ? documentOf(text) : undefined;
    const description = isForBucket ? `${scope === "read" ? "Reads" : "Reads and writes"} ${bucket}` : undefined;
    setKeys(await createAccessKey({ name, description, policy, expiresMs: expiresMsOf(days), targetUser: user }));
  };
  return (
    <Dialog
      title={user === "" ? "Create an access key" : `Create an access key for ${user}`}
      large={keys !== undefined || scope === "policy"}
      onClose={onClose}
    >
      {keys === undefined ? (
        <Form action="Create key" onSubmit={create} onCancel={onClose} needs="admin:CreateServiceAccount">
          <Field
            label="Name"
            value={name}
            onChange={setName}
            problem={keyNameProblem(name)}
            hint="Optional. For example, the application that uses it."
            autoFocus
          />
          <Select label="It may" value={scope} onChange={setScope} options={SCOPES} />
          {isForBucket && (
            <Select label="Bucket" value={bucket} onChange={setBucket} options={buckets.map((one) => [one, one])} />
          )}
          {scope === "policy" && <PolicyField text={text} onChange={setText} />}
          <Choice label="Expires" value={days} onChange={setDays} options={DAYS} />
        </Form>
      ) : (
        <NewCredentials keys={keys} bucket={isForBucket ? bucket : ""} onClose={onClose} />
      )}
    </Dialog>
  );
}

export function EditKeyDialog({ of, onClose }: { of: AccessKey; onClose: () => void }) {
  const { accessKey } = of;
  const info = useQuery({
    queryKey: ["key", accessKey],
    queryFn: () => admin<{ policy: string }>("GET", "info-service-account", { query: { accessKey } }),
    gcTime: 0,
  });
  return (
    <Dialog title={`Edit ${of.name ?? accessKey}`} large={!of.impliedPolicy} onClose={onClose}>
      <Loaded query={info}>
        {({ policy }) => <EditKeyForm of={of} stored={policyText(JSON.parse(policy))} onClose={onClose} />}
      </Loaded>
    </Dialog>
  );
}

function EditKeyForm({ of, stored, onClose }: { of: AccessKey; stored: string; onClose: () => void }) {
  const [name, setName] = useState(of.name ?? "");
  const [days, setDays] = useState("");
  const [text, setText] = useState(stored);
  const save = async () => {
    const expiresMs = expiresMsOf(days);
    const newExpiration = expiresMs && new Date(expiresMs).toISOString();
    const policy = text === stored ? {} : { newPolicy: documentOf(text), newDescription: "Restricted" };
    await admin("POST", "update-service-account", {
      query: { accessKey: of.accessKey },
      sealed: { newName: name, newExpiration, ...policy },
    });
    onClose();
  };
  return (
    <Form action="Save" onSubmit={save} onCancel={onClose} needs="admin:UpdateServiceAccount">
      <Field label="Name" value={name} onChange={setName} problem={keyNameProblem(name)} autoFocus />
      {!of.impliedPolicy && <PolicyField text={text} onChange={setText} />}
      <Choice<string> label="Expires" value={days} onChange={setDays} options={[["", "As before"], ...DAYS.slice(1)]} />
    </Form>
  );
}
