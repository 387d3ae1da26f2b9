/** What clients get from a cluster node before its store is open, and while it must not write. */
import { expect, test } from "bun:test";
import { StartupGate } from "#app/node/assembly/startup-gate.ts";
import type { HttpExchange } from "#base/http/server.ts";

async function ask(door: StartupGate, method: string, rawPath: string): Promise<string> {
  let answer = "";
  const send = (status: number, _: unknown, body: string): Promise<void> => {
    answer = `${status} ${/<Message>(.*)<\/Message>/.exec(body)?.[1] ?? body}`;
    return Promise.resolve();
  };
  await door.handle({ request: { method, rawPath }, response: { send } } as unknown as HttpExchange);
  return answer;
}

test("a node reports that it is starting, and rejects writes while its clock is wrong", async () => {
  let why: string | null = null;
  const door = new StartupGate(() => why);
  const starting = "503 the node is starting: see its log for details";
  expect([
    await ask(door, "GET", "/bucket/key"),
    await ask(door, "HEAD", "/bucket/key"),
    await ask(door, "GET", "/minio/health/live"),
    await ask(door, "GET", "/minio/health/ready"),
  ]).toEqual([starting, "503 ", "200 ", starting]);
  door.open(({ response }) => response.send(200, [], "served"));
  why = "the clock is ahead";
  expect([await ask(door, "GET", "/"), await ask(door, "PUT", "/"), await ask(door, "DELETE", "/")]).toEqual([
    "200 served",
    "503 the clock is ahead",
    "503 the clock is ahead",
  ]);
  why = null;
  expect(await ask(door, "PUT", "/")).toBe("200 served");
});
