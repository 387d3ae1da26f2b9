/** Describes owners of files and processes in error messages for operators. */
import { statSync } from "node:fs";

/**
 * Returns, for example, "it belongs to 1001:1001 with mode 700, and this process runs as 1000:1000". If the path cannot
 * be seen, the text says so instead.
 */
export function describeOwnerOf(path: string): string {
  const us = `this process runs as ${processOwner()}`;
  try {
    const facts = statSync(path);
    return `it belongs to ${facts.uid}:${facts.gid} with mode ${(facts.mode & 0o7777).toString(8)}, and ${us}`;
  } catch (error) {
    return `a parent directory is not accessible (${(error as { readonly code?: string }).code}), and ${us}`;
  }
}

/** Returns "UID:GID" of this process. */
export function processOwner(): string {
  return `${process.geteuid?.()}:${process.getegid?.()}`;
}
