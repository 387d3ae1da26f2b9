/** SiteRules derives replication rules and targets from the list of sites: every bucket goes to every peer. */

import { Generations } from "#base/core/generations.ts";
import type { RemoteEndpoint } from "#base/remote/client.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { ReplicationRule } from "#domain/bucket/replication-rules.ts";
import type { RuleSet } from "#features/replication/rule-cache.ts";
import type { RemoteTarget } from "#features/replication/targets.ts";
import type { PeerSite, Site } from "./membership.ts";
import { accessKeyOf } from "./site-keys.ts";

const ARN_PREFIX = "arn:minio:replication::site-";
const CACHED_BUCKETS = 4096;
/** How long a peer may take to create a bucket after the join, or after the bucket was created here. */
const SET_UP_MS = 300_000;

/** The ARN under which a bucket's versions are queued for a site. */
export function arnOf({ token, minioArns }: PeerSite, bucket: string): string {
  return minioArns?.get(bucket) ?? `${ARN_PREFIX}${token}:${bucket}`;
}

/** Whether an ARN of a bucket names one of these sites. */
export function isSiteArn(arn: string, bucket: string, peers: readonly { readonly site: PeerSite }[]): boolean {
  return peers.some(({ site }) => arn === arnOf(site, bucket));
}

/** How `own` reaches `peer`. */
export function endpointOf(own: Site, peer: PeerSite): RemoteEndpoint {
  const credentials = { accessKey: accessKeyOf(own), secretKey: peer.secretKey, sessionToken: "" };
  return { origin: peer.endpoint, region: peer.region, credentials };
}

export class SiteRules {
  private readonly rules = new Generations<RuleSet>(CACHED_BUCKETS);

  constructor(
    private readonly own: Site,
    private readonly peers: readonly PeerSite[],
    private readonly sinceMs: number,
  ) {}

  rulesOf({ name }: Bucket): RuleSet {
    const known = this.rules.get(name);
    if (known !== undefined) return known;

    const ruleFor = (peer: PeerSite): ReplicationRule => ({
      id: `site-${peer.name}`,
      isEnabled: true,
      priority: 0,
      arn: arnOf(peer, name),
      prefix: "",
      tags: [],
      deleteMarkers: true,
      purges: true,
      existingObjects: true,
      replicaChanges: true,
      forwardsReplicas: true,
    });

    const rules = { rules: this.peers.map(ruleFor), sinceNs: BigInt(this.sinceMs) * 1_000_000n };
    this.rules.set(name, rules);
    return rules;
  }

  targetsOf({ name, createdNs }: Bucket): readonly RemoteTarget[] {
    return this.peers.map((peer) => ({
      arn: arnOf(peer, name),
      endpoint: endpointOf(this.own, peer),
      bucket: name,
      bytesPerSecond: peer.bytesPerSecond,
      storageClass: "",
      kind: "sherd",
      allowsReadThrough: true,
      setUpByMs: Math.max(this.sinceMs, Number(createdNs / 1_000_000n)) + SET_UP_MS,
    }));
  }
}
