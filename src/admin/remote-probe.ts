/**
 * Checks that the bucket of a remote target exists and is versioned.
 *
 * Everything that is not an S3 server leads to the same error message. Otherwise callers could find out which addresses
 * this server can reach. The reason is only logged. Throws AdminError. Source: docs/admin.md §3.4.
 */
import { type Credentials, RemoteClient, type RemoteDeps } from "../remote/client.ts";
import { RemoteError } from "../remote/errors.ts";
import { probeVersioning } from "../remote/probe.ts";
import { AdminError } from "./errors.ts";

export interface RemoteBucket {
  readonly secure: boolean;
  /** host or host:port */
  readonly endpoint: string;
  readonly bucket: string;
  readonly region: string;
  readonly credentials: Credentials;
}

export async function demandVersionedRemote(deps: RemoteDeps, remote: RemoteBucket): Promise<void> {
  const { secure, endpoint, bucket, region, credentials } = remote;
  try {
    const client = new RemoteClient(
      { origin: `${secure ? "https" : "http"}://${endpoint}`, region, credentials },
      deps,
    );
    if ((await probeVersioning(client, bucket)).isVersioned) return;
  } catch (cause) {
    if (!(cause instanceof RemoteError)) throw cause;
    if (cause.s3Code === "NoSuchBucket")
      throw new AdminError("XMinioAdminRemoteTargetNotFoundError", `The remote bucket ${bucket} does not exist`);
    const message = `Remote service connection error: the bucket ${bucket} at ${endpoint} cannot be used`;
    throw new AdminError("XMinioAdminReplicationRemoteConnectionError", message, { reason: cause.message }, { cause });
  }
  throw new AdminError("RemoteTargetNotVersionedError", "The remote target does not have versioning enabled");
}
