/** Removes the secrets that addresses carry, before they are shown or logged. */

const HIDDEN = "REDACTED";
const AFTER_SCHEME = /:\/\/[^\s"]+/g;
/** Chat and monitoring services put a random token into the path of a webhook. */
const TOKEN_SEGMENT = /(?<=\/)(?=[\w-]*\d)[\w-]{20,}(?=[/?#]|$)/g;

/** Returns a text in which every URL has lost its user name, its password, its query and its fragment. */
export function redactUrls(text: string): string {
  return text.replace(AFTER_SCHEME, (found) => {
    const address = found.slice("://".length);
    const pathAt = address.search(/[/?#]|$/);
    const at = address.lastIndexOf("@", pathAt);
    const rest = at < 0 ? address : HIDDEN + address.slice(at);

    const queryAt = rest.search(/[?#]/);
    return `://${queryAt < 0 ? rest : rest.slice(0, queryAt + 1) + HIDDEN}`;
  });
}

/** Like `redactUrls` for the address of a webhook, whose path may hold a token too. */
export function redactWebhook(url: string): string {
  return redactUrls(url).replace(TOKEN_SEGMENT, HIDDEN);
}
