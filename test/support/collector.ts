/** A webhook that collects audit or log entries. */

// biome-ignore lint/suspicious/noExplicitAny: tests look into it
type Entry = any;

export class Collector implements AsyncDisposable {
  /** Requests are answered with 503 while it is false. */
  isUp = true;
  readonly received: { readonly entry: Entry; readonly path: string; readonly headers: Headers }[] = [];
  private arrival = Promise.withResolvers<void>();
  private readonly server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: (request) => this.take(request) });

  get url(): string {
    return `http://127.0.0.1:${this.server.port}`;
  }

  /** Resolves with the first entry that fits, whether it has arrived already or not. */
  async find(fits: (entry: Entry, path: string) => boolean): Promise<Collector["received"][number]> {
    for (; ; await this.arrival.promise) {
      const found = this.received.find(({ entry, path }) => fits(entry, path));
      if (found !== undefined) return found;
    }
  }

  private async take(request: Request): Promise<Response> {
    const lines = (await request.text()).trim().split("\n");
    if (!this.isUp) return new Response("", { status: 503 });
    const [path, headers] = [new URL(request.url).pathname, new Headers(request.headers)];
    for (const line of lines) this.received.push({ entry: JSON.parse(line), path, headers });
    this.arrival.resolve();
    this.arrival = Promise.withResolvers();
    return new Response("");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.server.stop(true);
  }
}
