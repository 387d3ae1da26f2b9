/** The dialogs that create and edit an access key. */

import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import type { AccessKey } from "#base/responses/identities.ts";
import { grantsIn, policyOf } from "#domain/iam/policy/grant-policy.ts";
import { createAccessKey, descriptionOf, keyNameFor } from "../../api/access-keys.ts";
import { admin } from "../../api/admin.ts";
import { serverNowMs } from "../../api/server.ts";
import { type Keys, randomText } from "../../api/sign.ts";
import { Dialog, Form } from "../../ui/dialog.tsx";
import { Choice, Field, Select } from "../../ui/fields.tsx";
import { DAY_MS } from "../../ui/format.ts";
import { JsonEditor } from "../../ui/json-editor.tsx";
import { Loaded } from "../../ui/states.tsx";
import { keyNameProblem, NewCredentials } from "../buckets/connect.tsx";
import { lineAt, mistakesIn, policyText } from "../policies/policy-text.ts";
import { type GrantDraft, GrantFields, useBucketNames } from "./grant-fields.tsx";
import { SecretField } from "./secret-field.tsx";

const DAYS = [
  ["", "Never"],
  ["7", "7 days"],
  ["30", "30 days"],
  ["90", "90 days"],
  ["364", "1 year"],
] as const;
const SCOPES = [
  ["grants", "Use the buckets and folders below"],
  ["all", "Do everything that its user may do"],
  ["policy", "Do what a policy allows"],
] as const;
/** The server's limit for the policy of a key. */
const POLICY_BYTES_MAX = 4096;

/** What a key may do. The choices that `scope` does not name are kept, in case the person goes back to them. */
interface Permissions {
  readonly scope: (typeof SCOPES)[number][0];
  readonly grants: readonly GrantDraft[];
  /** Until the person edits the policy, it is that of the grants. */
  readonly text?: string;
}

const expiresMsOf = (days: string) => (days === "" ? undefined : serverNowMs() + Number(days) * DAY_MS);

function textOf({ text, grants }: Permissions): string {
  return text ?? policyText(policyOf(grants.length > 0 ? grants : [{ bucket: "example", folder: "", access: "read" }]));
}

/** Returns the key's policy, which is empty for all rights of its user. Throws for what the server would refuse. */
function restrictionOf(permissions: Permissions): { policy: object; description?: string } {
  const { scope, grants } = permissions;
  if (scope === "all") return { policy: {} };

  if (scope === "policy") {
    const text = textOf(permissions);
    const [mistake] = mistakesIn(text);
    if (mistake !== undefined) throw new Error(`Line ${lineAt(text, mistake.from)} of the policy: ${mistake.message}`);

    // The server takes an empty policy for no restriction.
    const policy = JSON.parse(text);
    if (!policy?.Statement) throw new Error("The policy has no statement.");
    return { policy, description: "Restricted by a policy" };
  }

  if (grants.length === 0) throw new Error("Add a bucket or folder, or choose what else the key may do.");

  const policy = policyOf(grants);
  if (new Blob([JSON.stringify(policy)]).size > POLICY_BYTES_MAX)
    throw new Error(
      "One key cannot list this many buckets and folders. Grant them to a user, and create a key for that user.",
    );
  return { policy, description: descriptionOf(grants) };
}

function PermissionFields({ value, onChange }: { value: Permissions; onChange: (value: Permissions) => void }) {
  return (
    <>
      <Select label="It may" value={value.scope} onChange={(scope) => onChange({ ...value, scope })} options={SCOPES} />
      {value.scope === "grants" && (
        <GrantFields grants={value.grants} onChange={(grants) => onChange({ ...value, grants })} />
      )}
      {value.scope === "policy" && (
        <div className="boxed-editor">
          <JsonEditor
            label="Policy of the key"
            value={textOf(value)}
            onChange={(text) => onChange({ ...value, text })}
            lint={(now) => mistakesIn(now).map((one) => ({ ...one, severity: "error" }))}
          />
        </div>
      )}
    </>
  );
}

/** Shows the dialog that creates an access key. `user` is "" for the signed-in person. */
export function NewKeyDialog({ user, onClose }: { user: string; onClose: () => void }) {
  const [bucket] = useBucketNames();
  const [name, setName] = useState("");
  const [secretKey, setSecretKey] = useState("");
  const [days, setDays] = useState<(typeof DAYS)[number][0]>("");
  const [edited, setEdited] = useState<Permissions>();
  const [keys, setKeys] = useState<Keys>();

  // The buckets may still be loading. That must not make the widest scope the default.
  const grants = bucket === undefined ? [] : [{ bucket, folder: "", access: "write" } as const];
  const permissions = edited ?? { scope: "grants", grants };
  const firstGrant = permissions.scope === "grants" ? permissions.grants[0] : undefined;

  const create = async () => {
    const restriction = restrictionOf(permissions);
    // The server takes both keys or neither.
    const chosenKeys = secretKey === "" ? {} : { accessKey: randomText(20).toUpperCase(), secretKey };

    const created = await createAccessKey({
      name: name || (firstGrant && keyNameFor(firstGrant.bucket)),
      expiresMs: expiresMsOf(days),
      targetUser: user,
      ...restriction,
      ...chosenKeys,
    });

    setKeys(created);
  };

  return (
    <Dialog large title={user === "" ? "Create an access key" : `Create an access key for ${user}`} onClose={onClose}>
      {keys === undefined ? (
        <Form
          name="new-key"
          action="Create key"
          onSubmit={create}
          onCancel={onClose}
          needs="admin:CreateServiceAccount"
        >
          <div className="halves">
            <Field
              label="Name"
              value={name}
              onChange={setName}
              problem={keyNameProblem(name)}
              hint="Optional. For example, the application that uses it."
              autoFocus
            />
            <SecretField value={secretKey} onChange={setSecretKey} />
          </div>
          <PermissionFields value={permissions} onChange={setEdited} />
          <Choice label="Expires" value={days} onChange={setDays} options={DAYS} />
        </Form>
      ) : (
        <NewCredentials keys={keys} bucket={firstGrant?.bucket ?? ""} folder={firstGrant?.folder} onClose={onClose} />
      )}
    </Dialog>
  );
}

export function EditKeyDialog({ of, onClose }: { of: AccessKey; onClose: () => void }) {
  const { accessKey } = of;
  const stored = useQuery({
    queryKey: ["key", accessKey],
    queryFn: () => readPermissions(accessKey),
    gcTime: 0,
  });

  return (
    <Dialog large title={`Edit ${of.name ?? accessKey}`} onClose={onClose}>
      <Loaded query={stored}>{(permissions) => <EditKeyForm of={of} stored={permissions} onClose={onClose} />}</Loaded>
    </Dialog>
  );
}

async function readPermissions(accessKey: string): Promise<Permissions> {
  const { policy, impliedPolicy } = await admin("GET", "info-service-account", { query: { accessKey } });
  if (impliedPolicy) return { scope: "all", grants: [] };

  const document = JSON.parse(policy);
  const grants = grantsIn(document);
  return grants === null ? { scope: "policy", grants: [], text: policyText(document) } : { scope: "grants", grants };
}

function EditKeyForm({ of, stored, onClose }: { of: AccessKey; stored: Permissions; onClose: () => void }) {
  const [name, setName] = useState(of.name ?? "");
  const [days, setDays] = useState("");
  const [edited, setEdited] = useState<Permissions>();

  const save = async () => {
    const expiresMs = expiresMsOf(days);
    const restriction = edited && restrictionOf(edited);

    await admin("POST", "update-service-account", {
      query: { accessKey: of.accessKey },
      sealed: {
        newName: name,
        newExpiration: expiresMs && new Date(expiresMs).toISOString(),
        newPolicy: restriction?.policy,
        newDescription: restriction && (restriction.description ?? "All permissions of its user"),
      },
    });

    onClose();
  };

  return (
    <Form name="edit-key" action="Save" onSubmit={save} onCancel={onClose} needs="admin:UpdateServiceAccount">
      <Field label="Name" value={name} onChange={setName} problem={keyNameProblem(name)} autoFocus />
      <PermissionFields value={edited ?? stored} onChange={setEdited} />
      <Choice<string> label="Expires" value={days} onChange={setDays} options={[["", "As before"], ...DAYS.slice(1)]} />
    </Form>
  );
}
