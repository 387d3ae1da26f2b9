/** Which outgoing requests use HTTP_PROXY. Each case runs in a child process, because the variable is process-wide. */
import { expect, test } from "bun:test";

/** Sends one request to ORIGIN from each module that calls `fetch`. The path names the module. */
const SEND_REQUESTS = `
  import { plainHttpCall } from "#base/sys/net/http-client.ts";
  import { fetchTransport } from "#base/sys/net/transport.ts";
  import { TrustStore } from "#base/sys/net/trust-store.ts";
  import { connectElasticsearch } from "#base/sys/targets/elasticsearch.ts";
  import { openWebhookSink } from "#base/sys/targets/log-sinks.ts";

  const origin = process.env.ORIGIN;
  const trust = new TrustStore({ elapsedMs: () => 0 }, {}, []);
  const request = { method: "GET", origin, headers: {}, body: null };
  const target = (settings) => ({ setting: (key) => settings[key] ?? "", trust });

  await fetchTransport("own port")({ ...request, target: "/own" });
  await fetchTransport(trust)({ ...request, target: "/s3" });
  await plainHttpCall(trust)("GET", origin + "/plugin");
  await connectElasticsearch(target({ url: origin, index: "events" }));
  const send = await openWebhookSink(target({ endpoint: origin + "/audit" }));
  await send(["{}"]);
`;

// 0.0.0.0 stands for the address of a network interface: it reaches this machine, but is not a loopback address.
test.each<[string, string[]]>([
  ["127.0.0.1", []],
  ["localhost", []],
  ["0.0.0.0", ["/s3", "/plugin", "/events", "/audit"]],
])("of the requests to %s, the proxy gets %j", async (host, expected) => {
  const proxied: string[] = [];
  const record = (request: Request): Response => {
    proxied.push(new URL(request.url).pathname);
    return new Response();
  };
  await using proxy = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: record });
  await using server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response() });

  const env = { HTTP_PROXY: proxy.url.origin, ORIGIN: `http://${host}:${server.port}` };
  const child = Bun.spawn([process.execPath, "--eval", SEND_REQUESTS], { cwd: import.meta.dir, env });

  expect(await child.exited).toBe(0);
  expect(proxied).toEqual(expected);
});
