/** AdminApi calls MinIO's admin API at the alias that is a command's first operand. */
import type { PasswordEnvelope } from "../iam/password-envelope.ts";
import type { RemoteRequest } from "../remote/client.ts";
import { type Call, type Fields, jsonIn } from "./call.ts";
import type { Connection } from "./connection.ts";
import { remotePlaceOf } from "./places.ts";

type Method = RemoteRequest["method"];
type Query = NonNullable<RemoteRequest["query"]>;

export class AdminApi {
  private readonly server: Connection;

  constructor(call: Call) {
    this.server = remotePlaceOf(call, call.operand(0)).server;
  }

  /** Returns the body of the response. */
  async send(method: Method, operation: string, query: Query = {}, body?: Uint8Array): Promise<Buffer> {
    // MinIO attaches no policy without it.
    const headers = body === undefined ? {} : { "content-type": "application/octet-stream" };
    return (await this.server.call({ method, path: `/minio/admin/v3/${operation}`, query, headers, body })).body;
  }

  /** Sends a body that is encrypted with the caller's secret key. */
  async sendSealed(method: Method, operation: string, query: Query, value: Fields): Promise<Buffer> {
    const envelope = await this.envelope();
    const body = await envelope.seal(this.server.alias.secretKey ?? "", Buffer.from(JSON.stringify(value)));
    return await this.send(method, operation, query, body);
  }

  /** `T` is not checked: the client only prints what it gets. */
  async get<T>(operation: string, query: Query = {}): Promise<T> {
    return parsed(await this.send("GET", operation, query));
  }

  /** Like `get`, for a response that is encrypted. */
  async getSealed<T>(operation: string, query: Query = {}): Promise<T> {
    const body = await this.send("GET", operation, query);
    const envelope = await this.envelope();
    return parsed(await envelope.open(this.server.alias.secretKey ?? "", body));
  }

  /** Loaded on demand, so that other commands start without the codec. */
  private async envelope(): Promise<PasswordEnvelope> {
    const { loadCodec } = await import("../codec/native.ts");
    const { PasswordEnvelope } = await import("../iam/password-envelope.ts");
    return new PasswordEnvelope(loadCodec(), this.server.shell.rng);
  }
}

/** Go writes an empty list as null. */
function parsed<T>(body: Uint8Array): T {
  const text = Buffer.from(body).toString().trim();
  return jsonIn(text === "null" ? "[]" : text, "the server's response") as T;
}
