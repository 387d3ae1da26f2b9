/** The fields that give rights to buckets and folders, and to a user or group also policies. */
import { Plus, X } from "lucide-react";
import { useState } from "react";
import type { Grant } from "#domain/iam/policy/grant-policy.ts";
import { useAccount, useRights } from "../../api/account.ts";
import { folderOf, grantOfPolicy } from "../../api/grants.ts";
import { policyFor, usePolicies } from "../../api/identities.ts";
import { Button } from "../../ui/controls.tsx";
import { Field, Select } from "../../ui/fields.tsx";
import { Picker } from "../../ui/picker.tsx";

export const ACCESS_OPTIONS = [
  ["write", "Read and write"],
  ["read", "Only read"],
] as const;

/** A grant whose folder is the text of its field. */
export type GrantDraft = Grant & { readonly typed?: string };

/** Returns the names of the buckets that the signed-in person can see. */
export function useBucketNames(): string[] {
  return (useAccount().data?.Buckets ?? []).map(({ name }) => name);
}

export function GrantFields(props: {
  grants: readonly GrantDraft[];
  onChange: (grants: readonly GrantDraft[]) => void;
  /** Why the person may not add one. */
  denied?: string;
}) {
  const { grants, onChange } = props;
  const buckets = useBucketNames();

  const [first] = buckets;

  const row = (grant: GrantDraft, i: number) => {
    const set = (changed: Partial<GrantDraft>) => onChange(grants.with(i, { ...grant, ...changed }));
    const options = [...new Set([...buckets, grant.bucket])].map((name) => [name, name] as const);

    return (
      <fieldset key={i} className="grant" aria-label={`Grant ${i + 1}`}>
        <Select label="Bucket" value={grant.bucket} onChange={(bucket) => set({ bucket })} options={options} />
        <Field
          label="Folder"
          placeholder="The whole bucket"
          value={grant.typed ?? grant.folder}
          onChange={(typed) => set({ typed, folder: folderOf(typed) })}
        />
        <Select label="Access" value={grant.access} onChange={(access) => set({ access })} options={ACCESS_OPTIONS} />
        <Button kind="plain" icon={X} label="Remove" onClick={() => onChange(grants.toSpliced(i, 1))} />
      </fieldset>
    );
  };

  return (
    <fieldset className="grants">
      <legend className="label">Buckets and folders</legend>
      {grants.map(row)}
      <Button
        icon={Plus}
        denied={props.denied ?? (first === undefined ? "There is no bucket to choose yet." : undefined)}
        onClick={() => onChange([...grants, { bucket: first ?? "", folder: "", access: "read" }])}
      >
        Add a bucket or folder
      </Button>
    </fieldset>
  );
}

/**
 * The permissions of a user or group that holds the policies `held`. Returns the fields to render, and a function that
 * returns the names of the chosen policies, after it has created those that the grants need. That throws ApiError.
 */
export function usePermissionFields(held: readonly string[]) {
  const documents = usePolicies().data;
  const denied = useRights().denied("admin:ListUserPolicies");
  const [edited, setEdited] = useState<{ grants: readonly GrantDraft[]; policies: readonly string[] }>();

  const grantOf = (name: string) => grantOfPolicy(name, documents?.get(name));
  const isWritten = (name: string) => grantOf(name) === null;
  const chosen = edited ?? { grants: held.flatMap((name) => grantOf(name) ?? []), policies: held.filter(isWritten) };

  const storePolicies = async (): Promise<readonly string[]> => {
    if (edited === undefined) return held;

    const names = new Set(edited.policies);
    for (const grant of edited.grants) names.add(await policyFor(grant));
    return [...names];
  };

  const fields = (
    <>
      <GrantFields grants={chosen.grants} denied={denied} onChange={(grants) => setEdited({ ...chosen, grants })} />
      <Picker
        label="Policies"
        names={[...(documents?.keys() ?? [])].filter(isWritten)}
        chosen={chosen.policies}
        onChange={(policies) => setEdited({ ...chosen, policies })}
      />
    </>
  );

  return [fields, storePolicies] as const;
}
