/** The signed-in person's buckets and permissions. The server's own policy code evaluates them in the browser. */
import { useQuery } from "@tanstack/react-query";
import { useMemo } from "react";
import type { Account, Quota } from "#base/responses/buckets.ts";
import {
  type AccessRequest,
  allowsSome,
  evaluate,
  type Policy,
  parsePolicy,
  type Statement,
} from "#domain/iam/policy/policy.ts";
import { visibleName } from "../ui/format.ts";
import { admin } from "./admin.ts";
import { whyDenied } from "./request.ts";
import { hello } from "./server.ts";

/** Returns the limit that the server enforces, or null. MinIO's old FIFO quotas have no effect. */
export function quotaBytes(quota: Quota | null | undefined): number | null {
  return quota?.quotatype === "fifo" ? null : quota?.size || quota?.quota || null;
}

/** Queries the account with all its buckets, once a minute. With thousands of buckets that takes seconds. */
export function useAccount() {
  return useAccountWith(undefined);
}

/** Queries the account without its buckets. */
export function useIdentity() {
  return useAccountWith("");
}

/** Returns one bucket's details. They are undefined while they load, and if the person may not see them. */
export function useBucketDetails(bucket: string) {
  return useAccountWith(bucket).data?.Buckets?.[0]?.details ?? undefined;
}

/** Queries the account with one bucket, which is left out if the person may not see it. */
export function useAccountWith(bucket: string | undefined) {
  return useQuery({
    queryKey: ["account", bucket],
    async queryFn() {
      const account = await admin("GET", "accountinfo", { query: { extended: "true", bucket } });

      const rights = new Rights(account);
      whyDenied.set((action, resource) => rights.denied(action, resource));
      return account;
    },
    refetchInterval: 60_000,
    staleTime: 5_000,
  });
}

/** Condition keys whose values the browser knows. */
const KNOWN_KEYS = ["aws:username", "aws:userid", "s3:prefix", "s3:delimiter"];

export const NO_ADMINISTRATION = "This console does not offer administration.";

/** Whether the operator has turned an action off for everyone who uses this console. */
export function isTurnedOff(action: string): boolean {
  return !hello.get().hasAdministration && /^(?:admin|kms):/.test(action);
}

/**
 * Predicts what the server will allow, to disable controls. It errs towards allowing: a control that fails with a
 * reason is better than one that is wrongly disabled.
 */
export class Rights {
  readonly statements: readonly Statement[];
  private readonly policies: readonly Policy[] | null;

  constructor(private readonly account: Account | undefined) {
    this.policies = account === undefined ? null : policiesOf(account);
    this.statements = (this.policies ?? []).flatMap(({ statements }) => statements);
  }

  /**
   * Returns whether the person's policies allow an action. `action` is like "admin:ListUsers" or "s3:PutObject";
   * `resource` is "bucket" or "bucket/key".
   */
  may(action: string, resource = "", prefix = ""): boolean {
    if (isTurnedOff(action)) return false;
    if (action.startsWith("kms:")) return this.mayAnywhere(action); // its resources are keys, not buckets
    return this.policies === null || evaluate(this.policies, this.question(action, resource, prefix)) === "allow";
  }

  /**
   * Returns whether the person may list versions. As on the server, the permission to list objects is enough unless
   * listing versions is denied.
   */
  mayListVersions(bucket: string, prefix: string): boolean {
    if (this.policies === null) return true;

    const verdict = evaluate(this.policies, this.question("s3:ListBucketVersions", bucket, prefix));
    return verdict === "allow" || (verdict === "none" && this.may("s3:ListBucket", bucket, prefix));
  }

  private question(action: string, resource: string, prefix: string): AccessRequest {
    const name = [this.account?.AccountName ?? ""];
    const known: Record<string, string[]> = {
      "aws:username": name,
      "aws:userid": name,
      "s3:prefix": [prefix],
      "s3:delimiter": ["/"],
    };
    return { action, resource: `arn:aws:s3:::${resource}`, principalNames: [], values: { get: (key) => known[key] } };
  }

  /** Says why the server has refused an action. For a listing, `path` is the bucket and the prefix. */
  explain(action: string, path: string): string {
    if (isTurnedOff(action)) return NO_ADMINISTRATION;
    if (this.policies === null) return "";

    const listed = action.startsWith("s3:ListBucket") ? /^([^/]*)\/(.*)$/s.exec(path) : null;
    const [, bucket = path, prefix = ""] = listed ?? [];
    const question = this.question(action, bucket, prefix);
    const verdicts = this.policies.map((policy) => evaluate([policy], question));

    if (verdicts.includes("deny")) {
      const { Sid } = this.account?.Policy.Statement?.[verdicts.indexOf("deny")] ?? {};
      return `${Sid ? `The statement ${Sid}` : "A statement"} in your policies denies it.`;
    }

    if (!verdicts.includes("allow")) return "None of your policies allows it.";
    return "Your policies allow it, but a condition, the bucket's policy or a restriction of your key does not.";
  }

  /** Whether an action is allowed on at least some resource. */
  mayAnywhere(action: string): boolean {
    return this.policies?.some((policy) => allowsSome(policy, [action])) ?? true;
  }

  /** Returns why an action is not allowed, for the `denied` property of buttons and menu items, or undefined. */
  denied(action: string, resource = ""): string | undefined {
    if (this.may(action, resource)) return undefined;
    if (isTurnedOff(action)) return NO_ADMINISTRATION;

    const where = resource === "" ? "" : ` on ${visibleName(resource)}`;
    return `You need the permission ${action}${where}. ${this.explain(action, resource)}`;
  }
}

function policiesOf({ Policy: document }: Account): Policy[] | null {
  try {
    // One by one, because the merged policies of a person can exceed the size limit of one policy.
    return (document.Statement ?? []).map((one) => {
      const policy = parsePolicy(JSON.stringify({ Version: "2012-10-17", Statement: [one] }));
      return { ...policy, statements: policy.statements.flatMap(optimistic) };
    });
  } catch {
    return null; // the server decides
  }
}

/**
 * Reduces a statement to what the browser can evaluate. Assumes that whatever depends on values that only the server
 * knows turns out in the person's favour.
 */
function optimistic(statement: Statement): Statement[] {
  const isKnown = (key: string): boolean => KNOWN_KEYS.includes(key);
  const conditions = statement.conditions.filter(({ needs }) => needs.every(isKnown));
  const hasKnownResources = (statement.resources?.list ?? []).every(({ variables }) => variables.every(isKnown));
  if (statement.effect === "Allow")
    return [{ ...statement, conditions, resources: hasKnownResources ? statement.resources : null }];
  return hasKnownResources && conditions.length === statement.conditions.length ? [statement] : [];
}

/** Returns the signed-in person's permissions. */
export function useRights(): Rights {
  const { data } = useIdentity();
  return useMemo(() => new Rights(data), [data]);
}
