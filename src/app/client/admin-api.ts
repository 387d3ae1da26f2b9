/** AdminApi calls MinIO's admin API at an alias, by default the command's first operand. */

import type { RemoteRequest, WholeResponse } from "#base/remote/client.ts";
import type { ResponseOf } from "#base/responses/admin-responses.ts";
import type { PasswordEnvelope } from "#domain/iam/password-envelope.ts";
import { type Call, jsonIn } from "./call.ts";
import type { Connection } from "./connection.ts";
import { jsonLines } from "./json-lines.ts";
import { remotePlaceOf } from "./places.ts";

type Method = RemoteRequest["method"];
type Query = NonNullable<RemoteRequest["query"]>;
type Parsed<Route extends string> = NonNullable<ResponseOf<Route>>;

export class AdminApi {
  readonly server: Connection;

  /**
   * Creates a client for the admin API of the operand's server. `timeoutMs` is how long `send` waits for a response, by
   * default the timeout of RemoteClient. Throws ClientError if the operand names no alias.
   */
  constructor(
    call: Call,
    operand = call.operand(0),
    private readonly timeoutMs?: number,
  ) {
    this.server = remotePlaceOf(call, operand).server;
  }

  send(method: Method, operation: string, query: Query = {}, body?: Uint8Array): Promise<WholeResponse> {
    return this.server.call({ ...adminRequest(method, operation, query, body), timeoutMs: this.timeoutMs });
  }

  /** Sends a text, or a value as JSON, encrypted with the caller's secret key. */
  async sendSealed(method: Method, operation: string, query: Query, value: object | string): Promise<WholeResponse> {
    const envelope = await this.envelope();
    const plain = Buffer.from(typeof value === "string" ? value : JSON.stringify(value));
    return await this.send(method, operation, query, await envelope.seal(this.server.alias.secretKey ?? "", plain));
  }

  async get<P extends string>(operation: P, query: Query = {}): Promise<Parsed<`GET ${P}`>> {
    return parsed<`GET ${P}`>(await this.send("GET", operation, query));
  }

  /** Like `get`, for a response that is encrypted. */
  async getSealed<P extends string>(operation: P, query: Query = {}): Promise<Parsed<`GET ${P}`>> {
    return parsed<`GET ${P}`>({ body: await this.getOpened(operation, query) });
  }

  async getOpened(operation: string, query: Query = {}): Promise<Buffer> {
    const { body } = await this.send("GET", operation, query);
    const envelope = await this.envelope();
    return Buffer.from(await envelope.open(this.server.alias.secretKey ?? "", body));
  }

  /** Yields the values of a response that has one on each line. */
  async *lines<M extends Method, P extends string>(method: M, operation: P, query: Query = {}) {
    using response = await this.server.send(adminRequest(method, operation, query));
    yield* jsonLines(response.body, { parse: (value) => value as ResponseOf<`${M} ${P}`> });
  }

  /** Loads the encryption of admin calls on demand, so that other commands start without the codec. */
  private async envelope(): Promise<PasswordEnvelope> {
    const { loadCodec } = await import("#base/codec/native.ts");
    const { PasswordEnvelope } = await import("#domain/iam/password-envelope.ts");
    return new PasswordEnvelope(loadCodec(), this.server.shell.rng);
  }
}

export function adminRequest(method: Method, operation: string, query: Query = {}, body?: Uint8Array): RemoteRequest {
  // MinIO attaches no policy without it.
  const headers = body === undefined ? {} : { "content-type": "application/octet-stream" };
  return { method, path: `/minio/admin/v3/${operation}`, query, headers, body };
}

/**
 * Parses a JSON response, and throws ClientError if that fails. The shape is not checked: the client only prints what
 * it gets. Go writes an empty list as null.
 */
export function parsed<Route extends string>({ body }: Pick<WholeResponse, "body">): Parsed<Route> {
  const text = body.toString().trim();
  return jsonIn(text === "null" ? "[]" : text, "the server's response") as Parsed<Route>;
}
