/** Admin API: the live streams of `mc admin trace` and `mc admin logs`. Source: docs/reference/admin.md §3.10. */
import { parseGoDuration } from "#base/core/formats/go-time.ts";
import { withTimeout } from "#base/core/timeout.ts";
import { type Feed, FeedLimitError } from "#base/observe/live/feed.ts";
import { KEPT_ENTRIES_MAX } from "#base/observe/live/server-log.ts";
import { TRACE_TYPES } from "#base/observe/live/trace.ts";
import type { AdminCall, AdminReply, Reply, Shaped } from "./call.ts";
import { AdminError } from "./errors.ts";

/** JSON decoders skip blanks between values. */
const KEEP_ALIVE = { text: " ", everyMs: 1_000 };

/** Streams trace records. Kinds that sherd does not produce are ignored, because `mc admin trace --all` names them. */
export function trace(call: AdminCall): Promise<AdminReply<"GET trace">> {
  const isSet = (name: string): boolean => call.optional(name) === "true";
  let types = 0;
  for (const [name, bit] of Object.entries(TRACE_TYPES)) if (isSet(name) || isSet("all")) types |= bit;
  if (types === 0) {
    throw new AdminError("InvalidArgument", `sherd traces only these calls: ${Object.keys(TRACE_TYPES).join(", ")}.`);
  }

  const filter = { types, onlyErrors: isSet("err"), thresholdMs: durationMsOf(call, "threshold", 0) };
  return Promise.resolve(streamReply(follow(call, call.node.observers.trace, filter)));
}

/** Streams the last `limit` log entries of each node, or all that are kept, and then the new ones. */
export function followLog(call: AdminCall): Promise<AdminReply<"GET log">> {
  const limit = Number(call.optional("limit"));
  const filter = {
    node: call.optional("node"),
    last: limit >= 1 ? Math.min(limit, KEPT_ENTRIES_MAX) : KEPT_ENTRIES_MAX,
  };
  return Promise.resolve(streamReply(follow(call, call.node.observers.serverLog.feed, filter)));
}

/** Reads a parameter in Go's notation, such as `1.5s`. Throws InvalidArgument. */
export function durationMsOf(call: AdminCall, name: string, defaultMs: number): number {
  const text = call.optional(name);
  const ms = text === "" ? defaultMs : parseGoDuration(text);
  if (ms === null) throw new AdminError("InvalidArgument", `${name} is not a duration such as 100ms or 2s.`);
  return ms;
}

/** A response that proxies must pass on piece by piece. */
export function streamReply<Line>(body: AsyncIterable<string & Shaped<Line>>): Reply<Line> {
  const headers = [
    ["Content-Type", "text/event-stream"],
    ["Cache-Control", "no-cache"],
    ["X-Accel-Buffering", "no"],
  ] as const;
  return { status: 200, headers, body, isLive: true };
}

/** Follows a feed until the client disconnects or loses its permission. */
async function* follow<Item, Filter>(
  call: AdminCall,
  feed: Feed<Item, Filter>,
  filter: Filter,
): AsyncGenerator<string> {
  const check = (): void => {
    call.request.signal.throwIfAborted();
    call.confirm();
  };

  try {
    yield* feed.stream(filter, { user: call.ownUser, keepAlive: KEEP_ALIVE, check });
  } catch (cause) {
    if (!(cause instanceof FeedLimitError)) throw cause;
    throw new AdminError("InvalidRequest", cause.message, {}, { cause });
  }
}

/** Yields blanks until `work` has ended, so that the connection does not time out, and then a line for each value. */
export async function* withKeepAlive<Line>(
  { context }: AdminCall,
  work: Promise<readonly Line[]>,
): AsyncGenerator<string & Shaped<Line>> {
  const lines = work.then((values) => values.map((value) => `${JSON.stringify(value)}\n`).join(""));
  for (;;) {
    const text = await withTimeout(context.node.clock, KEEP_ALIVE.everyMs, lines);
    yield text ?? KEEP_ALIVE.text;
    if (text !== null) return;
  }
}
