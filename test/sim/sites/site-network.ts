/** The network between simulated sites. A request that its sender has abandoned can still arrive. */
import { sourceOf } from "#base/core/streams/byte-stream.ts";
import type { Transport, TransportResponse } from "#base/sys/net/transport.ts";
import type { SimulatedTime } from "../cluster/simulated-time.ts";
import { collected, type WireRequest, type WireResponse } from "./exchange.ts";

export interface Host {
  readonly name: string;
  handle(request: WireRequest): Promise<WireResponse>;
}

export interface Message extends WireRequest {
  readonly from: string;
  readonly to: string;
  /** Not a probe and not a read. */
  readonly isWrite: boolean;
}

/** Stands between two sites. `deliver` passes a request on. A rejection is a broken connection. */
export type Middlebox = (
  message: Message,
  deliver: (changed?: WireRequest) => Promise<WireResponse>,
) => Promise<WireResponse>;

/** Makes the target look like MinIO. */
export const asMinio: Middlebox = async (_, deliver) => {
  const response = await deliver();
  const headers = new Map([...response.headers, ["server", "MinIO"]]);
  headers.delete("x-sherd-replication");
  return { ...response, headers };
};

const DELAY_MS = 5;

export class SiteNetwork {
  readonly hosts = new Map<string, Host>();
  /** Everything that was sent, whether or not it arrived. */
  readonly sent: Message[] = [];
  middlebox: Middlebox | null = null;
  inFlight = 0;
  /** Requests of `deliverLate` that have not been served yet. */
  lateRequests = 0;
  private readonly cuts = new Set<string>();

  constructor(private readonly time: SimulatedTime) {}

  cut(from: Host, to: Host): void {
    this.cuts.add(`${from.name} ${to.name}`);
  }

  mend(from: Host, to: Host): void {
    this.cuts.delete(`${from.name} ${to.name}`);
  }

  mendAll(): void {
    this.cuts.clear();
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.time.after(ms, resolve));
  }

  /** For a middlebox: delivers a request after `ms`, when nobody waits for its response any more. */
  deliverLate(ms: number, deliver: () => Promise<WireResponse>): void {
    this.lateRequests++;
    const arrival = this.sleep(ms).then(deliver);
    const arrived = () => this.lateRequests--;
    arrival.then(arrived, arrived);
  }

  /** For the clients of a site. */
  direct(host: Host): Transport {
    return async (request) => streamed(await host.handle(await collected(request)));
  }

  /** For one process of a site. Once it is dead it sends and receives nothing. */
  from(source: Host, isAlive: () => boolean): Transport {
    const whileAlive = (): Promise<void> => (isAlive() ? Promise.resolve() : new Promise(() => undefined));
    return async (request) => {
      const { signal, origin } = request;
      const wire = await collected(request);
      await whileAlive();
      signal.throwIfAborted();
      const isWrite = !["GET", "HEAD"].includes(wire.method) && !wire.target.includes("deleteme");
      const carried = this.carry({ ...wire, from: source.name, to: new URL(origin).host, isWrite });
      const aborted = new Promise<never>((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
      try {
        return streamed(await Promise.race([carried, aborted]));
      } finally {
        await whileAlive();
      }
    };
  }

  private async carry(message: Message): Promise<WireResponse> {
    this.sent.push(message);
    this.inFlight++;
    try {
      await this.sleep(DELAY_MS);
      const host = this.hosts.get(message.to);
      if (host === undefined || this.cuts.has(`${message.from} ${message.to}`)) throw new Error("no route to host");
      const deliver = (changed: WireRequest = message): Promise<WireResponse> => host.handle(changed);
      return await (this.middlebox?.(message, deliver) ?? deliver());
    } finally {
      this.inFlight--;
    }
  }
}

export function streamed({ status, headers, body }: WireResponse): TransportResponse {
  return { status, headers, body: sourceOf(body) };
}
