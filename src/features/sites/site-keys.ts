/**
 * Each site has a service account of root for every peer, and the peer signs its requests with it. Removing a site
 * removes its account, so a site that has missed its own removal can neither write nor read any more.
 */
import type { StoredIdentity } from "#domain/iam/documents.ts";
import type { IamStore } from "#domain/iam/iam-store.ts";
import { isSiteKey, SITE_KEY_PREFIX } from "#domain/iam/key-parent.ts";
import { addServiceAccount } from "#domain/iam/service-accounts.ts";
import { type PeerSite, peersOf, readMembership, type Site, type StoredMembership } from "./membership.ts";

const POLICY = {
  Version: "2012-10-17",
  Statement: [
    { Effect: "Allow", Action: ["s3:*"], Resource: ["arn:aws:s3:::*"] },
    { Effect: "Allow", Action: ["admin:SiteReplicationOperation"] },
  ],
};

/** The access key with which a site signs. */
export function accessKeyOf({ token }: Pick<Site, "token">): string {
  return `${SITE_KEY_PREFIX}${token}`;
}

/**
 * Creates the accounts of this site's peers, and removes all other site accounts. `known` is the caller's list of
 * sites. Throws IamError and QuorumError.
 */
export async function ensureSiteKeys(iam: IamStore, known: StoredMembership | null): Promise<void> {
  const { root, documents } = iam.options;
  const parent = root.accessKey;
  const fits = (key: StoredIdentity | undefined, site: PeerSite): boolean =>
    key?.accessKey === accessKeyOf(site) && key.secretKey === site.secretKey && key.parentUser === parent;

  const planFor = (stored: StoredMembership | null) => {
    const { service } = iam.state.identities;
    const peers = stored === null ? [] : peersOf(stored);
    const missing = peers.filter((site) => !fits(service.get(accessKeyOf(site)), site));
    const unwanted = [...iam.state.keysOf("service", parent)].filter(
      (key) => isSiteKey(key.accessKey) && !peers.some((site) => fits(key, site)),
    );
    const outdated = missing.flatMap((site) => service.get(accessKeyOf(site)) ?? []);
    return { missing, stale: new Set([...unwanted, ...outdated]) };
  };

  const first = planFor(known);
  if (first.stale.size + first.missing.length === 0) return;

  await iam.change(async (change) => {
    // The caller's list may be out of date, and must not bring back the account of a removed site.
    const { stale, missing } = planFor(await readMembership(documents));
    for (const { accessKey } of stale) await change.dropIdentity("service", accessKey);

    for (const site of missing) {
      await addServiceAccount(change, {
        parent,
        groups: [],
        claims: {},
        accessKey: accessKeyOf(site),
        secretKey: site.secretKey,
        inlinePolicy: POLICY,
        name: "site-replication",
        description: `Used by the site ${site.name}`,
        expiresNs: null,
        isForSite: true,
      });
    }
  });
}
