/** Every key of the table of settings takes effect or is refused, and none names a server that is not allowed. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { OPTION_ROWS, readOptions, type ServerOptions } from "#app/config/options.ts";
import { type StoredOptions, withStoredSettings } from "#app/config/stored-options.ts";
import { parseDestinations } from "#base/core/formats/destinations.ts";
import { ConfigStore, type ConfigStoreOptions, storedIn } from "#features/settings/config-store.ts";
import { SUB_SYSTEMS } from "#features/settings/config-table.ts";
import { parseConfigText, variableOf } from "#features/settings/config-text.ts";
import { checkedValue } from "#features/settings/config-values.ts";
import { effectOf } from "#features/settings/setting-effects.ts";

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
  delete_cleanup_interval odirect sync_events alert_excess_versions alert_excess_folders max_sleep max_io
  drive_workers max_timeout replication_workers_wait keyrotation_workers_wait expiration_workers_wait license api_key
  proxy frequency user_readable_claim user_id_claim user_dn_attributes tls_client_auth queue_limit batch_commit_timeout
  compression_level no_wait publisher_confirms keep_alive_interval reconnect_interval ping_interval streaming_async
  streaming_max_pub_acks_in_flight streaming_cluster_id max_open_connections`.split(/\s+/);

/** Keys that only describe how to reach a service. The key with the service's address stands for the whole service. */
const ACCOMPANYING =
  /^(?:policy_\w+|identity_plugin|etcd|lambda_webhook|notify_nsq) (?!url|endpoint|nsqd_address)|^identity_openid keycloak_/;

const PROTECTIONS = [
  "policy_plugin url",
  "policy_opa url",
  "etcd endpoints",
  "identity_plugin url",
  "identity_openid vendor",
];

/** Returns `config.json` as MinIO stores the given lines. */
function documentOf(text: string): Uint8Array {
  const entries = parseConfigText(text).map(({ subSystem, target, values }) => {
    const pairs = [...values].map(([key, value]) => ({ key, value }));
    return [subSystem, { [target]: pairs }];
  });
  return Buffer.from(JSON.stringify(Object.fromEntries(entries)));
}

function storeWith(allowed = "", ofMinio = "", more: Partial<ConfigStoreOptions> = {}): ConfigStore {
  let stored = ofMinio === "" ? null : documentOf(ofMinio);
  const documents = {
    read: () => Promise.resolve(stored),
    write: () => Promise.resolve(),
    async change(_: string, work: (bytes: Uint8Array | null) => Promise<Uint8Array>) {
      stored = await work(stored);
    },
  };
  const options = { documents, rng: { uuid: () => "id" }, environment: new Map(), parityMax: 2, ...more };
  return new ConfigStore({ ...options, destinations: parseDestinations(allowed) } as unknown as ConfigStoreOptions);
}

function optionsOf(env: Record<string, string> = {}): ServerOptions {
  const root = { MINIO_ROOT_USER: "anna", MINIO_ROOT_PASSWORD: "annas-secret" };
  return readOptions({ flags: new Map(), ignored: [] }, { ...root, ...env });
}

const DEFAULTS = optionsOf();

function startWith(ofMinio: string, options = DEFAULTS): StoredOptions {
  return withStoredSettings(options, storedIn(documentOf(ofMinio)));
}

/** Returns the options that differ from their defaults. */
function changesIn(options: ServerOptions): [string, unknown][] {
  const changed = OPTION_ROWS.filter(([name]) => JSON.stringify(options[name]) !== JSON.stringify(DEFAULTS[name]));
  return changed.map(([name]) => [name, options[name]]);
}

function refusalOf(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => "",
    (error: Error) => error.message,
  );
}

const VALUES =
  `on off 2 3 7s EC:2 http://host host:1 /path 1.2 a@b amqp://host tcp://host access gzip optimal fast capacity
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

const TABLE = [...SUB_SYSTEMS];

test.each(TABLE)(
  "each key of %s has one outcome: stored, as a variable, and in config set",
  async (name, { keys, description }) => {
    for (const [key, fallback] of Object.entries(keys)) {
      const value = otherValue(name, key);
      const line = `${name} ${key}=${value}`;
      const variable = variableOf(name, key, "_");

      const stored = startWith(line);
      const ofSet = await refusalOf(storeWith().set(line, () => undefined));
      const isApplied = changesIn(stored.options).length > 0;
      const isRead = !description.includes("not used by sherd") && READERS.includes(`"${key}"`);
      const isLacking = !isApplied && !isRead && !TUNING.includes(key) && !ACCOMPANYING.test(line);
      const isProtection = PROTECTIONS.includes(`${name} ${key}`);

      expect([key, ofSet.includes(`'${key}' would have no effect`)]).toEqual([key, isLacking]);
      expect([key, stored.refusals.length > 0, stored.ignored.length > 0]).toEqual([
        key,
        isProtection,
        isLacking && !isProtection,
      ]);
      expect(REFERENCE).toContain(/SHERD_\w+/.exec(ofSet)?.[0] ?? "");

      if (isProtection) {
        expect(() => optionsOf({ [variable]: value })).toThrow(variable);
      } else {
        const given = optionsOf({ [variable]: value });
        const isPassedOn = given.identityEnvironment.has(variable) || given.targetEnvironment.has(variable);
        expect([key, changesIn(given)]).toEqual([key, changesIn(stored.options)]);
        expect([key, given.ignoredEnvironment.length > 0]).toEqual([key, isLacking || !(isApplied || isPassedOn)]);
      }

      const ofDefault = `${name} ${key}="${fallback}"`;
      expect(await refusalOf(storeWith().set(ofDefault, () => undefined))).not.toContain("no effect");
      expect(startWith(ofDefault)).toMatchObject({ applied: [], ignored: [], refusals: [] });
    }
  },
);

test.each(TABLE)("whatever MinIO has stored in %s, an empty store imports the export", async (name, { keys }) => {
  for (const textOf of [(key: string) => otherValue(name, key), () => '"not * valid *"']) {
    const pairs = Object.keys(keys).map((key) => `${key}=${textOf(key)}`);
    const exported = await storeWith("", `${name} ${pairs.join(" ")}`).exported();

    const empty = storeWith();
    empty.validators.push(() => Promise.reject(new Error("the target is offline")));
    await empty.import(exported, () => undefined);
    expect(await empty.exported()).toBe(exported.replace(/^#.*\n/gm, ""));
  }
});

test.each([
  [0, "standard= "],
  [2, "standard=EC:2 "],
  [5, "standard=EC:5 "],
])("an import where the highest parity is %d stores %p", async (parityMax, expected) => {
  const empty = storeWith("", "", { parityMax });
  await empty.import(await storeWith("", "storage_class standard=EC:5").exported(), () => undefined);
  expect(await empty.text("storage_class")).toContain(expected);
});

test.each(PROTECTIONS)("only its own name lets a server start without %s, and no import stores it", async (name) => {
  const line = `${name}=http://sesame`;
  const [subSystem = ""] = name.split(" ");
  const ignoring = (names: string) => startWith(line, optionsOf({ SHERD_IGNORE_PROTECTIONS: names }));

  for (const names of ["on", "*", "api"]) expect(ignoring(names).refusals.join()).toContain(`add ${subSystem} to`);
  expect(ignoring(subSystem)).toMatchObject({ refusals: [], ignored: [expect.stringContaining(name)] });
  expect([...ignoring("").refusals, ...ignoring(subSystem).ignored].join()).not.toContain("sesame");
  expect(await refusalOf(storeWith().import(line, () => undefined))).toContain("no effect");
});

test.each([
  ["policy_plugin url= auth_token=left-over", 0],
  ["policy_opa url= auth_token=left-over", 0],
  ["etcd endpoints= path_prefix=left-over", 0],
  ["identity_plugin url= role_policy=readonly", 0],
  ["identity_openid:staff enable=off vendor=keycloak", 0],
  ["identity_openid:staff enable=on vendor=keycloak", 1],
  ["api cors_allow_origin=https://*.example.org", 0],
  ["api cors_allow_origin=https://*.*.example.org", 1],
  ["storage_class inline_block=much", 0],
])("the stored line %p gives %d reasons to refuse startup", (line, count) => {
  expect(startWith(line).refusals).toHaveLength(count);
});

test("the variables of a named provider are refused only while the provider is enabled", () => {
  const env = { MINIO_IDENTITY_OPENID_VENDOR_STAFF: "keycloak" };
  expect(() => optionsOf(env)).toThrow("MINIO_IDENTITY_OPENID_VENDOR_STAFF");
  expect(() => optionsOf({ ...env, MINIO_IDENTITY_OPENID_ENABLE_STAFF: "off" })).not.toThrow();
});

test("a variable overrides a stored value under any of its names, also with the default", async () => {
  const given = optionsOf({ SHERD_API_ROOT_ACCESS: "on", MINIO_REGION: "given" });
  expect(changesIn(startWith("api root_access=off\nsite region=stored", given).options)).toEqual([["region", "given"]]);

  const store = storeWith("", "", { givenAs: given.givenAs });
  await store.import("site region=restored", () => undefined);
  expect(await refusalOf(store.set("site region=other", () => undefined))).toStartWith("MINIO_REGION is set");
});

test("the newer form of the region wins, and empty lists compress everything", () => {
  const { options } = startWith("site region=new\nregion name=old\ncompression enable=on extensions= mime_types=");
  expect(options).toMatchObject({ region: "new", compressionExtensions: [], compressionTypes: [] });
});

test("every default is a valid value, also on a single drive", () => {
  for (const [name, { keys }] of SUB_SYSTEMS) {
    for (const [key, fallback] of Object.entries(keys)) expect(checkedValue(name, key, fallback, 0)).toBe(fallback);
  }
});

test("a policy plug-in is refused, also among other lines", async () => {
  for (const text of ["policy_plugin url=http://host", "scanner speed=slow\npolicy_plugin url=http://host"]) {
    expect(await refusalOf(storeWith().set(text, () => undefined))).toContain("'url' would have no effect");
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

test("no target or provider can be set, tested or imported at an address that is not allowed", async () => {
  const calling = TABLE.filter(
    ([name, { keys }]) =>
      !/^(?:browser|identity_tls)$/.test(name) && Object.keys(keys).some((key) => effectOf(name, key).kind === "read"),
  );
  expect(TARGETS.map((line) => line.split(/[ :]/)[0]).sort()).toEqual(calling.map(([name]) => name).sort());

  for (const line of TARGETS) {
    const refusals = (host: string) => {
      const text = line.replace("HOST", host);
      const store = storeWith("good:1");
      const works = [store.set(text, () => undefined), ...parseConfigText(text).map((one) => store.preview(one))];
      return Promise.all([...works, storeWith("good:1").import(text, () => undefined)].map(refusalOf));
    };

    const refused = expect.stringContaining("SHERD_ALLOWED_DESTINATIONS");
    expect([line, ...(await refusals("good:1"))]).toEqual([line, "", "", ""]);
    expect([line, ...(await refusals("good:2"))]).toEqual([line, refused, refused, refused]);
    expect([line, ...(await refusals("evil:1"))]).toEqual([line, refused, refused, refused]);
  }
});
