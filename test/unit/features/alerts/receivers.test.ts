/** One alert over the network: to a mail server and to a webhook. And the variables that name them. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readOptions } from "#app/config/options.ts";
import { type Destinations, parseDestinations } from "#base/core/formats/destinations.ts";
import { TrustStore } from "#base/sys/net/trust-store.ts";
import type { Alert } from "#features/alerts/alert.ts";
import { checkValues, networkSender, type Receiver, receiversIn } from "#features/alerts/receivers.ts";
import { ConfigStore, type ConfigStoreOptions } from "#features/settings/config-store.ts";
import { Collector } from "../../../support/collector.ts";
import { SmtpServer } from "../../../support/smtp-server.ts";

const folder = mkdtempSync(join(tmpdir(), "sherd-alerts-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const MAKE_PAIR =
  "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=mail " +
  "-addext subjectAltName=IP:127.0.0.1 -keyout private.key -out public.crt";
Bun.spawnSync(MAKE_PAIR.split(" "), { cwd: folder });
const pair = { cert: readFileSync(join(folder, "public.crt")), key: readFileSync(join(folder, "private.key")) };
const untrusting = new TrustStore({ elapsedMs: () => 0 }, {}, []);
const trusting = untrusting.with(join(folder, "public.crt"));

const ALERT: Alert = {
  id: "1",
  type: "change",
  time: "2027-03-03T10:00:00.000Z",
  state: "degraded",
  previousState: "safe",
  headline: "A drive is gone.",
  problems: [{ text: "Drive /d3 is offline.", action: "Replace it." }],
  omittedProblems: 0,
  site: "paris",
  deploymentId: "d",
  node: "n1:9000",
};

/** `variables` are without `SHERD_ALERT_`. */
function settingsOf(variables: Record<string, string>) {
  const env = Object.fromEntries(Object.entries(variables).map(([name, value]) => [`SHERD_ALERT_${name}`, value]));
  const environment = readOptions({ flags: new Map(), ignored: [] }, env).targetEnvironment;
  return new ConfigStore({ environment } as ConfigStoreOptions).effectiveOfEnvironment();
}

/** Returns null, or why the alert was not delivered. */
async function send(variables: Record<string, string>, { trust = trusting, allowed = "" } = {}) {
  const [receiver] = receiversIn(settingsOf(variables));
  const abort = new AbortController();
  try {
    await networkSender(trust, parseDestinations(allowed) as Destinations)(receiver as Receiver, ALERT, abort.signal);
    return null;
  } catch (error) {
    return (error as Error).message;
  } finally {
    abort.abort();
  }
}

const mailTo = (smtp: SmtpServer) => ({
  MAIL_SERVER: smtp.address,
  MAIL_FROM: "sherd@a.test",
  MAIL_TO: "one@a.test, two@a.test",
  MAIL_USERNAME: "me",
  MAIL_PASSWORD: "s3cret",
});

test.each(["starttls", "tls", "none"])("a mail is delivered with the security %s", async (security) => {
  using smtp = await SmtpServer.start({ pair, isImplicit: security === "tls" });
  expect(await send({ ...mailTo(smtp), MAIL_SECURITY: security })).toBeNull();
  expect(smtp.mails).toEqual([
    {
      login: "me:s3cret",
      from: "sherd@a.test",
      to: ["one@a.test", "two@a.test"],
      text: expect.stringMatching(/Subject: \[DEGRADED\] sherd at paris: A drive is gone\..*offline\. Replace it\./s),
      isEncrypted: security !== "none",
    },
  ]);
});

test("the password goes to no server without STARTTLS or with an unknown certificate, and into no error", async () => {
  using stripped = await SmtpServer.start();
  using smtp = await SmtpServer.start({ pair });
  expect(await send(mailTo(stripped))).toContain("STARTTLS");
  expect(await send(mailTo(smtp), { trust: untrusting })).toContain("certificate");
  expect([...stripped.verbs, ...smtp.verbs]).not.toContain("AUTH");

  smtp.refusesLogins = true;
  expect(await send(mailTo(smtp))).toEndWith("535 wrong: me:REDACTED REDACTED");
});

test("a webhook gets a text for people and fields for programs", async () => {
  await using hook = new Collector();
  const variables = { WEBHOOK_ENDPOINT_CHAT: `${hook.url}/hooks/x`, WEBHOOK_AUTH_TOKEN_CHAT: "token" };
  expect(await send(variables)).toBeNull();

  const { entry, path, headers } = await hook.find(() => true);
  expect([path, headers.get("authorization")]).toEqual(["/hooks/x", "Bearer token"]);
  expect(entry).toEqual({
    ...ALERT,
    text: `[DEGRADED] sherd at paris: A drive is gone.
- Drive /d3 is offline. Replace it.
The previous state was HEALTHY. Seen by n1:9000 at 2027-03-03 10:00:00 UTC.`,
  });

  hook.isUp = false;
  expect(await send(variables)).toContain("503");
});

test("only allowed destinations are called", async () => {
  using smtp = await SmtpServer.start();
  for (const variables of [mailTo(smtp), { WEBHOOK_ENDPOINT: `http://${smtp.address}/secret` }])
    expect(await send(variables, { allowed: "10.0.0.0/8" })).toBe(
      `${smtp.address} is not in this server's SHERD_ALLOWED_DESTINATIONS.`,
    );
});

test("a misspelled variable and an invalid value are refused", () => {
  expect(() => settingsOf({ MAIL_SEVER: "a:25" })).toThrow("unknown environment variable");
  expect(() => settingsOf({ MAIL_PASSWORD_FILE: "/a" })).toThrow("unknown environment variable");
  expect(() => checkValues(settingsOf({ WEBHOOK_ENDPOINT: "s3cret" }))).toThrow("'endpoint' must be a URL");
});
