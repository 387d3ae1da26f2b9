/** Sets up bucket replication as `mc replicate add` does, for `make run SITES=2`, the tests and the benchmark. */
import { createHash } from "node:crypto";
import { loadCodec } from "#base/codec/native.ts";
import { RemoteClient, type RemoteRequest } from "#base/remote/client.ts";
import { RemoteError } from "#base/remote/errors.ts";
import { realClock } from "#base/sys/clock.ts";
import { fetchTransport } from "#base/sys/net/transport.ts";
import { TrustStore } from "#base/sys/net/trust-store.ts";
import { realRng } from "#base/sys/rng.ts";
import { PasswordEnvelope } from "#domain/iam/password-envelope.ts";

export interface Site {
  readonly url: string;
  readonly accessKey: string;
  readonly secretKey: string;
}

const START_TIMEOUT_MS = 60_000;
const ENABLED = "<Status>Enabled</Status>";

/** Creates the bucket with versioning, unless it exists. Waits for a server that is starting. */
export async function makeVersionedBucket(site: Site, bucket: string): Promise<void> {
  await call(site, { method: "PUT", bucket }).catch((error: unknown) => {
    if (!(error instanceof RemoteError) || error.s3Code !== "BucketAlreadyOwnedByYou") throw error;
  });
  await putDocument(site, bucket, "versioning", `<VersioningConfiguration>${ENABLED}</VersioningConfiguration>`);
}

/** Replicates `bucket` to the bucket of that name at `to`. Replaces other rules, and can be repeated. */
export async function replicateBucket(from: Site, to: Site, bucket: string, { deletes = true } = {}): Promise<void> {
  const { host, protocol } = new URL(to.url);
  const target = {
    endpoint: host,
    secure: protocol === "https:",
    credentials: { accessKey: to.accessKey, secretKey: to.secretKey },
    targetbucket: bucket,
    type: "replication",
    api: "s3v4",
  };
  const envelope = new PasswordEnvelope(loadCodec({ isa: -1 }), realRng());
  const body = await envelope.seal(from.secretKey, Buffer.from(JSON.stringify(target)));
  const arn: unknown = JSON.parse(
    await call(from, { method: "PUT", path: "/minio/admin/v3/set-remote-target", query: { bucket }, body }),
  );
  const options = ["DeleteMarkerReplication", "ExistingObjectReplication", ...(deletes ? ["DeleteReplication"] : [])];
  const rule =
    `<ID>all</ID>${ENABLED}<Priority>1</Priority><Filter><Prefix></Prefix></Filter>` +
    options.map((name) => `<${name}>${ENABLED}</${name}>`).join("") +
    `<Destination><Bucket>${String(arn)}</Bucket></Destination>`;
  await putDocument(
    from,
    bucket,
    "replication",
    `<ReplicationConfiguration><Rule>${rule}</Rule></ReplicationConfiguration>`,
  );
}

async function putDocument(site: Site, bucket: string, name: string, text: string): Promise<void> {
  const headers = { "content-md5": createHash("md5").update(text).digest("base64") };
  await call(site, { method: "PUT", bucket, query: { [name]: "" }, headers, body: Buffer.from(text) });
}

async function call({ url, accessKey, secretKey }: Site, request: RemoteRequest): Promise<string> {
  const clock = realClock();
  const client = new RemoteClient(
    { origin: url, region: "", credentials: { accessKey, secretKey, sessionToken: "" } },
    { transport: fetchTransport(new TrustStore(clock, {}, [])), clock },
  );
  for (const untilMs = clock.elapsedMs() + START_TIMEOUT_MS; ; await clock.sleep(100)) {
    try {
      return (await client.call(request)).body.toString();
    } catch (error) {
      const isStarting = error instanceof RemoteError && (error.code === "Unreachable" || error.status === 503);
      if (!isStarting || clock.elapsedMs() > untilMs) throw error;
    }
  }
}

// `bun replicate-bucket.ts BUCKET URL URL` creates the bucket on both servers and replicates it both ways.
if (import.meta.main) {
  const [bucket = "", one = "", two = ""] = process.argv.slice(2);
  const setting = (name: string): string =>
    process.env[`SHERD_${name}`] || process.env[`MINIO_${name}`] || "minioadmin";
  const siteAt = (url: string): Site => ({ url, accessKey: setting("ROOT_USER"), secretKey: setting("ROOT_PASSWORD") });
  for (const url of [one, two]) await makeVersionedBucket(siteAt(url), bucket);
  await replicateBucket(siteAt(one), siteAt(two), bucket);
  await replicateBucket(siteAt(two), siteAt(one), bucket);
  process.stdout.write(`The bucket "${bucket}" is replicated both ways between ${one} and ${two}.\n`);
  process.exit(0);
}
