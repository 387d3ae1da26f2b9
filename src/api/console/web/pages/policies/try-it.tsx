/** What policies allow, as a table, and "Try it": which statement decides one request. */

import { useQueries, useQuery } from "@tanstack/react-query";
import { Ban, Check, CircleCheck } from "lucide-react";
import { useEffect, useState } from "react";
import { ACTION_NAMES } from "#domain/iam/policy/policy-lint.ts";
import { groupQuery, policiesHeldBy, useHolders, usePolicies, useUsers } from "../../api/identities.ts";
import { Icon, Name } from "../../ui/controls.tsx";
import { visibleName } from "../../ui/format.ts";
import { readPolicy } from "../bucket/documents.ts";
import { policyText } from "./policy-text.ts";
import { examplePathOf, placesOf, type Rule, rulesOf, simulate } from "./simulation.ts";

const COLUMNS = { List: "s3:ListBucket", Read: "s3:GetObject", Write: "s3:PutObject", Delete: "s3:DeleteObject" };
const PLACES_MAX = 30;
const MARKS = {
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
  const [documents, holders] = [usePolicies().data, useHolders().data];
  const names = [
    ...(user?.policies ?? []),
    ...(user?.groups ?? []).flatMap((group) => policiesHeldBy(holders, "groups", group)),
  ];
  return [...new Set(names)].flatMap((policy) => rulesOf(policy, policyText(documents?.get(policy) ?? {})));
}

export function Reach({ rules, user }: { rules: readonly Rule[]; user: string }) {
  const places = placesOf(rules).slice(0, PLACES_MAX);
  const named = places.filter((place) => place !== "*");
  // If all places are in one bucket, the header names it.
  const [bucket = ""] = named[0]?.split("/") ?? [];
  const common = named.length > 0 && named.every((place) => place.startsWith(`${bucket}/`)) ? `${bucket}/` : "";
  const row = (place: string) => {
    const path = examplePathOf(place.includes("/") ? place : `${place}/*`, user);
    return Object.values(COLUMNS).map((action) => (
      <td key={action}>{MARKS[simulate(rules, { user, action, path }).verdict]}</td>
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
          {named.map((place) => (
            <tr key={place}>
              <td className="mono">
                <Name>{place.slice(common.length).replace(/^\*$/, "all objects")}</Name>
              </td>
              {row(place)}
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
  /** Called with the start and the end of the draft's statement that decides, or with -1. */
  onDecided?: (from: number, to: number) => void;
}

export function TryIt({ draft, user: fixedUser, onDecided }: TryItProps) {
  const [typedUser, setUser] = useState("");
  const [action, setAction] = useState("s3:GetObject");
  const [path, setPath] = useState("");
  const user = fixedUser ?? typedUser;
  const lockout = useLockout(user);
  const isDisabled = lockout !== null;
  const bucketRules = useBucketRules(path);
  const held = useRulesOf(user).filter(({ source }) => source !== draft?.name);
  const rules = [...(draft?.rules ?? []), ...held, ...(action.startsWith("s3:") ? (bucketRules ?? []) : [])];
  const isAsked = path !== "" || !action.startsWith("s3:");
  const { verdict, deny, allow, unknownKeys } = simulate(rules, { user, action, path });
  const decisive = isAsked ? (deny[0] ?? allow[0]) : undefined;
  const { from, to } = decisive !== undefined && decisive.source === draft?.name ? decisive.span : { from: -1, to: -1 };
  useEffect(() => onDecided?.(from, to), [from, to, onDecided]);
  const named = (rule: Rule) =>
    rule.source === draft?.name
      ? rule.title
      : `the ${rule.source === BUCKET_POLICY ? "" : "policy "}${rule.source} (${rule.title})`;
  const isAllowed = verdict === "allow" && !isDisabled;
  return (
    <div className="try">
      <div className={fixedUser === undefined ? "two" : undefined}>
        {fixedUser === undefined && (
          <span className="input">
            <input
              aria-label="As user"
              placeholder="Any user"
              value={typedUser}
              onChange={(event) => setUser(event.target.value)}
            />
          </span>
        )}
        <span className="input">
          <input
            aria-label="Action"
            list="actions"
            value={action}
            onChange={(event) => setAction(event.target.value)}
          />
        </span>
        <datalist id="actions">
          {ACTION_NAMES.map((name) => (
            <option key={name} value={name} />
          ))}
        </datalist>
      </div>
      <span className="input mono">
        <input
          aria-label="On object"
          placeholder="bucket/folder/file"
          value={path}
          onChange={(event) => setPath(event.target.value)}
        />
      </span>
      {isAsked && (
        <div className={isAllowed ? "verdict yes" : "verdict no"} role="status">
          <Icon of={isAllowed ? CircleCheck : Ban} />
          <div>
            <b>{isAllowed ? "Allowed" : "Denied"}</b>
            {isDisabled ? `: ${lockout}` : decisive ? ` by ${named(decisive)}` : ": no statement allows it"}
            {verdict === "deny" && allow[0] && <p>Without this statement it would be allowed by {named(allow[0])}.</p>}
            {unknownKeys.length > 0 && <p>Tried without a value for {unknownKeys.join(", ")}.</p>}
            {verdict !== "deny" && !isDisabled && bucketRules === undefined && (
              <p>A bucket's own policy can change this.</p>
            )}
          </div>
        </div>
      )}
    </div>
  );
}
