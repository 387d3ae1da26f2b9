/** Every key of the table of settings takes effect or is refused, and none names a server that is not allowed. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { parseDestinations } from "#base/core/formats/destinations.ts";
import { ConfigStore, type ConfigStoreOptions } from "#features/settings/config-store.ts";
import { SUB_SYSTEMS } from "#features/settings/config-table.ts";
import { parseConfigText } from "#features/settings/config-text.ts";
import { checkedValue } from "#features/settings/config-values.ts";

const ROOT = `${import.meta.dir}/../../../..`;
const REFERENCE = readFileSync(`${ROOT}/docs/reference/settings.md`, "utf8");
/** The code that reads the configuration. */
const READERS = [
  ...new Bun.Glob("src/*/{iam,events,alerts,console}/*.ts").scanSync(ROOT),
  ...new Bun.Glob("src/base/{sys,observe}/targets/*.ts").scanSync(ROOT),
]
  .map((path) => readFileSync(`${ROOT}/${path}`, "utf8"))
  .join();

/** Keys that change nothing that a client or an operator relies on. A new key belongs here only after some thought. */
const TUNING = `cluster_deadline remote_transport_deadline list_quorum replication_priority replication_max_workers
  replication_max_lrg_workers transition_workers expiration_workers stale_uploads_cleanup_interval
  delete_cleanup_interval odirect sync_events speed alert_excess_versions alert_excess_folders max_sleep max_io
  drive_workers max_timeout replication_workers_wait keyrotation_workers_wait expiration_workers_wait license api_key
  proxy frequency user_readable_claim user_id_claim user_dn_attributes tls_client_auth queue_limit batch_commit_timeout
  compression_level no_wait publisher_confirms keep_alive_interval reconnect_interval ping_interval streaming_async
  streaming_max_pub_acks_in_flight streaming_cluster_id max_open_connections`.split(/\s+/);

function storeWith(allowed = ""): ConfigStore {
  const documents = {
    read: () => Promise.resolve(null),
    write: () => Promise.resolve(),
    change: (_: string, work: (bytes: null) => Promise<unknown>) => work(null),
  };
  const options = { documents, rng: { uuid: () => "id" }, environment: new Map(), parityMax: 2 };
  return new ConfigStore({ ...options, destinations: parseDestinations(allowed) } as unknown as ConfigStoreOptions);
}

function refusalOf(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => "",
    (error: Error) => error.message,
  );
}

const VALUES =
  `on off 2 7s EC:2 http://host host:1 /path 1.2 a@b amqp://host tcp://host access gzip optimal fast capacity
  tls origin word`.split(/\s+/);

/** Returns a valid value that is not the default. */
function otherValue(subSystem: string, key: string): string {
  const isOther = (value: string): boolean => {
    try {
      return checkedValue(subSystem, key, value, 2) !== SUB_SYSTEMS.get(subSystem)?.keys[key];
    } catch {
      return false;
    }
  };
  return VALUES.find(isOther) as string;
}

// Targets of NSQ are refused when they are connected, which test/e2e/api/events.test.ts tries.
const TABLE = [...SUB_SYSTEMS].filter(([name]) => name !== "notify_nsq");

test.each(TABLE)("each key of %s is read, only tunes MinIO, or is refused", async (name, { keys, description }) => {
  for (const [key, fallback] of Object.entries(keys)) {
    const refusal = await refusalOf(storeWith().set(`${name} ${key}=${otherValue(name, key)}`, () => undefined));
    const isRead = !description.includes("not used by sherd") && READERS.includes(`"${key}"`);
    expect([key, refusal.includes(`'${key}' would have no effect`)]).toEqual([key, !isRead && !TUNING.includes(key)]);
    expect(REFERENCE).toContain(/SHERD_\w+/.exec(refusal)?.[0] ?? "");

    const ofDefault = await refusalOf(storeWith().set(`${name} ${key}="${fallback}"`, () => undefined));
    expect(ofDefault).not.toContain("no effect");
  }
});

test("every default is a valid value, also on a single drive", () => {
  for (const [name, { keys }] of SUB_SYSTEMS) {
    for (const [key, fallback] of Object.entries(keys)) expect(checkedValue(name, key, fallback, 0)).toBe(fallback);
  }
});

test("root_access=off is refused, also among other lines", async () => {
  for (const text of ["api root_access=false", "scanner speed=slow\napi root_access=off"]) {
    expect(await refusalOf(storeWith().set(text, () => undefined))).toContain("'root_access' would have no effect");
  }
});

const TARGETS = [
  "identity_openid config_url=https://HOST/x client_id=a",
  "identity_ldap server_addr=HOST",
  "logger_webhook endpoint=http://HOST",
  "audit_webhook endpoint=http://good:1 proxy=http://HOST",
  "audit_kafka brokers=good:1,HOST topic=t",
  "alert_webhook:a endpoint=http://HOST",
  "alert_mail:a server=HOST from=a@b to=a@b",
  "notify_webhook endpoint=http://good:1@HOST",
  "notify_kafka brokers=HOST",
  "notify_amqp url=amqp://user:word@HOST",
  "notify_mqtt broker=tcp://HOST topic=t",
  "notify_nats address=HOST subject=s",
  "notify_mysql dsn_string=user:word@tcp(HOST)/db table=t",
  "notify_postgres connection_string=postgres://user@HOST/db table=t",
  "notify_redis address=rediss://HOST key=k",
  "notify_elasticsearch url=http://HOST index=i",
];

test("no target or provider can be set or tested at an address that is not allowed", async () => {
  const calling = TABLE.filter(
    ([name, { description }]) => !/not used|^(?:browser|identity_tls) /.test(`${name} ${description}`),
  );
  expect(TARGETS.map((line) => line.split(/[ :]/)[0]).sort()).toEqual(calling.map(([name]) => name).sort());

  for (const line of TARGETS) {
    const refusals = (host: string) => {
      const text = line.replace("HOST", host);
      const store = storeWith("good:1");
      const works = [store.set(text, () => undefined), ...parseConfigText(text).map((one) => store.preview(one))];
      return Promise.all(works.map(refusalOf));
    };

    const refused = expect.stringContaining("SHERD_ALLOWED_DESTINATIONS");
    expect([line, ...(await refusals("good:1"))]).toEqual([line, "", ""]);
    expect([line, ...(await refusals("good:2"))]).toEqual([line, refused, refused]);
    expect([line, ...(await refusals("evil:1"))]).toEqual([line, refused, refused]);
  }
});
