/** What the commands that are clients say when their operand leads to no sherd. */
import { afterAll, expect, test } from "bun:test";
import { OperatingError } from "#base/core/errors.ts";
import { sherd } from "./remote-command.ts";

const COMMANDS = [
  "status HOST",
  "lost HOST",
  "inspect HOST/bucket/key",
  "pool status HOST",
  "lifecycle status HOST",
  "tier verify HOST WARM",
  "replicate status HOST",
  "replicate failed HOST/bucket",
  "replicate retry HOST/bucket",
];

let respond: (path: string) => Response;
const server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: ({ url }) => respond(new URL(url).pathname) });
const host = `127.0.0.1:${server.port}`;
afterAll(() => server.stop(true));

async function failureOf(line: string, operand: string): Promise<string> {
  const error = await sherd(line.replace("HOST", operand)).catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(OperatingError);
  return (error as Error).message;
}

test.each(COMMANDS)("%s explains a wrong address and wrong credentials", async (line) => {
  expect(await failureOf(line, "127.0.0.1:1")).toBe(
    "no sherd at 127.0.0.1:1: connection refused; start it, or give its URL",
  );

  respond = (path) =>
    path === "/-/hello" ? Response.json({ s3Scheme: "http", s3Port: 9000 }) : new Response("<html>");
  expect(await failureOf(line, host)).toBe(`${host} is the web console; give the S3 address, http://127.0.0.1:9000`);

  respond = () => new Response("<html>");
  expect(await failureOf(line, host)).toBe(`no sherd at ${host}: another program responds there, with status 200`);

  respond = () => Response.json({ Code: "InvalidAccessKeyId" }, { status: 403 });
  expect(await failureOf(line, host)).toEndWith("(the credentials are from SHERD_ROOT_USER and SHERD_ROOT_PASSWORD)");
});

test("JSON of another program and the wrong scheme are explained", async () => {
  respond = () => Response.json({ hello: "world" });
  expect(await failureOf("pool status HOST", host)).toStartWith("cannot read the response of");
  expect(await failureOf("status HOST", `https://${host}`)).toEndWith(`give http://${host}`);

  respond = () => new Response("HTTP request to an HTTPS port", { status: 400 });
  expect(await failureOf("status HOST", host)).toEndWith(`give https://${host}`);
});

test("a summary that cannot be read is not taken for a missing permission", async () => {
  respond = () => Response.json({ state: "ok" });
  expect(await failureOf("status HOST", host)).toEndWith("needs the permission admin:ServerInfo");

  respond = () => Response.json({ state: "ok", sets: "of another release" });
  expect(await failureOf("status HOST", host)).toEndWith("it may be of another release");
});
