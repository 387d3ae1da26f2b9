/** Fetches a JSON document over HTTP, with limits for time and size. Throws FetchError. */

import { OperatingError } from "#base/core/errors.ts";
import { redactUrls } from "#base/core/formats/url-secrets.ts";
import { messageOf } from "#base/core/message-of.ts";
import { HttpClientError, type HttpLimits, plainHttpCall } from "./http-client.ts";
import type { TrustStore } from "./trust-store.ts";

/** Its message reaches people who have not signed in, so the URLs in it have no secrets. */
export class FetchError extends OperatingError<"Unreachable" | "BadAnswer"> {}

export type FetchJson = (
  url: string,
  headers?: Readonly<Record<string, string>>,
  form?: URLSearchParams,
) => Promise<unknown>;

/** Returns a function that GETs a URL, or POSTs a form to it, and parses the JSON. That function throws FetchError. */
export function fetchJson(limits: Omit<HttpLimits, "redirect">, trust: TrustStore): FetchJson {
  const call = plainHttpCall(trust, { ...limits, redirect: "follow" });

  return async (url, headers = {}, form = undefined) => {
    const shownUrl = redactUrls(url);
    if (!/^https?:\/\//i.test(url)) throw new FetchError("BadAnswer", `${shownUrl} is not an HTTP address`);

    const response = form === undefined ? call("GET", url, { headers }) : call("POST", url, { headers, body: form });
    const { status, body } = await response.catch((error: unknown) => Promise.reject(failureOf(shownUrl, error)));
    if (status < 200 || status >= 300) throw new FetchError("BadAnswer", `${shownUrl} answers ${status}`);

    try {
      return JSON.parse(body);
    } catch (cause) {
      throw new FetchError("BadAnswer", `${shownUrl} did not return JSON`, {}, { cause });
    }
  };
}

function failureOf(shownUrl: string, error: unknown): FetchError {
  if (error instanceof HttpClientError && error.code === "AnswerTooLarge") {
    return new FetchError("BadAnswer", `${shownUrl} returned too large a response`);
  }

  const cause = error instanceof HttpClientError ? error.cause : error;
  const why = redactUrls(messageOf(cause));
  return new FetchError("Unreachable", `${shownUrl} cannot be reached: ${why}`, {}, { cause });
}
