/** The HTTP edge by itself: when a request ends because its client left. Tests of the server cover the rest of it. */

import { expect, test } from "bun:test";
import { connect } from "node:net";
import type { Cancellation } from "#base/core/cancellation.ts";
import { HttpError } from "#base/http/error.ts";
import { bareServer } from "./bare-server.ts";

const HEAD = "HTTP/1.1\r\nHost: h\r\n";

/** Returns the error that the signal throws, once it does. */
async function over(signal: Cancellation): Promise<unknown> {
  for (;;) {
    try {
      signal.throwIfAborted();
    } catch (error) {
      return error;
    }
    await new Promise((resolve) => setImmediate(resolve));
  }
}

test.each([
  ["that has no body", "at once", `GET / ${HEAD}\r\n`],
  ["that has no body", "later", `GET / ${HEAD}\r\n`],
  ["whose body is empty", "at once", `GET / ${HEAD}Content-Length: 0\r\n\r\n`],
  ["whose body is empty", "later", `GET / ${HEAD}Content-Length: 0\r\n\r\n`],
  ["whose body is under way", "at once", `PUT / ${HEAD}Content-Length: 5\r\n\r\nab`],
  ["whose body is under way", "later", `PUT / ${HEAD}Content-Length: 5\r\n\r\nab`],
] as const)("a request %s, asked %s, is over when the client disconnects", async (_, when, head) => {
  const listening = Promise.withResolvers<void>();
  const gone = Promise.withResolvers<unknown>();
  const server = bareServer(async ({ request, response }) => {
    if (when === "later") await new Promise((resolve) => setImmediate(resolve));
    const { signal } = request;
    signal.throwIfAborted();
    listening.resolve();
    gone.resolve(await over(signal));
    await response.send(200, [], "");
  });
  const socket = connect(server.port, "127.0.0.1", () => socket.write(head));
  await listening.promise;
  socket.destroy();
  const reason = await gone.promise;
  expect(reason).toBeInstanceOf(HttpError);
  expect((reason as HttpError).code).toBe("ClientGone");
  expect(await server.stop(10_000)).toBe(true);
  expect(server.failures).toEqual([]);
});

test("reading the body of a client that already left fails at once", async () => {
  const here = Promise.withResolvers<void>();
  const reported = Promise.withResolvers<unknown>();
  const server = bareServer(async ({ request, response }) => {
    here.resolve();
    await over(request.signal);
    reported.resolve(await request.body.next().catch((error: unknown) => error));
    await response.send(200, [], "");
  });
  const socket = connect(server.port, "127.0.0.1", () => socket.write(`PUT / ${HEAD}Content-Length: 500000\r\n\r\n`));
  await here.promise;
  socket.destroy();
  expect(await reported.promise).toMatchObject({ code: "ClientGone" });
  expect(await server.stop(10_000)).toBe(true);
});
