/** Evaluates policies with the server's own code, statement by statement, to tell which one decides. */
import { evaluate, type Policy, type PolicyKind, type PolicyVerdict, parsePolicy } from "#domain/iam/policy/policy.ts";
import { lineAt, type Span, statementSpans } from "./policy-text.ts";

export interface Rule {
  /** The name of its policy. */
  readonly source: string;
  /** Its Sid and line, in words. */
  readonly title: string;
  readonly span: Span;
  /** A policy with only this statement. */
  readonly policy: Policy;
}

export interface Question {
  readonly user: string;
  readonly action: string;
  /** "bucket" or "bucket/key". For a listing, the key is the prefix. */
  readonly path: string;
}

/** Returns the statements of a policy's text, or none if it is not valid. */
export function rulesOf(source: string, text: string, kind: PolicyKind = "identity"): Rule[] {
  try {
    const policy = parsePolicy(text, kind);
    return statementSpans(text).map((span, i) => {
      const { Sid } = JSON.parse(text.slice(span.from, span.to));
      const title = `${Sid ? `${Sid}, ` : ""}line ${lineAt(text, span.from)}`;
      return { source, title, span, policy: { ...policy, statements: policy.statements.slice(i, i + 1) } };
    });
  } catch {
    return []; // the editor shows what is wrong
  }
}

/** Returns the verdict, and the rules that deny and that allow. */
export function simulate(rules: readonly Rule[], { user, action, path }: Question) {
  const [bucket = "", ...folders] = path.replace(/^(?:s3:\/\/|arn:aws:s3:::)/, "").split("/");
  const key = folders.join("/");
  const isListing = /^s3:ListBucket/i.test(action);

  const known: Record<string, string> = {
    "aws:username": user,
    "aws:userid": user,
    "aws:currenttime": new Date().toISOString(),
    ...(isListing ? { "s3:prefix": key, "s3:delimiter": "/" } : {}),
  };

  const values = { get: (name: string) => (known[name] === undefined ? undefined : [known[name]]) };
  const request = {
    action,
    resource: `arn:aws:s3:::${isListing || key === "" ? bucket : `${bucket}/${key}`}`,
    principalNames: [user, `arn:aws:iam:::user/${user}`],
    values,
  };

  const { deny = [], allow = [] } = Object.groupBy(rules, ({ policy }) => evaluate([policy], request));
  const unlessDenied = allow.length > 0 ? "allow" : "none";
  const verdict: PolicyVerdict = deny.length > 0 ? "deny" : unlessDenied;

  const needed = rules.flatMap(({ policy }) =>
    policy.statements.flatMap(({ conditions }) => conditions.flatMap(({ needs }) => needs)),
  );
  const unknownKeys = [...new Set(needed)].filter(
    (name) => !(name in known) && !["s3:prefix", "s3:delimiter"].includes(name),
  );
  return { verdict, deny, allow, unknownKeys };
}

/** Returns a path that a pattern matches for this user, and that no other pattern matches by accident. */
export function examplePathOf(pattern: string, user: string): string {
  return pattern.replace(/\$\{([^}]*)\}|[*?]/g, (_, inner?: string) => {
    if (inner === "aws:username") return user;
    return inner !== undefined && /^[*?$]$/.test(inner) ? inner : "\u2400";
  });
}

/** Returns the patterns of paths that the rules name, such as "photos/*" and "photos/2026/*". */
export function pathPatternsOf(rules: readonly Rule[]): string[] {
  const sources = rules.flatMap(({ policy }) => policy.statements.flatMap(({ resources }) => resources?.list ?? []));
  const paths = sources.flatMap(({ source }) =>
    source === "*" ? "*" : (/^arn:aws:s3:::(.+)/.exec(source)?.[1] ?? []),
  );
  const isCovered = (path: string): boolean => paths.some((other) => other.startsWith(`${path}/`));
  return [...new Set(paths.filter((path) => path.includes("/") || !isCovered(path)))].sort();
}
