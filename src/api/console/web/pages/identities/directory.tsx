/** Users and groups of an LDAP directory. They are managed there; here they only get policies. */
import { BookUser, User, Users } from "lucide-react";
import { useState } from "react";
import { changePolicies, difference, type Holders, isDirectoryName, useHolders } from "../../api/identities.ts";
import { Button, Icon, Name } from "../../ui/controls.tsx";
import { type Column, DataTable } from "../../ui/data-table.tsx";
import { FormDialog, useDialog } from "../../ui/dialog.tsx";
import { Choice, Field } from "../../ui/fields.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { usePermissionFields } from "./grant-fields.tsx";
import { NameTags } from "./name-tags.tsx";

interface Mapping {
  readonly kind: "user" | "group";
  readonly dn: string;
  readonly policies: readonly string[];
}

function mappingsOf(holders: ReadonlyMap<string, Holders>): Mapping[] {
  const holdings = [...holders].flatMap(([policy, { users, groups }]) => [
    ...users.map((dn) => ({ kind: "user" as const, dn, policy })),
    ...groups.map((dn) => ({ kind: "group" as const, dn, policy })),
  ]);

  const ofDirectory = holdings.filter(({ dn }) => isDirectoryName(dn));

  const byName = Map.groupBy(ofDirectory, ({ dn }) => dn);
  return [...byName].map(([dn, all]) => ({
    dn,
    kind: all[0]?.kind ?? "user",
    policies: all.map(({ policy }) => policy),
  }));
}

export function DirectoryList() {
  const [dialog, open] = useDialog();
  const edit = (mapping: Mapping) => open((close) => <DirectoryDialog mapping={mapping} onClose={close} />);

  const columns: Column<Mapping>[] = [
    {
      title: "Name",
      cell: ({ kind, dn }) => (
        <span className="name">
          <Icon of={kind === "user" ? User : Users} />
          <Name>{dn}</Name>
        </span>
      ),
    },
    { title: "Policies", className: "optional", cell: ({ policies }) => <NameTags names={policies} /> },
    {
      title: "Edit",
      className: "num",
      width: 96,
      cell: (mapping) => (
        <Button small onClick={() => edit(mapping)}>
          Edit
        </Button>
      ),
    },
  ];

  const table = (holders: ReadonlyMap<string, Holders>) => {
    const rows = mappingsOf(holders);
    if (rows.length === 0)
      return (
        <Empty
          icon={BookUser}
          title="Nobody in the directory has a policy"
          text="People can sign in once they or one of their groups have one."
        />
      );

    return (
      <DataTable
        label="Directory users and groups"
        rows={rows}
        columns={columns}
        keyOf={({ dn }) => dn}
        onOpen={edit}
      />
    );
  };

  return (
    <>
      <Loaded query={useHolders()} needs="admin:ListUserPolicies">
        {table}
      </Loaded>
      {dialog}
    </>
  );
}

export function DirectoryDialog({ mapping, onClose }: { mapping?: Mapping; onClose: () => void }) {
  const [kind, setKind] = useState(mapping?.kind ?? "group");
  const [dn, setDn] = useState(mapping?.dn ?? "");
  const [permissionFields, storePolicies] = usePermissionFields(mapping?.policies ?? []);

  const save = async () => {
    const policies = await storePolicies();
    if (mapping === undefined && policies.length === 0) throw new Error("Add a bucket or folder, or choose a policy.");

    const holder = kind === "user" ? { user: dn } : { group: dn };
    await changePolicies(holder, difference(mapping?.policies ?? [], policies), "ldap");
  };

  return (
    <FormDialog
      name="directory-policies"
      large
      title="Policies for the directory"
      action="Save"
      onSubmit={save}
      onClose={onClose}
    >
      {mapping === undefined && (
        <Choice
          label="For"
          value={kind}
          onChange={setKind}
          options={[
            ["group", "A group"],
            ["user", "A user"],
          ]}
        />
      )}
      <Field
        label={kind === "user" ? "Login name or distinguished name" : "Distinguished name"}
        value={dn}
        onChange={mapping ? undefined : setDn}
        required
        autoFocus
      />
      {permissionFields}
    </FormDialog>
  );
}
