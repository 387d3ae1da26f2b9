/** Builds the HTTP handler of a server: S3, STS, the admin API, short links, metrics and health checks. */
import { verdictForAlerts } from "../../admin/diagnostics/alert-operations.ts";
import { type AdminOptions, adminApiOf, isAdminPath, serveAdmin } from "../../admin/serve.ts";
import { handleServiceRequests } from "../../admin/service-operations.ts";
import type { Alerts } from "../../alerts/alerts.ts";
import type { BatchJobs } from "../../batch/batch-jobs.ts";
import { reachableHost } from "../../config/option-values.ts";
import type { ServerOptions } from "../../config/options.ts";
import { VERSION } from "../../config/version.ts";
import { usableSpaceOf } from "../../erasure/pools/set-space.ts";
import type { ErasureSet } from "../../erasure/set/erasure-set.ts";
import type { Notifier } from "../../events/notifier.ts";
import type { HttpHandler, HttpRequest } from "../../http/server.ts";
import { LoginLimiter } from "../../iam/login-limiter.ts";
import { LINK_PATH } from "../../iam/shared-link.ts";
import { type LinkOptions, serveLink } from "../../links/handler.ts";
import type { ObjectContext } from "../../object/context/context.ts";
import type { Activity } from "../../observe/history/activity.ts";
import type { MetricHistory } from "../../observe/history/metric-history.ts";
import type { Observers } from "../../observe/live/observers.ts";
import type { Metrics } from "../../observe/metrics/metrics.ts";
import { requestIds } from "../../observe/request-ids.ts";
import type { ServingDeps } from "../../observe/served-request.ts";
import { BucketReplicationApi } from "../../replication/bucket-api.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { AuthOptions } from "../../s3/auth/authenticate.ts";
import { signedCall } from "../../s3/auth/signed-call.ts";
import { SigningKeys } from "../../s3/auth/sigv4.ts";
import { globalCors } from "../../s3/operations/cors.ts";
import { createS3Handler } from "../../s3/pipeline.ts";
import { isStsRequest, serveSts } from "../../s3/sts.ts";
import { siteOf } from "../../s3/website.ts";
import { errorCodeOf, errorMessageOf, errorStatusOf } from "../../s3/wire/error-reply.ts";
import type { TakeoverReport } from "../../settings/takeover-report.ts";
import type { SiteReplication } from "../../sites/site-replication.ts";
import type { Transport } from "../../sys/net/transport.ts";
import type { Tiers } from "../../tiers/tiers.ts";
import { diagnosticsOf } from "../diagnostics/samplers.ts";
import type { Maintenance } from "../maintenance.ts";
import type { OpenedAccess } from "../open-access.ts";
import { hostIdOf } from "../open-events.ts";
import type { OpenedIdentities } from "../open-identities.ts";
import { queueFacts } from "../queue-facts.ts";
import { speedTestsOf } from "../diagnostics/speed-tests.ts";
import type { Runtime } from "../runtime.ts";
import type { OpenedStore } from "../store/open-store.ts";
import type { PeerNodes } from "../store/peer-nodes.ts";
import { healthRoute, metricsRoute } from "./probe-routes.ts";
import { type Route, routerOf } from "./router.ts";

export interface FrontOptions {
  readonly options: ServerOptions;
  readonly store: OpenedStore;
  readonly maintenance: Maintenance;
  readonly peerNodes: PeerNodes | null;
  readonly objects: ObjectContext;
  readonly tiers: Tiers;
  readonly batch: BatchJobs;
  readonly notifier: Notifier;
  readonly identities: OpenedIdentities;
  readonly access: OpenedAccess;
  readonly metrics: Metrics;
  readonly history: MetricHistory;
  readonly takeover: TakeoverReport;
  readonly observers: Observers;
  readonly activity: Activity;
  readonly alerts: Alerts;
  readonly replicator: Replicator;
  readonly sites: SiteReplication;
  readonly runtime: Runtime;
  readonly transport: Transport;
  readonly scheme: "http" | "https";
  /** Called when an administrator asks for a restart or a stop through the admin API. */
  readonly serviceRequested: (action: "restart" | "stop") => void;
}

/** `port` is the port that the server listens on. */
export function frontOf(parts: FrontOptions, port: number): HttpHandler {
  const { options, store, identities, runtime } = parts;
  const auth: AuthOptions = {
    identities: identities.iam,
    region: options.region,
    nowMs: () => runtime.clock.nowMs(),
    signingKeys: new SigningKeys(),
    signatureV2: options.signatureV2,
  };
  const hostId = hostIdOf(store.pools.options.deploymentId);
  const { clock, log, rng } = runtime;
  const serving = { log, newRequestId: requestIds(rng), elapsedMs: () => clock.elapsedMs(), observer: parts.observers };
  const shared: Shared = { ...parts, auth, hostId, serving };
  parts.observers.node = endpointOf(shared, port);
  parts.notifier.origin = `${parts.scheme}://${endpointOf(shared, port)}`;
  handleServiceRequests(store.peers, clock, parts.serviceRequested);

  const { consoleAdmin, websiteDomains } = options;
  const isWebsite = ({ headers }: HttpRequest): boolean => siteOf(headers.get("host") ?? "", websiteDomains) !== "";
  const s3 = s3Handler(shared, port);
  return routerOf([...routesOf(shared, port), linksRoute(shared, s3)], s3, { consoleAdmin, isWebsite });
}

interface Shared extends FrontOptions {
  readonly auth: AuthOptions;
  readonly hostId: string;
  readonly serving: Omit<ServingDeps, "counts">;
}

/** The APIs that share the port with S3. */
function routesOf(shared: Shared, port: number): Route[] {
  const { options, store, objects, auth, serving, metrics, identities, maintenance } = shared;
  const { clock, worker } = shared.runtime;
  const { readiness } = maintenance;
  const isCaughtUp = async (): Promise<boolean> =>
    worker === undefined ? await readiness.isCaughtUp() : (await worker.link.askAll("ready")) === true;
  const admin = adminOptions(shared, port);
  shared.alerts.verdict = () => verdictForAlerts(admin.context);
  const loginLimiter = new LoginLimiter(() => clock.elapsedMs());
  const sts = { ...identities, ...serving, counts: metrics.adminRequests, loginLimiter, auth };
  return [
    healthRoute({ pools: store.pools, readiness, kms: objects.transforms.kms, isCaughtUp }),
    metricsRoute({
      metrics,
      isPublic: options.metricsAuth === "public",
      secretOf: identities.metricsSecretOf,
      nowMs: () => clock.nowMs(),
    }),
    {
      matches: ({ rawPath }) => isAdminPath(rawPath),
      apiOf: adminApiOf,
      handle: (exchange, reached) => serveAdmin(exchange, admin, reached.includes("admin") ? "all" : "own account"),
    },
    { matches: isStsRequest, apiOf: () => "sts", handle: (exchange) => serveSts(exchange, sts) },
  ];
}

function linksRoute(shared: Shared, s3: HttpHandler): Route {
  const { options, store, objects, identities, sites, serving, metrics } = shared;
  const links: LinkOptions = {
    ...serving,
    counts: metrics.requests,
    s3,
    identities: identities.iam,
    buckets: objects.buckets,
    region: options.region,
    deploymentId: store.pools.options.deploymentId,
    hasSites: () => sites.group !== null,
  };

  // At the host name of a bucket, such a path is a key.
  const isAtBucket = ({ frontEnd, headers }: HttpRequest): boolean =>
    frontEnd !== "console" && siteOf(headers.get("host") ?? "", options.domains) !== "";
  return {
    matches: (request) => request.rawPath.startsWith(LINK_PATH) && !isAtBucket(request),
    apiOf: () => "links",
    handle: (exchange) => serveLink(exchange, links),
  };
}

function endpointOf({ options, peerNodes }: Shared, port: number): string {
  return peerNodes?.cluster.name ?? `${reachableHost(options.address)}:${port}`;
}

function s3Handler(shared: Shared, port: number): HttpHandler {
  const { options, store, objects, auth, hostId, serving, metrics } = shared;
  return createS3Handler({
    ...serving,
    counts: metrics.requests,
    objects,
    notifier: shared.notifier,
    replication: new BucketReplicationApi(shared.replicator, endpointOf(shared, port)),
    codec: objects.codec,
    auth,
    access: shared.access.facts,
    dropsLeadingSlashes: options.leadingSlashes === "drop",
    usableSpace: () => usableSpaceOf(store.pools.allSets),
    domains: options.domains,
    websiteDomains: options.websiteDomains,
    cors: globalCors(options.corsOrigins),
    hostId,
  });
}

function adminOptions(shared: Shared, port: number): AdminOptions {
  const { options, store, peerNodes, objects, identities, auth, runtime, serviceRequested, metrics, scheme, hostId } =
    shared;
  const { clock, rng } = runtime;
  const set = store.pools.allSets[0] as ErasureSet;
  return {
    ...shared.serving,
    counts: metrics.adminRequests,
    context: {
      ...identities,
      rightsOf: shared.access.rightsOf,
      destinations: shared.access.destinations,
      buckets: objects.buckets,
      tiers: shared.tiers,
      batch: shared.batch,
      notifier: shared.notifier,
      pools: store.pools,
      objects,
      clock,
      rng,
      control: serviceRequested,
      ...(peerNodes === null ? {} : { nodes: peerNodes }),
      peers: store.peers,
      history: shared.history,
      takeover: shared.takeover,
      observers: shared.observers,
      activity: shared.activity,
      alerts: shared.alerts,
      log: runtime.log,
      speedTests: speedTestsOf(store, objects, () => shared.observers.feeds.isStopped),
      ...diagnosticsOf({
        store,
        jobs: shared.maintenance.healJobs,
        host: options.address.host,
        clock,
        queues: () => queueFacts(shared),
      }),
      nodeLocks: store.nodeLocks,
      replicator: shared.replicator,
      sites: shared.sites,
      heals: shared.maintenance.heals,
      moves: shared.maintenance.moves,
      healReports: shared.maintenance.reports,
      transport: shared.transport,
      server: {
        deploymentId: store.pools.options.deploymentId,
        region: options.region,
        endpoint: endpointOf(shared, port),
        scheme,
        version: VERSION,
        startedMs: clock.nowMs(),
        cores: runtime.cores,
        standardParity: set.standardParity,
        reducedParity: set.reducedParity,
      },
    },
    hostId,
    authenticate: (request) => signedCall(request, auth),
    describe: (error) => {
      const code = errorCodeOf(error);
      return { code, status: errorStatusOf(code), message: errorMessageOf(error) };
    },
  };
}
