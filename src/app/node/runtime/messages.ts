/** The messages between the supervisor of a node and its workers (ADR 0113). */

import { z } from "zod";
import { RESIZE_NOTE } from "#store/storage/slot/resize-note.ts";
import { SERVED_STORE } from "./served-store.ts";

/** The first argument of a worker. It is no command for users. */
export const WORKER_COMMAND = "worker";
/** The descriptors on which a worker inherits its two listening sockets. */
export const INHERITED = { s3: 3, local: 4 } as const;

const SETTING_FILE = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("text"), text: z.string() }),
  z.object({ kind: z.literal("absent") }),
  z.object({ kind: z.literal("unreadable"), why: z.string() }),
]);

const ASSIGNMENT = z.object({
  kind: z.literal("assignment"),
  /** The supervisor's arguments, and the files that it read for them: a restarted worker must not see later edits. */
  argv: z.array(z.string()),
  files: z.record(z.string(), SETTING_FILE),
  /** Null: the worker only opens and closes the drives of a single node. */
  place: z
    .object({
      index: z.int(),
      /** By index: the loopback port on which each worker accepts the others. */
      ports: z.array(z.int()),
      group: z.string(),
      /** 32 random bytes in hexadecimal, with which the workers authenticate each other. */
      secret: z.string(),
      s3Port: z.int(),
      /** As the supervisor has found it at the start of the node. */
      resizeNote: RESIZE_NOTE.nullable(),
      /** Null until the first worker has opened the console. */
      consolePort: z.int().nullable(),
    })
    .nullable(),
});
export type Assignment = z.infer<typeof ASSIGNMENT>;
export type WorkerPosition = NonNullable<Assignment["place"]>;

/** What a worker can ask of all workers, itself included. */
const QUERY = z.enum(["ping", "ready", "node", "cluster", "bucket"]);
export type Query = z.infer<typeof QUERY>;

export const TO_WORKER = z.discriminatedUnion("kind", [
  ASSIGNMENT,
  z.object({ kind: z.enum(["stop", "certificates"]) }),
  z.object({ kind: z.literal("console"), port: z.int() }),
  z.object({ kind: z.literal("query"), id: z.int(), query: QUERY }),
  z.object({ kind: z.literal("response"), id: z.int(), value: z.unknown() }),
]);
export type ToWorker = z.infer<typeof TO_WORKER>;

const STOP_REASON = z.enum(["restart", "stop", "drive lock lost", "wrong level", "old copies"]);
export type StopReason = z.infer<typeof STOP_REASON>;

export const FROM_WORKER = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("started") }),
  z.object({
    kind: z.literal("serving"),
    url: z.string(),
    consoleUrl: z.string().nullable(),
    /** Null if the node prints no banner. */
    store: SERVED_STORE.nullable(),
  }),
  /** The worker cannot start. `exitCode` is null if the node mistook itself for another host, and must restart. */
  z.object({ kind: z.literal("failed"), message: z.string(), exitCode: z.int().nullable() }),
  z.object({ kind: z.literal("stopNode"), reason: STOP_REASON }),
  z.object({ kind: z.literal("stopped"), isFinished: z.boolean() }),
  /** The buckets that exist. The metrics forget the others. */
  z.object({ kind: z.literal("buckets"), names: z.array(z.string()) }),
  /** The response comes when every running worker has sent this as often as the sender. */
  z.object({ kind: z.literal("barrier"), id: z.int() }),
  z.object({ kind: z.literal("query"), id: z.int(), query: QUERY }),
  z.object({ kind: z.literal("response"), id: z.int(), value: z.unknown() }),
]);
export type FromWorker = z.infer<typeof FROM_WORKER>;

/** Matches responses to the requests that one side has sent. */
export class PendingRequests {
  private readonly waiting = new Map<number, (value: unknown) => void>();
  private lastId = 0;

  /** Registers a request, passes its id to `send`, and resolves with the response. */
  open(send: (id: number) => void): Promise<unknown> {
    const { promise, resolve } = Promise.withResolvers<unknown>();
    this.lastId++;
    this.waiting.set(this.lastId, resolve);
    send(this.lastId);
    return promise;
  }

  settle(id: number, value: unknown): void {
    this.waiting.get(id)?.(value);
    this.waiting.delete(id);
  }
}
