/** Access keys: one's own, and for administrators those of any user. */
import { useQuery } from "@tanstack/react-query";
import { Ban, CircleCheck, KeyRound, Pencil, Plus, Trash2 } from "lucide-react";
import type { AccessKey, KeyUse } from "#base/responses/identities.ts";
import { deleteAccessKey, expiryOf, LINK_NAME, listAccessKeys } from "../../api/access-keys.ts";
import { type Rights, useRights } from "../../api/account.ts";
import { admin, adminQuery } from "../../api/admin.ts";
import { serverNowMs } from "../../api/server.ts";
import { session } from "../../api/session.ts";
import { Button, Icon, Name, SearchBox, Time } from "../../ui/controls.tsx";
import { actionsColumn, type Column, DataTable } from "../../ui/data-table.tsx";
import { ConfirmDialog, type OpenDialog, useDialog } from "../../ui/dialog.tsx";
import { DAY_MS, matchesFilter, plural, visibleName } from "../../ui/format.ts";
import type { Action } from "../../ui/menu.tsx";
import { PageHead } from "../../ui/page.tsx";
import { runChange } from "../../ui/queries.ts";
import { useParam } from "../../ui/route.ts";
import { Empty, Loaded } from "../../ui/states.tsx";
import { EditKeyDialog, NewKeyDialog } from "./key-dialogs.tsx";
import { Status } from "./name-tags.tsx";

/** Queries the keys of a user, or with "" those of the signed-in person. */
export function useAccessKeys(user: string) {
  return useQuery({ queryKey: ["keys", user], queryFn: () => listAccessKeys(user) });
}

/** Lets administrators choose among the users who have keys. The choice is the route's parameter `user`. */
export function OwnerSelect() {
  const rights = useRights();
  const [user, setUser] = useParam("user");

  const { data } = useQuery({
    ...adminQuery("list-access-keys-bulk", { all: "true", listType: "svcacc-only" }),
    enabled: rights.may("admin:ListUsers") && rights.may("admin:ListServiceAccounts"),
  });

  const others = [...new Set([...Object.keys(data ?? {}), user])]
    .filter((name) => name !== "" && name !== session.get()?.parent)
    .sort();
  if (others.length === 0) return null;

  return (
    <span className="input">
      <select aria-label="Owner" value={user} onChange={(event) => setUser(event.target.value)}>
        <option value="">Mine</option>
        {others.map((name) => (
          <option key={name} value={name}>
            {visibleName(name)}
          </option>
        ))}
      </select>
    </span>
  );
}

export function Expiry({ of }: { of: AccessKey }) {
  const ms = expiryOf(of);
  if (!Number.isFinite(ms)) return <span className="quiet">Never</span>;
  return ms < serverNowMs() ? <span className="tag">Expired</span> : <Time ms={ms} />;
}

const UNUSED_DAYS = 90;

function LastUse({ use }: { use: KeyUse | undefined }) {
  if (use === undefined) return null;
  const days = Math.floor((serverNowMs() - use.idleSinceMs) / DAY_MS);
  if (days >= UNUSED_DAYS) return <span className="tag gold">Unused for {days} days</span>;
  if (use.usedMs === null) return <span className="quiet">Not seen yet</span>;
  return days < 1 ? "Today" : `${plural(days, "day")} ago`;
}

export function KeysPage() {
  const rights = useRights();
  const [user] = useParam("user");
  const [filter, setFilter] = useParam("filter");
  const [dialog, open] = useDialog();

  const uses = useQuery(adminQuery("sherd/key-uses", { user })).data;

  const columns = [...columnsOf(uses), actionsColumn(nameOf, (key) => actionsOf(key, rights, open))];

  const table = (all: readonly AccessKey[]) => {
    const rows = all.filter(
      ({ name = "", accessKey }) => !LINK_NAME.test(name) && matchesFilter(`${name} ${accessKey}`, filter),
    );
    if (rows.length === 0)
      return (
        <Empty
          icon={KeyRound}
          title={filter === "" ? "There are no access keys yet" : "No key matches"}
          text="Give each application its own key, so that you can end its access without affecting others."
        />
      );

    return (
      <>
        <DataTable label="Access keys" rows={rows} columns={columns} keyOf={({ accessKey }) => accessKey} />
        <footer className="foot">{plural(rows.length, "key")}</footer>
      </>
    );
  };

  return (
    <>
      <PageHead title="Access keys">
        <Button
          kind="primary"
          icon={Plus}
          onClick={() => open((close) => <NewKeyDialog user={user} onClose={close} />)}
        >
          Create key
        </Button>
      </PageHead>
      <div className="tools">
        <SearchBox label="Filter by name or key" value={filter} onChange={setFilter} />
        <OwnerSelect />
      </div>
      <Loaded query={useAccessKeys(user)} needs="admin:ListServiceAccounts">
        {table}
      </Loaded>
      {dialog}
    </>
  );
}

function columnsOf(uses: Readonly<Record<string, KeyUse>> | undefined): Column<AccessKey>[] {
  return [
    {
      title: "Name",
      sortBy: ({ name }) => name ?? "",
      cell: ({ name }) => (
        <span className="name">
          <Icon of={KeyRound} />
          {name === undefined ? (
            <span className="quiet">Unnamed</span>
          ) : (
            <b>
              <Name>{name}</Name>
            </b>
          )}
        </span>
      ),
    },
    {
      title: "Access key",
      className: "soft optional",
      width: 200,
      cell: ({ accessKey }) => (
        <code>
          <Name>{accessKey}</Name>
        </code>
      ),
    },
    {
      title: "Permissions",
      className: "soft spare",
      cell: ({ impliedPolicy, description }) => (
        <Name>{impliedPolicy ? "Same as its user" : (description ?? "Restricted")}</Name>
      ),
    },
    {
      title: "Last used",
      className: "soft wide",
      width: 170,
      sortBy: ({ accessKey }) => uses?.[accessKey]?.idleSinceMs ?? 0,
      cell: ({ accessKey }) => <LastUse use={uses?.[accessKey]} />,
    },
    { title: "Expires", className: "soft optional", width: 150, sortBy: expiryOf, cell: (key) => <Expiry of={key} /> },
    { title: "Status", width: 100, cell: ({ accountStatus }) => <Status isEnabled={accountStatus === "on"} /> },
  ];
}

function nameOf({ name, accessKey }: AccessKey): string {
  return name ?? accessKey;
}

function actionsOf(key: AccessKey, rights: Rights, open: OpenDialog): Action[] {
  const { accessKey } = key;
  const isOn = key.accountStatus === "on";
  const denied = rights.denied("admin:UpdateServiceAccount");

  const edit = () => open((close) => <EditKeyDialog of={key} onClose={close} />);
  const remove = () => open((close) => <DeleteKeyDialog of={key} onClose={close} />);

  const toggle = () =>
    runChange(
      admin("POST", "update-service-account", { query: { accessKey }, sealed: { newStatus: isOn ? "off" : "on" } }),
    );

  return [
    { label: "Edit", icon: Pencil, denied, run: edit },
    { label: isOn ? "Disable" : "Enable", icon: isOn ? Ban : CircleCheck, denied, run: toggle },
    { label: "Delete", icon: Trash2, isDanger: true, run: remove },
  ];
}

function DeleteKeyDialog({ of, onClose }: { of: AccessKey; onClose: () => void }) {
  return (
    <ConfirmDialog
      name="delete-key"
      title={`Delete ${nameOf(of)}?`}
      action="Delete key"
      onSubmit={() => deleteAccessKey(of.accessKey)}
      onClose={onClose}
    >
      <p className="soft">Applications that use this key lose their access at once.</p>
    </ConfirmDialog>
  );
}
