/** Reads the settings of a bucket on which the effect of its lifecycle rules depends. */
import { useMemo } from "react";
import { useBucketDetails, useRights } from "../../api/account.ts";
import { childrenOf, textOf } from "../../api/xml.ts";
import { useSetting, xmlOf } from "./documents.ts";
import type { BucketState } from "./lifecycle-words.ts";
import { parseRule } from "./lifecycle-xml.ts";

/** Loads a bucket's versioning and lifecycle rules, without the rule `edited`. */
export function useBucketState(bucket: string, edited?: Element): BucketState {
  const details = useBucketDetails(bucket);
  const mayReadVersioning = useRights().may("s3:GetBucketVersioning", bucket);
  const versioning = useSetting(bucket, "versioning", mayReadVersioning).data;
  const lifecycle = useSetting(bucket, "lifecycle").data;

  const rules = useMemo(() => {
    const all = childrenOf(lifecycle, "Rule");
    const editedXml = edited && xmlOf(edited);
    return all.filter((rule) => editedXml === undefined || xmlOf(rule) !== editedXml).map(parseRule);
  }, [lifecycle, edited]);

  return {
    versioning: versioningOf(details),
    excludedPrefixes: excludedPrefixesOf(versioning),
    hasLock: details?.locking === true,
    rules,
  };
}

/** Returns the prefixes that a VersioningConfiguration excludes from versioning. */
export function excludedPrefixesOf(root: Element | null | undefined): string[] {
  return childrenOf(root, "ExcludedPrefixes").map((one) => textOf(one, "Prefix"));
}

function versioningOf(details: ReturnType<typeof useBucketDetails>): BucketState["versioning"] {
  if (details === undefined) return "unknown";
  if (details.versioning) return "enabled";
  return details.versioningSuspended ? "suspended" : "never";
}
