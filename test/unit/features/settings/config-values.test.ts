/** The values that each configuration key accepts and refuses. */
import { expect, test } from "bun:test";
import { SUB_SYSTEMS } from "#features/settings/config-table.ts";
import { checkedValue } from "#features/settings/config-values.ts";

const PARITY_MAX = 2;
const every = [...SUB_SYSTEMS].flatMap(([name, { keys }]) =>
  Object.entries(keys).map(([key, fallback]) => [name, key, fallback] as const),
);

test("every key accepts its default and refuses control characters", () => {
  for (const [name, key, fallback] of every) {
    expect({ name, key, value: checkedValue(name, key, fallback, PARITY_MAX) }).toEqual({
      name,
      key,
      value: fallback,
    });
    expect(() => checkedValue(name, key, "a\u0001b", PARITY_MAX)).toThrow(`'${key}'`);
  }
});

test("a key whose default is a switch, number or time refuses other text without repeating it", () => {
  const typed = every.filter(([, , fallback]) => /^(on|off|\d+|\d+(ms|s|m|h))$/.test(fallback));
  expect(typed.length).toBeGreaterThan(80);
  for (const [name, key] of typed) {
    const refused = (): string => checkedValue(name, key, "s3cret!", PARITY_MAX);
    expect(refused).toThrow(`${name}: the value of '${key}' must be`);
    expect(refused).not.toThrow("s3cret");
  }
});

test.each([
  ["api", "requests_max", ["0", "1600"], ["-1", "1.5", "many"]],
  ["api", "stale_uploads_expiry", ["24h", "1h30m", "0"], ["1d", "24", "h"]],
  ["api", "cors_allow_origin", ["*", "https://a.test,https://*.b"], [",", "a,,b"]],
  ["api", "object_max_versions", ["9223372036854775807"], ["0"]],
  ["scanner", "speed", ["fastest"], ["warp"]],
  ["storage_class", "standard", ["EC:0", "EC:2"], ["EC:3", "2", "EC:", "ec:1"]],
  ["storage_class", "inline_block", ["64KiB", "131072"], ["abc"]],
  ["heal", "bitrotscan", ["on", "12m"], ["x"]],
  ["browser", "referrer_policy", ["no-referrer"], ["x"]],
  ["site", "region", ["us-east-1"], ["1", "a b"]],
  ["subnet", "proxy", ["http://proxy:3128"], ["proxy", "ftp://proxy"]],
  ["etcd", "endpoints", ["http://a:2379,http://b:2379"], ["a:2379"]],
  ["notify_webhook", "endpoint", ["https://a.test/x?y=1"], ["a.test"]],
  ["notify_kafka", "brokers", ["a:9092,b:9092"], ["a", "a:0", "a:99999"]],
  ["notify_redis", "format", ["namespace", "access"], ["json"]],
  ["identity_ldap", "server_addr", ["ldap.test:636", "ldap.test", "[::1]:389"], ["ldap.test:port"]],
])("%s %s", (name, key, good, bad) => {
  for (const value of good) expect(checkedValue(name, key, value, PARITY_MAX)).toBe(value);
  for (const value of bad) expect(() => checkedValue(name, key, value, PARITY_MAX)).toThrow(`'${key}'`);
});

test("a switch is stored as on or off, however it was written", () => {
  const kept = (value: string): string => checkedValue("identity_tls", "enable", value, PARITY_MAX);
  expect(["true", "ON", "1", "false", "Off", ""].map(kept)).toEqual(["on", "on", "on", "off", "off", ""]);
});
