/** What policies allow, as a table, and "Try it": which statement decides one request. */

import { useQueries, useQuery } from "@tanstack/react-query";
import { Ban, Check, CircleCheck } from "lucide-react";
import { useEffect, useState } from "react";
import { ACTION_NAMES } from "#domain/iam/policy/policy-lint.ts";
import { groupQuery, policiesHeldBy, useHolders, usePolicies, useUsers } from "../../api/identities.ts";
import { Icon, Name } from "../../ui/controls.tsx";
import { BareField } from "../../ui/fields.tsx";
import { visibleName } from "../../ui/format.ts";
import { readPolicy } from "../bucket/documents.ts";
import { policyText, type Span } from "./policy-text.ts";
import { examplePathOf, pathPatternsOf, type Rule, rulesOf, simulate } from "./simulation.ts";

const COLUMNS = { List: "s3:ListBucket", Read: "s3:GetObject", Write: "s3:PutObject", Delete: "s3:DeleteObject" };
const PATTERNS_MAX = 30;
const VERDICT_ICONS = {
  allow: (
    <>
      <Icon of={Check} className="ok" />
      <span className="visually-hidden">allowed</span>
    </>
  ),
  deny: (
    <>
      <Icon of={Ban} className="bad" />
      <span className="visually-hidden">denied</span>
    </>
  ),
  none: <span className="quiet">–</span>,
};

/** Returns the rules of a user's own policies and of those of its groups. */
export function useRulesOf(name: string): Rule[] {
  const user = useUsers().data?.find((one) => one.name === name);
  const documents = usePolicies().data;
  const holders = useHolders().data;

  const names = [
    ...(user?.policies ?? []),
    ...(user?.groups ?? []).flatMap((group) => policiesHeldBy(holders, "groups", group)),
  ];
  return [...new Set(names)].flatMap((policy) => rulesOf(policy, policyText(documents?.get(policy) ?? {})));
}

export function Reach({ rules, user }: { rules: readonly Rule[]; user: string }) {
  const patterns = pathPatternsOf(rules).slice(0, PATTERNS_MAX);
  const named = patterns.filter((pattern) => pattern !== "*");
  // If all patterns are in one bucket, the header names it.
  const [bucket = ""] = named[0]?.split("/") ?? [];
  const common = named.length > 0 && named.every((pattern) => pattern.startsWith(`${bucket}/`)) ? `${bucket}/` : "";

  const row = (pattern: string) => {
    const path = examplePathOf(pattern.includes("/") ? pattern : `${pattern}/*`, user);
    return Object.values(COLUMNS).map((action) => (
      <td key={action}>{VERDICT_ICONS[simulate(rules, { user, action, path }).verdict]}</td>
    ));
  };

  const isAdministrator = ACTION_NAMES.some(
    (action) => action.startsWith("admin:") && simulate(rules, { user, action, path: "" }).verdict === "allow",
  );

  return (
    <>
      <table className="inner reach">
        <thead>
          <tr>
            {[`In ${visibleName(common.slice(0, -1))}`, ...Object.keys(COLUMNS)].map((title) => (
              <th key={title}>{title}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {named.map((pattern) => (
            <tr key={pattern}>
              <td className="mono">
                <Name>{pattern.slice(common.length).replace(/^\*$/, "all objects")}</Name>
              </td>
              {row(pattern)}
            </tr>
          ))}
          <tr>
            <td className="soft">{named.length > 0 ? "everything else" : "all buckets"}</td>
            {row("*")}
          </tr>
        </tbody>
      </table>
      {isAdministrator && <p className="mending">Also allows administrative actions.</p>}
    </>
  );
}

/** The source of a bucket policy's rules. The name of a policy has no spaces. */
const BUCKET_POLICY = "bucket policy";

/** Returns the rules of the policy of a path's bucket, or undefined while they are not known. */
function useBucketRules(path: string): Rule[] | undefined {
  const [bucket = ""] = path.replace(/^(?:s3:\/\/|arn:aws:s3:::)/, "").split("/");
  const { data } = useQuery({
    queryKey: ["bucket rules", bucket],
    async queryFn() {
      const text = await readPolicy(bucket);
      return text === "" ? [] : rulesOf(BUCKET_POLICY, policyText(JSON.parse(text)), "resource");
    },
    enabled: /^[a-z0-9.-]{3,63}$/.test(bucket),
    structuralSharing: false,
  });

  return data;
}

/** Returns why a user is denied everything, or null. */
export function useLockout(name: string): string | null {
  const user = useUsers().data?.find((one) => one.name === name);
  const groups = useQueries({ queries: (user?.groups ?? []).map(groupQuery) });
  const disabled = groups.find(({ data }) => data?.isEnabled === false)?.data;
  if (user?.isEnabled === false) return "the user is disabled";
  return disabled === undefined ? null : `the user's group ${disabled.name} is disabled`;
}

interface TryItProps {
  /** The policy that is being edited. It counts as attached to the person. */
  draft?: { readonly name: string; readonly rules: readonly Rule[] };
  /** Fixes the person. */
  user?: string;
  /** Called with the draft's statement that decides, or with null. */
  onDecided?: (span: Span | null) => void;
}

export function TryIt({ draft, user: fixedUser, onDecided }: TryItProps) {
  const [typedUser, setUser] = useState("");
  const [action, setAction] = useState("s3:GetObject");
  const [path, setPath] = useState("");
  const user = fixedUser ?? typedUser;

  const lockout = useLockout(user);
  const bucketRules = useBucketRules(path);
  const held = useRulesOf(user).filter(({ source }) => source !== draft?.name);

  const isOfBucket = action.startsWith("s3:");
  const isAsked = path !== "" || !isOfBucket;
  const rules = [...(draft?.rules ?? []), ...held, ...(isOfBucket ? (bucketRules ?? []) : [])];
  const outcome = simulate(rules, { user, action, path });

  const decisive = outcome.deny[0] ?? outcome.allow[0];
  const span = isAsked && decisive !== undefined && decisive.source === draft?.name ? decisive.span : null;
  useEffect(() => onDecided?.(span), [span, onDecided]);

  return (
    <div className="try">
      <div className={fixedUser === undefined ? "two" : undefined}>
        {fixedUser === undefined && (
          <BareField label="As user" placeholder="Any user" value={user} onChange={setUser} />
        )}
        <BareField label="Action" list="actions" value={action} onChange={setAction} />
        <datalist id="actions">
          {ACTION_NAMES.map((name) => (
            <option key={name} value={name} />
          ))}
        </datalist>
      </div>
      <BareField label="On object" placeholder="bucket/folder/file" mono value={path} onChange={setPath} />
      {isAsked && (
        <Verdict outcome={outcome} lockout={lockout} draftName={draft?.name} knowsBucket={bucketRules !== undefined} />
      )}
    </div>
  );
}

function Verdict(props: {
  outcome: ReturnType<typeof simulate>;
  lockout: string | null;
  draftName: string | undefined;
  knowsBucket: boolean;
}) {
  const { outcome, lockout, draftName, knowsBucket } = props;
  const { verdict, deny, allow, unknownKeys } = outcome;
  const isAllowed = verdict === "allow" && lockout === null;

  const named = ({ source, title }: Rule) => {
    if (source === draftName) return title;
    return source === BUCKET_POLICY ? `the ${source} (${title})` : `the policy ${source} (${title})`;
  };

  const decisive = deny[0] ?? allow[0];
  const reason = decisive ? ` by ${named(decisive)}` : ": no statement allows it";

  return (
    <div className={isAllowed ? "verdict yes" : "verdict no"} role="status">
      <Icon of={isAllowed ? CircleCheck : Ban} />
      <div>
        <b>{isAllowed ? "Allowed" : "Denied"}</b>
        {lockout === null ? reason : `: ${lockout}`}
        {verdict === "deny" && allow[0] && <p>Without this statement it would be allowed by {named(allow[0])}.</p>}
        {unknownKeys.length > 0 && <p>Tried without a value for {unknownKeys.join(", ")}.</p>}
        {verdict !== "deny" && lockout === null && !knowsBucket && <p>A bucket's own policy can change this.</p>}
      </div>
    </div>
  );
}
