/** Reads an endless response of the admin API, one JSON value at a time. */
import { KEYS, requestOf } from "./server.ts";
import type { Keys } from "./signer.ts";

// biome-ignore lint/suspicious/noExplicitAny: tests look into it
type Value = any;

export class AdminStream implements AsyncDisposable {
  /** Everything that has been received. */
  text = "";
  private at = 0;

  private constructor(
    readonly status: number,
    private readonly reader: { read(): Promise<{ value?: Uint8Array | undefined }>; cancel(): Promise<void> },
  ) {}

  /** Resolves with the headers, which are sent once the subscription is in place. */
  static async open(at: { host: string; port: number }, target: string, keys: Keys = KEYS): Promise<AdminStream> {
    const [path, query = ""] = (target.startsWith("/") ? target : `/minio/admin/v3/${target}`).split("?") as [
      string,
      string?,
    ];
    const { head } = requestOf(at, "GET", path, { query, keys: { ...keys, region: "" } });
    const headers = [...head.matchAll(/^([\w-]+): (.*)\r$/gm)].map(
      ([, name, value]) => [name, value] as [string, string],
    );
    const response = await fetch(`http://${at.host}:${at.port}${path}?${query}`, { headers, keepalive: false });
    return new AdminStream(response.status, (response.body as ReadableStream<Uint8Array>).getReader());
  }

  /** Skips values until one fits. Null if the stream ends or breaks first. */
  async next(fits: (value: Value) => boolean = () => true): Promise<Value> {
    for (;;) {
      for (let end = this.text.indexOf("\n", this.at); end >= 0; end = this.text.indexOf("\n", this.at)) {
        const value: unknown = JSON.parse(this.text.slice(this.at, end));
        this.at = end + 1;
        if (fits(value)) return value;
      }
      const piece = await this.reader.read().catch(() => null);
      if (piece?.value === undefined) return null;
      this.text += Buffer.from(piece.value).toString();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.reader.cancel().catch(() => "the server has closed it");
  }
}
