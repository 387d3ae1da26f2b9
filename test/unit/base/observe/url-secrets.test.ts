/** Secrets inside addresses reach no log, trace, error or description. */
import { expect, test } from "bun:test";
import { redactUrls } from "#base/core/formats/url-secrets.ts";
import { Observers } from "#base/observe/live/observers.ts";
import { redactHeader } from "#base/observe/live/redact.ts";
import { createLog } from "#base/observe/log.ts";
import { realClock } from "#base/sys/clock.ts";
import { fetchJson } from "#base/sys/net/fetch-json.ts";
import type { TrustStore } from "#base/sys/net/trust-store.ts";
import { describe as describeJob } from "#features/batch/definition.ts";
import { withoutSecrets } from "#features/settings/config-text.ts";

test.each([
  ["amqp://user:ses@me@host:5672/vhost failed", "amqp://REDACTED@host:5672/vhost failed"],
  ['at "http://host/a@b?token=sesame"', 'at "http://host/a@b?REDACTED"'],
  ["http://a#sesame and https://sesame@b", "http://a#REDACTED and https://REDACTED@b"],
  ["http://node1:9000/mnt/disk1: why?", "http://node1:9000/mnt/disk1: why?"],
])("%s is shown as %s", (text, shown) => {
  expect(redactUrls(text)).toBe(shown);
});

test("an error that quotes an address is logged without its secrets", () => {
  const clock = realClock();
  const lines: string[] = [];
  const output = createLog({ json: true, quiet: false, clock, write: (line) => lines.push(line) });
  new Observers(clock).logTo(output).warn("failed", { message: "cannot reach http://host/hook?token=sesame" });
  expect(lines).toEqual([expect.stringContaining("http://host/hook?REDACTED")]);
});

test("the error of an identity provider's address has no secrets", async () => {
  const trust = { current: () => Promise.reject(new Error("no certificates")) } as unknown as TrustStore;
  const fetched = fetchJson({ timeoutMs: 1_000, bytesMax: 1 }, trust)("https://user:sesame@host/");
  await expect(fetched).rejects.toThrow("https://REDACTED@host/ cannot be reached");
});

test("jobs, MinIO's history and the headers of proxies are shown without the secrets of their addresses", () => {
  const shown = [
    describeJob({ expire: { notify: { endpoint: "http://host/a b?token=sesame" } } }),
    describeJob({ replicate: { target: { credentials: { secretKey: "sesame", sessionToken: "sesame" } } } }),
    withoutSecrets("notify_nats:a unknown_key=1 password=sesame"),
    redactHeader("x-original-uri", "/storage/-/s3?t=sesame"),
  ];
  expect(shown.filter((text) => text.includes("sesame") || !text.includes("REDACTED"))).toEqual([]);
});
