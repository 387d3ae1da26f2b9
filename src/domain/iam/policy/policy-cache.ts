/** PolicyCache keeps compiled policy documents, up to DOCUMENTS_MAX. The oldest one is dropped first. */
import { type Policy, type PolicyKind, parsePolicy } from "./policy.ts";

const DOCUMENTS_MAX = 1000;

export class PolicyCache {
  private readonly compiled = new Map<string, Policy>();

  /** Compiles a document. Throws PolicyError. */
  get(document: string, kind: PolicyKind): Policy {
    const key = `${kind} ${document}`;
    const known = this.compiled.get(key);
    if (known !== undefined) return known;

    const policy = parsePolicy(document, kind);
    if (this.compiled.size >= DOCUMENTS_MAX) this.compiled.delete(this.compiled.keys().next().value as string);
    this.compiled.set(key, policy);
    return policy;
  }
}
