/** SupervisorChannel: a worker's connection to the supervisor of its node. */
import { createHmac } from "node:crypto";
import { assert } from "#base/core/assert.ts";
import { Emitter } from "#base/core/emitter.ts";
import { connectToParent, type ParentProcess } from "#base/sys/child-process.ts";
import {
  type Assignment,
  type FromWorker,
  PendingRequests,
  type Query,
  TO_WORKER,
  type WorkerPosition,
} from "./messages.ts";

/** What a server needs to know when it is one of several processes of a node. */
export interface WorkerRole {
  readonly place: WorkerPosition;
  readonly supervisor: SupervisorChannel;
}

/** Returns 32 bytes for one purpose, which are the same in all workers of a node and unknown outside of them. */
export function groupSecret({ secret }: WorkerPosition, purpose: string): Uint8Array {
  return createHmac("sha256", secret).update(purpose).digest();
}

type Respond = (query: Exclude<Query, "ping">) => Promise<unknown>;

export class SupervisorChannel {
  private readonly assigned = Promise.withResolvers<Assignment>();
  readonly assignment = this.assigned.promise;
  private readonly stopping = new AbortController();
  /** Aborts when the supervisor tells the worker to stop. */
  readonly stop = this.stopping.signal;
  /** Emits when the supervisor has received SIGHUP. */
  readonly hangups = new Emitter();
  /** The port on which the first worker serves the console; null = it does not. */
  consolePort: number | null = null;

  private respond: Respond | null = null;
  private readonly requests = new PendingRequests();
  private readonly parent: ParentProcess;

  constructor() {
    this.parent = connectToParent((received) => {
      const message = TO_WORKER.parse(received);
      if (message.kind === "assignment") {
        this.consolePort = message.place?.consolePort ?? null;
        this.assigned.resolve(message);
      } else if (message.kind === "console") this.consolePort = message.port;
      else if (message.kind === "response") this.requests.settle(message.id, message.value);
      else if (message.kind === "query") this.onQuery(message.id, message.query);
      else if (message.kind === "stop") this.stopping.abort();
      else this.hangups.emit();
    });
    this.send({ kind: "started" });
  }

  send(message: FromWorker): void {
    this.parent.send(message);
  }

  /** Registers the function that gives this worker's part of a query to all workers. Until then the part is null. */
  respondWith(respond: Respond): void {
    assert(this.respond === null, "a worker runs one server");
    this.respond = respond;
  }

  /** Returns the combined response of all workers. */
  askAll(query: Query): Promise<unknown> {
    return this.requests.open((id) => this.send({ kind: "query", id, query }));
  }

  /** Resolves when all workers have come this far in their shutdown. */
  async barrier(): Promise<void> {
    await this.requests.open((id) => this.send({ kind: "barrier", id }));
  }

  private onQuery(id: number, query: Query): void {
    const send = (value: unknown): void => this.send({ kind: "response", id, value });
    if (query === "ping") send(true);
    else if (this.respond === null) send(null);
    else this.respond(query).then(send, () => send(null));
  }
}
