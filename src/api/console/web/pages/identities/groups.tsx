/** The list of groups, and the dialog that creates or edits one. */
import { useQuery } from "@tanstack/react-query";
import { Ban, CircleCheck, Pencil, SearchX, Trash2, Users } from "lucide-react";
import { type ReactNode, useState } from "react";
import { useRights } from "../../api/account.ts";
import { admin } from "../../api/admin.ts";
import {
  changeMembers,
  changePolicies,
  difference,
  type Group,
  groupQuery,
  useGroups,
  useUsers,
} from "../../api/identities.ts";
import { Icon, Name, SearchBox } from "../../ui/controls.tsx";
import { type Column, DataTable } from "../../ui/data-table.tsx";
import { ConfirmDialog, Dialog, Form, useDialog } from "../../ui/dialog.tsx";
import { Field } from "../../ui/fields.tsx";
import { matchesFilter, plural, visibleName } from "../../ui/format.ts";
import { ActionMenu } from "../../ui/menu.tsx";
import { Picker } from "../../ui/picker.tsx";
import { runChange } from "../../ui/queries.ts";
import { hrefWith, useParam } from "../../ui/route.ts";
import { Empty, Failure, Loaded } from "../../ui/states.tsx";
import { usePermissionFields } from "./grant-fields.tsx";
import { NameTags, Status } from "./name-tags.tsx";

/** The admin API describes groups one by one, so only those in view are read. */
function useGroup(name: string) {
  return useQuery(groupQuery(name));
}

function GroupCell({ name, show }: { name: string; show: (group: Group) => ReactNode }) {
  const { data } = useGroup(name);
  return data && show(data);
}

function fateOfMembers(count: number): string {
  if (count === 0) return "It has no members.";
  if (count === 1) return "Its one member stays a user, and loses the group's rights.";
  return `Its ${plural(count, "member")} stay users, and lose the group's rights.`;
}

export function GroupList() {
  const rights = useRights();
  const [filter, setFilter] = useParam("filter");
  const [opened, setOpened] = useParam("open");
  const [dialog, open] = useDialog();
  const groups = useGroups();
  const menu = ({ name, isEnabled, members }: Group) => {
    const verb = isEnabled ? "Disable" : "Enable";
    const remove = async () => {
      if (members.length > 0) await changeMembers(name, members, "remove");
      await changeMembers(name, [], "remove");
    };
    const confirm = (close: () => void) => (
      <ConfirmDialog
        name="delete-group"
        title={`Delete ${visibleName(name)}?`}
        action="Delete group"
        onSubmit={remove}
        onClose={close}
      >
        <p className="soft">{fateOfMembers(members.length)}</p>
      </ConfirmDialog>
    );
    return (
      <ActionMenu
        label={`Actions for ${name}`}
        actions={[
          { label: "Edit", icon: Pencil, run: () => setOpened(name) },
          {
            label: isEnabled ? "Disable, with all members" : verb,
            icon: isEnabled ? Ban : CircleCheck,
            denied: rights.denied(`admin:${verb}Group`),
            run: () =>
              runChange(admin("PUT", "set-group-status", { query: { group: name, status: `${verb.toLowerCase()}d` } })),
          },
          {
            label: "Delete",
            icon: Trash2,
            isDanger: true,
            denied: rights.denied("admin:RemoveUserFromGroup"),
            run: () => open(confirm),
          },
        ]}
      />
    );
  };
  const cell = (show: (group: Group) => ReactNode) => (name: string) => <GroupCell name={name} show={show} />;
  const columns: Column<string>[] = [
    {
      title: "Name",
      cell: (name) => (
        <span className="name">
          <Icon of={Users} />
          <a href={hrefWith({ open: name })} tabIndex={-1}>
            <Name>{name}</Name>
          </a>
        </span>
      ),
    },
    { title: "Policies", className: "optional", cell: cell(({ policies }) => <NameTags names={policies} />) },
    {
      title: "Members",
      className: "soft optional",
      width: 140,
      cell: cell(({ members }) => plural(members.length, "user")),
    },
    { title: "Status", width: 100, cell: cell(({ isEnabled }) => <Status isEnabled={isEnabled} />) },
    { title: "Actions", className: "actions", cell: cell(menu) },
  ];
  if (!rights.may("admin:ListGroups")) return <Failure error="You need the permission admin:ListGroups." />;
  return (
    <>
      <div className="tools">
        <SearchBox label="Filter by name" value={filter} onChange={setFilter} />
      </div>
      <Loaded query={groups} needs="admin:ListGroups">
        {(all) => {
          const rows = all.filter((name) => matchesFilter(name, filter));
          if (all.length === 0)
            return (
              <Empty
                icon={Users}
                title="There are no groups yet"
                text="A group gives the same policies to all its members."
              />
            );
          return rows.length === 0 ? (
            <Empty icon={SearchX} title="No group matches" />
          ) : (
            <DataTable label="Groups" rows={rows} columns={columns} keyOf={String} onOpen={setOpened} />
          );
        }}
      </Loaded>
      {opened !== "" && <EditGroup name={opened} onClose={() => setOpened("")} />}
      {dialog}
    </>
  );
}

function EditGroup({ name, onClose }: { name: string; onClose: () => void }) {
  return (
    <Dialog large title={`Edit ${visibleName(name)}`} onClose={onClose}>
      <Loaded query={useGroup(name)} needs="admin:GetGroup">
        {(group) => <GroupForm group={group} onClose={onClose} />}
      </Loaded>
    </Dialog>
  );
}

export function GroupDialog({ onClose }: { onClose: () => void }) {
  return (
    <Dialog large title="Create a group" onClose={onClose}>
      <GroupForm onClose={onClose} />
    </Dialog>
  );
}

function GroupForm({ group, onClose }: { group?: Group; onClose: () => void }) {
  const allGroups = useGroups().data;
  const allUsers = useUsers().data ?? [];
  const [name, setName] = useState(group?.name ?? "");
  const [members, setMembers] = useState(group?.members ?? []);
  const [permissionFields, storePolicies] = usePermissionFields(group?.policies ?? []);
  // What has been saved so far, so that a second attempt continues after a failed step.
  const [saved, setSaved] = useState(group && { members: group.members, policies: group.policies });
  const save = async () => {
    const policies = await storePolicies();
    const before = saved ?? { members: [], policies: [] };
    const [joined, left] = difference(before.members, members);
    if (joined.length > 0 || saved === undefined) await changeMembers(name, joined, "add");
    if (left.length > 0) await changeMembers(name, left, "remove");
    setSaved({ ...before, members });
    await changePolicies({ group: name }, difference(before.policies, policies));
    onClose();
  };
  const problem = saved === undefined && allGroups?.includes(name) ? "A group with this name exists." : null;
  return (
    <Form name="group" action={group ? "Save" : "Create group"} onSubmit={save} onCancel={onClose}>
      {group === undefined && (
        <Field
          label="Group name"
          value={name}
          onChange={saved ? undefined : setName}
          problem={problem}
          required
          autoFocus
        />
      )}
      <Picker label="Members" names={allUsers.map((user) => user.name)} chosen={members} onChange={setMembers} />
      {permissionFields}
    </Form>
  );
}
