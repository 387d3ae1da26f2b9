/** What `mc admin config get`, `export` and `import` do with secrets and with environment variables. */
import { expect, test } from "bun:test";
import type { Rng } from "#base/sys/rng.ts";
import type { ConfigDocuments } from "#domain/iam/config-documents.ts";
import { ConfigStore } from "#features/settings/config-store.ts";

function configWith(environment: Readonly<Record<string, string>> = {}) {
  let stored: Uint8Array | null = null;
  const history = new Map<string, Uint8Array>();
  const documents: Partial<ConfigDocuments> = {
    read: (path) => Promise.resolve(history.get(path) ?? stored),
    write: async (path, bytes) => void history.set(path, bytes),
    remove: async (path) => void history.delete(path),
    list: () => Promise.resolve([...history.keys()]),
    writtenNs: () => Promise.resolve(1n),
    async change(_, change) {
      stored = await change(stored);
    },
  };
  const config = new ConfigStore({
    documents: documents as ConfigDocuments,
    rng: { uuid: () => "id" } as Rng,
    environment: new Map(Object.entries(environment)),
    parityMax: 2,
  });
  return { config, set: (text: string) => config.set(text, () => undefined, false) };
}

test.each([
  "notify_webhook:a endpoint=http://host/ auth_token=Bearer sesame",
  "audit_webhook:a endpoint=http://host/hook?token=sesame",
  "logger_webhook:a endpoint=https://host/services/T01/B02/sesame0123456789abcdefgh",
  "notify_mqtt:a broker=wss://host/mqtt?key=sesame topic=events",
  "notify_postgres:a connection_string=postgres://db/events?%70assword=sesame table=events",
  "identity_openid:a config_url=https://user:sesame@host/ client_id=sherd",
  "notify_redis:a address=host:6379 key=events password=sesame",
  "notify_amqp:a url=amqp://user:sesame@host",
  "notify_postgres:a connection_string=host=db password=sesame table=events",
  "notify_mysql:a dsn_string=user:sesame@tcp(host:3306)/db table=events",
  "identity_ldap server_addr=host:389 lookup_bind_password=sesame",
  "alert_webhook:a endpoint=https://host/sesame",
  "alert_mail:a server=host:587 from=a@host to=b@host password=sesame",
])("only the export shows the secret, and setting what get shows keeps it: %s", async (line) => {
  const { config, set } = configWith();
  await config.set(`${line} enable=off`, () => undefined);
  const shown = await config.text(line.slice(0, line.indexOf(" ")));
  expect(shown).not.toContain("sesame");
  await set(shown);
  expect(await config.exported()).toContain("sesame");

  const [{ restoreId, data } = { restoreId: "", data: "" }] = await config.history(1);
  expect([data.includes("sesame"), data.includes("=REDACTED ")]).toEqual([false, true]);
  await config.reset(line.slice(0, line.indexOf(" ")), () => undefined);
  await config.restore(restoreId, () => undefined);
  expect(await config.exported()).toContain("sesame");
});

test("get shows a target that only the environment defines, without its secret", async () => {
  const { config } = configWith({
    MINIO_NOTIFY_WEBHOOK_ENDPOINT_ENV: "http://host/",
    MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN_ENV: "sesame",
  });
  for (const which of ["notify_webhook", "notify_webhook:ENV"]) {
    expect(await config.text(which)).toContain("# MINIO_NOTIFY_WEBHOOK_ENDPOINT_ENV=http://host/\nnotify_webhook:ENV ");
    expect(await config.text(which)).not.toContain("sesame");
  }
});

test("an export can be imported while variables override keys, but cannot change those keys", async () => {
  const { config, set } = configWith({
    MINIO_NOTIFY_WEBHOOK_ENABLE: "on",
    MINIO_NOTIFY_WEBHOOK_ENDPOINT: "http://host/",
    MINIO_SITE_REGION: "eu-west-1",
  });
  const exported = await config.exported();
  expect(exported).not.toMatch(/^alert_/m); // MinIO would refuse it
  await set(exported);
  expect(await config.exported()).toBe(exported);
  await expect(set(exported.replace(" region= ", " region=other "))).rejects.toThrow("MINIO_SITE_REGION");
  await expect(set("notify_webhook enable=off")).rejects.toThrow("MINIO_NOTIFY_WEBHOOK_ENABLE");
});
