/** Targets follows the server's configuration, and keeps a TargetQueue for each event target in it. */
import { assert } from "#base/core/assert.ts";
import type { Backoff } from "#base/core/backoff.ts";
import { messageOf } from "#base/core/message-of.ts";
import { LogLimiter, ONCE } from "#base/observe/log-limiter.ts";
import { type Loop, UNTIL_WOKEN } from "#base/observe/loops.ts";
import type { ConnectOptions, Message } from "#base/sys/targets/connection.ts";
import { type Connector, reasonOf, TargetConnector } from "#base/sys/targets/target-connector.ts";
import type { TargetType } from "#base/sys/targets/target-types.ts";
import type { ConfigStore } from "#features/settings/config-store.ts";
import { SettingsError } from "#features/settings/errors.ts";
import { removeAbandoned } from "./abandoned.ts";
import type { BucketEvent } from "./event.ts";
import type { JournalEntry } from "./journal.ts";
import { type ImportDeps, importQueueDir } from "./queue-import.ts";
import { folderOf, type QueueDeps, TargetQueue } from "./target-queue.ts";

const RETRY: Backoff = { firstMs: 2_000, maxMs: 2_000 };
/** A rule can reach this node before its target does. An unknown name causes a reload if the last is this old. */
const FRESH_MS = 2_000;
const CLEANUP_MS = { first: 10 * 60_000, every: 24 * 3_600_000 };
const TIMEOUTS = { connectMs: 10_000, sendMs: 30_000 };
/** A target takes either one event in each of many requests, or one batch at a time, which keeps their order. */
const SINGLY = { batchMax: 1, requestsMax: 32 };
const IN_BATCHES = { batchMax: 256, requestsMax: 1 };

type Values = ReadonlyMap<string, string>;

export interface TargetsDeps extends QueueDeps, ImportDeps, Pick<ConnectOptions, "trust" | "hash"> {
  readonly config: Pick<ConfigStore, "effectiveOfAll" | "changes" | "validators">;
  readonly types: readonly TargetType[];
  /** Memory for the keys with failing events, of all targets together. */
  readonly laneBytes: number;
  messageOf(event: BucketEvent): Message;
  /** The time by which data are cleaned up. */
  readonly time: { nowMs(): number };
}

export class Targets {
  /** By `id:type`. The queue of a removed target stays until the next cleanup. Its journal stays longer. */
  private readonly queues = new Map<string, TargetQueue>();
  /** The settings of the enabled targets. Null until the configuration has been read. */
  private enabled: ReadonlyMap<string, Values> | null = null;
  /** Also the disabled ones. */
  private configured: readonly string[] = [];
  private loading: Promise<void> = Promise.resolve();
  private loadedMs = Number.NEGATIVE_INFINITY;
  private readonly reloading: Loop;
  private readonly cleaning: Loop;
  private readonly failures: LogLimiter;

  constructor(private readonly deps: TargetsDeps) {
    const { clock, log, loops } = deps;
    this.failures = new LogLimiter(clock, ONCE);

    this.reloading = loops.add({
      name: "event-targets",
      everyMs: UNTIL_WOKEN,
      retry: RETRY,
      round: () => this.load(),
      onFailure: (error) => {
        if (this.failures.shouldLog()) log.warn("cannot read the event targets", { message: messageOf(error) });
      },
    });
    this.cleaning = loops.add({
      name: "event-cleanup",
      everyMs: CLEANUP_MS.every,
      hasLongRounds: true,
      round: (signal) => this.cleanUp(signal),
      onFailure: (error) => log.warn("event journal unavailable", { message: messageOf(error) }),
    });

    deps.config.changes.listen(() => this.reload());
    deps.config.validators.push((subSystem, id, values) => this.validate(subSystem, id, values));
  }

  /** Reads the configuration. Does not wait for any target. */
  async start(): Promise<void> {
    this.reload();
    await this.loading;
    this.cleaning.start(CLEANUP_MS.first);
  }

  async stop(): Promise<void> {
    await this.reloading.stop();
    await Promise.all([this.cleaning.stop(), ...[...this.queues.values()].map((queue) => queue.stop())]);
  }

  /** The queues of the enabled targets. */
  get active(): TargetQueue[] {
    return [...(this.enabled?.keys() ?? [])].map((name) => this.queueOf(name));
  }

  /** Resolves when every reload that has been requested is over. */
  loaded(): Promise<void> {
    return this.loading;
  }

  /** Returns the names of the enabled targets, as the drives have them now. */
  async names(): Promise<ReadonlySet<string>> {
    this.reload();
    await this.loading;
    return new Set(this.enabled?.keys());
  }

  /**
   * Returns the queues of those targets that are enabled. While the configuration cannot be read, all are taken to be,
   * and their events wait in the journal.
   */
  find(names: readonly string[]): readonly TargetQueue[] | Promise<readonly TargetQueue[]> {
    const found = () => names.filter((name) => this.enabled?.has(name) ?? true).map((name) => this.queueOf(name));
    const queues = found();
    if (queues.length === names.length) return queues;

    if (this.deps.clock.elapsedMs() - this.loadedMs > FRESH_MS) this.reload();
    return this.loading.then(found);
  }

  /** The last field of the ARNs of a sub-system's targets. Undefined if it has no event targets. */
  typeNameOf(subSystem: string): string | undefined {
    return this.typeOf(subSystem)?.name;
  }

  /** Sends one event past the journal, on a connection of its own. Throws the reason of a failure. */
  async sendOnce(subSystem: string, values: Values, event: BucketEvent): Promise<void> {
    const type = this.typeOf(subSystem);
    assert(type !== undefined, "the sub-system has event targets");

    const connector = this.connectorFor(type, values);
    try {
      await connector.connect();
      await connector.send([{ event }]);
    } finally {
      connector.close();
    }
  }

  private typeOf(subSystem: string): TargetType | undefined {
    return this.deps.types.find((one) => one.subSystem === subSystem);
  }

  private queueOf(name: string): TargetQueue {
    const share = (): number => this.deps.laneBytes / this.queues.size;
    const queue = this.queues.get(name) ?? new TargetQueue(name, this.deps, share);
    this.queues.set(name, queue);
    return queue;
  }

  /**
   * Schedules a reload of the targets. Reloads run one after the other, so that an older configuration cannot replace a
   * newer one.
   */
  private reload(): void {
    this.loadedMs = this.deps.clock.elapsedMs();
    this.loading = this.reloading.runRound();
  }

  private async load(): Promise<void> {
    const { config, types } = this.deps;
    const effective = await config.effectiveOfAll();
    const all = types.flatMap((type) =>
      [...effective(type.subSystem)].map(([id, values]) => ({ name: `${id}:${type.name}`, id, type, values })),
    );
    const enabled = all.filter(({ values }) => isEnabled(values));

    const before = this.enabled;
    this.configured = all.filter(({ id, values }) => id !== "_" || isEnabled(values)).map(({ name }) => name);
    this.enabled = new Map(enabled.map(({ name, values }) => [name, values]));

    for (const [name, queue] of this.queues) if (!this.enabled.has(name)) queue.delivery.connectTo(null);
    for (const target of enabled) if (!Bun.deepEquals(before?.get(target.name), target.values)) this.open(target);
    this.failures.reset();
  }

  private open({ name, id, type, values }: { name: string; id: string; type: TargetType; values: Values }): void {
    const queue = this.queueOf(name);
    queue.delivery.connectTo(this.connectorFor(type, values));

    const directory = values.get("queue_dir") ?? "";
    queue.start(async (signal) => {
      if (directory !== "") await importQueueDir(queue, `${directory}/minio-${type.name}-${id}`, this.deps, signal);
    });
  }

  private connectorFor(type: TargetType, values: Values): TargetConnector<Pick<JournalEntry, "event">> {
    const { trust, hash, clock } = this.deps;
    const setting = (key: string): string => values.get(key) ?? "";

    const connect: Connector<Pick<JournalEntry, "event">> = async (signal, onBroken) => {
      const connection = await type.connect({ setting, trust, hash, signal, onBroken });
      return {
        ...(connection.sendsSingly === true ? SINGLY : IN_BATCHES),
        send: (entries) => connection.send(entries.map(({ event }) => this.deps.messageOf(event))),
      };
    };
    return new TargetConnector(connect, clock, TIMEOUTS);
  }

  /** Tests the settings of an enabled target. Throws SettingsError unless the target accepts a connection. */
  private async validate(subSystem: string, id: string, values: Values): Promise<void> {
    if (subSystem === "notify_nsq" && isEnabled(values)) {
      throw new SettingsError("XMinioAdminConfigBadJSON", `error (${id}:nsq): NSQ targets are not supported`);
    }

    const type = this.typeOf(subSystem);
    if (type === undefined || !isEnabled(values)) return;

    const connector = this.connectorFor(type, values);
    try {
      await connector.connect();
    } catch (error) {
      throw new SettingsError("XMinioAdminConfigBadJSON", `error (${id}:${type.name}): ${reasonOf(error)}`);
    } finally {
      connector.close();
    }
  }

  private async cleanUp(signal: AbortSignal): Promise<void> {
    await this.closeRemoved();

    const { store, time, log } = this.deps;
    const isInUse = (folder: string): boolean =>
      this.enabled === null || this.configured.some((name) => folderOf(name) === folder);

    const count = await removeAbandoned(store, isInUse, time.nowMs(), signal);
    if (count > 0) log.info("events of removed targets deleted", { count });
  }

  /**
   * Stops the queues of targets that are no longer configured. If a target is added again, its new queue finds the
   * journal as it does after a restart.
   */
  private async closeRemoved(): Promise<void> {
    if (this.enabled === null) return;

    const removed = [...this.queues.values()].filter(({ name }) => !this.configured.includes(name));
    for (const { name } of removed) this.queues.delete(name);
    await Promise.all(removed.map((queue) => queue.stop()));
  }
}

function isEnabled(values: Values): boolean {
  return values.get("enable") === "on";
}
