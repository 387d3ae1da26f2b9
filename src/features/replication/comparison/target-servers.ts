/** What one process knows of the servers that its comparisons go to: when they started, and which are unreachable. */
import { RemoteClient, type RemoteDeps } from "#base/remote/client.ts";
import { RemoteError } from "#base/remote/errors.ts";
import type { RemoteTarget } from "../targets.ts";
import { requestRange } from "./key-range.ts";

const PROBE_EVERY_MS = 10_000;
const PROBE_TIMEOUT_MS = 5_000;
const PAUSE_MS_MIN = 250;
/** A server that hangs gets a tenth of the time, however many buckets go to it. */
const PAUSE_FACTOR = 9;

interface Server {
  /** In ms since 1970, by the server's clock. */
  startedMs: number;
  /** Elapsed times. */
  nextProbeMs: number;
  pausedUntilMs: number;
  probes: number;
}

export class TargetServers {
  /** By origin. */
  private readonly servers = new Map<string, Server>();

  constructor(
    private readonly deps: RemoteDeps,
    private readonly stopping: AbortSignal,
  ) {}

  /** When the process that answered the last probe started, by its own clock. 0 if there was no answer yet. */
  startedMs(target: RemoteTarget): number {
    return this.serverOf(target).startedMs;
  }

  /** The time until the server may be tried again. */
  pauseMs(target: RemoteTarget): number {
    return Math.max(0, this.serverOf(target).pausedUntilMs - this.deps.clock.elapsedMs());
  }

  /** Records that a request has failed without a response, after `spentMs`. */
  unreachable(target: RemoteTarget, spentMs: number): void {
    this.serverOf(target).pausedUntilMs = this.deps.clock.elapsedMs() + Math.max(PAUSE_MS_MIN, PAUSE_FACTOR * spentMs);
  }

  /** Asks the servers of these targets when they started. Each gets one request in PROBE_EVERY_MS. */
  async probe(targets: readonly RemoteTarget[]): Promise<void> {
    const byServer = Map.groupBy(targets, (target) => this.serverOf(target));
    await Promise.all(Array.from(byServer, ([server, own]) => this.probeServer(server, own)));
  }

  private async probeServer(server: Server, targets: readonly RemoteTarget[]): Promise<void> {
    const nowMs = this.deps.clock.elapsedMs();
    if (nowMs < server.nextProbeMs) return;
    server.nextProbeMs = nowMs + PROBE_EVERY_MS;

    // In turn, or one bucket that is gone would hide the restart from all others.
    const { endpoint, bucket } = targets[server.probes % targets.length] as RemoteTarget;
    server.probes++;

    const range = { prefix: "", after: "", last: "", hash: "", wantsLifecycle: false, signal: this.stopping };
    try {
      const client = new RemoteClient(endpoint, this.deps);
      const response = await requestRange(client, bucket, { ...range, timeoutMs: PROBE_TIMEOUT_MS });
      server.startedMs = response.startedMs;
    } catch (error) {
      if (!(error instanceof RemoteError)) throw error;
    }
  }

  private serverOf({ endpoint: { origin } }: RemoteTarget): Server {
    const server = this.servers.get(origin) ?? { startedMs: 0, nextProbeMs: 0, pausedUntilMs: 0, probes: 0 };
    this.servers.set(origin, server);
    return server;
  }
}
