/** Adds, changes and removes sites. Each makes a new revision of the list of sites, and hands it to all of them. */
import { present } from "#base/core/assert.ts";
import { messageOf } from "#base/core/message-of.ts";
import { RemoteClient } from "#base/remote/client.ts";
import { credentialsProblem, RemoteError } from "#base/remote/errors.ts";
import type { Rng } from "#base/sys/rng.ts";
import { newSecretKey } from "#domain/iam/key-text.ts";
import { invalid } from "./errors.ts";
import { readFormerGroups } from "./former-groups.ts";
import { IamRecords } from "./iam-records.ts";
import { checkJoin, groupsOf } from "./join-checks.ts";
import { type Membership, type PairSecrets, type PeerSite, SITES_MAX, type Site } from "./membership.ts";
import { PeerClient, type ResponseOf } from "./peer-protocol.ts";
import { hashOf } from "./records.ts";
import type { SiteGroup } from "./site-group.ts";
import type { SiteReplication } from "./site-replication.ts";
import { endpointOf } from "./site-rules.ts";

/** Sites refuse replicas whose time is further ahead of their clock. */
const CLOCK_SKEW_MS_MAX = 5_000;

type Description = ResponseOf<"describe">;

/** A site as `mc admin replicate add` names it, with the credentials of its root. */
export interface SiteAddress {
  readonly name: string;
  readonly endpoint: string;
  readonly accessKey: string;
  readonly secretKey: string;
}

export interface JoinOutcome {
  /** What the operator should know about the merge, as sentences. */
  readonly notes: readonly string[];
  /** What went wrong after the checks, one text for each site. */
  readonly failures: readonly string[];
}

interface Candidate extends SiteAddress, Description {
  readonly client: PeerClient;
}

interface Member extends Candidate {
  readonly entry: Site;
  /** The new ones. */
  readonly secrets: PairSecrets;
}

interface Recipient {
  readonly name: string;
  readonly client: PeerClient;
  readonly secrets?: PairSecrets;
}

/**
 * The facts that another site checks before this one joins. `providers` is a hash of the identity providers' settings.
 * Throws QuorumError if too few drives respond.
 */
export async function describeSite(sites: SiteReplication, providers: string): Promise<Description> {
  const { id, iam, objects, documents } = sites.deps;
  const records = new IamRecords(iam);
  const identities = await records.fingerprints();
  const peers = sites.group?.peers.map(({ site }) => site) ?? [];

  const unversioned: string[] = [];
  for await (const { name, settings } of objects.buckets.list()) {
    if (settings?.versioning.status !== "Enabled") unversioned.push(name);
  }

  return {
    site: id,
    region: objects.region,
    membership: sites.group?.membership ?? null,
    secretHashes: Object.fromEntries(peers.map(({ token, secretKey }) => [token, hashOf(secretKey)])),
    buckets: (await objects.store.listBuckets()).map(({ name }) => name),
    unversioned,
    hasKms: objects.transforms.kms !== null,
    providers,
    identities,
    attachedPolicies: [...new Set(iam.state.attachedPolicies())],
    rootUser: iam.options.root.accessKey,
    takeover: await sites.minio.describe(),
    former: await readFormerGroups(documents),
    sessions: await records.sessions(),
    nowMs: objects.clock.nowMs(),
  };
}

/**
 * Makes a group of these sites, or adds to this site's group. It changes nothing unless all checks pass, and can be
 * repeated. Throws SiteError if a check fails.
 */
export async function addSites(
  sites: SiteReplication,
  addresses: readonly SiteAddress[],
  options: { readonly replicatesExpiry: boolean },
): Promise<JoinOutcome> {
  if (addresses.length < 2 || addresses.length > SITES_MAX) throw invalid(`Name between 2 and ${SITES_MAX} sites.`);
  if (new Set(addresses.map(({ name }) => name)).size < addresses.length) {
    throw invalid("Two sites have the same name.");
  }

  const candidates = await Promise.all(addresses.map((address) => describe(sites, address)));
  const before = sites.group?.membership ?? null;
  checkGroup(sites.deps.id, before, candidates);
  const notes = checkJoin(candidates);

  const { rng } = sites.deps;
  const entryOf = ({ site: id, name, endpoint, region, membership }: Candidate): Site => {
    const known = before?.sites.find((site) => site.id === id);
    // A listed site without the list has missed its join or has left. What it was sent before does not count.
    const fresh = { token: rng.fill(Buffer.alloc(6)).toHex(), bytesPerSecond: 0 };
    return { ...fresh, ...(membership === null ? {} : known), id, name, endpoint, region };
  };
  const members = candidates.map((candidate): Member => ({ ...candidate, entry: entryOf(candidate), secrets: {} }));
  dealSecrets(members, rng);

  const listed = members.map(({ entry }) => entry);
  const revision = revised(sites, before, listed, options.replicatesExpiry || before?.replicatesExpiry);
  const ancestors = [...new Set(candidates.flatMap(groupsOf))].filter((group) => group !== revision.group);
  const membership = { ...revision, ancestors };

  const own = members.find(({ site }) => site === sites.deps.id);
  await sites.adopt(membership, present(own, "this site among the members").secrets);

  const others = members.filter((member) => member !== own);
  return { notes, failures: await handOver(membership, others) };
}

/** Gives each pair of sites a new secret, unless both have the same one already. */
function dealSecrets(members: readonly Member[], rng: Rng): void {
  for (const [i, one] of members.entries()) {
    for (const other of members.slice(0, i)) {
      const hash = one.secretHashes[other.entry.token];
      if (hash !== undefined && hash === other.secretHashes[one.entry.token]) continue;

      const secret = newSecretKey(rng);
      one.secrets[other.entry.token] = secret;
      other.secrets[one.entry.token] = secret;
    }
  }
}

async function describe(sites: SiteReplication, address: SiteAddress): Promise<Candidate> {
  const { envelope, transport, objects } = sites.deps;
  const { name, accessKey, secretKey } = address;
  const endpoint = originOf(address.endpoint);
  const deps = { transport, clock: objects.clock, envelope, signal: sites.signal };
  const credentials = { accessKey, secretKey, sessionToken: "" };

  try {
    const { server, region } = await identify(new RemoteClient({ origin: endpoint, region: "", credentials }, deps));
    if (server.startsWith("MinIO")) {
      throw invalid(
        `The site "${name}" is a MinIO server. Site replication works only between sherd deployments: MinIO's protocol can ` +
          "lose deletes and locks. Use mc replicate add for single buckets, or sherd import to move everything.",
      );
    }

    const client = new PeerClient({ origin: endpoint, region, credentials }, deps, true);
    const beganMs = objects.clock.nowMs();
    const description = await client.call("describe", {});

    const skewMs = Math.max(beganMs - description.nowMs, description.nowMs - objects.clock.nowMs());
    if (skewMs > CLOCK_SKEW_MS_MAX) throw invalid(`The clock of "${name}" differs by ${Math.round(skewMs / 1000)} s.`);
    return { ...address, ...description, endpoint, client };
  } catch (error) {
    if (!(error instanceof RemoteError)) throw error;

    const reason = credentialsProblem(error) ?? `${error.message}. It must be sherd, with the credentials of root`;
    throw invalid(`The site "${name}" cannot be added: ${reason}.`);
  }
}

/**
 * Finds out a server's software and region. Any response to a request for the list of buckets names the server and its
 * region, even a refusal.
 */
async function identify(client: RemoteClient): Promise<{ readonly server: string; readonly region: string }> {
  const { headers } = await client
    .call({ method: "GET", path: "/", query: { "max-buckets": "1" }, timeoutMs: 10_000 })
    .catch((error: unknown) => {
      if (error instanceof RemoteError && error.code === "Refused") return error;
      throw error;
    });
  return { server: headers.get("server") ?? "", region: headers.get("x-amz-bucket-region") ?? "" };
}

function checkGroup(ownId: string, before: Membership | null, candidates: readonly Candidate[]): void {
  for (const [i, { site, name, membership }] of candidates.entries()) {
    const duplicate = candidates.slice(0, i).find((other) => other.site === site);
    if (duplicate !== undefined) throw invalid(`The sites "${duplicate.name}" and "${name}" are the same deployment.`);
    if (membership === null) continue;

    if (before === null) {
      throw invalid(`The site "${name}" replicates with other sites already. Name it first, and list them all.`);
    }
    if (membership.group !== before.group || !before.sites.some(({ id }) => id === site)) {
      throw invalid(
        `The site "${name}" has its own list of sites. Clear it by: mc admin replicate rm ${name} --all --force`,
      );
    }
  }

  if (!candidates.some(({ site }) => site === ownId)) throw invalid("The site that gets this request is not listed.");

  const missing = before?.sites.find(({ id }) => !candidates.some(({ site }) => site === id));
  if (missing === undefined) return;

  const isReplaced = candidates.some(({ name, endpoint }) => name === missing.name || endpoint === missing.endpoint);
  if (!isReplaced) throw invalid(`All sites of the group must be listed, and "${missing.name}" is not.`);
  throw invalid(
    `The site "${missing.name}" is another deployment than the one in the group. If that has lost its drives, remove it first: ` +
      `mc admin replicate rm SITE ${missing.name} --force`,
  );
}

export interface SiteUpdate {
  readonly id: string;
  /** Absent fields stay. */
  readonly endpoint?: string | undefined;
  readonly bytesPerSecond?: number | undefined;
}

/**
 * Changes the address of a site, or the bandwidth towards it. Returns the failures. Throws SiteError if the site is
 * unknown, or is not found at the new address.
 */
export async function updateSite(sites: SiteReplication, update: SiteUpdate): Promise<string[]> {
  const group = sites.requireGroup();
  const known = group.membership.sites.find(({ id }) => id === update.id);
  if (known === undefined) throw invalid(`No site has the deployment id ${update.id}.`);

  const endpoint = update.endpoint === undefined ? known.endpoint : originOf(update.endpoint);
  const changed = { ...known, endpoint, bytesPerSecond: update.bytesPerSecond ?? known.bytesPerSecond };
  const peers = group.peers.map(({ site }) => (site.id === known.id ? { ...site, endpoint } : site));

  if (endpoint !== known.endpoint && known.id !== group.own.id) {
    const peer = peers.find(({ id }) => id === known.id);
    if (peer === undefined) {
      throw invalid(`The site "${known.name}" was not joined with this one. Add all sites again.`);
    }

    const seen = await clientFor(sites, group, peer).call("compare", { hasNews: false }).catch(messageOf);
    if (typeof seen === "string") throw invalid(`The site "${known.name}" cannot be reached at ${endpoint}: ${seen}`);
    if (seen.site !== known.id) throw invalid(`${endpoint} is not the site "${known.name}".`);
  }

  const all = group.membership.sites.map((site) => (site === known ? changed : site));
  return await publish(sites, group, all, peers);
}

/**
 * Starts or stops the replication of expiry rules. Every site keeps the rules that it has. Returns the failures. Throws
 * SiteError if this site belongs to no group.
 */
export async function setExpiryReplication(sites: SiteReplication, isOn: boolean): Promise<string[]> {
  const group = sites.requireGroup();
  const peers = group.peers.map(({ site }) => site);
  return await publish(sites, group, group.membership.sites, peers, isOn);
}

/**
 * Removes the named sites, or all if `names` is null. They keep their data. A site that only MinIO had joined is
 * removed here alone. Returns the failures. Throws SiteError if there is no group, if a name is unknown, or if `names`
 * is empty.
 */
export async function removeSites(sites: SiteReplication, names: readonly string[] | null): Promise<string[]> {
  const minioPeers = await sites.minio.peers();
  const group = minioPeers.length > 0 ? sites.group : sites.requireGroup();
  const all = group?.membership.sites ?? [];
  const unknown = names?.find((name) => ![...all, ...minioPeers].some((site) => site.name === name));
  if (unknown !== undefined) throw invalid(`No site has the name "${unknown}".`);
  if (names?.length === 0) throw invalid("Name the sites to remove.");

  const retiring = minioPeers.filter(({ name }) => names?.includes(name) ?? true).map(({ id }) => id);
  if (retiring.length > 0) await sites.minio.retire(retiring);
  if (group === null) return [];

  const staying = names === null ? [] : all.filter(({ name }) => !names.includes(name));
  const peers = group.peers.map(({ site }) => site);
  return await publish(sites, group, staying, peers);
}

/**
 * Sends a new list of sites to the peers, adopts the list, and returns the failures. The peers come first: once this
 * site has adopted a list without them, it could not try again.
 */
async function publish(
  sites: SiteReplication,
  group: SiteGroup,
  listed: readonly Site[],
  recipients: readonly PeerSite[],
  replicatesExpiry?: boolean,
): Promise<string[]> {
  const membership = revised(sites, group.membership, listed, replicatesExpiry);
  const clients = recipients.map((site) => ({ name: site.name, client: clientFor(sites, group, site) }));
  const failures = await handOver(membership, clients);
  await sites.adopt(membership);
  return failures;
}

function clientFor({ deps, signal }: SiteReplication, { own }: SiteGroup, peer: PeerSite): PeerClient {
  const { transport, objects } = deps;
  return new PeerClient(endpointOf(own, peer), { transport, clock: objects.clock, envelope: deps.envelope, signal });
}

async function handOver(membership: Membership, recipients: readonly Recipient[]): Promise<string[]> {
  const outcomes = recipients.map(({ name, client, secrets }) =>
    client.call("adopt", { membership, secrets }).then(
      () => [],
      (error: unknown) => [`${name}: ${messageOf(error)}`],
    ),
  );
  return (await Promise.all(outcomes)).flat();
}

function revised(
  { deps }: SiteReplication,
  before: Membership | null,
  sites: readonly Site[],
  replicatesExpiry = before?.replicatesExpiry,
): Membership {
  const { clock, rng } = deps;
  const timeMs = Math.max(clock.nowMs(), (before?.revision.timeMs ?? 0) + 1);
  const leaving = (before?.sites ?? []).filter(({ token }) => !sites.some((site) => site.token === token));
  const removed = [...(before?.removed ?? []), ...leaving.map(({ token }) => token)].sort();

  const revision = { timeMs, site: deps.id };
  const group = before?.group ?? rng.uuid();
  return { group, revision, sites: [...sites], removed, replicatesExpiry, ancestors: before?.ancestors ?? [] };
}

function originOf(endpoint: string): string {
  const url = URL.parse(endpoint);
  if (url === null || !/^https?:$/.test(url.protocol) || url.pathname !== "/") {
    throw invalid("The address of a site must have the form https://host:port.");
  }
  return url.origin;
}
