/**
 * DeadTargets gives a server a target of every kind, all at one address: for audit entries, the log, events,
 * replication and a tier. A second server stands there while they are set up. Then the address fails in several ways.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { sealedWith } from "../../test/support/admin-client.ts";
import { md5Header } from "../../test/support/server.ts";
import { notificationRule } from "../../test/support/webhook-receiver.ts";
import { type Call, Client, Payload } from "./load.ts";
import { type StartedServer, serve } from "./server-process.ts";

export const FAILURES = ["refuse connections", "respond with 500", "never respond"] as const;
/** Each has events. The first is replicated, and the second moves to the tier. */
export const BUCKETS = ["mirrored", "tiered"] as const;
/** Objects that are in the tier before it fails. */
export const TIERED_OBJECTS = 1_000;

const VERSIONED = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const TO_TIER =
  "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>" +
  "<Transition><Days>0</Days><StorageClass>COLD</StorageClass></Transition></Rule></LifecycleConfiguration>";

interface Credentials {
  readonly user: string;
  readonly password: string;
}

export class DeadTargets {
  private listener: Bun.Server<undefined> | null = null;

  private constructor(
    private readonly standIn: StartedServer,
    private readonly credentials: Credentials,
  ) {}

  static async start(binary: string, folder: string, credentials: Credentials): Promise<DeadTargets> {
    const drive = join(folder, "target");
    mkdirSync(drive);
    return new DeadTargets(await serve(binary, [drive], credentials), credentials);
  }

  /** For the server under load. */
  get environment(): Record<string, string> {
    const webhooks = ["AUDIT", "LOGGER", "NOTIFY"].flatMap((kind) => [
      [`MINIO_${kind}_WEBHOOK_ENABLE_DEAD`, "on"],
      [`MINIO_${kind}_WEBHOOK_ENDPOINT_DEAD`, `${this.standIn.endpoint}/minio/hook`],
    ]);
    return Object.fromEntries(webhooks);
  }

  /** Makes the buckets and their rules, and waits until `/tiered/old/N` are in the tier. */
  async setUp(server: StartedServer): Promise<void> {
    const { user: accessKey, password: secretKey } = this.credentials;
    const { endpoint } = this.standIn;
    const keys = { accessKey, secretKey, signsPayload: true };
    const client = new Client({ endpoint: new URL(server.endpoint), ...keys });
    const target = new Client({ endpoint: new URL(endpoint), ...keys });

    for (const bucket of BUCKETS)
      for (const one of [client, target]) await demand(one, { method: "PUT", path: `/${bucket}` });
    for (const one of [client, target]) await configure(one, "mirrored", "versioning", VERSIONED);
    target.close();

    const tier = { Endpoint: endpoint, AccessKey: accessKey, SecretKey: secretKey, Bucket: "tiered" };
    await this.admin(client, "tier", "force=true", { Name: "COLD", Type: "s3", S3: tier });
    await configure(client, "tiered", "lifecycle", TO_TIER);

    const address = { endpoint: new URL(endpoint).host, targetbucket: "mirrored", type: "replication" };
    const remote = { ...address, credentials: { accessKey, secretKey } };
    const arn = JSON.parse(await this.admin(client, "set-remote-target", "bucket=mirrored", remote));
    const destination = `<Destination><Bucket>${arn}</Bucket></Destination>`;
    const rule = `<Rule><Status>Enabled</Status><Priority>1</Priority><Filter/>${destination}</Rule>`;
    await configure(client, "mirrored", "replication", `<ReplicationConfiguration>${rule}</ReplicationConfiguration>`);

    const body = Payload.random(100);
    for (let n = 0; n < TIERED_OBJECTS; n++) await demand(client, { method: "PUT", path: `/tiered/old/${n}`, body });
    const listing = { method: "GET", path: "/tiered", query: "list-type=2" } as const;
    while ((await demand(client, listing)).includes("STANDARD")) await Bun.sleep(500);

    const events = notificationRule("DEAD:webhook", ["ObjectCreated:*", "ObjectRemoved:*", "ObjectAccessed:*"]);
    for (const bucket of BUCKETS) await configure(client, bucket, "notification", events);
    client.close();
  }

  async fail(how: (typeof FAILURES)[number]): Promise<void> {
    await this.stop();
    if (how === "refuse connections") return;

    const fetch = (request: Request): Response | Promise<Response> => {
      // The probes of replication succeed, so that its versions are tried.
      const isProbe = /versioning|object-lock|deleteme/.test(request.url);
      if (isProbe) return new Response(VERSIONED);
      return how === "never respond" ? new Promise(() => undefined) : new Response(null, { status: 500 });
    };
    const { port } = new URL(this.standIn.endpoint);
    this.listener = Bun.serve({ hostname: "127.0.0.1", port, idleTimeout: 0, fetch });
  }

  async stop(): Promise<void> {
    await this.standIn.stop();
    // Not awaited: it would wait for the requests that never get a response.
    this.listener?.stop(true).catch(() => "it is not used again");
    this.listener = null;
  }

  private async admin(client: Client, operation: string, query: string, value: object): Promise<string> {
    const body = new Payload(await sealedWith(this.credentials.password, value));
    return await demand(client, { method: "PUT", path: `/minio/admin/v3/${operation}`, query, body });
  }
}

function configure(client: Client, bucket: string, setting: string, xml: string): Promise<string> {
  const body = new Payload(Buffer.from(xml));
  return demand(client, { method: "PUT", path: `/${bucket}`, query: `${setting}=`, headers: md5Header(xml), body });
}

/** Returns the body of the response. Throws unless it is a success. */
export async function demand(client: Client, call: Call): Promise<string> {
  const { status, text } = await client.send(call, true);
  if (status >= 300) throw new Error(`${call.method} ${call.path}: ${status} ${text}`);
  return text;
}
