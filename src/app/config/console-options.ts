/** Options of the web console. They are part of the table in `options.ts`. */
import { z } from "zod";
import { row } from "./option-row.ts";
import { onOff, optionalDurationMs, optionalListenAddress, optionalText } from "./option-values.ts";

const optionalUrl = optionalText.pipe(
  z.url({ protocol: /^https?$/, error: "expected an http or https URL" }).nullable(),
);

export const CONSOLE_OPTIONS = {
  consoleAddress: row({
    flag: "console-address",
    env: "CONSOLE_ADDRESS",
    schema: optionalListenAddress,
    fallback: "",
    value: "HOST:PORT",
    help: "listen address of the web console; without it, port 9001 if S3 is on port 9000, otherwise a free port",
  }),
  consoleAdmin: row({
    flag: null,
    env: "CONSOLE_ADMIN",
    isOurs: true,
    schema: onOff,
    fallback: "on",
    value: null,
    help:
      "show the console's administration pages; with off, users manage only buckets, files, " +
      "and their own keys and links",
  }),
  browser: row({
    flag: null,
    env: "BROWSER",
    schema: onOff,
    fallback: "on",
    value: null,
    help: "serve the web console",
  }),
  browserRedirect: row({
    flag: null,
    env: "BROWSER_REDIRECT",
    schema: onOff,
    fallback: "on",
    ifInvalid: "off",
    value: null,
    help: "redirect browsers that open the S3 port to the console",
  }),
  browserRedirectUrl: row({
    flag: null,
    env: "BROWSER_REDIRECT_URL",
    schema: optionalUrl,
    fallback: "",
    ifInvalid: "",
    value: "URL",
    help: "public URL of the console, to which browsers are redirected from the S3 port",
  }),
  browserSessionMs: row({
    flag: null,
    env: "BROWSER_SESSION_DURATION",
    schema: optionalDurationMs,
    fallback: "",
    ifInvalid: "12h",
    value: "DURATION",
    help: "maximum duration of a console session, from 15m to 12h",
  }),
  serverUrl: row({
    flag: null,
    env: "SERVER_URL",
    schema: optionalUrl,
    fallback: "",
    value: "URL",
    help: "public URL of the S3 API, which the console uses in shared links and client settings",
  }),
  siteName: row({
    flag: null,
    env: "SITE_NAME",
    schema: optionalText,
    fallback: "",
    value: "NAME",
    help: "name of this deployment, which the console shows",
  }),
} as const;
