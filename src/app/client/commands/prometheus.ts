/** The command `admin prometheus generate`. It calls no server: the token is signed with the keys of the alias. */
import { signToken } from "#base/core/formats/jwt.ts";
import { type Call, ClientError } from "../call.ts";
import { remotePlaceOf } from "../places.ts";

const METRICS_PATH = "/minio/v2/metrics/cluster";
const LIFE_SECONDS = 100 * 365 * 86_400;

/** Prints a scrape configuration, with the token that `observe/metrics/prometheus-auth.ts` checks. */
export async function scrapeConfig(call: Call): Promise<void> {
  const { name, alias } = remotePlaceOf(call, call.operand(0)).server;
  const { accessKey, secretKey } = alias;
  if (!accessKey || !secretKey) throw new ClientError(`the alias "${name}" has no keys to sign a token with`);

  const exp = Math.floor(call.shell.clock.nowMs() / 1000) + LIFE_SECONDS;
  const bearerToken = signToken({ iss: "prometheus", sub: accessKey, exp }, secretKey);

  const { protocol, host } = new URL(alias.url);
  const scheme = protocol.slice(0, -1);
  const lines = [
    "scrape_configs:",
    "- job_name: sherd",
    `  bearer_token: ${bearerToken}`,
    `  metrics_path: ${METRICS_PATH}`,
    `  scheme: ${scheme}`,
    "  static_configs:",
    `  - targets: ['${host}']`,
  ];

  const staticConfigs = [{ targets: [host] }];
  await call.say(lines, { jobName: "sherd", bearerToken, metricsPath: METRICS_PATH, scheme, staticConfigs });
}
