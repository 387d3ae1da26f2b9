/**
 * One simulated deployment: a cluster whose nodes run the S3 handler and the replicator that ship. Its clients reach it
 * without faults. Their methods run in simulated time, and throw RemoteError if a request is refused.
 */

import { AccessFacts } from "#api/s3/auth/access-facts.ts";
import { SigningKeys } from "#api/s3/auth/sigv4.ts";
import { createS3Handler } from "#api/s3/pipeline.ts";
import { processLocks } from "#base/core/process-locks.ts";
import type { HttpHandler } from "#base/http/server.ts";
import { createLog } from "#base/observe/log.ts";
import { RequestCounters } from "#base/observe/metrics/request-counters.ts";
import { RemoteClient, type RemoteRequest, type WholeResponse } from "#base/remote/client.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { NO_OTHER_ACCOUNTS, rootPrincipal } from "#domain/iam/principal.ts";
import { BuiltinKms } from "#domain/kms/builtin-kms.ts";
import { sealTargets } from "#domain/object/coding/sealed-targets.ts";
import { CommitHooks } from "#domain/object/context/commit-hooks.ts";
import { bucketOf, type ObjectContext } from "#domain/object/context/context.ts";
import { QuotaLedger } from "#domain/object/context/quota.ts";
import { settingsOf } from "#domain/object/context/replication-meta.ts";
import { newTransforms } from "#domain/object/context/transforms.ts";
import { retryFailed } from "#features/replication/backlog.ts";
import { BucketReplicationApi } from "#features/replication/bucket-api.ts";
import { Replicator } from "#features/replication/replicator.ts";
import { lagOf, type TargetLag } from "#features/replication/status.ts";
import type { StoredVersion } from "#store/erasure/store.ts";
import { SetLeases } from "#store/jobs/set-leases.ts";
import { md5Header } from "../../support/server.ts";
import type { NodeProcess, SimulatedCluster, SimulatedNode } from "../cluster/simulated-cluster.ts";
import { NodeClock } from "../cluster/simulated-time.ts";
import { jobTableOf } from "../managed-store.ts";
import { serve, type WireRequest, type WireResponse } from "./exchange.ts";
import type { SiteNetwork } from "./site-network.ts";

export const BUCKET = "photos";
export const CREDENTIALS = { accessKey: "root", secretKey: "a-secret-that-no-log-shows", sessionToken: "" };
const ROOT = { secretKey: CREDENTIALS.secretKey, sessionToken: null, principal: rootPrincipal("root") };
const IDENTITIES = { ...NO_OTHER_ACCOUNTS, find: (accessKey: string) => (accessKey === "root" ? ROOT : null) };
const TRANSFORMS = {
  ...{ kmsAutoEncryption: false, compressionEnable: true, compressionEncrypted: true },
  ...{ compressionExtensions: [".txt"], compressionTypes: [] },
};
const ENABLED = ["DeleteMarkerReplication", "DeleteReplication", "ExistingObjectReplication"] as const;

export interface Server {
  readonly process: NodeProcess;
  readonly objects: ObjectContext;
  readonly replicator: Replicator;
  readonly handler: HttpHandler;
}

export interface RuleOptions {
  readonly id?: string;
  readonly filter?: string;
  /** Default: all of them. */
  readonly enables?: readonly (typeof ENABLED)[number][];
  readonly isDisabled?: boolean;
  /** More fields of the remote target. */
  readonly target?: object;
}

export class Site {
  private readonly servers = new Map<SimulatedNode, Server>();
  private readonly rules = new Map<Site, RuleOptions>();
  readonly clock: NodeClock;
  /** The load of clients that the backfill sees. The requests of tests do not count. */
  readonly load = { inFlight: 0, begun: 0 };
  private readonly client: RemoteClient;

  constructor(
    readonly name: string,
    readonly cluster: SimulatedCluster,
    protected readonly network: SiteNetwork,
    aheadMs: number,
  ) {
    this.clock = new NodeClock(cluster.time, aheadMs);
    const endpoint = { origin: `https://${name}`, region: "", credentials: CREDENTIALS };
    this.client = new RemoteClient(endpoint, { transport: network.direct(this), clock: this.clock });
    for (const node of cluster.nodes) node.clock.aheadMs = aheadMs;
  }

  /** Starts to serve on the stores of all nodes. */
  async open(): Promise<void> {
    for (const node of this.cluster.nodes) this.servers.set(node, await this.assemble(node));
  }

  get arn(): string {
    return `arn:minio:replication::${this.name}:${BUCKET}`;
  }

  /** The nodes that run now. */
  get running(): Server[] {
    return [...this.servers].flatMap(([node, server]) => (node.process === server.process ? [server] : []));
  }

  get server(): Server {
    const { running } = this;
    if (running.length === 0) throw new Error(`${this.name} is down`);
    return running[Math.floor(this.cluster.rng.next() * running.length)] as Server;
  }

  /** Rejects if the node dies meanwhile. */
  async handle(request: WireRequest): Promise<WireResponse> {
    const { handler, process } = this.server;
    const response = await Promise.race([serve(handler, request), process.ended]);
    if (response === undefined) throw new Error("connection reset");
    return response;
  }

  /** Starts a node that was killed. */
  async start(node: SimulatedNode): Promise<void> {
    await this.do(node.start());
    this.servers.set(node, await this.assemble(node));
  }

  do<T>(work: Promise<T>): Promise<T> {
    return this.cluster.time.finish(work);
  }

  // ---- clients

  call(method: RemoteRequest["method"], key: string, more: Partial<RemoteRequest> = {}): Promise<WholeResponse> {
    return this.do(this.client.call({ method, bucket: BUCKET, ...(key === "" ? {} : { key }), ...more }));
  }

  /** Returns the version id. */
  async put(key: string, body: string | Uint8Array = "", headers: Record<string, string> = {}): Promise<string> {
    const response = await this.call("PUT", key, { body: Buffer.from(body), headers });
    return response.headers.get("x-amz-version-id") ?? "null";
  }

  async putParts(key: string, parts: readonly Uint8Array[], headers: Record<string, string> = {}): Promise<string> {
    const created = await this.call("POST", key, { query: { uploads: "" }, headers });
    const uploadId = /<UploadId>([^<]*)/.exec(created.body.toString())?.[1];
    const customerKey = Object.fromEntries(Object.entries(headers).filter(([name]) => name.includes("-customer-")));
    let list = "";
    for (const [i, body] of parts.entries()) {
      const query = { uploadId, partNumber: `${i + 1}` };
      const etag = (await this.call("PUT", key, { query, body, headers: customerKey })).headers.get("etag");
      list += `<Part><PartNumber>${i + 1}</PartNumber><ETag>${etag}</ETag></Part>`;
    }
    const body = Buffer.from(`<CompleteMultipartUpload>${list}</CompleteMultipartUpload>`);
    const completed = await this.call("POST", key, { query: { uploadId }, body, headers: customerKey });
    return completed.headers.get("x-amz-version-id") ?? "null";
  }

  /** Returns the id of the new delete marker, or `versionId`. */
  async delete(key: string, versionId?: string, ifMatch?: string): Promise<string> {
    const headers = {
      "x-amz-bypass-governance-retention": "true",
      ...(ifMatch === undefined ? {} : { "if-match": ifMatch }),
    };
    return (
      (await this.call("DELETE", key, { query: { versionId }, headers })).headers.get("x-amz-version-id") ?? "null"
    );
  }

  /** "" removes the tags. */
  async tag(key: string, versionId: string, value: string): Promise<void> {
    const tags = `<Tagging><TagSet><Tag><Key>t</Key><Value>${value}</Value></Tag></TagSet></Tagging>`;
    if (value === "") await this.call("DELETE", key, { query: { tagging: "", versionId } });
    else await this.putXml(key, { tagging: "", versionId }, tags);
  }

  hold(key: string, versionId: string, status: "ON" | "OFF"): Promise<void> {
    return this.putXml(key, { "legal-hold": "", versionId }, `<LegalHold><Status>${status}</Status></LegalHold>`);
  }

  /** An empty mode clears the retention. */
  retain(key: string, versionId: string, mode: string, forMs: number): Promise<void> {
    const until = new Date(this.clock.nowMs() + forMs).toISOString();
    const fields = mode === "" ? "" : `<Mode>${mode}</Mode><RetainUntilDate>${until}</RetainUntilDate>`;
    return this.putXml(key, { retention: "", versionId }, `<Retention>${fields}</Retention>`);
  }

  async putXml(key: string, query: Record<string, string>, xml: string): Promise<void> {
    const headers = { ...md5Header(xml), "x-amz-bypass-governance-retention": "true" };
    await this.call("PUT", key, { query, headers, body: Buffer.from(xml) });
  }

  /** Adds or replaces the rule to a site. Null removes the rule and its target. */
  async replicateTo(to: Site, options: RuleOptions | null = {}): Promise<void> {
    if (options === null) this.rules.delete(to);
    else this.rules.set(to, options);
    if (this.rules.size === 0) return void (await this.call("DELETE", "", { query: { replication: "" } }));
    const targets = [...this.rules].map(([{ arn, name }, { target }]) => ({
      ...{ arn, endpoint: name, secure: true, targetbucket: BUCKET, credentials: CREDENTIALS },
      ...target,
    }));
    const { buckets, transforms } = this.server.objects;
    const document = Buffer.from(JSON.stringify({ targets }));
    await this.do(buckets.changeDocuments({ name: BUCKET }, () => sealTargets(transforms, BUCKET, document)));
    const rules = [...this.rules].map(
      ([{ arn }, { id, filter = "", enables = ENABLED, isDisabled }], priority) =>
        `<Rule>${id === undefined ? "" : `<ID>${id}</ID>`}` +
        `<Status>${isDisabled === true ? "Disabled" : "Enabled"}</Status><Priority>${priority}</Priority>` +
        `<Filter>${filter}</Filter><Destination><Bucket>${arn}</Bucket></Destination>` +
        `${enables.map((name) => `<${name}><Status>Enabled</Status></${name}>`).join("")}</Rule>`,
    );
    await this.putXml(
      "",
      { replication: "" },
      `<ReplicationConfiguration>${rules.join("")}</ReplicationConfiguration>`,
    );
  }

  /** As `sherd replicate retry`. */
  async retryFailed(): Promise<number> {
    const filter = { bucket: await this.bucket(), prefix: "", arn: "", signal: new AbortController().signal };
    return await this.do(retryFailed(this.server.replicator, filter));
  }

  // ---- what tests inspect

  bucket(): Promise<Bucket> {
    return this.do(bucketOf(this.server.objects, BUCKET));
  }

  /** With tombstones, newest first. */
  entries(key: string): Promise<readonly StoredVersion[]> {
    return this.do(this.server.objects.store.readAllVersions(BUCKET, key));
  }

  async versions(key: string): Promise<readonly StoredVersion[]> {
    return (await this.entries(key)).filter(({ isPurged }) => !isPurged);
  }

  /** One line for each version, with all that must be equal on all sites. */
  async describe(key: string): Promise<string[]> {
    return (await this.versions(key)).map((version) => {
      const settings = Object.values(settingsOf(version)).map(({ values }) => values.join("/"));
      const kind = version.isDeleteMarker ? "marker" : version.metaUsr.get("etag");
      return [version.versionId, version.modTimeNs, kind, ...settings].join(" ");
    });
  }

  async status(key: string, versionId: string): Promise<string | undefined> {
    return (await this.call("HEAD", key, { query: { versionId } })).headers.get("x-amz-replication-status");
  }

  async lag(to: Site): Promise<TargetLag> {
    return lagOf(await this.do(this.server.replicator.status.lag(BUCKET)), BUCKET, to.arn);
  }

  async isInSync(): Promise<boolean> {
    return await this.do(this.server.replicator.status.isInSync(await this.bucket(), null));
  }

  protected assemble(node: SimulatedNode): Server | Promise<Server> {
    const { cluster } = this;
    const process = node.process as NodeProcess;
    const { clock, store, catalog } = process;
    const { codec } = cluster;
    const { rng, jobs, digests: lanes, senders } = store.resources;
    const write = (line: string): void => void cluster.log.push(`${this.name} node ${node.number} ${line}`);
    const log = createLog({ json: true, quiet: false, clock, write });
    const kms = BuiltinKms.parse(`key:${Buffer.alloc(32, this.name).toString("base64")}`, { codec, rng });
    const objects: ObjectContext = {
      ...{
        store: store.pools,
        buckets: catalog,
        codec,
        clock,
        time: clock,
        rng,
        region: "",
      },
      selfCopies: processLocks(),
      ...{ ending: processLocks(), hooks: new CommitHooks(), quotas: new QuotaLedger(), defaultChecksum: null },
      complianceStaysLocal: false,
      transforms: newTransforms({ codec, jobs, rng, lanes, senders, kms }, TRANSFORMS),
    };
    const transport = this.network.from(this, () => node.process === process);
    const { pools, nodesOf, nodeLocks: locks, peers, loops } = store;
    const leases = new SetLeases({ sets: pools.configuredSets, nodesOf, locks, peers, loops });
    const table = jobTableOf(pools, clock, { log, loops, load: this.load, lease: (set) => leases.of(set) });
    leases.acquisitions.listen(() => table.leaseAcquired());
    const replicator = new Replicator({ ...store, objects, jobs: table, log, transport });
    const nowMs = (): number => clock.nowMs();
    const handler = createS3Handler({
      ...{ log, objects, codec, newRequestId: () => "0", elapsedMs: () => clock.elapsedMs(), hostId: this.name },
      ...{ dropsLeadingSlashes: false, domains: [], websiteDomains: [], cors: [], counts: new RequestCounters() },
      notifier: null as never, // no site has rules for events
      replication: new BucketReplicationApi(replicator, this.name),
      auth: { identities: IDENTITIES, region: "", nowMs, signingKeys: new SigningKeys(), signatureV2: false },
      access: new AccessFacts(objects, IDENTITIES, { objectOwnership: "ObjectWriter", versionActions: "either" }, log),
      usableSpace: () => Promise.resolve({ totalBytes: 1e12, freeBytes: 1e12 }),
    });
    leases.start();
    table.start();
    replicator.start();
    return { process, objects, replicator, handler };
  }
}
