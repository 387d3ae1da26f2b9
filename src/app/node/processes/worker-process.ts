/** WorkerProcess: the supervisor's handle on one run of a worker. */
import { crash } from "#base/core/assert.ts";
import { type ChildProcess, spawnWorker } from "#base/sys/child-process.ts";
import type { Clock } from "#base/sys/clock.ts";
import {
  type Assignment,
  FROM_WORKER,
  type FromWorker,
  PendingRequests,
  type Query,
  type ToWorker,
  WORKER_COMMAND,
} from "../runtime/messages.ts";

/** A worker is killed after this many pings without a response. They are counted, so a pause of the machine is none. */
const WATCHDOG = { everyMs: 5_000, missesMax: 12 } as const;
const QUERY_MS = 5_000;

export class WorkerProcess {
  /** Resolves with the exit code or the signal, as text. */
  readonly exited: Promise<string>;
  /** Why it could not start; null = it has reported no such thing. */
  failure: Extract<FromWorker, { kind: "failed" }> | null = null;
  isServing = false;
  /** The ids of its barrier requests so far. */
  readonly barriers: number[] = [];

  private readonly child: ChildProcess;
  private readonly requests = new PendingRequests();
  /** Messages wait here until the worker listens for them. Null from then on. */
  private unsent: ToWorker[] | null;
  private misses = 0;
  private cancelWatchdog: () => void = () => undefined;

  /** Starts a worker process. `descriptors` are inherited, in the order of INHERITED. */
  constructor(
    assignment: Assignment,
    descriptors: readonly number[],
    private readonly clock: Clock,
    onMessage: (message: FromWorker, from: WorkerProcess) => void,
  ) {
    this.unsent = [assignment];
    const args = [WORKER_COMMAND, String(assignment.place?.index ?? "check")];
    this.child = spawnWorker(args, descriptors, (received) => {
      const message = FROM_WORKER.parse(received);
      if (message.kind === "started") this.flush();
      else if (message.kind === "response") this.requests.settle(message.id, message.value);
      else if (message.kind === "query" && message.query === "ping") this.pong(message.id);
      else if (message.kind === "failed") this.failure = message;
      else onMessage(message, this);
    });

    this.watch();
    this.exited = this.child.exited.then((how) => {
      this.cancelWatchdog();
      return this.misses > WATCHDOG.missesMax ? "it did not respond for a minute, and was killed" : how;
    });
  }

  get pid(): number {
    return this.child.pid;
  }

  send(message: ToWorker): void {
    if (this.unsent === null) this.child.send(message);
    else this.unsent.push(message);
  }

  /** Sends a query to the worker. Resolves with null if the worker does not respond in time. */
  async query(query: Query): Promise<unknown> {
    let cancel = (): void => undefined;
    const value = await this.requests.open((id) => {
      cancel = this.clock.after(QUERY_MS, () => this.requests.settle(id, null));
      this.send({ kind: "query", id, query });
    });
    cancel();
    return value;
  }

  private flush(): void {
    const unsent = this.unsent ?? [];
    this.unsent = null;
    for (const message of unsent) this.send(message);
  }

  private watch(): void {
    this.cancelWatchdog = this.clock.after(WATCHDOG.everyMs, () => {
      this.watch();
      this.misses++;
      if (this.misses > WATCHDOG.missesMax) this.child.kill();
      else this.ping().catch(crash);
    });
  }

  private pong(id: number): void {
    this.send({ kind: "response", id, value: true });
  }

  private async ping(): Promise<void> {
    if ((await this.query("ping")) !== null) this.misses = 0;
  }
}
