/** Connection sends a command's requests to one server. It retries them, and learns the region. */
import { join } from "node:path";
import { delayAfter } from "#base/core/backoff.ts";
import { writeElement, type XmlContent, type XmlElement } from "#base/core/formats/xml.ts";
import { RemoteClient, type RemoteRequest, type StreamedResponse, type WholeResponse } from "#base/remote/client.ts";
import { expectedRegion } from "#base/remote/copy/server.ts";
import { RemoteError } from "#base/remote/errors.ts";
import { RemoteBucket } from "#base/remote/remote-bucket.ts";
import { connectionFailureOf } from "#base/sys/net/connection-failure.ts";
import { fetchTransport } from "#base/sys/net/transport.ts";
import { TrustStore } from "#base/sys/net/trust-store.ts";
import type { Shell } from "#base/sys/shell.ts";
import { configFolders, type FoundAlias } from "./aliases.ts";
import { type Call, ClientError } from "./call.ts";
import { type Expectation, explaining } from "./explaining.ts";

const BACKOFF = { firstMs: 250, maxMs: 4_000 };
/**
 * A server that has not answered yet may be a typing error, or be starting: it gets 8 s, as scripts count on the 5 s of
 * `mc`. Others get 30 s.
 */
const ATTEMPTS = { unknown: 6, known: 12 };
const CLEAN_UP_MS = 3_000;

interface ConnectionOptions extends Expectation {
  /** Files and folders of certificate authorities, besides those of the system and of the aliases' folder. */
  readonly trusted: readonly string[];
  /** Skips the verification of the certificate, for this machine's server on loopback. See `fetchTransport`. */
  readonly isOwnPort?: boolean;
  /** Whether a transient failure is retried. A request for the wrong region always is. */
  readonly retries: boolean;
}

const OF_CLIENT: ConnectionOptions = {
  expected: "S3 server",
  authorities: "certs/CAs in --config-dir",
  trusted: [],
  retries: true,
};

export class Connection {
  readonly shell: Shell;
  /** What requests are signed for. A response may change it. */
  region: string;
  private client: RemoteClient;
  private hasAnswered = false;

  /** Creates a client for the server of an alias. Throws ClientError if the alias has no valid URL. */
  constructor(
    call: Call,
    readonly name: string,
    readonly alias: FoundAlias,
    private readonly options = OF_CLIENT,
  ) {
    if (!/^https?:$/.test(URL.parse(alias.url)?.protocol ?? "")) {
      throw new ClientError(`${alias.source} has no valid http or https URL`);
    }

    const { env, clock } = call.shell;
    const system = { file: env["SSL_CERT_FILE"], folders: env["SSL_CERT_DIR"] };
    const ofAliases = configFolders(call).map((folder) => join(folder, "certs/CAs"));
    const trust = options.isOwnPort ? "own port" : new TrustStore(clock, system, [...options.trusted, ...ofAliases]);
    const transport = explaining(fetchTransport(call.has("insecure") ? "insecure" : trust), options);

    const { url, accessKey = "", secretKey = "", sessionToken = "" } = alias;
    const credentials = { accessKey, secretKey, sessionToken };
    this.region = env["MC_REGION"] || "us-east-1";
    this.client = new RemoteClient({ origin: url, region: this.region, credentials }, { transport, clock });
    this.shell = call.shell;
  }

  /** Returns a client for a bucket. Use it for one attempt only, because the next may be signed for another region. */
  bucket(name: string): RemoteBucket {
    return new RemoteBucket(this.client, name);
  }

  /** Runs `attempt` until it succeeds. Throws the last error if it is not transient, or if no retries are left. */
  async retry<T>(attempt: () => Promise<T>): Promise<T> {
    for (let failures = 1; ; failures++) {
      try {
        const result = await attempt();
        this.hasAnswered = true;
        return result;
      } catch (error) {
        await this.recover(error, failures);
      }
    }
  }

  /** Returns when the next attempt is due. Throws the error if there is to be none. */
  async recover(error: unknown, failures: number): Promise<void> {
    if (!(error instanceof RemoteError)) throw error;
    this.hasAnswered ||= error.status !== 0;
    if (failures >= (this.hasAnswered ? ATTEMPTS.known : ATTEMPTS.unknown)) throw error;

    const region = error.status === 400 && failures === 1 ? expectedRegion(error) : undefined;
    if (region !== undefined) {
      this.region = region;
      this.client = this.client.inRegion(region);
      return;
    }

    if (!this.options.retries || !isTransient(error)) throw error;
    await this.shell.clock.sleep(delayAfter(BACKOFF, failures), this.shell.signal);
  }

  /** Sends a request with retries, and returns the whole response. Throws RemoteError if the request fails. */
  call(request: RemoteRequest): Promise<WholeResponse> {
    return this.retry(() => this.client.call({ ...request, signal: this.shell.signal }));
  }

  /** Sends one request that cleans up, even if the command has been interrupted. Throws RemoteError. */
  async callAfterInterrupt(request: RemoteRequest): Promise<void> {
    await this.client.call({ ...request, timeoutMs: CLEAN_UP_MS });
  }

  /**
   * Sends a request that must not take effect twice. Throws ClientError instead of retrying if a failed request may
   * have been carried out, and otherwise behaves like `call`.
   */
  callOnce(request: RemoteRequest): Promise<WholeResponse> {
    const giveUpIfInDoubt = (error: unknown): never => {
      if (!(error instanceof RemoteError && mayHaveTakenEffect(error))) throw error;
      throw new ClientError(`${error.message}; the request may have been carried out`);
    };
    return this.retry(() => this.client.call({ ...request, signal: this.shell.signal }).catch(giveUpIfInDoubt));
  }

  /**
   * Sends a request with retries, and returns the streamed response. Throws RemoteError if the request fails. The
   * caller disposes of the response.
   */
  send(request: RemoteRequest): Promise<StreamedResponse> {
    return this.retry(() => this.client.send({ ...request, signal: this.shell.signal }));
  }

  /** Returns the body of the response as JSON. Throws SyntaxError if it is none. */
  async json(request: RemoteRequest): Promise<unknown> {
    return JSON.parse((await this.call(request)).body.toString());
  }

  callXml(request: RemoteRequest, root: string): ReturnType<RemoteClient["callXml"]> {
    return this.retry(() => this.client.callXml({ ...request, signal: this.shell.signal }, root));
  }

  async xml(request: RemoteRequest, root: string): Promise<XmlElement> {
    return (await this.callXml(request, root)).xml;
  }

  /** Reads a setting of a bucket, such as "versioning". */
  setting(bucket: string, setting: string, root: string): Promise<XmlElement> {
    return this.xml({ method: "GET", bucket, query: { [setting]: "" } }, root);
  }

  async removeSetting(bucket: string, setting: string): Promise<void> {
    await this.call({ method: "DELETE", bucket, query: { [setting]: "" } });
  }

  /** Replaces a setting of a bucket, such as "versioning". */
  async putSetting(bucket: string, setting: string, document: XmlContent | string): Promise<void> {
    const body = Buffer.from(typeof document === "string" ? document : writeElement(document));
    await this.call({ method: "PUT", bucket, query: { [setting]: "" }, headers: md5Header(body), body });
  }
}

/**
 * Returns whether an error is worth a retry. Unlike a server's background work, a command does not wait until someone
 * corrects keys, quotas or certificates.
 */
function isTransient(error: RemoteError): boolean {
  if (error.code === "Unreachable") return !["untrusted", "tls"].includes(connectionFailureOf(error.cause).kind);
  if (error.status === 400) return ["RequestTimeout", "IncompleteBody"].includes(error.s3Code);
  return error.isRetryable && error.status !== 403 && error.status !== 507;
}

function mayHaveTakenEffect({ code, cause, status }: RemoteError): boolean {
  if (code === "Unreachable") return ["closed", "other"].includes(connectionFailureOf(cause).kind);
  return code === "Timeout" || (status >= 500 && status !== 501);
}

export function md5Header(body: Uint8Array): Record<string, string> {
  return { "content-md5": new Bun.CryptoHasher("md5").update(body).digest("base64") };
}

/** Awaits a request, and returns null if the server refuses it with this code. Rethrows other errors. */
export async function unless<T>(s3Code: string, request: Promise<T>): Promise<T | null> {
  try {
    return await request;
  } catch (error) {
    if (error instanceof RemoteError && error.s3Code === s3Code) return null;
    throw error;
  }
}
