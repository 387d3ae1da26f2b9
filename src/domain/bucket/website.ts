/**
 * The website configuration of a bucket: parses the document, and applies its redirects to requests. Source: AWS's
 * WebsiteConfiguration.
 */
import {
  allChildren,
  contentOf,
  firstChild,
  parseXmlDocument,
  textOf,
  type XmlElement,
} from "#base/core/formats/xml.ts";
import { DocumentError, invalidElement, malformed } from "./document-error.ts";
import { storedDocument } from "./stored-document.ts";

const RULES_MAX = 50;

export interface WebsiteRedirect {
  readonly protocol: string;
  readonly host: string;
  readonly code: number;
  readonly replaceKeyWith: string | null;
  readonly replacePrefixWith: string | null;
}

export interface RoutingRule {
  readonly prefix: string;
  /**
   * The rule applies when the object's response has this HTTP status. Null: it applies before the object is looked up.
   */
  readonly errorStatus: number | null;
  readonly redirect: WebsiteRedirect;
}

export interface Website {
  readonly redirectAll: WebsiteRedirect | null;
  readonly index: string;
  readonly error: string;
  readonly rules: readonly RoutingRule[];
}

export function parseWebsite(root: XmlElement): Website {
  const all = firstChild(root, "RedirectAllRequestsTo");
  if (all !== undefined) {
    if (root.children.length > 1) {
      throw invalidElement(
        "RedirectAllRequestsTo cannot be provided in conjunction with other Routing Rules.",
        "RedirectAllRequestsTo",
        "not null",
      );
    }

    const redirect = redirectOf(all);
    if (redirect.host === "") throw malformed("RedirectAllRequestsTo needs a HostName.");
    return { redirectAll: redirect, index: "", error: "", rules: [] };
  }

  const index = textOf(firstChild(root, "IndexDocument") ?? root, "Suffix") ?? "";
  if (firstChild(root, "IndexDocument") === undefined) {
    throw invalidElement(
      "A value for IndexDocument Suffix must be provided if RedirectAllRequestsTo is empty",
      "IndexDocument",
      "null",
    );
  }
  if (index === "" || index.includes("/")) {
    throw invalidElement("The IndexDocument Suffix is not well formed", "IndexDocument", index);
  }

  const errors = firstChild(root, "ErrorDocument");
  const error = errors === undefined ? "" : (textOf(errors, "Key") ?? "");
  if (errors !== undefined && error === "") {
    throw invalidElement("The ErrorDocument Key is not well formed", "ErrorDocument", error);
  }

  const routing = firstChild(root, "RoutingRules");
  const rules = routing === undefined ? [] : allChildren(routing, "RoutingRule").map(ruleOf);
  if (rules.length > RULES_MAX) {
    throw invalid(
      `${rules.length} routing rules provided, the number of routing rules in a website configuration is ` +
        `limited to ${RULES_MAX}.`,
    );
  }
  return { redirectAll: null, index, error, rules };
}

/** Parses the stored website configuration, or returns null if there is none. Throws if it is corrupt. */
export function parseStoredWebsite(document: Uint8Array | undefined): Website | null {
  return document === undefined ? null : parseWebsite(parseXmlDocument(document, "WebsiteConfiguration"));
}

/**
 * Validates a client's WebsiteConfiguration and returns it as stored. Throws DocumentError if the document is invalid.
 */
export function storedWebsite(root: XmlElement): Uint8Array {
  const { rules } = parseWebsite(root);
  if (rules.length === 0 && firstChild(root, "RoutingRules") !== undefined) throw malformed("RoutingRules is empty.");
  return storedDocument("WebsiteConfiguration", root.children.map(contentOf));
}

function ruleOf(element: XmlElement): RoutingRule {
  const condition = firstChild(element, "Condition");
  const wanted = firstChild(element, "Redirect");
  if (wanted === undefined) throw malformed("A routing rule needs a Redirect.");

  const prefix = condition === undefined ? "" : (textOf(condition, "KeyPrefixEquals") ?? "");
  const status = condition === undefined ? undefined : textOf(condition, "HttpErrorCodeReturnedEquals");
  if (condition !== undefined && prefix === "" && status === undefined) {
    throw invalid(
      "Condition cannot be empty. To redirect all requests without a condition, the condition element shouldn't be present.",
    );
  }
  if (status !== undefined && !/^\d{1,9}$/.test(status)) {
    throw malformed("HttpErrorCodeReturnedEquals is not a number.");
  }
  if (status !== undefined && !/^(?:4(?:0\d|1[0-7])|50[0-5])$/.test(status)) {
    throw invalid(`The provided HTTP error code (${status}) is not valid. Valid codes are 4XX or 5XX.`);
  }

  if (wanted.children.length === 0) throw malformed("A Redirect is empty.");
  return { prefix, errorStatus: status === undefined ? null : Number(status), redirect: redirectOf(wanted) };
}

function redirectOf(element: XmlElement): WebsiteRedirect {
  const protocol = textOf(element, "Protocol") ?? "";
  if (!["", "http", "https"].includes(protocol)) {
    throw invalid(
      "Invalid protocol, protocol can be http or https. If not defined the protocol will be selected automatically.",
    );
  }

  const host = textOf(element, "HostName") ?? "";
  if (!/^[A-Za-z0-9.\-:]{0,255}$/.test(host)) throw malformed("A HostName is invalid.");

  const code = textOf(element, "HttpRedirectCode") ?? "301";
  if (!/^\d{1,9}$/.test(code)) throw malformed("An HttpRedirectCode is not a number.");
  if (!/^30[123578]$/.test(code)) {
    throw invalid(`The provided HTTP redirect code (${code}) is not valid. Valid codes are 3XX except 300.`);
  }

  const replaceKeyWith = textOf(element, "ReplaceKeyWith") ?? null;
  const replacePrefixWith = textOf(element, "ReplaceKeyPrefixWith") ?? null;
  if (replaceKeyWith !== null && replacePrefixWith !== null) {
    throw invalid("You can only define ReplaceKeyPrefix or ReplaceKey but not both.");
  }
  return { protocol, host, code: Number(code), replaceKeyWith, replacePrefixWith };
}

function invalid(message: string): DocumentError {
  return new DocumentError("InvalidRequest", message);
}

/** Returns the first rule for this key, or null. `errorStatus` is null before the object is looked up. */
export function routeOf(website: Website, key: string, errorStatus: number | null): RoutingRule | null {
  return website.rules.find((rule) => rule.errorStatus === errorStatus && key.startsWith(rule.prefix)) ?? null;
}

/** Returns the URL of a redirect. `prefix` is the prefix in the rule's condition, which the redirect may replace. */
export function locationOf(
  redirect: WebsiteRedirect,
  request: { readonly key: string; readonly host: string; readonly isTls: boolean; readonly prefix: string },
): string {
  const { key, prefix } = request;
  const target =
    redirect.replaceKeyWith ??
    (redirect.replacePrefixWith === null ? key : `${redirect.replacePrefixWith}${key.slice(prefix.length)}`);

  const ownProtocol = request.isTls ? "https" : "http";
  const path = target.split("/").map(encodeURIComponent).join("/");
  return `${redirect.protocol || ownProtocol}://${redirect.host || request.host}/${path}`;
}
