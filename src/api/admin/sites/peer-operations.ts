/** Serves the calls that sites make to each other (sites/peer-protocol.ts). */
import { unlessMalformed } from "#base/core/format-error.ts";
import { validated } from "#base/core/formats/validated.ts";
import { isUnrestricted } from "#domain/iam/principal.ts";
import { backlogFor } from "#features/sites/peer-backlog.ts";
import { PEER_CALLS, type PeerCall, pageOf, type RequestOf, type ResponseOf } from "#features/sites/peer-protocol.ts";
import { hashOf } from "#features/sites/records.ts";
import { describeSite } from "#features/sites/site-changes.ts";
import type { PeerState } from "#features/sites/site-group.ts";
import { accessKeyOf } from "#features/sites/site-keys.ts";
import { reportOf } from "#features/sites/site-status.ts";
import type { AdminCall, AdminReply } from "../call.ts";
import { AdminError } from "../errors.ts";

/** The settings that decide which provider authenticates which users. Addresses of replicas and secrets may differ. */
const PROVIDER_KEYS = {
  identity_openid: ["config_url", "client_id", "claim_name", "claim_prefix", "role_policy"],
  identity_ldap: ["user_dn_search_base_dn", "user_dn_search_filter", "group_search_base_dn", "group_search_filter"],
} as const;

type Handlers = {
  readonly [Call in PeerCall]: (call: AdminCall, request: RequestOf<Call>) => Promise<ResponseOf<Call>>;
};

const HANDLERS: Handlers = {
  describe: async (call) => await describeSite(call.context.sites, await providersOf(call)),
  async adopt(call, { membership, secrets = {} }) {
    await call.context.sites.adopt(membership, isUnrestricted(call.principal) ? secrets : null);
    return {};
  },
  compare(call, { hasNews }) {
    if (hasNews) callerOf(call)?.loop.wake();
    return call.context.sites.requireGroup().summary();
  },
  async shard({ context }, { shard, from }) {
    return pageOf(await context.sites.requireGroup().sync.ledger.shard(shard), from);
  },
  async values({ context }, { subjects }) {
    const sent = await context.sites.requireGroup().values(subjects);
    return { values: [...sent].map(([subject, { state, values }]) => [subject, state, [...values]]) };
  },
  backlog(call) {
    const caller = callerOf(call);
    if (caller === undefined) throw new AdminError("AccessDenied", "Only a site can ask for its backlog.");
    return backlogFor(call.context.replicator, caller.site);
  },
  bucket: (call, { name }) => call.context.sites.requireGroup().removals.describe(name, callerOf(call)?.site),
  report: ({ context }) => reportOf(context.sites),
};

/**
 * Serves a call of another site, and encrypts the response. Only root and the account of a peer may call. A policy is
 * not enough: the responses contain root's access keys, and a list of sites gives its members all data.
 */
export async function servePeer(call: AdminCall): Promise<AdminReply> {
  const [name = ""] = call.names;
  if (!Object.hasOwn(HANDLERS, name)) throw new AdminError("NoSuchAdminOperation", "There is no such admin operation.");

  const isPeer = callerOf(call) !== undefined;
  if (!isPeer && !isUnrestricted(call.principal)) throw new AdminError("AccessDenied", "Access Denied.");

  const response = Buffer.from(JSON.stringify(await dispatch(call, name as PeerCall)));
  const { signer, signal } = call.request;
  const { envelope } = call.node;
  const body = await (isPeer
    ? envelope.sealFast(signer.secretKey, response, signal)
    : envelope.seal(signer.secretKey, response, signal));
  return { status: 200, headers: [["Content-Type", "application/octet-stream"]], body };
}

async function dispatch<Call extends PeerCall>(call: AdminCall, name: Call): Promise<ResponseOf<Call>> {
  const body = await call.openedJson();
  const request = unlessMalformed(() => validated(PEER_CALLS[name].request, body));
  if (request === null) throw new AdminError("XMinioAdminConfigBadJSON", "The request is not valid.");
  return await HANDLERS[name](call, request as RequestOf<Call>);
}

function callerOf({ context, request: { signer } }: AdminCall): PeerState | undefined {
  return context.sites.group?.peers.find(
    ({ site }) => accessKeyOf(site) === signer.principal.accessKey && site.secretKey === signer.secretKey,
  );
}

async function providersOf({ context }: AdminCall): Promise<string> {
  const lines: string[] = [];
  for (const [system, keys] of Object.entries(PROVIDER_KEYS)) {
    const providers = await context.config.effective(system);
    for (const values of providers.values()) {
      const isEnabled = values.get(keys[0]) && values.get("enable") !== "off";
      if (isEnabled) lines.push(JSON.stringify(keys.map((key) => values.get(key) ?? "")));
    }
  }
  return hashOf(lines.sort().join());
}
