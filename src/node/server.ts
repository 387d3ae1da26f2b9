/** Starts a server: opens its components, serves requests, and stops them in reverse order. */

import { BucketCatalog } from "../bucket/catalog.ts";
import { reachableHost } from "../config/option-values.ts";
import type { ServerOptions } from "../config/options.ts";
import { VERSION } from "../config/version.ts";
import { Emitter } from "../core/emitter.ts";
import type { BlockPool } from "../core/memory/block-pool.ts";
import { SlowClients } from "../core/memory/slow-clients.ts";
import type { TurnWatch } from "../core/turn-watch.ts";
import { WorkerLocks } from "../core/worker-locks.ts";
import { threadSender } from "../http/bulk-sender.ts";
import { type HttpHandler, type HttpServerOptions, type RunningServer, startHttpServer } from "../http/server.ts";
import { addLdapReview } from "../iam/ldap-review.ts";
import { PasswordEnvelope } from "../iam/password-envelope.ts";
import { withCache } from "../kms/cached-kms.ts";
import { CountedKms } from "../kms/counted-kms.ts";
import type { Kms } from "../kms/kms.ts";
import { openKms } from "../kms/open-kms.ts";
import { CommitHooks } from "../object/context/commit-hooks.ts";
import type { ObjectContext } from "../object/context/context.ts";
import { QuotaLedger } from "../object/context/quota.ts";
import { NO_TIERS } from "../object/context/remote-data.ts";
import { newTransforms } from "../object/context/transforms.ts";
import { Observers } from "../observe/live/observers.ts";
import type { Log } from "../observe/log.ts";
import { LongTurns, namedWaits } from "../observe/long-turns.ts";
import { RECORDED_FAMILIES } from "../observe/metrics/metric-totals.ts";
import { Metrics, type MetricsOptions } from "../observe/metrics/metrics.ts";
import { RetryLog } from "../observe/retry-log.ts";
import { addComparisons } from "../replication/comparison/comparison-job.ts";
import { validateIdentityEnvironment } from "../settings/identity-environment.ts";
import type { SftpService } from "../sftp/service.ts";
import type { Clock } from "../sys/clock.ts";
import { threadCpuMs } from "../sys/machine.ts";
import { fetchTransport, type Transport } from "../sys/net/transport.ts";
import type { TrustStore } from "../sys/net/trust-store.ts";
import { withSharedTurns } from "../sys/shared-turns.ts";
import { servedStoreOf } from "./banner/banner.ts";
import { checkDescriptorLimit, connectionsMaxOf } from "./limits/descriptors.ts";
import { makeInitialBuckets } from "./initial-buckets.ts";
import { Maintenance } from "./maintenance.ts";
import { memoryBudget } from "./limits/memory-budget.ts";
import { metricSources, storeFacts } from "./metric-sources.ts";
import { openAccess } from "./open-access.ts";
import { openActivity } from "./open-activity.ts";
import { openAlerts } from "./open-alerts.ts";
import { openEvents } from "./open-events.ts";
import { openHistory } from "./open-history.ts";
import { openIdentities } from "./open-identities.ts";
import { openLogTargets } from "./open-log-targets.ts";
import { openObjectJobs } from "./open-object-jobs.ts";
import { openReplication } from "./open-replication.ts";
import { gatewayTokenOf, openSftp } from "./open-sftp.ts";
import { CertificateWatch, certificatesOf, trustStoreOf } from "./ports/certificate-watch.ts";
import { ConsoleListener } from "./ports/console-listener.ts";
import { type FrontOptions, frontOf } from "./ports/front.ts";
import { type ServerListener, serverListenerOf } from "./ports/server-listener.ts";
import { freePort } from "./processes/free-port.ts";
import { adoptRetiredHints } from "./processes/retired-hints.ts";
import { queueFacts } from "./queue-facts.ts";
import type { ServedStore } from "./banner/served-store.ts";
import type { Runtime } from "./runtime.ts";
import { type OpenedStore, openStore, startCodec } from "./store/open-store.ts";
import type { PeerNodes } from "./store/peer-nodes.ts";
import { startStandby } from "./store/start-standby.ts";
import { hasTiers, startTakeoverNotice } from "./takeover/takeover-notice.ts";

const HEADER_BYTES_MAX = 64 * 1024;
/** A browser opens six connections. These come out of the descriptors that `descriptors.ts` reserves. */
const CONSOLE_CONNECTIONS_MAX = 256;

type InstrumentedRuntime = Runtime & { readonly work: TurnWatch; readonly audit: ObjectContext["audit"] };

async function objectContext(
  options: ServerOptions,
  store: OpenedStore,
  kms: Kms | null,
  { rng, log, work, ...runtime }: InstrumentedRuntime,
): Promise<ObjectContext> {
  const clock = namedWaits(withSharedTurns(runtime.clock), work);
  const { codec, native, resources } = store;
  const budget = memoryBudget(runtime.memoryLimitBytes);
  const deps = { codec, jobs: native, rng: resources.rng, lanes: resources.digests, senders: resources.senders, kms };
  return {
    store: store.pools,
    buckets: new BucketCatalog(store.pools, clock, store.register, {
      log,
      cacheBytes: budget.bucketCacheBytes,
      readsAhead: store.pools.everySet.length > 1,
    }),
    codec,
    clock,
    time: store.time,
    rng,
    region: options.region,
    ending: new WorkerLocks({ purpose: "end of upload", peers: store.peers, nodeLocks: store.nodeLocks, clock }),
    hasTiers: await hasTiers(store.pools),
    tiers: NO_TIERS,
    hooks: new CommitHooks(),
    spans: runtime.spans,
    audit: runtime.audit,
    quotas: new QuotaLedger(),
    defaultChecksum: options.defaultChecksum ? "CRC64NVME" : null,
    transforms: newTransforms(deps, options, [resources.readBlocks], budget.transforms),
  };
}

async function masterKeysOf(
  options: ServerOptions,
  deps: Parameters<typeof openKms>[1],
  clock: Runtime["clock"],
): Promise<{ readonly kms: Kms | null; readonly counted: CountedKms | null }> {
  const master = await openKms(options, deps);
  const counted = master === null ? null : new CountedKms(master);
  return { kms: withCache(counted, clock), counted };
}

/** Returns a runtime whose log, traces and event loop stalls can be observed. */
function instrument(given: Runtime) {
  const observers = new Observers(given.clock);
  const log = new RetryLog(observers.logTo(given.log), given.clock);
  const turns = new LongTurns(given.clock, log, threadCpuMs);
  return { observers, turns, runtime: { ...given, log, work: turns.watch, spans: observers, audit: observers } };
}

/** Opens what depends only on the settings, so that they are checked before a drive is touched. */
async function prepare(options: ServerOptions, runtime: Runtime) {
  const { clock, rng } = runtime;
  validateIdentityEnvironment(options.identityEnvironment);
  const certificates = await certificatesOf(options, runtime);
  const trust = trustStoreOf(options, runtime);
  const running = startCodec(options, runtime);
  const { codec } = running;
  const { kms, counted } = await masterKeysOf(options, { codec, rng, trust }, clock);
  const envelope = new PasswordEnvelope(codec, rng, memoryBudget(runtime.memoryLimitBytes).derivations);
  const transport = fetchTransport(trust);
  const gatewayToken = gatewayTokenOf(runtime);
  const sftp = await openSftp(options, runtime, gatewayToken);
  return { certificates, trust, transport, running, kms, counted, envelope, gatewayToken, sftp };
}

/** Connects to the peers, if there are any, and opens the store. */
async function joinStore(
  options: ServerOptions,
  endpoints: readonly string[],
  runtime: Runtime & { readonly log: RetryLog },
  { certificates, trust, running, gatewayToken, sftp }: Awaited<ReturnType<typeof prepare>>,
) {
  const { codec, native, flowThreads, links } = running;
  const slowClients = new SlowClients([]);
  const sendBulk = threadSender(codec, native);
  const reconnects = new Emitter();
  const sockets = {
    ...runtime,
    sftp,
    gatewayToken,
    tls: certificates,
    calls: codec,
    sendBulk,
    flowThreads,
    slowClients,
  };
  const { peerNodes, bind, open } = await serverListenerOf(options, endpoints, {
    ...runtime,
    ...{ certificates, trust, codec, links, reconnects },
    listen: (by) => listen(options, { ...sockets, ...by }),
  });
  runtime.log.isSettling = () => peerNodes?.cluster.isSettling === true;
  const store = await openStore(options, endpoints, { ...runtime, onLocked: bind }, running, peerNodes);
  reconnects.listen(() => store.reconnects.emit());
  await adoptRetiredHints(store);
  return { store, peerNodes, open, sockets };
}

/** Validates the settings, and opens and closes the store, as a start would. Throws like `startServer`. */
export async function checkStore(
  options: ServerOptions,
  endpoints: readonly string[],
  runtime: Runtime,
): Promise<void> {
  const prepared = await prepare({ ...options, sftp: null }, runtime);
  const onLocked = () => freePort(options.address, prepared.running.codec, runtime.clock);
  const store = await openStore(options, endpoints, { ...runtime, onLocked }, prepared.running);
  await store.close();
}

/** In a worker, the metrics are those of all workers, and the others can ask for this one's metrics and readiness. */
function openMetrics(options: MetricsOptions, { readiness }: Maintenance, { worker }: Runtime): Metrics {
  if (worker === undefined) return new Metrics(options);
  const { link } = worker;
  const metrics = new Metrics({ ...options, totals: async (kind) => RECORDED_FAMILIES.parse(await link.askAll(kind)) });
  link.respond = (query) => (query === "ready" ? readiness.isCaughtUp() : metrics.part(query));
  return metrics;
}

export interface RunningSherd {
  readonly url: string;
  /** Null if the console is turned off or could not listen. */
  readonly consoleUrl: string | null;
  /**
   * Resolves when an administrator requests a restart or stop, when the node mistook itself for another host, or when
   * another process has taken a drive despite its lock.
   */
  readonly serviceRequested: Promise<"restart" | "stop" | "drive lock lost">;
  /** Finishes the requests in flight and stops. Returns whether all of them finished before the drain timeout. */
  stop(): Promise<boolean>;
  /** Checks for renewed certificates immediately. */
  inspectCertificates(): void;
  /** Returns the facts for the banner. Call it only for a server that has one. */
  describe(): Promise<ServedStore>;
}

/** What a node is built on: its open store, and all that reaches outside of the process. */
export interface NodeBase {
  readonly store: OpenedStore;
  readonly peerNodes: PeerNodes | null;
  readonly runtime: InstrumentedRuntime;
  readonly observers: Observers;
  readonly turns: LongTurns;
  readonly kms: Kms | null;
  readonly counted: CountedKms | null;
  readonly envelope: PasswordEnvelope;
  readonly trust: TrustStore;
  /** Sends requests to other deployments. */
  readonly transport: Transport;
  readonly sftp: SftpService | null;
  /** Lets the node's own front ends and jobs name the address of their client. */
  readonly gatewayToken: string;
  /** Returns the CPU time of the JavaScript thread. */
  readonly threadCpuMs: () => number;
  /** The URL of this node, once it listens. */
  readonly origin: () => string;
}

/**
 * Builds everything between the store and the ports, for the server and for the simulator of sites. The caller starts
 * `maintenance` and `replication` once it serves requests.
 */
export async function assembleNode(options: ServerOptions, base: NodeBase) {
  const { store, peerNodes, runtime, observers, turns, kms, counted, envelope, trust, transport, sftp } = base;
  const { threadCpuMs } = base;
  const { clock, log, work } = runtime;
  const { codec } = store;

  observers.connect(store.peers, store.pools.options.deploymentId);
  const standby = startStandby(store, { clock, log });
  const objects = await objectContext(options, store, kms, runtime);
  const { pools, register, loops } = store;
  const identities = await openIdentities({ ...runtime, pools, register, loops, codec, kms, trust, options, envelope });

  const { config } = identities;
  await openLogTargets(observers, { config, codec, trust, clock, log, loops, bytesMax: store.queueBudget.logBytes });
  const notifier = await openEvents(store, objects, { config, feeds: observers.feeds, trust, log });
  const alerts = openAlerts(options, config, base);
  const clockOf = (job: string): Clock => namedWaits(clock, work, job);
  const maintenance = new Maintenance({ store, settings: options, clock, clockOf, log, threadCpuMs });
  addLdapReview(maintenance.jobs, identities.iam, identities.providers.ldap, log);
  const replication = await openReplication(store, objects, identities, { jobs: maintenance.jobs, log, transport });
  await makeInitialBuckets(objects, options.initialBuckets, log);
  addComparisons(replication.replicator, maintenance.jobs);
  const access = openAccess(objects, identities.iam, replication.sites, { options, log });
  const jobs = openObjectJobs({ ...base, objects, maintenance, identities, access, log });
  const measured = { ...metricSources(store, maintenance, peerNodes, counted, replication), ...jobs, notifier, sftp };
  const queues = () => queueFacts({ store, tiers: jobs.tiers, notifier, observers });
  const ofStore = () => storeFacts(store, identities.iam, peerNodes);
  const sources = { ...measured, observers, alerts, queues, loops, store: ofStore };
  const server = `${reachableHost(options.address)}:${options.address.port}`;
  const metrics = openMetrics(
    { sources, clock, lag: maintenance.lag, turns, server, version: VERSION },
    maintenance,
    runtime,
  );

  const parts = { store, maintenance, peerNodes, objects, identities, metrics, observers, ...jobs, ...replication };
  return { parts: { ...parts, access, notifier, alerts, options, runtime, transport }, replication, standby };
}

/**
 * Opens the store and starts serving. Resolves once clients are served. Throws an OperatingError for invalid settings,
 * locked or unusable drives, or an address that cannot be bound.
 */
export async function startServer(
  options: ServerOptions,
  endpoints: readonly string[],
  given: Runtime,
): Promise<RunningSherd> {
  const { runtime, observers, turns } = instrument(given);
  const { log, work } = runtime;
  const prepared = await prepare(options, runtime);
  if ((given.worker?.place.index ?? 0) === 0) checkDescriptorLimit(options, log);
  const { store, peerNodes, open, sockets } = await joinStore(options, endpoints, runtime, prepared);

  const scheme: "http" | "https" = prepared.certificates === null ? "http" : "https";
  const origin = (): string => `${scheme}://${reachableHost(options.address)}:${http.port}`;
  const base = { ...prepared, store, peerNodes, runtime, observers, turns, threadCpuMs, origin };
  const { parts, replication, standby } = await assembleNode(options, base);
  const { objects, identities, maintenance, notifier } = parts;
  const { config } = identities;
  const { pools } = store;

  const serviceRequested = Promise.withResolvers<"restart" | "stop">();
  const front = { ...parts, scheme, serviceRequested: serviceRequested.resolve };
  sockets.slowClients.share(responsePools(store, objects));
  const notice = startTakeoverNotice({ objects, config, sets: pools.allSets, log, worker: given.worker?.place.index });
  const http = openPorts({ ...front, takeover: notice.report }, endpoints, open, sockets);
  maintenance.start();
  replication.start();
  parts.alerts.start();

  return {
    url: origin(),
    consoleUrl: http.consoleUrl,
    serviceRequested: firstReasonToStop(serviceRequested.promise, front),
    inspectCertificates: http.inspectCertificates,
    describe: () => servedStoreOf(store, peerNodes, runtime.clock),
    async stop() {
      await peerNodes?.cluster.announceStop();
      observers.feeds.stop();
      await Promise.all([parts.alerts.stop(), parts.batch.stop()]);
      const finished = await http.stop(options.drainTimeoutMs);
      await Promise.all([identities.iam.stop(), objects.buckets.stop(), notice.stop(), replication.stop()]);
      await Promise.all([maintenance.stop(), standby.stop()]);
      await Promise.all([notifier.targets.stop(), observers.targets?.stop()]);
      work.stop();
      // The workers of a node use each other's drives until all of them have finished.
      const barrier = runtime.worker?.link.barrier.bind(runtime.worker.link);
      await barrier?.();
      await store.close(barrier);
      peerNodes?.cluster.stop();
      return finished;
    },
  };
}

function firstReasonToStop(
  requested: Promise<"restart" | "stop">,
  { identities, store, peerNodes, runtime }: Pick<FrontOptions, "identities" | "store" | "peerNodes" | "runtime">,
): RunningSherd["serviceRequested"] {
  const mismatched = peerNodes?.identityMismatched ?? requested;
  return Promise.race([requested, identities.wantsRestart, driveTaken(store, runtime.log), mismatched]);
}

/** The pools whose blocks a response can hold while it waits for its client. */
function responsePools({ resources }: OpenedStore, { transforms }: ObjectContext): BlockPool[] {
  return [resources.readBlocks, transforms.readBlocks, transforms.tierReadBlocks];
}

async function driveTaken({ owners }: OpenedStore, log: Log): Promise<"drive lock lost"> {
  log.error("drive lock lost", { message: await owners.lost });
  return "drive lock lost";
}

/** What the listeners of the S3 port and of the console share. */
type Sockets = Pick<
  HttpServerOptions,
  "tls" | "calls" | "sendBulk" | "flowThreads" | "work" | "slowClients" | "gatewayToken"
> &
  Pick<Runtime, "clock" | "log" | "memoryLimitBytes" | "worker"> & { readonly sftp: SftpService | null };

/** Starts serving the S3 port, the console and SFTP. Returns them as one server. */
function openPorts(
  front: Omit<FrontOptions, "history" | "activity">,
  endpoints: readonly string[],
  open: ServerListener["open"],
  sockets: Sockets,
): Pick<RunningServer, "port" | "stop"> & Pick<RunningSherd, "consoleUrl" | "inspectCertificates"> {
  const { options, identities, maintenance, store } = front;
  const activity = openActivity(store, front.metrics.requests, front.observers, front.runtime);
  const webConsole = new ConsoleListener({
    ...sockets,
    ...{ options, endpoints, identities, scheme: front.scheme, deploymentId: store.pools.options.deploymentId },
    listen: (address, handler) =>
      listen(
        { ...options, address, connectionsMax: CONSOLE_CONNECTIONS_MAX },
        { ...sockets, handlerAt: () => handler },
      ),
  });
  const history = openHistory(store, front.metrics.requests, identities.iam.keyUse, front.runtime);
  const handlerAt = (port: number): HttpHandler =>
    webConsole.redirecting(maintenance.load.counted(frontOf({ ...front, history, activity }, port)));
  const s3 = open(handlerAt, identities.providers.certificates);
  webConsole.start(s3);
  const { loops } = store;
  const origin = `${front.scheme}://${reachableHost(options.address)}:${s3.port}`;
  sockets.sftp?.serve({ ...identities, origin, loops });
  const renewed = (): void => {
    s3.certificatesRenewed();
    webConsole.certificatesRenewed();
  };
  const { tls: folder, clock, log } = sockets;
  const watch = folder === null ? null : new CertificateWatch({ folder, clock, log, loops, renewed });
  watch?.start();
  return {
    port: s3.port,
    consoleUrl: webConsole.url,
    inspectCertificates: () => watch?.pollNow(),
    async stop(timeoutMs) {
      await sockets.sftp?.stop();
      const finished = await Promise.all([s3.stop(timeoutMs), webConsole.stop(timeoutMs)]);
      watch?.stop();
      await Promise.all([history.stop(), activity.stop()]);
      return finished.every(Boolean);
    },
  };
}

function listen(
  options: ServerOptions,
  by: Sockets &
    Pick<HttpServerOptions, "requestsCertificates" | "handlerAt" | "upgrade" | "descriptor"> & {
      readonly port?: number;
    },
): RunningServer {
  return startHttpServer({
    host: options.address.host,
    port: by.port ?? options.address.port,
    descriptor: by.descriptor,
    tls: by.tls,
    calls: by.calls,
    sendBulk: by.sendBulk,
    flowThreads: by.flowThreads,
    requestsCertificates: by.requestsCertificates,
    headerBytesMax: HEADER_BYTES_MAX,
    heldBytesMax: memoryBudget(by.memoryLimitBytes).heldBytes,
    bodyIdleMs: options.bodyIdleMs,
    headerMs: options.headerMs,
    idleMs: options.idleMs,
    connectionsMax: connectionsMaxOf(options),
    elapsedMs: () => by.clock.elapsedMs(),
    trustedProxies: options.trustedProxies,
    proxyHeader: options.proxyHeader,
    gatewayToken: by.gatewayToken,
    slowClients: by.slowClients,
    cutOff: ({ user, address }, message) => by.log.warn("slow client disconnected", { user, address, message }),
    handlerAt: by.handlerAt,
    upgrade: by.upgrade,
    work: by.work,
    failed: (error) => by.log.error("handler failed", { message: stackOf(error) }),
  });
}

function stackOf(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
