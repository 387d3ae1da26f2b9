/** LogTargets runs one LogTarget for each enabled `audit_webhook`, `audit_kafka` and `logger_webhook` setting. */
import { assert } from "#base/core/assert.ts";
import type { Backoff } from "#base/core/backoff.ts";
import { parseGoDuration } from "#base/core/formats/go-time.ts";
import { messageOf } from "#base/core/message-of.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { TrustStore } from "#base/sys/net/trust-store.ts";
import { deliverOnce } from "#base/sys/targets/deliver-once.ts";
import { type OpenSink, openKafkaSink, openWebhookSink } from "#base/sys/targets/log-sinks.ts";
import { Spool } from "#base/sys/targets/spool.ts";
import type { Log } from "../log.ts";
import { LogLimiter, ONCE } from "../log-limiter.ts";
import { type Loop, type Loops, UNTIL_WOKEN } from "../loops.ts";
import { LogTarget } from "./log-target.ts";
import type { LogTargetFacts } from "./metrics.ts";

/** How long a shutdown waits for the last entries to be delivered. */
const STOP_GRACE_MS = 5_000;
const RELOAD_RETRY: Backoff = { firstMs: 5_000, maxMs: 5_000 };
const QUEUE_SIZE_DEFAULT = 100_000;
const KAFKA_BATCH_SIZE = 100;
const ONE_ATTEMPT = { attemptsMax: 1, retry: { firstMs: 1_000, maxMs: 1_000 }, timeoutMs: 15_000 };
const DURATION_MS = { min: 10, max: 3_600_000 };

type Values = ReadonlyMap<string, string>;
/** Sub-system → target → key → value. */
type Settings = (subSystem: string) => ReadonlyMap<string, Values>;
export type Stream = "audit" | "logger";

const SUB_SYSTEMS: readonly { readonly subSystem: string; readonly stream: Stream; readonly open: OpenSink }[] = [
  { subSystem: "audit_webhook", stream: "audit", open: openWebhookSink },
  { subSystem: "audit_kafka", stream: "audit", open: openKafkaSink },
  { subSystem: "logger_webhook", stream: "logger", open: openWebhookSink },
];
type Kind = (typeof SUB_SYSTEMS)[number];

/** The stream that the targets of a sub-system receive. Undefined if it has no such targets. */
export function streamOf(subSystem: string): Stream | undefined {
  return SUB_SYSTEMS.find((kind) => kind.subSystem === subSystem)?.stream;
}

/** Whether these settings enable an audit target. */
export function hasAuditTarget(targetsOf: Settings): boolean {
  const kinds = SUB_SYSTEMS.filter(({ stream }) => stream === "audit");
  const targets = kinds.flatMap(({ subSystem }) => [...targetsOf(subSystem).values()]);
  return targets.some((values) => values.get("enable") === "on");
}

export interface LogTargetsOptions {
  readonly settings: () => Promise<Settings>;
  /** In force until `settings` has succeeded once. */
  readonly initialSettings: Settings;
  /** Keeps the spools of several nodes on one machine apart. */
  readonly nodeNumber: number;
  /** The numbers of processes that this node may have run earlier, and whose spools this one drains. */
  readonly retiredNumbers?: readonly number[];
  /** Memory for the entries of all targets together. */
  readonly bytesMax: number;
  /** Sent to webhooks. */
  readonly headers: Readonly<Record<string, string>>;
  readonly decompress: (block: Uint8Array) => Uint8Array;
  readonly trust: TrustStore;
  readonly clock: Clock;
  readonly log: Log;
  readonly loops: Loops;
}

interface Running {
  readonly kind: Kind;
  readonly id: string;
  readonly values: Values;
  readonly target: LogTarget;
}

export class LogTargets {
  /** Whether any target takes the stream. Check it before building an entry. */
  readonly wants: Record<Stream, boolean> = { audit: false, logger: false };
  private readonly running = new Map<string, Running>();
  private reloading: Promise<void> = Promise.resolve();
  private readonly loop: Loop;
  private readonly failures: LogLimiter;
  private hasLoaded = false;

  constructor(private readonly options: LogTargetsOptions) {
    const { clock, log, loops } = options;
    this.failures = new LogLimiter(clock, ONCE);
    this.loop = loops.add({
      name: "log-targets",
      everyMs: UNTIL_WOKEN,
      retry: RELOAD_RETRY,
      round: () => this.load(),
      onFailure: (error) => {
        if (this.failures.shouldLog()) log.error("log targets cannot be loaded", { message: messageOf(error) });
      },
    });
  }

  offer(stream: Stream, entry: object): void {
    const line = JSON.stringify(entry);
    for (const { kind, target } of this.running.values()) if (kind.stream === stream) target.offer(line);
  }

  /** Sends one entry past the queue, on a connection of its own. Throws the reason of a failure. */
  async sendOnce(subSystem: string, values: Values, entry: object): Promise<void> {
    const kind = SUB_SYSTEMS.find((one) => one.subSystem === subSystem);
    assert(kind !== undefined, "the sub-system has log targets");

    const { clock, trust, headers } = this.options;
    const setting = (key: string): string => values.get(key) ?? "";
    const send = async (signal: AbortSignal): Promise<void> => {
      const sink = await kind.open({ setting, trust, signal, headers });
      await sink([JSON.stringify(entry)]);
    };

    const failure = await deliverOnce(send, { ...ONE_ATTEMPT, clock, signal: new AbortController().signal });
    if (failure !== null) throw new Error(failure);
  }

  /** Resolves when every reload that has been requested is over. */
  get reloaded(): Promise<void> {
    return this.reloading;
  }

  /** Applies the current configuration. If it cannot be read, the targets stay, and it is tried again. */
  reload(): void {
    this.reloading = this.loop.runRound();
  }

  async stop(): Promise<void> {
    await this.loop.stop();
    await Promise.all([...this.running.keys()].map((name) => this.remove(name, STOP_GRACE_MS)));
  }

  facts(): LogTargetFacts[] {
    return [...this.running.values()].map(({ kind, id, values, target }) => ({
      stream: kind.stream,
      id,
      isOnline: target.isOnline,
      queued: target.length,
      ...target.totals,
      // Only the origin, because the rest of a URL can hold a secret.
      endpoint: values.get("brokers") ?? URL.parse(values.get("endpoint") ?? "")?.origin ?? "",
      isKafka: kind.open === openKafkaSink,
      state: target.state(),
    }));
  }

  private async load(): Promise<void> {
    const settings = await this.options.settings().catch(async (error: unknown) => {
      if (!this.hasLoaded) await this.apply(this.options.initialSettings);
      throw error;
    });

    this.hasLoaded = true;
    this.failures.reset();
    await this.apply(settings);
  }

  private async apply(targetsOf: Settings): Promise<void> {
    const enabled = SUB_SYSTEMS.flatMap((kind) =>
      [...targetsOf(kind.subSystem)].flatMap(([id, values]) =>
        values.get("enable") === "on" ? [{ kind, id, values }] : [],
      ),
    );
    const wanted = new Map(enabled.map((one) => [`${one.kind.subSystem}:${one.id}`, one]));

    for (const [name, settings] of wanted) {
      const before = this.running.get(name);
      if (before !== undefined && Bun.deepEquals(before.values, settings.values)) continue;

      // A target whose settings are corrected keeps its backlog. It takes entries until its successor exists.
      await before?.target.stop(0);
      const target = this.open(name, settings);
      this.running.set(name, { ...settings, target });
      this.wants[settings.kind.stream] = true;

      for (const { line, timeMs } of before?.target.takeBacklog() ?? []) target.offer(line, timeMs);
    }

    const removed = [...this.running.keys()].filter((name) => !wanted.has(name));
    await Promise.all(removed.map((name) => this.remove(name, STOP_GRACE_MS)));
  }

  private async remove(name: string, graceMs: number): Promise<void> {
    const target = this.running.get(name)?.target;
    this.running.delete(name);
    for (const stream of ["audit", "logger"] as const) {
      this.wants[stream] = [...this.running.values()].some(({ kind }) => kind.stream === stream);
    }

    await target?.stop(graceMs);
    const lost = target?.takeBacklog().length ?? 0;
    if (lost === 0) return;

    const message = `${lost} were not delivered before it was stopped`;
    this.options.log.error("log target drops entries", { target: name, message });
  }

  private open(name: string, { kind, id, values }: Omit<Running, "target">): LogTarget {
    const { clock, log, trust, headers, decompress, nodeNumber, retiredNumbers = [] } = this.options;
    const setting = (key: string): string => values.get(key) ?? "";
    const count = (key: string, fallback: number): number =>
      /^[1-9]\d*$/.test(setting(key)) ? Number(setting(key)) : fallback;
    const durationMs = (key: string, fallback: number): number =>
      Math.min(DURATION_MS.max, Math.max(DURATION_MS.min, parseGoDuration(setting(key)) || fallback));

    const isKafka = kind.open === openKafkaSink;
    const queueDir = setting("queue_dir");
    const directoryOf = (peer: number): string =>
      `${queueDir}/sherd-${kind.subSystem}-${encodeURIComponent(id)}-${peer}`;
    const directory = directoryOf(nodeNumber);
    const retired = retiredNumbers.map(directoryOf);
    const minioName = isKafka ? "minio-kafka-audit" : `minio-http-${kind.stream}-${encodeURIComponent(id)}`;
    const minioDirectory = `${queueDir}/${minioName}`;

    return new LogTarget({
      name,
      clock,
      log,
      batchSize: isKafka ? KAFKA_BATCH_SIZE : count("batch_size", 1),
      queueSize: count("queue_size", QUEUE_SIZE_DEFAULT),
      bytesMax: () => this.options.bytesMax / Math.max(1, this.running.size),
      attemptsMax: 1 + count("max_retry", Number.POSITIVE_INFINITY),
      retryMs: durationMs("retry_interval", 3_000),
      timeoutMs: durationMs("http_timeout", isKafka ? 15_000 : 5_000),
      connect: (signal) => kind.open({ setting, trust, signal, headers }),
      openSpool: queueDir === "" ? null : () => Spool.open({ directory, retired, minioDirectory, decompress }),
    });
  }
}
