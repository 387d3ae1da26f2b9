/** Who can reach a bucket: the public, the holders of policies, and its own policy and CORS rules. */
import { useQuery } from "@tanstack/react-query";
import { Globe } from "lucide-react";
import { useMemo, useState } from "react";
import { useRights } from "../../api/account.ts";
import { orElse } from "../../api/errors.ts";
import { useHolders, usePolicies } from "../../api/identities.ts";
import { s3 } from "../../api/s3.ts";
import { element } from "../../api/xml.ts";
import { Card, Table } from "../../ui/card.tsx";
import { Button, Name } from "../../ui/controls.tsx";
import { FormDialog, useDialog } from "../../ui/dialog.tsx";
import { Checkbox, Field } from "../../ui/fields.tsx";
import { JsonEditor } from "../../ui/json-editor.tsx";
import { runChange } from "../../ui/queries.ts";
import { Loaded } from "../../ui/states.tsx";
import { NameTags } from "../identities/name-tags.tsx";
import { Address, urlOf } from "../objects/addresses.tsx";
import { mistakesIn, policyText } from "../policies/policy-text.ts";
import { placesOf, rulesOf, simulate } from "../policies/simulation.ts";
import { CorsCard } from "./cors-card.tsx";
import { findText, useSetting, writeSetting } from "./documents.ts";
import { publicAccessOf, withPublic } from "./public-folders.ts";
import { Scope } from "./rule-list.tsx";
import { SettingCard } from "./setting-card.tsx";

const BLOCKS = ["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"];
const ABILITIES = { list: "s3:ListBucket", read: "s3:GetObject", write: "s3:PutObject", delete: "s3:DeleteObject" };

async function readPolicy(bucket: string): Promise<string> {
  const response = await orElse(s3("GET", bucket, { query: { policy: "" } }), null, "NoSuchBucketPolicy");
  return (await response?.text()) ?? "";
}

function writePolicy(bucket: string, text: string): Promise<void> {
  return writeSetting(bucket, "policy", text.trim() || null);
}

export function AccessTab({ bucket }: { bucket: string }) {
  const rights = useRights();
  const query = useQuery({ queryKey: ["bucket-policy", bucket], queryFn: () => readPolicy(bucket) });
  return (
    <div className="page tab">
      <Loaded query={query} needs={`s3:GetBucketPolicy on ${bucket}`}>
        {(policy) => <PublicAccess bucket={bucket} policy={policy} />}
      </Loaded>
      {rights.may("admin:ListUserPolicies") && <Holders bucket={bucket} />}
      <div className="cards">
        <SettingCard
          title="Public access block"
          query={useSetting(bucket, "publicAccessBlock")}
          permission={["s3:PutBucketPublicAccessBlock", bucket]}
          initial={(root) => BLOCKS.every((name) => findText(root, name) === "true")}
          save={(isOn) => {
            const all = element(
              "PublicAccessBlockConfiguration",
              BLOCKS.map((name) => element(name, true)),
            );
            return writeSetting(bucket, "publicAccessBlock", isOn ? all : null);
          }}
        >
          {(isOn, set) => (
            <Checkbox
              label="Block all public access"
              hint="This overrides the bucket policy and ACLs."
              checked={isOn}
              onChange={set}
            />
          )}
        </SettingCard>
        <CorsCard bucket={bucket} />
      </div>
    </div>
  );
}

function PublicAccess({ bucket, policy }: { bucket: string; policy: string }) {
  const denied = useRights().denied("s3:PutBucketPolicy", bucket);
  const [dialog, open] = useDialog();
  const { arns, otherActions } = publicAccessOf(policy);
  const change = async (arn: string, isPublic: boolean) =>
    writePolicy(bucket, withPublic(await readPolicy(bucket), arn, isPublic));
  return (
    <Card
      title="Public access"
      aside={
        <>
          <Button
            denied={denied}
            onClick={() => open((close) => <PolicyDialog {...{ bucket, policy }} onClose={close} />)}
          >
            Edit policy
          </Button>
          <Button
            icon={Globe}
            denied={denied}
            onClick={() => open((close) => <PublishDialog {...{ bucket, change }} onClose={close} />)}
          >
            Make public
          </Button>
        </>
      }
    >
      {arns.length + otherActions.length === 0 && <p className="soft">The bucket policy allows the public nothing.</p>}
      <ul className="rules">
        {arns.map((arn) => (
          <li key={arn}>
            <p>
              <Place arn={arn} /> can be downloaded by anyone.
            </p>
            <Button small denied={denied} onClick={() => runChange(change(arn, false))}>
              Make private
            </Button>
          </li>
        ))}
      </ul>
      {arns.length + otherActions.length > 0 && (
        <Address label="Base URL" text={urlOf(bucket, "")} hint="A file's URL is this, followed by its path." />
      )}
      {otherActions.length > 0 && (
        <p className="mending">Other statements of the policy allow anyone: {otherActions.join(", ")}.</p>
      )}
      {dialog}
    </Card>
  );
}

function Place({ arn }: { arn: string }) {
  const pattern = arn.replace(/^[^/]*\//, "");
  return /^[^*?]*\*$/.test(pattern) && arn.includes("/") ? (
    <Scope prefix={pattern.slice(0, -1)} />
  ) : (
    <code>
      <Name>{arn}</Name>
    </code>
  );
}

function PublishDialog(props: {
  bucket: string;
  change: (arn: string, isPublic: boolean) => Promise<void>;
  onClose: () => void;
}) {
  const [folder, setFolder] = useState("");
  // Without the slash, "docs" would also publish "docs-internal/".
  const prefix = folder === "" || folder.endsWith("/") ? folder : `${folder}/`;
  const submit = () => props.change(`arn:aws:s3:::${props.bucket}/${prefix}*`, true);
  return (
    <FormDialog title="Make a folder public" action="Make public" onSubmit={submit} onClose={props.onClose}>
      <Field
        label="Folder"
        hint="Empty: the whole bucket."
        problem={/[*?$]/.test(folder) ? "The characters * ? and $ have a meaning in policies. Use Edit policy." : null}
        mono
        autoFocus
        value={folder}
        onChange={setFolder}
      />
      <p className="outcome">
        <span>
          <Scope prefix={prefix} /> can then be downloaded by anyone who knows their address, without a key.
        </span>
      </p>
    </FormDialog>
  );
}

function PolicyDialog({ bucket, policy, onClose }: { bucket: string; policy: string; onClose: () => void }) {
  const [text, setText] = useState(policy === "" ? "" : policyText(JSON.parse(policy)));
  return (
    <FormDialog
      large
      title={`Policy of ${bucket}`}
      action="Save policy"
      onSubmit={() => writePolicy(bucket, text)}
      onClose={onClose}
    >
      <div className="boxed-editor">
        <JsonEditor
          label="Bucket policy"
          value={text}
          onChange={setText}
          lint={(all) => (all.trim() ? mistakesIn(all, "resource").map((one) => ({ ...one, severity: "error" })) : [])}
        />
      </div>
      <p className="quiet">An empty text removes the policy.</p>
    </FormDialog>
  );
}

/** Returns what a policy allows in the bucket, by place: "list, read", or "read in invoices/". */
function abilitiesOf(text: string, bucket: string): string {
  const rules = rulesOf("", text);
  const allowedAt = (path: string) =>
    Object.entries(ABILITIES)
      .filter(([, action]) => simulate(rules, { user: "*", action, path }).verdict === "allow")
      .map(([word]) => word);
  const everywhere = allowedAt(`${bucket}/*`);
  const folders = placesOf(rules)
    .filter((place) => place.startsWith(`${bucket}/`))
    .map(
      (place) =>
        [allowedAt(place.replace(/\$\{[^}]*\}/g, "*")).filter((word) => !everywhere.includes(word)), place] as const,
    )
    .filter(([words]) => words.length > 0)
    .map(([words, place]) => `${words.join(", ")} in ${place.slice(bucket.length + 1)}`);
  return [everywhere.join(", "), ...folders].filter(Boolean).join("; ");
}

function Holders({ bucket }: { bucket: string }) {
  const [policies, holders] = [usePolicies(), useHolders()];
  const rows = useMemo(
    () =>
      [...(holders.data ?? [])].flatMap(([name, { users, groups }]) => {
        const abilities = abilitiesOf(policyText(policies.data?.get(name) ?? {}), bucket);
        const names = (list: readonly string[]) => <NameTags names={list} />;
        const cells = [<Name key="name">{name}</Name>, <Name key="may">{abilities}</Name>, names(users), names(groups)];
        return abilities === "" ? [] : [[name, ...cells] as const];
      }),
    [policies.data, holders.data, bucket],
  );
  return (
    <Card title="Users and groups" aside={<a href="#/policies">Policies</a>}>
      <Loaded
        query={policies.data === undefined ? { ...policies, data: undefined } : holders}
        needs="admin:ListUserPolicies"
      >
        {() =>
          rows.length === 0 ? (
            <p className="soft">
              No user or group has a policy for this bucket. Root and its access keys can reach it.
            </p>
          ) : (
            <Table label="Policies for this bucket" titles={["Policy", "Allows", "Users", "Groups"]} rows={rows} />
          )
        }
      </Loaded>
    </Card>
  );
}
