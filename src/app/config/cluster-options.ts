/** Cluster options. They are part of the table in `options.ts`. */
import { z } from "zod";
import { PROCESSES_MAX } from "#base/core/peers.ts";
import { row } from "./option-row.ts";
import { integerBetween, onOff, optionalText } from "./option-values.ts";

const SECRET_MIN = 8;
const CORES_MAX = 1024;

const secrets = z.string().transform((text, context): readonly [string, string?] | null => {
  if (text === "") return null;

  const [first = "", second, ...more] = text.split(",").map((secret) => secret.trim());
  const areLongEnough = [first, second ?? first].every((secret) => secret.length >= SECRET_MIN);
  if (more.length === 0 && areLongEnough) return second === undefined ? [first] : [first, second];

  context.addIssue({ code: "custom", message: `expected one or two secrets of at least ${SECRET_MIN} characters` });
  return z.NEVER;
});

export const CLUSTER_OPTIONS = {
  node: row({
    flag: "node",
    env: "NODE",
    isOurs: true,
    schema: optionalText,
    fallback: "",
    value: "HOST:PORT",
    help: "the host in the arguments that is this node; needed only if the node cannot reach itself at that address",
  }),
  processes: row({
    flag: "processes",
    env: "PROCESSES",
    isOurs: true,
    schema: integerBetween(0, PROCESSES_MAX),
    fallback: "0",
    value: "N",
    help: "processes that serve requests on this node; 0 means one per four cores, up to 8, or 1 for one drive",
  }),
  cores: row({
    flag: null,
    env: "CORES",
    isOurs: true,
    schema: integerBetween(0, CORES_MAX),
    fallback: "0",
    value: "N",
    help: "number of CPU cores to assume for the defaults of --processes and --codec-threads; 0 detects the number",
  }),
  clusterSecret: row({
    flag: null,
    env: "CLUSTER_SECRET",
    isOurs: true,
    schema: secrets,
    fallback: "",
    value: "NEW[,OLD]",
    help: "shared secret with which nodes authenticate each other; derived from the root credentials by default",
    secret: true,
  }),
  trustedNetwork: row({
    flag: "trusted-network",
    env: "TRUSTED_NETWORK",
    isOurs: true,
    schema: onOff,
    fallback: "off",
    value: null,
    help:
      "send large objects between nodes without encryption; " +
      "anyone on the network path can read and change the data",
  }),
} as const;
