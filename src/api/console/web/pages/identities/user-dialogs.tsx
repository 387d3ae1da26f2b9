/** The dialogs that create, edit and delete a user, and replace its secret key. */
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import type { AccessKey } from "#base/responses/identities.ts";
import { listAccessKeys, newSecretKey } from "../../api/access-keys.ts";
import { useRights } from "../../api/account.ts";
import { admin } from "../../api/admin.ts";
import { changeMembers, changePolicies, difference, type User, useGroups, useUsers } from "../../api/identities.ts";
import type { Keys } from "../../api/sign.ts";
import { ConfirmDialog, Dialog, Form } from "../../ui/dialog.tsx";
import { Field, FieldError } from "../../ui/fields.tsx";
import { plural, visibleName } from "../../ui/format.ts";
import { Picker } from "../../ui/picker.tsx";
import { NewCredentials } from "../buckets/connect.tsx";
import { usePermissionFields } from "./grant-fields.tsx";
import { SecretField } from "./secret-field.tsx";

const KEYS_NAMED_MAX = 10;
const NAME_TAKEN = "A user with this name exists.";

/** Shows the dialog that edits `user`, or that creates a user if none is given. */
export function UserDialog({ user, onClose }: { user?: User; onClose: () => void }) {
  const [created, setCreated] = useState<Keys>();

  if (created !== undefined)
    return (
      <Dialog title={`${created.accessKeyId} can sign in now`} onClose={onClose}>
        <NewCredentials keys={created} onClose={onClose} />
      </Dialog>
    );

  return (
    <Dialog large title={user ? `Edit ${visibleName(user.name)}` : "Create a user"} onClose={onClose}>
      <UserForm user={user} onSaved={user ? onClose : setCreated} onCancel={onClose} />
    </Dialog>
  );
}

function UserForm({ user, onSaved, onCancel }: { user?: User; onSaved: (keys: Keys) => void; onCancel: () => void }) {
  const users = useUsers();
  const allGroups = useGroups().data ?? [];

  const [name, setName] = useState(user?.name ?? "");
  const [ownSecret, setOwnSecret] = useState("");
  const [randomSecret] = useState(newSecretKey);
  const [groups, setGroups] = useState(user?.groups ?? []);
  const [permissionFields, storePolicies] = usePermissionFields(user?.policies ?? []);

  // What has been saved so far, so that a second attempt continues after a failed step.
  const [saved, setSaved] = useState(user && { policies: user.policies, groups: user.groups });
  const secretKey = ownSecret || randomSecret;

  const create = async () => {
    // add-user would replace the secret key of an existing user.
    const { data } = await users.refetch({ throwOnError: true });
    if (data?.some((one) => one.name === name)) throw new FieldError("User name", NAME_TAKEN);
    await admin("PUT", "add-user", { query: { accessKey: name }, sealed: { secretKey, status: "enabled" } });
  };

  const save = async () => {
    const policies = await storePolicies();
    if (saved === undefined) await create();
    const before = saved ?? { policies: [], groups: [] };
    setSaved(before);

    await changePolicies({ user: name }, difference(before.policies, policies));
    setSaved({ ...before, policies });

    const [joined, left] = difference(before.groups, groups);
    for (const group of joined) await changeMembers(group, [name], "add");
    for (const group of left) await changeMembers(group, [name], "remove");
    onSaved({ accessKeyId: name, secretAccessKey: secretKey });
  };

  const isTaken = saved === undefined && users.data?.some((one) => one.name === name);
  const isValid = name.length >= 3 && name === name.trim() && !/[=,/\\]/.test(name);
  const problem = isValid ? null : "Use at least 3 characters, without = , / or a space at either end.";

  return (
    <Form name="user" action={user ? "Save" : "Create user"} onSubmit={save} onCancel={onCancel}>
      {user === undefined && (
        <div className="halves">
          <Field
            label="User name"
            value={name}
            onChange={saved ? undefined : setName}
            problem={isTaken ? NAME_TAKEN : problem}
            autoFocus
          />
          <SecretField value={ownSecret} onChange={saved ? undefined : setOwnSecret} />
        </div>
      )}
      {permissionFields}
      {allGroups.length > 0 && <Picker label="Groups" names={allGroups} chosen={groups} onChange={setGroups} />}
    </Form>
  );
}

export function NewSecretDialog({ name, onClose }: { name: string; onClose: () => void }) {
  const users = useUsers();
  const [ownSecret, setOwnSecret] = useState("");
  const [keys, setKeys] = useState<Keys>();

  const replace = async () => {
    // add-user would create the user again.
    const { data } = await users.refetch({ throwOnError: true });
    if (!data?.some((one) => one.name === name)) throw new Error("Somebody has deleted this user in the meantime.");

    const secretKey = ownSecret || newSecretKey();
    await admin("PUT", "add-user", { query: { accessKey: name }, sealed: { secretKey } });
    setKeys({ accessKeyId: name, secretAccessKey: secretKey });
  };

  return (
    <Dialog title={`New secret key for ${visibleName(name)}`} onClose={onClose}>
      {keys === undefined ? (
        <Form name="new-secret" action="Replace the secret key" isDanger onSubmit={replace} onCancel={onClose}>
          <p className="soft">
            The old secret key, the user's sessions and their shared links stop working at once. Their access keys keep
            working.
          </p>
          <SecretField value={ownSecret} onChange={setOwnSecret} />
        </Form>
      ) : (
        <NewCredentials keys={keys} onClose={onClose} />
      )}
    </Dialog>
  );
}

export function DeleteUserDialog({ name, onClose }: { name: string; onClose: () => void }) {
  const enabled = useRights().may("admin:ListServiceAccounts");
  const keys = useQuery({ queryKey: ["keys", name], queryFn: () => listAccessKeys(name), enabled }).data;

  return (
    <ConfirmDialog
      name="delete-user"
      title={`Delete ${visibleName(name)}?`}
      action="Delete user"
      onSubmit={() => admin("DELETE", "remove-user", { query: { accessKey: name } })}
      onClose={onClose}
    >
      <p className="soft">The user's files stay. {fateOfKeys(keys)}</p>
    </ConfirmDialog>
  );
}

/**
 * Returns a sentence on the access keys and links that end with their user. `keys` is undefined if they are not known.
 */
function fateOfKeys(keys: readonly AccessKey[] | undefined): string {
  if (keys === undefined) return "All their access keys and shared links end.";
  if (keys.length === 0) return "";

  const names = keys.slice(0, KEYS_NAMED_MAX).map((key) => key.name ?? key.accessKey);
  const ending = plural(keys.length, "access key or shared link ends", "access keys and shared links end");
  return `${ending} too: ${names.join(", ")}.`;
}
