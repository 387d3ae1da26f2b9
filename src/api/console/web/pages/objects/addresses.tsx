/** The URL of a file, and whether it works without a key. */

import { useQuery } from "@tanstack/react-query";
import { evaluate, type Policy, parsePolicy } from "#domain/iam/policy/policy.ts";
import { useBucketDetails } from "../../api/account.ts";
import { orElse } from "../../api/errors.ts";
import type { Entry } from "../../api/objects.ts";
import { pathOf } from "../../api/s3.ts";
import { s3Endpoint } from "../../api/server.ts";
import { findText } from "../../api/xml.ts";
import { CopyButton, Name } from "../../ui/controls.tsx";
import { readPolicy, readSetting } from "../bucket/documents.ts";

/** Returns the http URL of a file or a folder, or with the key "" that of the bucket, which ends with a slash. */
export function urlOf(bucket: string, key: string): string {
  return s3Endpoint() + pathOf(bucket, key) + (key === "" ? "/" : "");
}

/** Returns the bucket's policy, or null if there is none or if the public access block turns it off for strangers. */
async function readPolicyForStrangers(bucket: string): Promise<Policy | null> {
  const block = await orElse(readSetting(bucket, "publicAccessBlock"), null, "AccessDenied");
  if (findText(block, "RestrictPublicBuckets") === "true") return null;

  const text = await readPolicy(bucket);
  return text === "" ? null : parsePolicy(text, "resource");
}

/**
 * Returns a test for whether the bucket's policy lets anyone download a file, or the files of a folder. It passes for
 * nothing if the person may not read that policy.
 */
export function useIsPublic(bucket: string): (entry: Pick<Entry, "key" | "kind">) => boolean {
  const hasPublicPolicy = useBucketDetails(bucket)?.public === true;
  const { data: policy } = useQuery({
    queryKey: ["policy for strangers", bucket],
    queryFn: () => readPolicyForStrangers(bucket),
    enabled: hasPublicPolicy,
    structuralSharing: false,
    staleTime: 5_000,
  });

  return ({ key, kind }) => {
    if (!hasPublicPolicy || !policy || kind === "marker") return false;

    const resource = `arn:aws:s3:::${bucket}/${key}${kind === "folder" ? "*" : ""}`;
    const request = { action: "s3:GetObject", resource, principalNames: [], values: { get: () => undefined } };
    return evaluate([policy], request) === "allow";
  };
}

/** An address to copy. It is wrapped, because its end matters most. */
export function Address({ label, text, hint }: { label: string; text: string; hint?: string }) {
  return (
    <div className="field address">
      <span className="label">{label}</span>
      <div className="snippet">
        <code>
          <Name>{text}</Name>
        </code>
        <CopyButton kind="plain" small text={text} label={`Copy ${label}`} />
      </div>
      {hint && <span className="hint">{hint}</span>}
    </div>
  );
}
