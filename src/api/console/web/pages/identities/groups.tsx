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
import { SearchBox } from "../../ui/controls.tsx";
import { type Column, DataTable, NameCell } from "../../ui/data-table.tsx";
import { ConfirmDialog, Dialog, Form, type OpenDialog, useDialog } from "../../ui/dialog.tsx";
import { Field } from "../../ui/fields.tsx";
import { matchesFilter, plural, visibleName } from "../../ui/format.ts";
import { ActionMenu } from "../../ui/menu.tsx";
import { Picker } from "../../ui/picker.tsx";
import { runChange } from "../../ui/queries.ts";
import { hrefWith, useParam } from "../../ui/route.ts";
import { Empty, Failure, Loaded } from "../../ui/states.tsx";
import { usePermissionFields } from "./grant-fields.tsx";
import { NameTags, Status } from "./name-tags.tsx";

/** Loads one group. The admin API describes groups one by one, so only those in view are read. */
function useGroup(name: string) {
  return useQuery(groupQuery(name));
}

function GroupCell({ name, show }: { name: string; show: (group: Group) => ReactNode }) {
  const { data } = useGroup(name);
  return data && show(data);
}

const cellOf = (show: (group: Group) => ReactNode) => (name: string) => <GroupCell name={name} show={show} />;

const COLUMNS: readonly Column<string>[] = [
  { title: "Name", cell: (name) => <NameCell icon={Users} href={hrefWith({ open: name })} name={name} /> },
  { title: "Policies", className: "optional", cell: cellOf(({ policies }) => <NameTags names={policies} />) },
  {
    title: "Members",
    className: "soft optional",
    width: 140,
    cell: cellOf(({ members }) => plural(members.length, "user")),
  },
  { title: "Status", width: 100, cell: cellOf(({ isEnabled }) => <Status isEnabled={isEnabled} />) },
];

export function GroupList() {
  const rights = useRights();
  const groups = useGroups();
  const [filter, setFilter] = useParam("filter");
  const [opened, setOpened] = useParam("open");
  const [dialog, open] = useDialog();
  if (!rights.may("admin:ListGroups")) return <Failure error="You need the permission admin:ListGroups." />;

  const menu = cellOf((group) => <GroupMenu group={group} onEdit={() => setOpened(group.name)} open={open} />);
  const columns = [...COLUMNS, { title: "Actions", className: "actions", cell: menu }];

  const table = (all: readonly string[]) => {
    if (all.length === 0)
      return (
        <Empty
          icon={Users}
          title="There are no groups yet"
          text="A group gives the same policies to all its members."
        />
      );

    const rows = all.filter((name) => matchesFilter(name, filter));
    if (rows.length === 0) return <Empty icon={SearchX} title="No group matches" />;
    return <DataTable label="Groups" rows={rows} columns={columns} keyOf={String} onOpen={setOpened} />;
  };

  return (
    <>
      <div className="tools">
        <SearchBox label="Filter by name" value={filter} onChange={setFilter} />
      </div>
      <Loaded query={groups} needs="admin:ListGroups">
        {table}
      </Loaded>
      {opened !== "" && <EditGroup name={opened} onClose={() => setOpened("")} />}
      {dialog}
    </>
  );
}

function GroupMenu({ group, onEdit, open }: { group: Group; onEdit: () => void; open: OpenDialog }) {
  const rights = useRights();
  const { name, isEnabled } = group;
  const query = { group: name, status: isEnabled ? "disabled" : "enabled" };

  const actions = [
    { label: "Edit", icon: Pencil, run: onEdit },
    {
      label: isEnabled ? "Disable, with all members" : "Enable",
      icon: isEnabled ? Ban : CircleCheck,
      denied: rights.denied(isEnabled ? "admin:DisableGroup" : "admin:EnableGroup"),
      run: () => runChange(admin("PUT", "set-group-status", { query })),
    },
    {
      label: "Delete",
      icon: Trash2,
      isDanger: true,
      denied: rights.denied("admin:RemoveUserFromGroup"),
      run: () => open((close) => <DeleteGroupDialog group={group} onClose={close} />),
    },
  ];

  return <ActionMenu label={`Actions for ${name}`} actions={actions} />;
}

function DeleteGroupDialog({ group: { name, members }, onClose }: { group: Group; onClose: () => void }) {
  const remove = async () => {
    if (members.length > 0) await changeMembers(name, members, "remove");
    await changeMembers(name, [], "remove");
  };

  return (
    <ConfirmDialog
      name="delete-group"
      title={`Delete ${visibleName(name)}?`}
      action="Delete group"
      onSubmit={remove}
      onClose={onClose}
    >
      <p className="soft">{fateOfMembers(members.length)}</p>
    </ConfirmDialog>
  );
}

function fateOfMembers(count: number): string {
  if (count === 0) return "The group has no members.";
  if (count === 1) return "Its one member stays a user, and loses the group's permissions.";
  return `Its ${plural(count, "member")} stay users, and lose the group's permissions.`;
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
