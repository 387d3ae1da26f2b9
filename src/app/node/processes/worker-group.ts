/**
 * WorkerGroup is the supervisor of a node with several processes (ADR 0113). It binds the sockets, starts the workers,
 * restarts those that crash, and stops them together. It opens no drive and serves no request.
 *
 * run-worker.ts starts a server in each worker. The workers are peers of each other (`cluster/cluster.ts`).
 */

import type { ListenAddress } from "#app/config/option-values.ts";
import { crash, present } from "#base/core/assert.ts";
import { type Backoff, delayAfter } from "#base/core/backoff.ts";
import { OperatingError } from "#base/core/errors.ts";
import { messageOf } from "#base/core/message-of.ts";
import { closeSocket, type ListeningSocket, listeningSocket } from "#base/http/listener.ts";
import type { SocketCalls } from "#base/http/socket.ts";
import type { Log } from "#base/observe/log.ts";
import { MetricTotals, RECORDED_FAMILIES, supervisorFamilies } from "#base/observe/metrics/metric-totals.ts";
import type { Clock } from "#base/sys/clock.ts";
import { residentBytes } from "#base/sys/machine.ts";
import type { Rng } from "#base/sys/rng.ts";
import { ClusterError } from "#store/cluster/cluster.ts";
import { freePort } from "../runtime/free-port.ts";
import type { Assignment, FromWorker, Query, StopReason, WorkerPosition } from "../runtime/messages.ts";
import type { ServedStore } from "../runtime/served-store.ts";
import type { RunningSherd } from "../server.ts";
import { WorkerProcess } from "./worker-process.ts";

const RESTART: Backoff = { firstMs: 100, maxMs: 30_000 };
/** A worker that has run for this long ends the backoff. */
const STABLE_MS = 10_000;

/** The node did not start. The message and the exit code are those that a single process would have had. */
export class WorkerStartError extends OperatingError<"CannotStart"> {
  constructor(
    message: string,
    readonly exitCode: number,
  ) {
    super("CannotStart", message);
  }
}

export interface WorkerGroupOptions {
  readonly processes: number;
  readonly address: ListenAddress;
  /** Whether all drives are on this node. */
  readonly isSingleNode: boolean;
  readonly command: Pick<Assignment, "argv" | "files">;
  /** Reads the drives. Throws EndpointsError. */
  readonly findResizeNote: () => Promise<WorkerPosition["resizeNote"]>;
  readonly calls: SocketCalls;
  readonly clock: Clock;
  readonly rng: Rng;
  readonly log: Log;
  /** Ends a start that has not finished. */
  readonly stop: AbortSignal;
}

export class WorkerGroup implements RunningSherd {
  url = "";
  consoleUrl: string | null = null;
  private readonly requested = Promise.withResolvers<StopReason>();
  readonly serviceRequested = this.requested.promise;

  /** By index: the workers that run now. */
  private readonly workers = new Map<number, WorkerProcess>();
  /** Resolves with null when all workers have served once. */
  private readonly started = Promise.withResolvers<Error | null>();
  private readonly stopping = new AbortController();
  private readonly totals = new MetricTotals();
  /** Concurrent queries of one kind share a round, so that probes and scrapes cannot pile up. */
  private readonly rounds = new Map<Query, Promise<unknown>>();
  /** By index: the store as each worker saw it when it began to serve. */
  private readonly seen: ServedStore[] = [];

  private supervising: Promise<unknown> = Promise.resolve();
  private consolePort: number | null = null;
  private hasStarted = false;
  private wasReady = false;
  private isFinished = true;
  private restarts = 0;

  private constructor(private readonly options: WorkerGroupOptions) {}

  /**
   * Starts the workers, and resolves when all of them serve. Throws WorkerStartError, ClusterError if the node must
   * restart, or HttpError if the address cannot be bound.
   */
  static async start(options: WorkerGroupOptions): Promise<WorkerGroup> {
    const group = new WorkerGroup(options);
    if (options.isSingleNode) await group.checkDrives();
    await group.startWorkers();
    return group;
  }

  async stop(): Promise<boolean> {
    this.stopping.abort();
    for (const worker of this.workers.values()) worker.send({ kind: "stop" });
    await this.supervising;
    return this.isFinished;
  }

  inspectCertificates(): void {
    for (const worker of this.workers.values()) worker.send({ kind: "certificates" });
  }

  /** Combines the workers' views of the store. Each worker can look only at its own drives. */
  describe(): Promise<ServedStore> {
    const rootDrives = this.seen.flatMap((store) => store.rootDrives);
    const best = this.seen.toSorted((a, b) => a.offlineDrives - b.offlineDrives)[0];
    const isEmpty = this.seen.every((store) => store.isEmpty);
    return Promise.resolve({ ...present(best, "a worker's view of the store"), rootDrives, isEmpty });
  }

  /**
   * Has one process open and close all drives. Workers start like the nodes of a cluster, which wait for missing drives
   * and pools. A single node must refuse them instead, and say why.
   */
  private async checkDrives(): Promise<void> {
    const { command, clock, stop } = this.options;
    const worker = new WorkerProcess({ kind: "assignment", ...command, place: null }, [], clock, () => undefined);
    stop.addEventListener("abort", () => worker.send({ kind: "stop" }));

    const how = await worker.exited;
    if (worker.failure !== null) throw new WorkerStartError(worker.failure.message, worker.failure.exitCode ?? 1);
    if (how !== "exit code 0") throw new WorkerStartError(`the process that opens the drives has ended: ${how}`, 1);
  }

  private async startWorkers(): Promise<void> {
    const { processes, address, calls, clock, rng, stop } = this.options;
    const resizeNote = await this.options.findResizeNote();

    // A shared port would admit the workers of another server, so it is first bound exclusively.
    const s3Port = await freePort(address, calls, clock);
    if (stop.aborted) throw stoppedError();
    stop.addEventListener("abort", () => this.started.resolve(stoppedError()));

    // These stay open here, so that no other program can take the place of a worker while it restarts.
    const local = Array.from({ length: processes }, () => listeningSocket({ host: "127.0.0.1", port: 0 }, calls));
    const secret = rng.fill(new Uint8Array(32)).toHex();
    const common = { ports: local.map(({ port }) => port), group: rng.uuid(), secret, s3Port, resizeNote };
    this.supervising = Promise.all(local.map((socket, index) => this.supervise({ ...common, index }, socket)));

    const failure = await this.started.promise;
    if (failure === null) return;
    await this.stop();
    throw failure;
  }

  private async supervise(place: Omit<WorkerPosition, "consolePort">, local: ListeningSocket): Promise<void> {
    const { clock, log } = this.options;
    const { signal } = this.stopping;
    let failures = 0;
    while (!signal.aborted) {
      const startedMs = clock.elapsedMs();
      const { message, exitCode } = await this.run({ ...place, consolePort: this.consolePort }, local).catch(
        (error: unknown) => ({ message: messageOf(error), exitCode: 1 }),
      );
      if (signal.aborted) return;
      if (exitCode !== null && !this.hasStarted) return this.started.resolve(new WorkerStartError(message, exitCode));

      failures = clock.elapsedMs() - startedMs >= STABLE_MS ? 1 : failures + 1;
      const backoffMs = delayAfter(RESTART, failures);
      this.restarts++;
      log.error("worker process ended", { process: place.index, restartInMs: backoffMs, message });
      await Promise.allSettled([clock.sleep(backoffMs, signal)]); // it rejects when the node stops
    }
  }

  /** Runs a worker until it ends. `exitCode` is null unless it has reported that it cannot start. */
  private async run(
    place: WorkerPosition,
    local: ListeningSocket,
  ): Promise<{ message: string; exitCode: number | null }> {
    const { address, calls, command, clock } = this.options;
    // Only the worker keeps its S3 socket. The kernel would go on assigning connections to one that outlived it.
    const s3 = listeningSocket({ host: address.host, port: place.s3Port }, calls, true);
    let worker: WorkerProcess;
    try {
      const assignment = { kind: "assignment", ...command, place } as const;
      worker = new WorkerProcess(assignment, [s3.descriptor, local.descriptor], clock, (message, from) =>
        this.onMessage(message, from, place.index),
      );
    } finally {
      closeSocket(s3);
    }

    this.workers.set(place.index, worker);
    const how = await worker.exited;
    this.workers.delete(place.index);
    this.totals.ended(worker.pid);
    this.releaseBarriers();

    if (worker.failure?.exitCode === null) {
      this.started.resolve(new ClusterError("WrongHost", worker.failure.message));
      this.requested.resolve("restart");
    }
    return worker.failure ?? { message: how, exitCode: null };
  }

  private onMessage(message: FromWorker, worker: WorkerProcess, index: number): void {
    if (message.kind === "serving") this.onServing(message, worker, index);
    else if (message.kind === "stopNode") this.requested.resolve(message.reason);
    else if (message.kind === "stopped") this.isFinished &&= message.isFinished;
    else if (message.kind === "buckets") this.totals.keepBuckets(new Set(message.names));
    else if (message.kind === "barrier") this.onBarrier(message.id, worker);
    else if (message.kind === "query") this.onQuery(message.id, message.query, worker);
  }

  private onBarrier(id: number, worker: WorkerProcess): void {
    worker.barriers.push(id);
    this.releaseBarriers();
  }

  private onQuery(id: number, query: Query, worker: WorkerProcess): void {
    const round = this.rounds.get(query) ?? this.askAll(query).finally(() => this.rounds.delete(query));
    this.rounds.set(query, round);
    round.then((value) => worker.send({ kind: "response", id, value }), crash);
  }

  private onServing(serving: Extract<FromWorker, { kind: "serving" }>, worker: WorkerProcess, index: number): void {
    worker.isServing = true;
    if (serving.store !== null) this.seen[index] = serving.store;
    this.options.log.info("worker process serving", { process: index, pid: worker.pid });

    if (index === 0) {
      this.url = serving.url;
      this.consoleUrl = serving.consoleUrl;
    }
    if (index === 0 && serving.consoleUrl !== null) {
      const port = Number(serving.consoleUrl.split(":").at(-1));
      this.consolePort = port;
      for (const other of this.workers.values()) other.send({ kind: "console", port });
    }

    if (this.serving.length < this.options.processes) return;
    this.hasStarted = true;
    this.started.resolve(null);
  }

  private get serving(): readonly WorkerProcess[] {
    return [...this.workers.values()].filter(({ isServing }) => isServing);
  }

  private releaseBarriers(): void {
    const workers = [...this.workers.values()];
    if (!workers.every(({ barriers }) => barriers.length > 0)) return;
    for (const worker of workers) worker.send({ kind: "response", id: worker.barriers.shift() as number, value: null });
  }

  private async askAll(query: Query): Promise<unknown> {
    const { processes } = this.options;
    const { serving } = this;
    const responses = await Promise.all(serving.map((worker) => worker.query(query)));

    if (query === "ready") {
      // A rolling restart must wait for all workers. Later, one that restarts does not take the others out of service.
      this.wasReady ||= responses.filter((isReady) => isReady === true).length === processes;
      return this.wasReady && !responses.includes(false);
    }

    for (const [i, worker] of serving.entries()) {
      const families = RECORDED_FAMILIES.safeParse(responses[i]).data;
      if (families !== undefined && this.serving.includes(worker)) this.totals.update(query, worker.pid, families);
    }
    const facts = { processes, serving: serving.length, restarts: this.restarts, residentBytes: residentBytes() };
    return this.totals.of(query, query === "bucket" ? [] : supervisorFamilies(facts));
  }
}

function stoppedError(): WorkerStartError {
  return new WorkerStartError("stopped during startup", 0);
}
