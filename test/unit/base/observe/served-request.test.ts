/** The one exit of every request: what is sent, what the log says, and what is counted, however the request ends. */
import { expect, test } from "bun:test";
import { AssertionError } from "#base/core/assert.ts";
import type { HttpExchange } from "#base/http/server.ts";
import type { Log } from "#base/observe/log.ts";
import { type ApiCounter, RequestCounters } from "#base/observe/metrics/request-counters.ts";
import { operationNamed } from "#base/observe/served-operation.ts";
import { type ErrorResponse, ServedRequest, type Surface } from "#base/observe/served-request.ts";

/** Serves one request, and returns the outcome. */
async function outcomeOf(handle: Surface["handle"], refusal: Partial<ErrorResponse> = {}, response: object = {}) {
  const sent: unknown[] = [];
  const logged: unknown[] = [];
  const counts = new RequestCounters();
  const reply = {
    headSent: false,
    clientLeft: false,
    firstByteMs: 1_500,
    bytesSent: 7,
    send: (status: number) => Promise.resolve(sent.push(status)),
    destroy: () => sent.push("destroyed"),
    ...response,
  };
  const exchange = { response: reply, receivedBytes: 3, named: () => undefined } as unknown as HttpExchange;
  const log = { error: (message: string, facts: object) => logged.push({ message, ...facts }) } as unknown as Log;
  const served = new ServedRequest(exchange, { log, counts, newRequestId: () => "ID", elapsedMs: () => 1_000 });
  served.named(operationNamed("GetObject"));
  const refused = { status: 503, code: "SlowDown", headers: [], body: "", ...refusal };
  const end = await served.serve({ family: "s3", handle, refusal: () => refused }).then(
    () => "served",
    () => "thrown",
  );
  const { total, inflight, errors4xx, errors5xx, canceled, seconds } = counts.apis.get("GetObject") as ApiCounter;
  return { end, sent, logged, counted: { total, inflight, errors4xx, errors5xx, canceled, seconds } };
}
const fails = (error: Error) => () => Promise.reject(error);

test("a response is counted with the time to its first byte and not logged", async () => {
  const counted = { total: 1, inflight: 0, errors4xx: 0, errors5xx: 0, canceled: 0, seconds: 0.5 };
  expect(await outcomeOf(() => Promise.resolve(200))).toEqual({ end: "served", sent: [], logged: [], counted });
});

test("an error of the server has one log line with the request's id, and one of the client has none", async () => {
  const ofServer = await outcomeOf(fails(new Error("no drive")), { about: { bucket: "b" } });
  expect(ofServer.logged).toMatchObject([
    { message: "no drive", requestId: "ID", api: "GetObject", bucket: "b", code: "SlowDown", stack: undefined },
  ]);
  expect({ ...ofServer.counted, sent: ofServer.sent }).toMatchObject({ errors5xx: 1, inflight: 0, sent: [503] });
  for (const status of [404, 501]) expect((await outcomeOf(fails(new Error("x")), { status })).logged).toEqual([]);
});

test("a setting that is not set is no error, but a missing key is", async () => {
  const notSet = await outcomeOf(fails(new Error("x")), { status: 404, code: "NoSuchLifecycleConfiguration" });
  expect(notSet).toMatchObject({ sent: [404], counted: { total: 1, errors4xx: 0 } });

  const missing = await outcomeOf(fails(new Error("x")), { status: 404, code: "NoSuchKey" });
  expect(missing.counted.errors4xx).toBe(1);
});

test("an error after the headers breaks the connection", async () => {
  expect((await outcomeOf(fails(new Error("x")), {}, { headSent: true })).sent).toEqual(["destroyed"]);
});

test("a client that left counts neither as served nor as an error", async () => {
  const { counted } = await outcomeOf(fails(new Error("gone")), { status: 400 }, { clientLeft: true });
  expect(counted).toMatchObject({ total: 1, canceled: 1, errors4xx: 0, errors5xx: 0 });
});

test("a failed assertion is thrown and not answered", async () => {
  expect(await outcomeOf(fails(new AssertionError("x")))).toMatchObject({ end: "thrown", sent: [], logged: [] });
});
