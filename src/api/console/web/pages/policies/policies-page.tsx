/** The routes below `#/policies`: the list, one policy, or with `?new=` a new one. */
import { Copy, Plus, SearchX, ShieldCheck, Trash2 } from "lucide-react";
import { policyOf } from "#domain/iam/policy/grant-policy.ts";
import { useAccount, useRights } from "../../api/account.ts";
import { admin } from "../../api/admin.ts";
import { useHolders, usePolicies } from "../../api/identities.ts";
import { Button, SearchBox } from "../../ui/controls.tsx";
import { actionsColumn, type Column, DataTable, NameCell } from "../../ui/data-table.tsx";
import { ConfirmDialog, useDialog } from "../../ui/dialog.tsx";
import { matchesFilter, plural, visibleName } from "../../ui/format.ts";
import type { Action } from "../../ui/menu.tsx";
import { PageHead } from "../../ui/page.tsx";
import { href, navigate, useParam, useRoute } from "../../ui/route.ts";
import { Empty, Loaded } from "../../ui/states.tsx";
import { holdersText, PolicyEditor } from "./policy-editor.tsx";
import { policyText } from "./policy-text.ts";
import { pathPatternsOf, rulesOf } from "./simulation.ts";

export function PoliciesPage() {
  const { segments, params } = useRoute();
  const name = segments.slice(1).join("/");
  const bucket = useAccount().data?.Buckets?.[0]?.name ?? "example";
  const example = policyOf([{ bucket, folder: "", access: "write" }]);

  return (
    <Loaded query={usePolicies()} needs="admin:ListUserPolicies">
      {(all) => {
        if (params.has("new"))
          return <PolicyEditor key="" name="" stored={policyText(all.get(params.get("from") ?? "") ?? example)} />;
        if (name === "") return <PolicyList all={all} />;
        if (all.has(name)) return <PolicyEditor key={name} name={name} stored={policyText(all.get(name))} />;

        return (
          <Empty icon={SearchX} title="There is no such policy">
            <a className="btn" href="#/policies">
              Show all policies
            </a>
          </Empty>
        );
      }}
    </Loaded>
  );
}

function PolicyList({ all }: { all: ReadonlyMap<string, unknown> }) {
  const rights = useRights();
  const holders = useHolders().data;
  const [filter, setFilter] = useParam("filter");
  const [dialog, open] = useDialog();

  const rows = [...all.keys()].filter((name) => matchesFilter(name, filter));

  const actionsOf = (name: string): Action[] => [
    {
      label: "Duplicate",
      icon: Copy,
      denied: rights.denied("admin:CreatePolicy"),
      run: () => navigate(href("/policies", { new: "1", from: name })),
    },
    {
      label: "Delete",
      icon: Trash2,
      isDanger: true,
      denied: rights.denied("admin:DeletePolicy"),
      run: () => open((close) => <DeletePolicyDialog name={name} onClose={close} />),
    },
  ];

  const columns: Column<string>[] = [
    { title: "Name", cell: (name) => <NameCell icon={ShieldCheck} href={href(`/policies/${name}`)} name={name} /> },
    { title: "Applies to", className: "soft optional", cell: (name) => scopeText(name, all.get(name)) },
    { title: "Used by", className: "soft", width: 160, cell: (name) => holders && holdersText(holders.get(name)) },
    actionsColumn(String, actionsOf),
  ];

  return (
    <>
      <PageHead title="Policies">
        <Button
          kind="primary"
          icon={Plus}
          denied={rights.denied("admin:CreatePolicy")}
          onClick={() => navigate("#/policies?new=1")}
        >
          Create policy
        </Button>
      </PageHead>
      <div className="tools">
        <SearchBox label="Filter by name" value={filter} onChange={setFilter} />
        <span className="push soft optional">{plural(rows.length, "policy", "policies")}</span>
      </div>
      {rows.length === 0 ? (
        <Empty icon={SearchX} title="No policy matches" />
      ) : (
        <DataTable
          label="Policies"
          rows={rows}
          columns={columns}
          keyOf={String}
          onOpen={(name) => navigate(href(`/policies/${name}`))}
        />
      )}
      {dialog}
    </>
  );
}

function scopeText(name: string, document: unknown): string {
  const patterns = pathPatternsOf(rulesOf(name, JSON.stringify(document)));
  return visibleName(patterns.map((pattern) => (pattern === "*" ? "all buckets" : pattern)).join(", "));
}

function DeletePolicyDialog({ name, onClose }: { name: string; onClose: () => void }) {
  return (
    <ConfirmDialog
      name="delete-policy"
      title={`Delete ${name}?`}
      action="Delete policy"
      onSubmit={() => admin("DELETE", "remove-canned-policy", { query: { name } })}
      onClose={onClose}
    >
      <p className="soft">This cannot be undone. A policy that somebody holds must be detached first.</p>
    </ConfirmDialog>
  );
}
