/**
 * A simulated site whose nodes are built by the server's own `buildNode`, `openFeatures` and `frontOf`: with
 * lifecycle, tiers, identities, site replication and all background jobs. Its operator uses the admin API.
 */
import { readOptions } from "#app/config/options.ts";
import { type BuiltNode, buildNode } from "#app/node/assembly/build-node.ts";
import type { Facilities } from "#app/node/facilities/facilities.ts";
import { type Features, openFeatures } from "#app/node/features/features.ts";
import { type AdminExtras, frontOf } from "#app/node/ports/front.ts";
import type { OpenedStore } from "#app/node/store/open-store.ts";
import { CautiousTime } from "#base/core/cautious-time.ts";
import { allChildren, textOf } from "#base/core/formats/xml.ts";
import { createLog } from "#base/observe/log.ts";
import { RemoteClient, type RemoteRequest, type WholeResponse } from "#base/remote/client.ts";
import { isRefusal } from "#base/remote/errors.ts";
import type { NodeProcess, SimulatedNode } from "../cluster/simulated-cluster.ts";
import { InstantEnvelope, simulatedFacilities } from "../simulated-facilities.ts";
import { BUCKET, CREDENTIALS, type Server, Site } from "./site.ts";

export const TIER = "COLD";
const PORT = 443;

interface Parts extends Features {
  readonly store: OpenedStore;
}

export interface User {
  readonly accessKey: string;
  readonly secretKey: string;
}

export interface ListedVersion {
  readonly key: string;
  readonly versionId: string;
  readonly isMarker: boolean;
}

export class Deployment extends Site {
  /** Another root counts from the next start, and only for the operator: the clients keep CREDENTIALS. */
  root: User = CREDENTIALS;
  private readonly assembled = new WeakMap<NodeProcess, Parts>();
  private readonly envelope = new InstantEnvelope(this.cluster.codec, this.cluster.rng);

  /** Of one of the nodes that run. */
  get parts(): Parts {
    return this.assembled.get(this.server.process) as Parts;
  }

  get isUp(): boolean {
    return this.running.length > 0;
  }

  stop(): void {
    for (const node of this.cluster.nodes) if (node.process !== null) node.kill(true);
  }

  /** Starts the nodes that are down. */
  async resume(): Promise<void> {
    const down = this.cluster.nodes.filter(({ process }) => process === null);
    if (down.length < this.cluster.nodes.length) {
      for (const node of down) await this.start(node);
      return;
    }

    await this.do(Promise.all(down.map((node) => node.start())));
    await this.open();
  }

  async restart(): Promise<void> {
    this.stop();
    await this.cluster.time.pass(1_000);
    await this.resume();
  }

  // ---- clients

  /** The versions and markers of the bucket, by key and newest first. Null if the site lacks the bucket. */
  async list(): Promise<ListedVersion[] | null> {
    const request = { method: "GET", bucket: BUCKET, query: { versions: "" } } as const;
    try {
      const { xml } = await this.do(this.clientOf(CREDENTIALS).callXml(request, "ListVersionsResult"));
      const markers = new Set(allChildren(xml, "DeleteMarker"));
      const entries = xml.children.filter((child) => child.name === "Version" || markers.has(child));
      return entries.map((entry) => ({
        key: textOf(entry, "Key") ?? "",
        versionId: textOf(entry, "VersionId") ?? "",
        isMarker: markers.has(entry),
      }));
    } catch (error) {
      if (isRefusal(error, 404)) return null;
      throw error;
    }
  }

  /** The content that a GET returns; null for 404. */
  async read(key: string, versionId?: string): Promise<string | null> {
    try {
      return (await this.call("GET", key, { query: { versionId } })).body.toString();
    } catch (error) {
      if (isRefusal(error, 404)) return null;
      throw error;
    }
  }

  /** The XML of a setting of the bucket (key "") or of a version; "" if it has none. */
  async setting(name: string, key = "", versionId?: string): Promise<string> {
    try {
      return (await this.call("GET", key, { query: { [name]: "", versionId } })).body.toString();
    } catch (error) {
      if (isRefusal(error, 404) || isRefusal(error, 400)) return "";
      throw error;
    }
  }

  /** Each rule is the XML of its filter and actions. Without any, the configuration is deleted. */
  async setLifecycle(...rules: readonly string[]): Promise<void> {
    const elements = rules.map((rule, id) => `<Rule><ID>${id}</ID><Status>Enabled</Status>${rule}</Rule>`);
    if (rules.length === 0) await this.call("DELETE", "", { query: { lifecycle: "" } });
    else
      await this.putXml("", { lifecycle: "" }, `<LifecycleConfiguration>${elements.join("")}</LifecycleConfiguration>`);
  }

  /** Whether the site accepts these credentials. */
  async admits(user: User): Promise<boolean> {
    try {
      await this.do(this.clientOf(user).call({ method: "GET", path: "/" }));
      return true;
    } catch (error) {
      if (isRefusal(error, 403)) return false;
      throw error;
    }
  }

  /** Sets the bucket's policy, or with null deletes it. */
  async setPolicy(policy: object | null, by: User = CREDENTIALS): Promise<void> {
    const request = { method: policy === null ? "DELETE" : "PUT", bucket: BUCKET, query: { policy: "" } } as const;
    const body = Buffer.from(policy === null ? "" : JSON.stringify(policy));
    await this.do(this.clientOf(by).call({ ...request, body }));
  }

  // ---- the operator

  /** Calls the admin API. `json` is sent as it is, `sealed` is encrypted with the caller's secret key. */
  async admin(
    method: RemoteRequest["method"],
    operation: string,
    more: { query?: Record<string, string>; json?: unknown; sealed?: unknown; by?: User } = {},
  ): Promise<WholeResponse> {
    const { query = {}, json, sealed, by = this.root } = more;
    const plain = sealed instanceof Buffer ? sealed : Buffer.from(JSON.stringify(sealed ?? json) ?? "");
    const body = sealed === undefined ? plain : await this.envelope.seal(by.secretKey, plain);
    return await this.do(this.clientOf(by).call({ method, path: `/minio/admin/v3/${operation}`, query, body }));
  }

  /** As `mc admin replicate add`, with this site first. */
  async join(others: readonly Deployment[]): Promise<void> {
    const addresses = [this, ...others].map(({ name, root }) => ({ ...root, name, endpoints: `https://${name}` }));
    await this.admin("PUT", "site-replication/add", { sealed: addresses });
  }

  /** As `mc admin replicate rm --force`. */
  async expel(other: Deployment): Promise<void> {
    await this.admin("PUT", "site-replication/remove", { json: { sites: [other.name] } });
  }

  /** As `mc admin replicate resync start`. */
  async resync(to: Deployment): Promise<void> {
    const json = { deploymentID: to.parts.store.pools.options.deploymentId };
    await this.admin("PUT", "site-replication/resync/op", { query: { operation: "start" }, json });
  }

  /** Adds the tier, under a prefix of this deployment's own. */
  async addTier(): Promise<void> {
    const backend = { Endpoint: "https://tier", AccessKey: "a", SecretKey: "s", Bucket: "cold", Prefix: this.name };
    await this.admin("PUT", "tier", { query: { force: "true" }, sealed: { Name: TIER, Type: "s3", S3: backend } });
  }

  /** Adds the other site's bucket as a remote target, or with `arn` edits that target. Returns its ARN. */
  async setTarget(to: Deployment, arn?: string, bucket = BUCKET): Promise<string> {
    const address = { endpoint: to.name, secure: true, targetbucket: bucket, credentials: CREDENTIALS };
    const edit = { update: "true", creds: "true", bandwidth: "true" };
    const query = arn === undefined ? { bucket } : { bucket, ...edit };
    const sealed = { ...address, type: "replication", arn, bandwidthlimit: arn === undefined ? 0 : 200_000_000 };

    const { body } = await this.admin("PUT", "set-remote-target", { query, sealed });
    return JSON.parse(body.toString()) as string;
  }

  /** Makes this the bucket's only replication rule. `enables` are names of elements, such as DeleteReplication. */
  async setRule(arn: string, status: "Enabled" | "Disabled", enables: readonly string[]): Promise<void> {
    const options = enables.map((name) => `<${name}><Status>Enabled</Status></${name}>`).join("");
    const destination = `<Destination><Bucket>${arn}</Bucket></Destination>`;
    const rule = `<Rule><Status>${status}</Status><Priority>1</Priority><Filter/>${destination}${options}</Rule>`;
    await this.putXml("", { replication: "" }, `<ReplicationConfiguration>${rule}</ReplicationConfiguration>`);
  }

  clientOf(user: User, sessionToken = ""): RemoteClient {
    const endpoint = { origin: `https://${this.name}`, region: "", credentials: { ...user, sessionToken } };
    return new RemoteClient(endpoint, { transport: this.network.direct(this), clock: this.clock });
  }

  protected override async assemble(node: SimulatedNode): Promise<Server> {
    const process = node.process as NodeProcess;
    const store = { ...process.store, timeKeeper: { time: new CautiousTime(process.clock) } } as OpenedStore;
    const joined = { store, peerNodes: null, scheme: "https", port: PORT } as const;
    const environment = { SHERD_ROOT_USER: this.root.accessKey, SHERD_ROOT_PASSWORD: this.root.secretKey };
    const options = readOptions({ flags: new Map(), ignored: [] }, environment);
    const built = buildNode(options, this.facilitiesOf(node, process), joined);
    const features = await this.do(this.openFeatures(built, node));
    this.assembled.set(process, { ...features, store });

    // The histories and the report of a takeover are left out. Only the console reads them.
    const handler = frontOf(built, features, { control() {} } as unknown as AdminExtras);
    built.serving.emit();
    return { process, objects: built.objects, replicator: features.replicator, handler };
  }

  protected openFeatures(built: BuiltNode, _node: SimulatedNode): Promise<Features> {
    return openFeatures(built);
  }

  private facilitiesOf(node: SimulatedNode, process: NodeProcess): Facilities {
    const { cluster } = this;
    const { codec } = cluster;
    const { rng } = process.store.resources;
    const { clock } = process;
    const write = (line: string): void => void cluster.log.push(`${this.name} node ${node.number} ${line}`);
    const log = createLog({ json: true, quiet: false, clock, write });

    const transport = this.network.from(this, () => node.process === process);
    return simulatedFacilities({ codec, disk: node.disk, clock, rng, log, transport });
  }
}
