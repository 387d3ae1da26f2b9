/** The list of users, and the panel that says what one of them can reach. */

import { Ban, CircleCheck, KeyRound, Pencil, RotateCw, SearchX, Trash2, User as UserIcon, X } from "lucide-react";
import { useMemo } from "react";
import { type Rights, useRights } from "../../api/account.ts";
import { admin } from "../../api/admin.ts";
import { type User, useUsers } from "../../api/identities.ts";
import { IconButton, Name, SearchBox } from "../../ui/controls.tsx";
import { actionsColumn, type Column, DataTable, NameCell } from "../../ui/data-table.tsx";
import { type OpenDialog, useDialog } from "../../ui/dialog.tsx";
import { matchesFilter } from "../../ui/format.ts";
import { type Action, ActionButton, ActionMenu } from "../../ui/menu.tsx";
import { runChange } from "../../ui/queries.ts";
import { href, hrefWith, navigate, useParam } from "../../ui/route.ts";
import { useShortcuts } from "../../ui/shortcuts.ts";
import { Empty, Loaded } from "../../ui/states.tsx";
import { Reach, TryIt, useRulesOf } from "../policies/try-it.tsx";
import { NameTags, Status } from "./name-tags.tsx";
import { DeleteUserDialog, NewSecretDialog, UserDialog } from "./user-dialogs.tsx";

const COLUMNS: readonly Column<User>[] = [
  { title: "Name", cell: ({ name }) => <NameCell icon={UserIcon} href={hrefWith({ open: name })} name={name} /> },
  { title: "Policies", className: "optional", cell: ({ policies }) => <NameTags names={policies} /> },
  { title: "Groups", className: "wide", cell: ({ groups }) => <NameTags names={groups} /> },
  {
    title: "Status",
    width: 100,
    sortBy: ({ isEnabled }) => Number(isEnabled),
    cell: ({ isEnabled }) => <Status isEnabled={isEnabled} />,
  },
];

export function UserList() {
  const rights = useRights();
  const users = useUsers();
  const [filter, setFilter] = useParam("filter");
  const [opened] = useParam("open");
  const [dialog, open] = useDialog();

  const rows = useMemo(
    () =>
      (users.data ?? []).filter(({ name, policies, groups }) =>
        matchesFilter([name, ...policies, ...groups].join(" "), filter),
      ),
    [users.data, filter],
  );

  const columns = [
    ...COLUMNS,
    actionsColumn<User>(
      ({ name }) => name,
      (user) => actionsOf(user, rights, open),
    ),
  ];

  const table = (all: readonly User[]) => {
    if (all.length === 0)
      return (
        <Empty
          icon={UserIcon}
          title="There are no users yet"
          text="Create one for each person, so that nobody needs the root credentials."
        />
      );

    if (rows.length === 0) return <Empty icon={SearchX} title="No user matches" />;

    return (
      <DataTable
        label="Users"
        rows={rows}
        columns={columns}
        keyOf={({ name }) => name}
        current={opened}
        onOpen={({ name }) => navigate(hrefWith({ open: name }))}
      />
    );
  };

  const shown = users.data?.find(({ name }) => name === opened);

  return (
    <div className="body">
      <div className="list">
        <div className="tools">
          <SearchBox label="Name, policy or group" value={filter} onChange={setFilter} />
        </div>
        <Loaded query={users} needs="admin:ListUsers">
          {table}
        </Loaded>
      </div>
      {shown && <UserPanel user={shown} actions={actionsOf(shown, rights, open)} />}
      {dialog}
    </div>
  );
}

/** Returns the actions for a user. The panel shows the first two as buttons. */
function actionsOf(user: User, rights: Rights, open: OpenDialog): Action[] {
  const { name, isEnabled } = user;
  const verb = isEnabled ? "Disable" : "Enable";
  const query = { accessKey: name, status: isEnabled ? "disabled" : "enabled" };

  return [
    {
      label: "Edit",
      icon: Pencil,
      denied: rights.denied("admin:AttachUserOrGroupPolicy"),
      run: () => open((close) => <UserDialog user={user} onClose={close} />),
    },
    {
      label: "Access keys",
      icon: KeyRound,
      denied: rights.denied("admin:ListServiceAccounts"),
      run: () => navigate(href("/keys", { user: name })),
    },
    {
      label: "New secret key",
      icon: RotateCw,
      denied: rights.denied("admin:CreateUser"),
      run: () => open((close) => <NewSecretDialog name={name} onClose={close} />),
    },
    {
      label: verb,
      icon: isEnabled ? Ban : CircleCheck,
      denied: rights.denied(`admin:${verb}User`),
      run: () => runChange(admin("PUT", "set-user-status", { query })),
    },
    {
      label: "Delete",
      icon: Trash2,
      isDanger: true,
      denied: rights.denied("admin:DeleteUser"),
      run: () => open((close) => <DeleteUserDialog name={name} onClose={close} />),
    },
  ];
}

function UserPanel({ user, actions: [edit, keys, ...more] }: { user: User; actions: Action[] }) {
  const rules = useRulesOf(user.name);
  const close = () => navigate(hrefWith({ open: null }));
  useShortcuts({ Escape: close });

  const policies = [...new Set(rules.map(({ source }) => source))];

  return (
    <aside className="panel" aria-label="User">
      <header>
        <div className="row">
          <h2>
            <Name>{user.name}</Name>
          </h2>
          {!user.isEnabled && <Status isEnabled={false} />}
          <IconButton icon={X} label="Close" className="push" onClick={close} />
        </div>
        <div className="row">
          <ActionButton action={edit ?? false} />
          <ActionButton action={keys ?? false} />
          <ActionMenu label="More actions" className="only" actions={more} />
        </div>
      </header>
      <div className="panel-body stack">
        <h2>Policies</h2>
        {policies.length === 0 && <p className="soft">None. This user cannot do anything yet.</p>}
        {policies.map((name) => (
          <p key={name}>
            <a href={href(`/policies/${name}`)}>
              <Name>{name}</Name>
            </a>
            {!user.policies.includes(name) && <span className="quiet"> through a group</span>}
          </p>
        ))}
        <h2>What they allow</h2>
        <Reach rules={rules} user={user.name} />
        <h2>Try it</h2>
        <TryIt user={user.name} />
      </div>
    </aside>
  );
}
