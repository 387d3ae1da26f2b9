/**
 * No valid request ends without a status line while its client is there. Load balancers take a connection that closes
 * without one for a dead node, so a single such request would take a whole cluster out of service.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { connect } from "node:net";
import { OPERATIONS } from "#api/s3/operations.ts";
import type { HttpHandler } from "#base/http/server.ts";
import { type S3Server, startServer } from "../../support/server.ts";
import { bareServer, talk } from "../../unit/base/http/bare-server.ts";
import { shardFiles } from "../api/drive-files.ts";

const GET = "GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
const utf8 = (text: string): string => Buffer.from(text).toString("latin1");

describe("the HTTP server", () => {
  const fail = (): Promise<void> => Promise.reject(new Error("injected"));
  const HANDLERS: Record<string, HttpHandler> = {
    throws: fail,
    "returns without a response": () => Promise.resolve(),
    "throws after it set the head": ({ response }) => {
      response.start(200, [], 3_000_000);
      return response.stream(fail);
    },
    "ends without the body that it announced": ({ response }) => {
      response.start(200, [], 3);
      return response.end();
    },
  };

  test.each(Object.entries(HANDLERS))("answers 500 for a handler that %s", async (_, handler) => {
    await using server = bareServer(handler);
    expect(await talk(server, GET)).toMatch(/^HTTP\/1.1 500 .*\r\nContent-Length: 0\r\n/);
  });

  test("sends any header value on one line, and leaves out invalid names", async () => {
    await using server = bareServer(({ response }) =>
      response.send(
        304,
        [
          ["A", "€"],
          ["B", "b\r\nC: c\0"],
          ["d e", "f"],
        ],
        "",
      ),
    );
    expect(await talk(server, GET)).toStartWith(`HTTP/1.1 304 Not Modified\r\nA: ${utf8("€")}\r\nB: b  C: c \r\nDate:`);
  });

  test("answers 503 to a request that it aborts when it stops", async () => {
    const [begun, never] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const server = bareServer(() => {
      begun.resolve();
      return never.promise;
    });
    const answer = talk(server, GET);
    await begun.promise;
    await server.stop(0);
    expect(await answer).toStartWith("HTTP/1.1 503");
  });

  test("answers 503 on connections that it sheds, however many they are", async () => {
    await using server = bareServer(() => Promise.withResolvers<void>().promise, { connectionsMax: 0 });
    const firstBytes = (): Promise<string> =>
      new Promise((resolve) => {
        const socket = connect(server.port, "127.0.0.1");
        socket.once("data", (chunk: Buffer) => resolve(chunk.toString("latin1", 0, 12)));
        socket.on("error", () => socket.destroy()).on("close", () => resolve("closed"));
      });
    const answers = Array.from({ length: 100 }, firstBytes);
    expect(await Promise.race(answers)).toBe("HTTP/1.1 503");
  });
});

describe("S3", () => {
  let s3: S3Server;
  beforeAll(async () => {
    s3 = await startServer();
    await s3.call("PUT", "/bucket");
  });
  afterAll(() => s3.stop());

  const STORED =
    "cache-control expires content-type content-language content-encoding content-disposition x-amz-meta-a";
  const READS = [
    {},
    { "if-none-match": "*" },
    { "if-match": '"other"' },
    { range: "bytes=0-0" },
    { range: "bytes=9-" },
  ];

  test.each(["€", "é", "😀", "a\tb", "=?utf-8?q?a=0D=0Ab?="])("serves an object whose headers are %j", async (text) => {
    const headers = Object.fromEntries(STORED.split(" ").map((name) => [name, utf8(text)]));
    expect((await s3.call("PUT", "/bucket/odd", { headers, body: "x" })).status).toBe(200);
    for (const method of ["GET", "HEAD"]) {
      const answers = await Promise.all(READS.map((asked) => s3.call(method, "/bucket/odd", { headers: asked })));
      expect(answers.map(({ status }) => status)).toEqual([200, 304, 412, 206, 416]);
      expect(answers[1]?.headers.get("cache-control")).toBe(utf8(text));
    }
  });

  test("answers every operation, whatever text its request brings", async () => {
    const odd = utf8("€\t😀");
    const named = `${STORED} origin access-control-request-method access-control-request-headers if-none-match`;
    const headers = Object.fromEntries(named.split(" ").map((name) => [name, odd]));
    const paths = { service: "/", bucket: "/bucket", object: "/bucket/%E2%82%AC%0D%0A" };
    const failed: string[] = [];
    for (const { name, method, target, query, header } of OPERATIONS) {
      if (name === "DeleteBucket") continue;
      const keys = [...query, "response-expires"].map((key) => (key.includes("=") ? key : `${key}=%E2%82%AC`));
      const options = { query: keys.join("&"), headers: { ...headers, ...(header === null ? {} : { [header]: odd }) } };
      for (const verb of [method, "OPTIONS"]) {
        const { status } = await s3.call(verb, paths[target], options);
        if (status >= 500 && status !== 501) failed.push(`${verb} ${name}: ${status}`);
      }
    }
    expect(failed).toEqual([]);
  });

  test("answers 503 for an object with too few shards", async () => {
    await s3.call("PUT", "/bucket/lost", { body: randomBytes(3_000_000) });
    const files = await shardFiles(s3.root, "bucket/lost");
    await s3.restart(); // it keeps none of them open then
    for (const file of files) rmSync(file);
    for (const headers of [{}, { range: "bytes=2000000-" }]) {
      const { status, code, isCut } = await s3.call("GET", "/bucket/lost", { headers });
      expect([status, code, isCut]).toEqual([503, expect.stringMatching(/^(?:SlowDownRead|XSherdObjectLost)$/), false]);
    }
  });
});
