/** Tests the settings of an identity provider without putting them into effect. */
import { messageOf } from "#base/core/message-of.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { FetchJson } from "#base/sys/net/fetch-json.ts";
import { ldapDirectory } from "#base/sys/net/ldap-directory.ts";
import type { TrustStore } from "#base/sys/net/trust-store.ts";
import { ldapOptions } from "./ldap.ts";
import { OpenIdProviders, openIdConfig } from "./openid.ts";

/**
 * `type` is "openid" or "ldap", and `values` are those of its sub-system. `user` is a name to look up in the directory,
 * or "". It never throws: `message` says what was found, or what failed.
 */
export type TestProvider = (
  type: string,
  values: ReadonlyMap<string, string>,
  user: string,
) => Promise<{ readonly ok: boolean; readonly message: string }>;

export function providerTest(fetchJson: FetchJson, trust: TrustStore, clock: Clock): TestProvider {
  const testOpenId = async (values: ReadonlyMap<string, string>): Promise<string> => {
    const config = openIdConfig("test", values);
    if (config === null) throw new Error("config_url and client_id must be set.");

    const url = await new OpenIdProviders([config], fetchJson, clock).authorizationEndpoint(config.name);
    if (url === "") throw new Error("The provider responds, but names no sign-in page.");
    return `The provider responds. People sign in at ${url}. The client secret is checked by the first sign-in.`;
  };

  const testLdap = async (values: ReadonlyMap<string, string>, user: string): Promise<string> => {
    const options = ldapOptions(values);
    if (options === null) throw new Error("server_addr must be set.");

    const found = await ldapDirectory(options, trust).find(user || "sherd-connection-test");
    if (user === "") return "The directory responds, and accepts the lookup account.";
    if (found === null) throw new Error(`The directory responds, but the search does not find ${user}.`);
    return `Found ${found.dn}, in ${found.groups.length === 0 ? "no group" : found.groups.join("; ")}.`;
  };

  return async (type, stored, user) => {
    const values = new Map(stored).set("enable", "on"); // a disabled provider can be tested, too
    try {
      return { ok: true, message: await (type === "ldap" ? testLdap(values, user) : testOpenId(values)) };
    } catch (error) {
      return { ok: false, message: messageOf(error) };
    }
  };
}
