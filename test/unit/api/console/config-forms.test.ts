/** The forms of targets and providers agree with the server, and its refusals reach the right field. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { CONFIG_FORMS, type ConfigForm } from "#api/console/web/pages/settings/config-forms.ts";
import { problemOfChange } from "#api/console/web/pages/settings/config-problems.ts";
import { SUB_SYSTEMS } from "#features/settings/config-table.ts";
import { checkedValue, requireComplete } from "#features/settings/config-values.ts";
import { effectOf } from "#features/settings/setting-effects.ts";

const SOURCES: Readonly<Record<string, readonly string[]>> = {
  notify_postgres: ["base/sys/targets/postgres", "base/sys/targets/sql-table"],
  notify_mysql: ["base/sys/targets/mysql", "base/sys/targets/sql-table"],
  audit_webhook: ["base/sys/targets/log-sinks", "base/observe/targets/log-targets"],
  logger_webhook: ["base/sys/targets/log-sinks", "base/observe/targets/log-targets"],
  audit_kafka: ["base/sys/targets/kafka", "base/observe/targets/log-targets"],
  identity_openid: ["domain/iam/openid"],
  identity_ldap: ["domain/iam/ldap"],
  identity_tls: [],
  browser: ["api/console/browser-settings"],
};
/** Every form has its own switch, and the client of NATS reads `streaming` only to refuse it. */
const WITHOUT_FIELD = ["enable", "streaming"];
/** Their forms are those of the tab Alerts. */
const WITH_OWN_PAGE = ["alert_mail", "alert_webhook"];

function sourceOf(subSystem: string): string {
  const files = SOURCES[subSystem] ?? [subSystem.replace("notify_", "base/sys/targets/")];
  return files.map((file) => readFileSync(`${import.meta.dir}/../../../../src/${file}.ts`, "utf8")).join();
}

test("each sub-system that a feature reads has a form, with exactly the keys that it reads", () => {
  const used = [...SUB_SYSTEMS].filter(([name, { keys }]) =>
    Object.keys(keys).some((key) => effectOf(name, key).kind === "read"),
  );
  const others = used.filter(([name]) => !WITH_OWN_PAGE.includes(name));
  expect(Object.keys(CONFIG_FORMS).sort()).toEqual(others.map(([name]) => name).sort());

  for (const [name, { keys, hasTargets }] of others) {
    const { fields, advanced, isNamed } = CONFIG_FORMS[name] as ConfigForm;
    const source = sourceOf(name);
    const read = Object.keys(keys).filter((key) => source.includes(`"${key}"`) && !WITHOUT_FIELD.includes(key));
    const offered = [...fields, ...advanced].flatMap(({ key, turnsOn }) => (turnsOn ? [key, turnsOn] : key));
    expect([name, offered.sort(), isNamed]).toEqual([name, read.sort(), hasTargets]);
    expect(fields.length).toBeLessThanOrEqual(5);
  }
});

test("the server accepts every example and choice, and needs no more than the required fields", () => {
  for (const [name, { fields, advanced }] of Object.entries(CONFIG_FORMS)) {
    for (const { key, example = "", choices = [] } of [...fields, ...advanced])
      for (const value of [example, ...choices.map(([one]) => one)]) checkedValue(name, key, value, 2);

    const values = new Map(Object.entries({ ...SUB_SYSTEMS.get(name)?.keys, enable: "on" }));
    for (const { key, example = "", isRequired } of fields) if (isRequired) values.set(key, example);
    requireComplete(name, "_", values);
  }
});

test.each([
  ["notify_webhook", "error (a:webhook): connect ECONNREFUSED 127.0.0.1:1", "URL", "Nothing answers"],
  ["notify_kafka", "error (a:kafka): getaddrinfo ENOTFOUND kafka1", "Brokers", "The server cannot find a host"],
  ["notify_mqtt", "error (a:mqtt): Connection refused: Not authorized", "Password", "The other side refuses"],
  ["notify_redis", "error (a:redis): Redis refused the connection: check user and password", "Password", "The other"],
  ["notify_mysql", "error (a:mysql): the name of the table is not a valid SQL identifier", "Table", "The name of"],
  ["notify_nats", "notify_nats: the value of 'address' must be a host with its port", "Address", "This must be a host"],
  ["audit_webhook", "audit_webhook: the value of 'queue_dir' must be an absolute path", "Directory", "This must be"],
])("%s: %s", (subSystem, message, label, text) => {
  const problem = problemOfChange(CONFIG_FORMS[subSystem] as ConfigForm, message);
  expect(problem?.field.label).toStartWith(label);
  expect(problem?.text).toStartWith(text);
});

test("a failure of the store is blamed on no field", () => {
  expect(problemOfChange(CONFIG_FORMS["notify_webhook"] as ConfigForm, "Too few drives are online.")).toBeNull();
});
