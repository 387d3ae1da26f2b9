/** The receivers of alerts, from the sub-systems `alert_webhook` and `alert_mail`, and how each is sent one alert. */

import type { Destinations } from "#base/core/formats/destinations.ts";
import { parseGoDuration } from "#base/core/formats/go-time.ts";
import type { TrustStore } from "#base/sys/net/trust-store.ts";
import { sendMail } from "#base/sys/targets/mail.ts";
import { reasonOf } from "#base/sys/targets/target-connector.ts";
import { openWebhook, rejection } from "#base/sys/targets/webhook.ts";
import { requireDestinations } from "#features/settings/config-destinations.ts";
import { DEFAULT_TARGET } from "#features/settings/config-table.ts";
import { checkedValue, requireComplete } from "#features/settings/config-values.ts";
import { type Alert, subjectOf, textOf, webhookBodyOf } from "./alert.ts";

const SUB_SYSTEMS = ["alert_webhook", "alert_mail"];
const FAILURE_LENGTH_MAX = 300;

type Values = ReadonlyMap<string, string>;
/** Sub-system → target → key → value. */
export type Settings = (subSystem: string) => ReadonlyMap<string, Values>;

export interface Receiver {
  /** Such as `alert_mail` or `alert_webhook:chat`. */
  readonly name: string;
  readonly subSystem: string;
  readonly target: string;
  readonly values: Values;
  readonly isEnabled: boolean;
  /** How long a change must last. */
  readonly delayMs: number;
}

/** Makes one attempt, which ends when the signal aborts. Throws an error whose message has no secret. */
export type Send = (receiver: Receiver, alert: Alert, signal: AbortSignal) => Promise<void>;

/** Returns the receivers that have an address, also those that are disabled. */
export function receiversIn(settings: Settings): Receiver[] {
  const all = SUB_SYSTEMS.flatMap((subSystem) =>
    [...settings(subSystem)].map(([target, values]) => ({
      name: target === DEFAULT_TARGET ? subSystem : `${subSystem}:${target}`,
      subSystem,
      target,
      values,
      isEnabled: values.get("enable") !== "off",
      delayMs: parseGoDuration(values.get("delay") ?? "") ?? 30_000,
    })),
  );
  return all.filter(({ values }) => Boolean(values.get("endpoint") ?? values.get("server")));
}

/** Checks values as `mc admin config set` would. For those of variables. Throws SettingsError. */
export function checkValues(settings: Settings): void {
  for (const subSystem of SUB_SYSTEMS) {
    for (const values of settings(subSystem).values()) {
      for (const [key, value] of values) checkedValue(subSystem, key, value, 0);
    }
  }
}

/** Returns the function that sends over the network. */
export function networkSender(trust: TrustStore, destinations: Destinations): Send {
  return async ({ subSystem, target, values }, alert, signal) => {
    const setting = (key: string): string => values.get(key) ?? "";
    try {
      // Variables, and settings from before a restart, have not passed these checks.
      requireComplete(subSystem, target, values);
      requireDestinations(destinations, values);

      if (subSystem === "alert_mail") {
        await sendMail({ setting, trust, signal }, { subject: subjectOf(alert), text: textOf(alert) });
        return;
      }

      const client = await openWebhook({ setting, trust, signal });
      const status = await client.post(webhookBodyOf(alert));
      if (status >= 300) throw rejection(status);
    } catch (cause) {
      throw new Error(printable(reasonOf(cause), setting("username"), setting("password")), { cause });
    }
  };
}

/**
 * Redacts and shortens an error message. The errors of mail servers quote their responses, which may quote the login.
 */
function printable(reason: string, user: string, password: string): string {
  const encoded = [`\0${user}\0${password}`, password].map((text) => Buffer.from(text).toString("base64"));
  const secrets = password === "" ? [] : [...encoded, password];

  const hidden = secrets.reduce((text, secret) => text.replaceAll(secret, "REDACTED"), reason);
  return hidden.slice(0, FAILURE_LENGTH_MAX).replace(/\p{Cc}+/gu, " ");
}
