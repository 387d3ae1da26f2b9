/** Decides whether sites can be joined without giving a bucket or a permission to the wrong user. Pure. */
import { documentName, identityPath, policyPath } from "#domain/iam/iam-state.ts";
import { type Drift, type DriftingSite, driftBetween, subjectText } from "./drift.ts";
import { invalid } from "./errors.ts";
import { lineageOf } from "./membership.ts";
import type { ResponseOf } from "./peer-protocol.ts";

/** A message names this many things, and counts the others. */
const NAMED_MAX = 50;

export interface JoiningSite extends ResponseOf<"describe"> {
  readonly name: string;
}

/**
 * Checks that the sites can form one group, and throws SiteError otherwise. Those of `sites` that have a list of sites
 * are the members of one group already. Returns what the operator should know about the merge, as sentences.
 */
export function checkJoin(sites: readonly JoiningSite[]): string[] {
  const pairs = sites.flatMap((one, at) => sites.slice(at + 1).map((other) => [one, other] as const));
  const meeting = pairs.filter((pair) => pair.some(({ membership }) => membership === null));
  for (const [one, other] of pairs) checkSettings(one, other);
  for (const site of sites) checkMinioPeers(site, sites);

  // A member that joined after the takeover is judged by the members that MinIO had joined.
  const isGroupFromMinio = sites.some(({ membership, takeover }) => membership !== null && takeover !== null);
  const isFromMinio = ({ membership, takeover }: JoiningSite): boolean =>
    takeover !== null || (membership !== null && isGroupFromMinio);
  for (const [one, other] of meeting) {
    if (!isFromMinio(one) || !isFromMinio(other)) checkNames(one, other);
    checkReunion(one, other);
  }

  const drifts = meeting.flatMap((pair) => {
    const [one, other] = pair.flatMap(drifting);
    return one === undefined || other === undefined ? [] : driftBetween(one, other);
  });
  return [...acceptedDrift(drifts), ...absentPeers(sites), ...versioningNotes(sites)];
}

/** The groups from which a site may have identities. */
export function groupsOf({ membership, former }: JoiningSite): string[] {
  return [...(membership === null ? [] : lineageOf(membership)), ...(former?.groups ?? [])];
}

function checkSettings(one: JoiningSite, other: JoiningSite): void {
  if (one.providers !== other.providers) {
    throw invalid(`The sites "${one.name}" and "${other.name}" have different identity providers.`);
  }
  if (one.hasKms === other.hasKms) return;

  const keyed = one.hasKms ? one : other;
  const lacking = one.hasKms ? other : one;
  throw invalid(
    `The site "${keyed.name}" has a master key, and the site "${lacking.name}" has none, so it could not store ` +
      "encrypted objects. Set SHERD_KMS_SECRET_KEY there, or the variables for KES or Vault, and restart it.",
  );
}

/**
 * Checks that the lists of sites that MinIO has left agree. Otherwise its rules and records are not about these sites.
 */
function checkMinioPeers(site: JoiningSite, all: readonly JoiningSite[]): void {
  const { name, takeover, membership } = site;
  if (takeover === null || membership !== null) return;

  const lists = (one: JoiningSite, other: JoiningSite): boolean =>
    one.takeover?.peers.some(({ id }) => id === other.site) === true;
  const relatives = all.filter((other) => other !== site && (other.takeover !== null || lists(site, other)));
  if (relatives.length > 0 && relatives.every((other) => lists(site, other) && lists(other, site))) return;

  const peers = takeover.peers.map((peer) => `"${peer.name}"`).join(", ");
  throw invalid(
    `MinIO had joined the site "${name}" with ${peers}. Join it with those sites first. If they are gone, or no longer ` +
      `list it, end that replication by: mc admin replicate rm ${name} --all --force`,
  );
}

/** Stores with separate histories may share no name, except for identities that are equal. */
function checkNames(one: JoiningSite, other: JoiningSite): void {
  const buckets = new Set(one.buckets).intersection(new Set(other.buckets));
  const subjects = new Set([...collisionsOf(one, other), ...collisionsOf(other, one)]);
  const names = [...[...buckets].map((name) => `bucket "${name}"`), ...[...subjects].map(subjectText)];
  if (names.length === 0) return;

  throw invalid(
    `The sites "${one.name}" and "${other.name}" use the same names for different things: ${listed(names)}. ` +
      "Remove or rename these on one of them.",
  );
}

/** The subjects of `site` that would change what a name stands for on `other`. */
function collisionsOf(site: JoiningSite, other: JoiningSite): string[] {
  const theirs = new Map(other.identities);
  const attached = new Set(other.attachedPolicies.map(policyPath));

  const collides = (subject: string, meaning: string): boolean => {
    if (theirs.has(subject)) return theirs.get(subject) !== meaning;

    const document = documentName(subject);
    if (document?.type !== "identity") return attached.has(subject);

    const otherKind = document.kind === "user" ? "service" : "user";
    return document.name === other.rootUser || theirs.has(identityPath(otherKind, document.name));
  };
  return site.identities.filter(([subject, meaning]) => collides(subject, meaning)).map(([subject]) => subject);
}

/**
 * Checks two sites that were in one group before. Sites that have shared their identities must have the same ones: what
 * only one has, the other may have revoked.
 */
function checkReunion(one: JoiningSite, other: JoiningSite): void {
  if (new Set(groupsOf(one)).isDisjointFrom(new Set(groupsOf(other)))) return;

  const names = [...surplusOf(one, other), ...surplusOf(other, one)];
  if (names.length === 0) return;

  throw invalid(
    `The sites "${one.name}" and "${other.name}" have shared their identities before, so joining them could bring ` +
      `back what one of them has revoked: ${listed(names)}. Remove these, or create them on the other site too. ` +
      "Or erase the drives of one site, and add it as an empty one.",
  );
}

/** Names the identities of `site` that `other` lacks. */
function surplusOf(site: JoiningSite, other: JoiningSite): string[] {
  // An interrupted join has listed `other` anew. It was checked then, and `site` may have pulled from new sites since.
  const token = site.membership?.sites.find(({ id }) => id === other.site)?.token;
  if (token !== undefined && token !== other.former?.token) return [];

  const subjects = new Set(other.identities.map(([subject]) => subject));
  const documents = site.identities.filter(([subject]) => !subjects.has(subject));

  // The other site has never had a session that began after they parted, such as that of the operator's console.
  const partedMs = Math.max(leftMsOf(site), leftMsOf(other));
  const keys = new Set(other.sessions.map(([accessKey]) => accessKey));
  const sessions = site.sessions.filter(([accessKey, , storedMs]) => storedMs <= partedMs && !keys.has(accessKey));

  const names = [
    ...documents.map(([subject]) => subjectText(subject)),
    ...sessions.map(([, user]) => `a session of ${JSON.stringify(user)}`),
  ];
  return names.map((name) => `${name} is only on ${site.name}`);
}

/** Returns when a site left its last group, in ms since 1970, or 0 if it is in a group or never was. */
function leftMsOf({ membership, former }: JoiningSite): number {
  return membership === null ? (former?.untilMs ?? 0) : 0;
}

function drifting({ site: id, name, takeover }: JoiningSite): DriftingSite[] {
  return takeover === null ? [] : [{ id, name, takeover }];
}

function acceptedDrift(drifts: readonly Drift[]): string[] {
  const conflicts = drifts.filter(({ kind }) => kind === "conflict").map(({ text }) => text);
  if (conflicts.length > 0) {
    throw invalid(
      `The sites differ, and it is not known which one is right: ${listed(conflicts)}. Make these equal on all sites, ` +
        "and try again. To keep a user or access key that only one site has, disable and enable it there.",
    );
  }

  return drifts.length === 0 ? [] : [`Changes since the takeover: ${listed(drifts.map(({ text }) => text))}.`];
}

function absentPeers(sites: readonly JoiningSite[]): string[] {
  const peers = sites.flatMap(({ takeover }) => takeover?.peers ?? []);
  const absent = peers.filter(({ id }) => !sites.some(({ site }) => site === id)).map(({ name }) => `"${name}"`);
  if (absent.length === 0) return [];

  return [`MinIO's access key for sites stays valid until these have joined or are removed: ${listed(absent)}.`];
}

function versioningNotes(sites: readonly JoiningSite[]): string[] {
  const buckets = sites.flatMap(({ unversioned }) => unversioned);
  if (buckets.length === 0) return [];

  const bucket = buckets.length === 1 ? buckets[0] : "BUCKET";
  const commands = sites.map(({ name }) => `mc ilm rule add --noncurrent-expire-days 7 ${name}/${bucket}`);
  return [
    `Site replication enables versioning for these buckets: ${listed(buckets)}.`,
    "Deletes, overwrites and expiry rules no longer free space there.",
    `To remove old versions after a week, add a rule on every site: ${commands.join("; ")}`,
  ];
}

function listed(texts: readonly string[]): string {
  const distinct = [...new Set(texts)];
  const more = distinct.length > NAMED_MAX ? `; and ${distinct.length - NAMED_MAX} more` : "";
  return distinct.slice(0, NAMED_MAX).join("; ") + more;
}
