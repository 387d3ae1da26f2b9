/** PolicyCache keeps compiled policy documents that were used recently. */
import { Generations } from "#base/core/generations.ts";
import { type Policy, type PolicyKind, parsePolicy } from "./policy.ts";

const DOCUMENTS_MAX = 1000;

export class PolicyCache {
  private readonly compiled = new Generations<Policy>(DOCUMENTS_MAX);

  /** Compiles a document. Throws PolicyError. */
  get(document: string, kind: PolicyKind): Policy {
    const key = `${kind} ${document}`;
    const known = this.compiled.get(key);
    if (known !== undefined) return known;

    const policy = parsePolicy(document, kind);
    this.compiled.set(key, policy);
    return policy;
  }
}
