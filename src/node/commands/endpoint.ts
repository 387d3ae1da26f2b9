/** Makes the client for a server that an operand of a command names. */
import { trustStoreOf } from "../../background/certificate-watch.ts";
import type { RemoteOperand } from "../../config/operands/remote-operand.ts";
import type { ServerOptions } from "../../config/options.ts";
import { RemoteClient } from "../../remote/client.ts";
import { RemoteError } from "../../remote/errors.ts";
import { fetchTransport } from "../../sys/net/transport.ts";
import type { CommandRuntime } from "./command.ts";

/** The client trusts the authorities of the system, of `--certs-dir` and of `mc`. */
export function clientOf(operand: RemoteOperand, options: ServerOptions, runtime: CommandRuntime): RemoteClient {
  const trust = operand.caFolders.reduce((store, folder) => store.with(folder), trustStoreOf(options, runtime));
  return new RemoteClient(
    { origin: operand.origin, region: options.region, credentials: operand.credentials },
    { transport: fetchTransport(trust), clock: runtime.clock },
  );
}

/** Returns a rejection handler that adds advice to the two refusals that an operator can fix, and rethrows. */
export function explainRefusal({ name, credentialsFrom }: RemoteOperand): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof RemoteError)) throw error;
    if (error.status === 403)
      throw new RemoteError("BadResponse", `${error.message} (the credentials are from ${credentialsFrom})`);
    if (error.status === 426 || error.s3Code === "NoSuchAdminOperation")
      throw new RemoteError("BadResponse", `${name} does not know this command: it is MinIO, or an older sherd`);
    throw error;
  };
}
