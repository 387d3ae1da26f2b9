/** Turns the server's refusal of a target or provider into plain words, and finds the field that is at fault. Pure. */
import type { ConfigField, ConfigForm } from "./config-forms.ts";

export interface ConfigProblem {
  readonly field: ConfigField;
  readonly text: string;
}

interface Cause {
  /** Matches the messages of the clients of all targets and providers. */
  readonly pattern: RegExp;
  /** Matches the keys to blame. Without such a field, the address is blamed. */
  readonly keys?: RegExp;
  /** Without it, the client's own message is clear enough. */
  readonly text?: string;
}

/** The first match counts. */
const CAUSES: readonly Cause[] = [
  { pattern: /ENOTFOUND|EAI_AGAIN|getaddrinfo/, text: "The server cannot find a host of this name." },
  {
    pattern: /ECONNREFUSED|Unable to connect|Failed to connect|^connection refused$/i,
    text: "Nothing answers at this address. Check the host and the port, as the server sees them.",
  },
  {
    pattern: /no response within|ETIMEDOUT|E(?:HOST|NET)UNREACH|timed out/i,
    text: "This address does not respond. Check the host, the port and any firewall on the way.",
  },
  { pattern: /client certificate and its key|ENOENT|EACCES/, keys: /^client_(?:tls_)?cert$/ },
  {
    pattern: /self.signed|unable to (?:verify|get).*certificate/i,
    text: "The server does not trust the certificate of this address. Put its CA into certs/CAs.",
  },
  {
    pattern: /status 40[13]|InvalidCredentials|authenticat|authoriz|password|access.(?:denied|refused)/i,
    keys: /password$|^auth_token$/,
    text: "The other side refuses these credentials.",
  },
  { pattern: /status 40[45]/, text: "The host responds, but does not accept requests at this path." },
  { pattern: /name of the table/, keys: /^table$/ },
  { pattern: /^the key .* is a /, keys: /^key$/ },
  { pattern: /no exchange/, keys: /^exchange$/ },
  { pattern: /no queue is bound/, keys: /^routing_key$/ },
  { pattern: /search does not find/, keys: /^user_dn_search_filter$/ },
];

/** Explains a refusal of a change. Returns null if it is not about the form's values, such as a lost quorum. */
export function problemOfChange(form: ConfigForm, message: string): ConfigProblem | null {
  const [, reason] = /^error \([^)]*\): (.*)$/s.exec(message) ?? [];
  if (reason !== undefined) return problemOfConnection(form, reason);

  const [, key, rule] = /'(\w+)' (must be .*|is not optional)$/.exec(message) ?? [];
  const field = fieldsOf(form).find((one) => one.key === key);
  if (field === undefined) return null;
  return { field, text: rule === "is not optional" ? "This field is required." : `This ${rule}.` };
}

/** Explains why the server could not use a target or provider. Returns null for a form without fields. */
export function problemOfConnection(form: ConfigForm, reason: string): ConfigProblem | null {
  const cause = CAUSES.find(({ pattern }) => pattern.test(reason));
  const field = fieldsOf(form).find(({ key }) => cause?.keys?.test(key)) ?? form.fields[0];
  if (field === undefined) return null;
  return { field, text: cause?.text ?? sentenceOf(reason) };
}

function fieldsOf({ fields, advanced }: ConfigForm): ConfigField[] {
  return [...fields, ...advanced];
}

function sentenceOf(reason: string): string {
  const text = reason.replace(/^the server responded/, "it responded").replace(/\.?$/, ".");
  return text.charAt(0).toUpperCase() + text.slice(1);
}
