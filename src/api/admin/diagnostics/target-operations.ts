/**
 * Admin API: tests of targets and providers, and the buckets that use a target. Source: docs/reference/admin.md §3.11.
 */
import { redactUrls } from "#base/core/formats/url-secrets.ts";
import { logRecordOf } from "#base/observe/live/server-log.ts";
import { auditOfTest } from "#base/observe/targets/audit-entry.ts";
import { streamOf } from "#base/observe/targets/log-targets.ts";
import { reasonOf } from "#base/sys/targets/target-connector.ts";
import { testEventOf } from "#features/events/event.ts";
import { parseConfigText, parseTarget } from "#features/settings/config-text.ts";
import { type AdminCall, type AdminReply, jsonReply } from "../call.ts";
import { openedChange } from "../config-operations.ts";
import type { AdminContext } from "../context.ts";
import { AdminError } from "../errors.ts";

const NAMES_MAX = 20;

type Send = (values: ReadonlyMap<string, string>) => Promise<void>;

/** Tries one line of configuration, on top of the stored values of its target, without storing it. */
export async function testConfig(call: AdminCall): Promise<AdminReply<"POST sherd/test-config">> {
  const { config, testProvider } = call.context;
  const [text] = await openedChange(call);
  const [line, ...more] = parseConfigText(text);
  if (line === undefined || more.length > 0) throw new AdminError("InvalidRequest", "One line is tested at a time.");

  const values = await config.preview(line);
  const provider = /^identity_(openid|ldap)$/.exec(line.subSystem)?.[1];
  if (provider !== undefined) return jsonReply(await testProvider(provider, values, call.optional("user")));

  const send = testSenderOf(call.context, line.subSystem);
  try {
    await send(values);
    return jsonReply({ ok: true, message: "The test event was accepted." });
  } catch (error) {
    return jsonReply({ ok: false, message: redactUrls(reasonOf(error)) });
  }
}

function testSenderOf({ notifier, node }: AdminContext, subSystem: string): Send {
  const { observers, clock } = node;
  if (notifier.targets.typeNameOf(subSystem) !== undefined) {
    return (values) => notifier.targets.sendOnce(subSystem, values, testEventOf(notifier.origin, clock));
  }

  const { targets } = observers;
  const stream = streamOf(subSystem);
  if (stream === undefined || targets === null) {
    throw new AdminError("InvalidRequest", `${subSystem} cannot be tested.`);
  }

  const timeMs = clock.nowMs();
  const entry =
    stream === "audit"
      ? auditOfTest(observers, timeMs)
      : logRecordOf({ timeMs, level: "info", event: "test event", fields: {} }, observers);
  return (values) => targets.sendOnce(subSystem, values, entry);
}

/** The buckets whose rules name the parameter `target`, such as `notify_webhook:hook`. */
export async function targetBuckets(call: AdminCall): Promise<AdminReply<"GET sherd/target-buckets">> {
  const { buckets } = call.node.objects;
  const { notifier } = call.context;
  const { subSystem, target } = parseTarget(call.parameter("target"));
  const type = notifier.targets.typeNameOf(subSystem);
  if (type === undefined) throw new AdminError("InvalidRequest", `${subSystem} has no event targets.`);

  const names: string[] = [];
  let count = 0;
  let unreadable = 0;
  for await (const { name, settings } of buckets.list()) {
    if (settings === null) unreadable++;
    if (!settings?.notification.some((rule) => rule.target === `${target}:${type}`)) continue;

    count++;
    if (names.length < NAMES_MAX && (await call.mayList(name, ""))) names.push(name);
  }
  return jsonReply({ count, names, unreadable });
}
