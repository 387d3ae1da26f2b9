/** RuleCache joins the rules and targets that a bucket stores with those that other parts of the server supply. */

import { Generations } from "#base/core/generations.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { matchRules, type ReplicationRule } from "#domain/bucket/replication-rules.ts";
import { isExcluded } from "#domain/bucket/versioning.ts";
import { openTargets } from "#domain/object/coding/sealed-targets.ts";
import type { Transforms } from "#domain/object/context/transforms.ts";
import { parseTargets, type RemoteTarget } from "./targets.ts";

export interface RuleSet {
  /** Highest priority first. */
  readonly rules: readonly ReplicationRule[];
  /** When the rules last changed, in ns since 1970. Must be the same on all nodes; a new value starts a backfill. */
  readonly sinceNs: bigint;
}

/**
 * Supplies rules that are not stored in the bucket, as site replication does. If it names the ARN of a stored rule or
 * target, it replaces that one and continues its backlog.
 */
export interface RuleSource {
  /** Returns a bucket's rules, or null if it has none. Called for every commit, so it must be cheap. */
  rulesOf(bucket: Bucket): RuleSet | null;
  /**
   * Returns the targets that this source supplies for a bucket. Must throw if the targets are not known yet, because
   * the backlog of an unlisted target is discarded.
   */
  targetsOf(bucket: Bucket): Promise<readonly RemoteTarget[]>;
  /** Returns the time, in ms since 1970, up to which the source's targets have sent all they queued for the bucket. */
  receivedUntilMs?(bucket: string): number;
  /** Returns the name of the site that a target of the bucket stands for, if any. */
  siteOf?(bucket: string, arn: string): string | undefined;
}

const CACHED_DOCUMENTS = 4096;
const NO_RULES: readonly ReplicationRule[] = [];

export class RuleCache {
  private readonly sources: RuleSource[] = [];
  /** Decrypting the document can take a request to the KMS. */
  private readonly opened = new Generations<{ document: Uint8Array; targets: readonly RemoteTarget[] }>(
    CACHED_DOCUMENTS,
  );

  constructor(private readonly transforms: Transforms) {}

  add(source: RuleSource): void {
    this.sources.push(source);
  }

  ruleSets(bucket: Bucket): RuleSet[] {
    const supplied = this.sources.flatMap((source) => source.rulesOf(bucket) ?? []);
    const suppliedRules = supplied.flatMap(({ rules }) => rules);
    const stored = unreplaced(bucket.replication, suppliedRules);
    const own = { rules: stored, sinceNs: bucket.metadata.updatedAt.replication };
    return [own, ...supplied].filter(({ rules }) => rules.length > 0);
  }

  /** All rules, including disabled ones. */
  rules(bucket: Bucket): readonly ReplicationRule[] {
    let rules = bucket.replication;
    for (const source of this.sources) {
      const more = source.rulesOf(bucket)?.rules ?? NO_RULES;
      if (more.length > 0) rules = rules.length === 0 ? more : [...unreplaced(rules, more), ...more];
    }
    return rules;
  }

  /** Whether no rule names a target, not even a disabled one. False while the bucket's document cannot be parsed. */
  lacksRuleFor(bucket: Bucket, arn: string): boolean {
    const isDamaged = bucket.replication.length === 0 && bucket.metadata.documents.replication.length > 0;
    return !isDamaged && !this.rules(bucket).some((rule) => rule.arn === arn);
  }

  /** The deciding rule for each target of a key; see `matchRules`. */
  match(bucket: Bucket, key: string, tagging: string | null): readonly ReplicationRule[] {
    const rules = this.rules(bucket);
    return rules.length === 0 || isExcluded(bucket.versioning, key) ? NO_RULES : matchRules(rules, key, tagging);
  }

  /** The name of the site that a target stands for. Undefined for a target of the bucket's own rules. */
  siteOf(bucket: string, arn: string): string | undefined {
    return this.sources.flatMap((source) => source.siteOf?.(bucket, arn) ?? [])[0];
  }

  /** The earliest `RuleSource.receivedUntilMs`. Infinity if no other site reports its backlog. */
  receivedUntilMs(bucket: string): number {
    return Math.min(...this.sources.map((source) => source.receivedUntilMs?.(bucket) ?? Number.POSITIVE_INFINITY));
  }

  /**
   * Returns a bucket's stored targets and those of the rule sources. Throws if the targets cannot be decrypted or
   * parsed.
   */
  async targets(bucket: Bucket): Promise<readonly RemoteTarget[]> {
    const supplied = (await Promise.all(this.sources.map((source) => source.targetsOf(bucket)))).flat();
    return [...unreplaced(await this.storedTargets(bucket), supplied), ...supplied];
  }

  private async storedTargets({ name, metadata: { documents } }: Bucket): Promise<readonly RemoteTarget[]> {
    if (documents.targets.length === 0) return [];

    const cached = this.opened.get(name);
    if (cached !== undefined && Buffer.compare(cached.document, documents.targets) === 0) return cached.targets;

    const targets = parseTargets(await openTargets(this.transforms, name, documents));
    this.opened.set(name, { document: documents.targets.slice(), targets });
    return targets;
  }
}

function unreplaced<T extends { readonly arn: string }>(stored: readonly T[], supplied: readonly T[]): T[] {
  return stored.filter(({ arn }) => !supplied.some((other) => other.arn === arn));
}
