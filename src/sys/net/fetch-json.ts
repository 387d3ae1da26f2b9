/** Fetches a JSON document over HTTP, with limits for time and size. Throws FetchError. */

import { OperatingError } from "../../core/errors.ts";
import { redactUrls } from "../../core/formats/url-secrets.ts";
import { messageOf } from "../../core/message-of.ts";
import { boundedText } from "./http-client.ts";
import type { TrustStore } from "./trust-store.ts";

/** Its message reaches people who have not signed in, so the URLs in it have no secrets. */
export class FetchError extends OperatingError<"Unreachable" | "BadAnswer"> {}

export type FetchJson = (
  url: string,
  headers?: Readonly<Record<string, string>>,
  form?: URLSearchParams,
) => Promise<unknown>;

/** Returns a function that GETs a URL, or POSTs a form to it, and parses the JSON. That function throws FetchError. */
export function fetchJson(
  limits: { readonly timeoutMs: number; readonly bytesMax: number },
  trust: TrustStore,
): FetchJson {
  return async (url, headers = {}, form = undefined) => {
    if (!/^https?:\/\//i.test(url)) throw new FetchError("BadAnswer", `${redactUrls(url)} is not an HTTP address`);
    const text = await fetchText(
      url,
      form === undefined ? { headers } : { headers, method: "POST", body: form },
      limits,
      trust,
    );
    try {
      return JSON.parse(text);
    } catch (cause) {
      throw new FetchError("BadAnswer", `${redactUrls(url)} did not return JSON`, {}, { cause });
    }
  };
}

async function fetchText(
  url: string,
  request: RequestInit,
  limits: { readonly timeoutMs: number; readonly bytesMax: number },
  trust: TrustStore,
): Promise<string> {
  try {
    const tls = { ca: (await trust.current()).pem };
    const response = await fetch(url, { ...request, tls, signal: AbortSignal.timeout(limits.timeoutMs) });
    if (!response.ok) throw new FetchError("BadAnswer", `${redactUrls(url)} answers ${response.status}`);
    const text = await boundedText(response, limits.bytesMax);
    if (text === null) throw new FetchError("BadAnswer", `${redactUrls(url)} returned too large a response`);
    return text;
  } catch (cause) {
    if (cause instanceof FetchError) throw cause;
    const why = redactUrls(messageOf(cause));
    throw new FetchError("Unreachable", `${redactUrls(url)} cannot be reached: ${why}`, {}, { cause });
  }
}
