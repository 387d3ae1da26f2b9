/** A webhook on loopback that collects the events it accepts. */

// biome-ignore lint/suspicious/noExplicitAny: tests look into it
export type Envelope = any;

export class WebhookReceiver implements AsyncDisposable {
  readonly events: Envelope[] = [];
  /** Of the last request. */
  headers = new Headers();
  /** Returns the status for an event. Only 200 accepts it. */
  respond: (event: Envelope) => number | Promise<number> = () => 200;
  private changed = Promise.withResolvers<void>();
  private readonly server: Bun.Server<undefined>;

  constructor(private readonly tls?: Bun.TLSOptions) {
    const fetch = async (request: Request): Promise<Response> => {
      const event: Envelope = await request.json();
      this.headers = request.headers;
      const status = await this.respond(event);
      if (status === 200) this.events.push(event);
      this.changed.resolve();
      this.changed = Promise.withResolvers();
      return new Response(null, { status });
    };
    this.server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch, ...(tls === undefined ? {} : { tls }) });
  }

  get url(): string {
    return `${this.tls === undefined ? "http" : "https"}://127.0.0.1:${this.server.port}/events`;
  }

  /** Waits until `find` returns a value other than undefined or false. */
  async until<T>(find: (events: readonly Envelope[]) => T | undefined | false): Promise<T> {
    for (;;) {
      const found = find(this.events);
      if (found !== undefined && found !== false) return found;
      await this.changed.promise;
    }
  }

  /** Waits for an event, and returns its record. `key` is `bucket/key`. */
  async record(name: string, key: string): Promise<Envelope> {
    return (await this.until((all) => all.find((one) => one.EventName === `s3:${name}` && one.Key === key))).Records[0];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.server.stop(true);
  }
}

/** A NotificationConfiguration with one rule. `events` are named without `s3:`. */
export function notificationRule(
  target: string,
  events: readonly string[],
  filter: Record<string, string> = {},
): string {
  const rules = Object.entries(filter).map(
    ([name, value]) => `<FilterRule><Name>${name}</Name><Value>${value}</Value></FilterRule>`,
  );
  return (
    `<NotificationConfiguration><QueueConfiguration>${events.map((name) => `<Event>s3:${name}</Event>`).join("")}` +
    `<Filter><S3Key>${rules.join("")}</S3Key></Filter><Queue>arn:minio:sqs::${target}</Queue>` +
    "</QueueConfiguration></NotificationConfiguration>"
  );
}
