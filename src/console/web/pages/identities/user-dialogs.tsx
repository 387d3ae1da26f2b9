/** The dialogs that create, edit and delete a user, and replace its secret key. */
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { listAccessKeys, newSecretKey } from "../../api/access-keys.ts";
import { useRights } from "../../api/account.ts";
import { admin } from "../../api/admin.ts";
import {
  changeMembers,
  changePolicies,
  difference,
  type User,
  useGroups,
  usePolicies,
  useUsers,
} from "../../api/identities.ts";
import { ConfirmDialog, Dialog, Form } from "../../ui/dialog.tsx";
import { Field } from "../../ui/fields.tsx";
import { plural, visibleName } from "../../ui/format.ts";
import { Picker } from "../../ui/picker.tsx";
import { NewCredentials } from "../buckets/connect.tsx";

/** Without `user`, it creates one with a random secret key. */
export function UserDialog({ user, onClose }: { user?: User; onClose: () => void }) {
  const users = useUsers();
  const [allPolicies, allGroups] = [[...(usePolicies().data?.keys() ?? [])], useGroups().data ?? []];
  const [name, setName] = useState(user?.name ?? "");
  const [policies, setPolicies] = useState(user?.policies ?? []);
  const [groups, setGroups] = useState(user?.groups ?? []);
  const [secretKey] = useState(newSecretKey);
  // What has been saved so far, so that a second attempt continues after a failed step.
  const [saved, setSaved] = useState(user && { policies: user.policies, groups: user.groups });
  const [isDone, setDone] = useState(false);
  const save = async () => {
    if (saved === undefined) {
      // add-user would replace the secret key of an existing user.
      if ((await users.refetch({ throwOnError: true })).data?.some((one) => one.name === name))
        throw new Error("A user with this name exists.");
      await admin("PUT", "add-user", { query: { accessKey: name }, sealed: { secretKey, status: "enabled" } });
    }
    const before = saved ?? { policies: [], groups: [] };
    setSaved(before);
    await changePolicies({ user: name }, difference(before.policies, policies));
    setSaved({ ...before, policies });
    const [joined, left] = difference(before.groups, groups);
    for (const group of joined) await changeMembers(group, [name], "add");
    for (const group of left) await changeMembers(group, [name], "remove");
    if (user === undefined) setDone(true);
    else onClose();
  };
  const isTaken = saved === undefined && users.data?.some((one) => one.name === name);
  const problem = isTaken
    ? "A user with this name exists."
    : name.length < 3 || /[=,]/.test(name)
      ? "Use at least 3 characters, without = or a comma."
      : null;
  return (
    <Dialog
      title={user ? `Edit ${visibleName(name)}` : isDone ? `${name} can sign in now` : "Create a user"}
      onClose={onClose}
    >
      {isDone ? (
        <NewCredentials keys={{ accessKeyId: name, secretAccessKey: secretKey }} onClose={onClose} />
      ) : (
        <Form action={user ? "Save" : "Create user"} onSubmit={save} onCancel={onClose}>
          {user === undefined && (
            <Field
              label="User name"
              value={name}
              onChange={saved ? undefined : setName}
              problem={problem}
              hint="A secret key is generated for them."
              autoFocus
            />
          )}
          <Picker label="Policies" names={allPolicies} chosen={policies} onChange={setPolicies} />
          {allGroups.length > 0 && <Picker label="Groups" names={allGroups} chosen={groups} onChange={setGroups} />}
        </Form>
      )}
    </Dialog>
  );
}

export function NewSecretDialog({ name, onClose }: { name: string; onClose: () => void }) {
  const [secretKey] = useState(newSecretKey);
  const [isDone, setDone] = useState(false);
  const replace = async () => {
    await admin("PUT", "add-user", { query: { accessKey: name }, sealed: { secretKey } });
    setDone(true);
  };
  return (
    <Dialog title={`New secret key for ${visibleName(name)}`} onClose={onClose}>
      {isDone ? (
        <NewCredentials keys={{ accessKeyId: name, secretAccessKey: secretKey }} onClose={onClose} />
      ) : (
        <Form action="Replace the secret key" isDanger onSubmit={replace} onCancel={onClose}>
          <p className="soft">
            The old secret key, the user's sessions and their shared links stop working at once. Their access keys keep
            working.
          </p>
        </Form>
      )}
    </Dialog>
  );
}

export function DeleteUserDialog({ name, onClose }: { name: string; onClose: () => void }) {
  const enabled = useRights().may("admin:ListServiceAccounts");
  const keys = useQuery({ queryKey: ["keys", name], queryFn: () => listAccessKeys(name), enabled }).data;
  const names = keys?.slice(0, 10).map((key) => key.name ?? key.accessKey) ?? [];
  return (
    <ConfirmDialog
      title={`Delete ${visibleName(name)}?`}
      action="Delete user"
      onSubmit={() => admin("DELETE", "remove-user", { query: { accessKey: name } })}
      onClose={onClose}
    >
      <p className="soft">
        The user's objects stay.{" "}
        {keys === undefined
          ? "All their access keys and shared links end."
          : keys.length > 0 &&
            `${plural(keys.length, "access key or shared link ends", "access keys and shared links end")} too: ${names.join(", ")}.`}
      </p>
    </ConfirmDialog>
  );
}
