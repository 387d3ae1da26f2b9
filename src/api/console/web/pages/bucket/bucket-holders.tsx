/** The users and groups that can reach a bucket. Access is given and taken away here, without writing a policy. */
import { User, UserPlus, Users } from "lucide-react";
import { useMemo, useState } from "react";
import type { Grant } from "#domain/iam/policy/grant-policy.ts";
import { useRights } from "../../api/account.ts";
import { folderOf, grantOfPolicy } from "../../api/grants.ts";
import {
  changePolicies,
  difference,
  isDirectoryName,
  policiesHeldBy,
  policyFor,
  readHolders,
  useGroups,
  useHolders,
  usePolicies,
  useUsers,
} from "../../api/identities.ts";
import { Card, Table } from "../../ui/card.tsx";
import { Button, Icon, Name, SearchBox } from "../../ui/controls.tsx";
import { ConfirmDialog, FormDialog, useDialog } from "../../ui/dialog.tsx";
import { Choice, Field } from "../../ui/fields.tsx";
import { formatCount, matchesFilter, visibleName } from "../../ui/format.ts";
import { Picker } from "../../ui/picker.tsx";
import { href } from "../../ui/route.ts";
import { Loaded } from "../../ui/states.tsx";
import { ACCESS_OPTIONS } from "../identities/grant-fields.tsx";
import { policyText } from "../policies/policy-text.ts";
import { examplePathOf, pathPatternsOf, rulesOf, simulate } from "../policies/simulation.ts";

const ABILITIES = { list: "s3:ListBucket", read: "s3:GetObject", write: "s3:PutObject", delete: "s3:DeleteObject" };
const ROWS_MAX = 50;

interface Holder {
  readonly kind: "users" | "groups";
  readonly name: string;
}

/** A policy that allows something in the bucket, with one of those who hold it. */
interface Holding extends Holder {
  readonly policy: string;
  /** Null if a person has written the policy. It may then cover other buckets too. */
  readonly grant: Grant | null;
  readonly abilities: string;
}

/** Returns what a policy allows in the bucket, by folder: "list, read", or "read in invoices/". */
function abilitiesOf(text: string, bucket: string): string {
  const rules = rulesOf("", text);

  const allowedAt = (path: string) =>
    Object.entries(ABILITIES)
      .filter(([, action]) => simulate(rules, { user: "*", action, path }).verdict === "allow")
      .map(([word]) => word);

  const everywhere = allowedAt(`${bucket}/*`);
  const folders = pathPatternsOf(rules)
    .filter((pattern) => pattern.startsWith(`${bucket}/`))
    .flatMap((pattern) => {
      const words = allowedAt(examplePathOf(pattern, "*")).filter((word) => !everywhere.includes(word));
      return words.length === 0 ? [] : `${words.join(", ")} in ${pattern.slice(bucket.length + 1)}`;
    });

  return [everywhere.join(", "), ...folders].filter(Boolean).join("; ");
}

function abilitiesOfGrant({ access, folder }: Grant): string {
  return `${access === "read" ? "Read" : "Read and write"} ${folder || "the whole bucket"}`;
}

function changePoliciesOf({ kind, name }: Holder, change: ReturnType<typeof difference>): Promise<void> {
  const provider = isDirectoryName(name) ? "ldap" : "builtin";
  return changePolicies(kind === "users" ? { user: name } : { group: name }, change, provider);
}

function useHoldings(bucket: string): Holding[] {
  const documents = usePolicies().data;
  const holders = useHolders().data;

  return useMemo(() => {
    const holdings = [...(holders ?? [])].flatMap(([policy, held]) => {
      const document = documents?.get(policy) ?? {};
      const grant = grantOfPolicy(policy, document);
      const abilities = grant === null ? abilitiesOf(policyText(document), bucket) : abilitiesOfGrant(grant);
      if (abilities === "" || (grant !== null && grant.bucket !== bucket)) return [];

      const kinds = ["groups", "users"] as const;
      return kinds.flatMap((kind) => held[kind].map((name) => ({ kind, name, policy, grant, abilities })));
    });

    return holdings.sort((a, b) => a.name.localeCompare(b.name));
  }, [documents, holders, bucket]);
}

export function BucketHolders({ bucket }: { bucket: string }) {
  const policies = usePolicies();
  const holders = useHolders();
  const denied = useRights().denied("admin:AttachUserOrGroupPolicy");
  const [dialog, open] = useDialog();
  const [filter, setFilter] = useState("");
  const all = useHoldings(bucket);

  const matching = all.filter(({ name }) => matchesFilter(name, filter));

  const rowOf = (holding: Holding) => {
    const { kind, name, policy, grant, abilities } = holding;
    const takeAway = () => open((close) => <TakeAwayDialog holding={holding} onClose={close} />);

    return [
      JSON.stringify([kind, name, policy]),
      <span key="who" className="name">
        <Icon of={kind === "users" ? User : Users} />
        <Name>{name}</Name>
        {kind === "groups" && <span className="quiet">group</span>}
      </span>,
      <Name key="may">{abilities}</Name>,
      <a key="policy" href={href(`/policies/${policy}`)}>
        <Name>{policy}</Name>
      </a>,
      grant !== null && (
        <Button small denied={denied} onClick={takeAway}>
          Take away
        </Button>
      ),
    ] as const;
  };

  const table = () =>
    all.length === 0 ? (
      <p className="soft">No user or group has a policy for this bucket. Root and its access keys can reach it.</p>
    ) : (
      <>
        {(all.length > ROWS_MAX || filter !== "") && (
          <div className="row rule-filter">
            <SearchBox label="Filter by name" value={filter} onChange={setFilter} />
          </div>
        )}
        <Table
          label="Users and groups of this bucket"
          titles={["Who", "May", "Policy", ""]}
          rows={matching.slice(0, ROWS_MAX).map(rowOf)}
        />
        {matching.length > ROWS_MAX && <p className="quiet">{formatCount(matching.length - ROWS_MAX)} more</p>}
      </>
    );

  const give = () => open((close) => <GiveDialog bucket={bucket} onClose={close} />);

  return (
    <Card
      title="Users and groups"
      aside={
        <Button icon={UserPlus} denied={denied} onClick={give}>
          Give access
        </Button>
      }
    >
      <Loaded
        query={policies.data === undefined ? { ...policies, data: undefined } : holders}
        needs="admin:ListUserPolicies"
      >
        {table}
      </Loaded>
      {dialog}
    </Card>
  );
}

function GiveDialog({ bucket, onClose }: { bucket: string; onClose: () => void }) {
  const allUsers = useUsers().data?.map(({ name }) => name);
  const allGroups = useGroups().data ?? [];
  const documents = usePolicies().data;

  const [users, setUsers] = useState<readonly string[]>([]);
  const [groups, setGroups] = useState<readonly string[]>([]);
  const [typed, setTyped] = useState("");
  const [access, setAccess] = useState<Grant["access"]>("read");

  const folder = folderOf(typed);

  const isOfFolder = (policy: string): boolean => {
    const grant = grantOfPolicy(policy, documents?.get(policy));
    return grant?.bucket === bucket && grant.folder === folder;
  };

  const give = async () => {
    const chosen = [
      ...users.map((name): Holder => ({ kind: "users", name })),
      ...groups.map((name): Holder => ({ kind: "groups", name })),
    ];
    if (chosen.length === 0) throw new Error("Choose a user or a group.");

    // What somebody had for the same folder is replaced. Otherwise "Only read" would leave a right to write.
    const policy = await policyFor({ bucket, folder, access });
    const holders = await readHolders();

    for (const holder of chosen) {
      const before = policiesHeldBy(holders, holder.kind, holder.name).filter(
        (one) => one === policy || isOfFolder(one),
      );
      await changePoliciesOf(holder, difference(before, [policy]));
    }
  };

  return (
    <FormDialog
      name="give-access"
      title={`Give access to ${bucket}`}
      action="Give access"
      needs="admin:CreatePolicy and admin:AttachUserOrGroupPolicy, and the access that you give"
      onSubmit={give}
      onClose={onClose}
    >
      {allUsers?.length === 0 ? (
        <p className="soft">
          There are no users yet. <a href="#/users">Create one</a>
        </p>
      ) : (
        <Picker label="Users" names={allUsers ?? []} chosen={users} onChange={setUsers} />
      )}
      {allGroups.length > 0 && <Picker label="Groups" names={allGroups} chosen={groups} onChange={setGroups} />}
      <Field label="Folder" hint="Empty: the whole bucket." value={typed} onChange={setTyped} />
      <Choice label="They may" value={access} onChange={setAccess} options={ACCESS_OPTIONS} />
    </FormDialog>
  );
}

function TakeAwayDialog({ holding, onClose }: { holding: Holding; onClose: () => void }) {
  return (
    <ConfirmDialog
      name="take-access"
      title={`Take this access away from ${visibleName(holding.name)}?`}
      action="Take away"
      needs="admin:AttachUserOrGroupPolicy"
      onSubmit={() => changePoliciesOf(holding, [[], [holding.policy]])}
      onClose={onClose}
    >
      <p>
        <Name>{holding.abilities}</Name>
      </p>
      <p className="soft">
        Access ends at once, also for access keys and shared links. Other policies and groups still apply.
      </p>
    </ConfirmDialog>
  );
}
