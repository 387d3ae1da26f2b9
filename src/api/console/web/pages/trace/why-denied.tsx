/** Explains an AccessDenied of the trace, by evaluating today's policies with the server's own code. */
import { useQuery } from "@tanstack/react-query";
import type { Denial } from "#base/observe/live/records.ts";
import type { KeyInfo } from "#base/responses/identities.ts";
import { admin } from "../../api/admin.ts";
import { orElse } from "../../api/errors.ts";
import { useHolders, usePolicies, useUsers } from "../../api/identities.ts";
import { s3 } from "../../api/s3.ts";
import { Name } from "../../ui/controls.tsx";
import { href } from "../../ui/route.ts";
import { Loaded } from "../../ui/states.tsx";
import { type Question, type Rule, rulesOf, simulate } from "../policies/simulation.ts";
import { useLockout, useRulesOf } from "../policies/try-it.tsx";

/** Explains why a traced request was denied. `accessKey` is "" for an anonymous request. */
export function WhyDenied(props: { accessKey: string; denial: Denial; rawQuery: string }) {
  const { accessKey, denial } = props;
  const { action, bucket } = denial;
  const prefix = action.startsWith("s3:ListBucket") ? new URLSearchParams(props.rawQuery).get("prefix") : null;
  const path = [bucket, denial.key || prefix].filter(Boolean).join("/");

  const query = useQuery({
    queryKey: ["why-denied", accessKey, bucket],
    queryFn: async () => {
      const info = () => admin("GET", "info-access-key", { query: { accessKey } });
      const policy = () => s3("GET", bucket, { query: { policy: "" } }).then((response) => response.text());

      return {
        key: accessKey === "" ? null : await orElse(info(), null, "XMinioAdminNoSuchAccessKey"),
        bucketPolicy: bucket === "" ? "" : await orElse(policy(), "", "NoSuchBucketPolicy", "NoSuchBucket"),
      };
    },
  });

  const user = query.data?.key?.parentUser ?? accessKey;
  const rules = useRulesOf(user);
  const lockout = useLockout(user);
  const identities = [useUsers(), usePolicies(), useHolders()] as const;

  const isUser =
    identities.every(({ data }) => data !== undefined) && identities[0].data?.some(({ name }) => name === user);
  if (identities.some(({ isLoading }) => isLoading)) return null;

  return (
    <Loaded query={query} needs="admin:ListServiceAccounts and s3:GetBucketPolicy to see why it was denied">
      {({ key, bucketPolicy }) => (
        <div className="outcome">
          <b>Why was it denied?</b>
          <span>
            It needs <code>{action}</code> on <Name>{path || "all buckets"}</Name>.{" "}
            <Name>
              {lockout !== null
                ? `Everything is denied, because ${lockout}.`
                : reasonOf({ user, action, path }, isUser ? rules : null, key, bucketPolicy)}
            </Name>
          </span>
          {isUser && <a href={href("/users", { open: user })}>Open the user</a>}
        </div>
      )}
    </Loaded>
  );
}

/**
 * Returns the reason for a denial in words. `rules` are the user's, or null if they are not known here, as for root and
 * for people from a provider.
 */
function reasonOf(
  question: Question,
  rules: readonly Rule[] | null,
  key: KeyInfo | null,
  bucketPolicy: string,
): string {
  const { user } = question;
  const ofBucket = simulate(rulesOf("", bucketPolicy, "resource"), question).verdict;
  if (ofBucket === "deny") return "The bucket's policy denies that.";
  if (user === "" && ofBucket === "none")
    return "The request has no key, and the bucket's policy does not make this public.";
  if (user === "") return "The bucket's policy allows that today. Check the public access block.";

  const ofUser = rules === null ? null : simulate(rules, question);
  const denial = ofUser?.deny[0];
  if (denial !== undefined) return `The policy ${denial.source} (${denial.title}) denies that to ${user}.`;

  const ofKey =
    key === null || (key.impliedPolicy && ofUser !== null) ? null : simulate(rulesOf("", key.policy), question);
  if (key?.impliedPolicy === false && ofKey?.verdict !== "allow")
    return `This access key of ${user} has a narrower policy, which does not allow that.`;

  const unknownKeys = [ofUser, ofKey].flatMap((one) => one?.unknownKeys ?? []);
  const conditions = unknownKeys.length > 0 ? ` Conditions on ${unknownKeys.join(", ")} could not be tried.` : "";
  if (ofUser?.verdict === "none" && ofBucket === "none") return `No policy of ${user} allows that.${conditions}`;
  if (ofUser === null && ofKey?.verdict !== "allow")
    return `No policy that the console can see allows that to ${user}.`;
  return `Today's policies allow that. They may have changed, or the request needs a further permission.${conditions}`;
}
