/** Who can reach a bucket: the public, the holders of policies, and its own policy and CORS rules. */
import { useQuery } from "@tanstack/react-query";
import { Globe } from "lucide-react";
import { useState } from "react";
import { useRights } from "../../api/account.ts";
import { orElse } from "../../api/errors.ts";
import { folderOf } from "../../api/grants.ts";
import { element, findText } from "../../api/xml.ts";
import { Card } from "../../ui/card.tsx";
import { Button, Name } from "../../ui/controls.tsx";
import { FormDialog, useDialog } from "../../ui/dialog.tsx";
import { Checkbox, Field } from "../../ui/fields.tsx";
import { JsonEditor } from "../../ui/json-editor.tsx";
import { runChange } from "../../ui/queries.ts";
import { Loaded } from "../../ui/states.tsx";
import { Address, urlOf } from "../objects/addresses.tsx";
import { mistakesIn, policyText } from "../policies/policy-text.ts";
import { BucketHolders } from "./bucket-holders.tsx";
import { CorsCard } from "./cors-card.tsx";
import { readPolicy, readSetting, useSetting, writeSetting } from "./documents.ts";
import { publicAccessOf, withPublic } from "./public-folders.ts";
import { Scope } from "./rule-list.tsx";
import { SettingCard } from "./setting-card.tsx";
import { WebsiteCard } from "./website-card.tsx";

const BLOCKS = ["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"];
const BLOCK_ALL = element(
  "PublicAccessBlockConfiguration",
  BLOCKS.map((name) => element(name, true)),
);

function writePolicy(bucket: string, text: string): Promise<void> {
  return writeSetting(bucket, "policy", text.trim() || null);
}

async function setPublic(bucket: string, arn: string, isPublic: boolean): Promise<void> {
  const policy = await readPolicy(bucket);
  await writePolicy(bucket, withPublic(policy, arn, isPublic));
}

export function AccessTab({ bucket }: { bucket: string }) {
  const rights = useRights();
  const query = useQuery({ queryKey: ["bucket-policy", bucket], queryFn: () => readPolicy(bucket) });

  return (
    <div className="page tab">
      <Loaded query={query} needs={`s3:GetBucketPolicy on ${bucket}`}>
        {(policy) => <PublicAccess bucket={bucket} policy={policy} />}
      </Loaded>
      {rights.may("admin:ListUserPolicies") && <BucketHolders bucket={bucket} />}
      <div className="cards">
        <SettingCard
          name="public-access-block"
          title="Public access block"
          query={useSetting(bucket, "publicAccessBlock")}
          permission={["s3:PutBucketPublicAccessBlock", bucket]}
          initial={(root) => BLOCKS.every((name) => findText(root, name) === "true")}
          save={(isOn) => writeSetting(bucket, "publicAccessBlock", isOn ? BLOCK_ALL : null)}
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
        <WebsiteCard bucket={bucket} />
      </div>
    </div>
  );
}

function PublicAccess({ bucket, policy }: { bucket: string; policy: string }) {
  const denied = useRights().denied("s3:PutBucketPolicy", bucket);
  const [dialog, open] = useDialog();

  const { arns, otherActions } = publicAccessOf(policy);
  const isOpen = arns.length + otherActions.length > 0;

  const edit = () => open((close) => <PolicyDialog bucket={bucket} policy={policy} onClose={close} />);
  const publish = () => open((close) => <PublishDialog bucket={bucket} onClose={close} />);

  return (
    <Card
      title="Public access"
      aside={
        <>
          <Button denied={denied} onClick={edit}>
            Edit policy
          </Button>
          <Button icon={Globe} denied={denied} onClick={publish}>
            Make public
          </Button>
        </>
      }
    >
      {!isOpen && <p className="soft">The bucket policy allows no public access.</p>}
      <ul className="rules">
        {arns.map((arn) => (
          <li key={arn}>
            <p>
              <PublicFiles arn={arn} /> can be downloaded by anyone.
            </p>
            <Button small denied={denied} onClick={() => runChange(setPublic(bucket, arn, false))}>
              Make private
            </Button>
          </li>
        ))}
      </ul>
      {isOpen && (
        <Address label="Base URL" text={urlOf(bucket, "")} hint="A file's URL is this, followed by its path." />
      )}
      {otherActions.length > 0 && (
        <p className="mending">Other statements of the policy allow anyone: {otherActions.join(", ")}.</p>
      )}
      {dialog}
    </Card>
  );
}

function PublicFiles({ arn }: { arn: string }) {
  const pattern = arn.replace(/^[^/]*\//, "");
  return /^[^*?]*\*$/.test(pattern) && arn.includes("/") ? (
    <Scope prefix={pattern.slice(0, -1)} />
  ) : (
    <code>
      <Name>{arn}</Name>
    </code>
  );
}

function PublishDialog({ bucket, onClose }: { bucket: string; onClose: () => void }) {
  const [folder, setFolder] = useState("");
  const prefix = folderOf(folder);

  const submit = async () => {
    try {
      await setPublic(bucket, `arn:aws:s3:::${bucket}/${prefix}*`, true);
    } catch (error) {
      // The server says only "Access Denied", even to root.
      const block = await orElse(readSetting(bucket, "publicAccessBlock"), null, "AccessDenied");
      if (findText(block, "BlockPublicPolicy") !== "true") throw error;
      throw new Error("This bucket blocks public access. Turn off “Block all public access” first.");
    }
  };

  return (
    <FormDialog
      name="make-public"
      title="Make a folder public"
      action="Make public"
      onSubmit={submit}
      onClose={onClose}
    >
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
      name="bucket-policy"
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
