/** Opens SFTP in two steps: its process starts before a drive is touched, and takes logins once the node serves. */
import { messageOf } from "#base/core/message-of.ts";
import { readSettingFile } from "#base/sys/setting-files.ts";
import type { OpenedIdentities } from "#domain/iam/open.ts";
import type { Node } from "#features/node.ts";
import { Authorities } from "./certificates.ts";
import { addSftpMetrics } from "./metrics.ts";
import { type SftpOptions, SftpService, SftpStartError } from "./service.ts";

export interface SftpSettings extends Pick<SftpOptions["listen"], "address" | "algorithms"> {
  readonly hostKeyFile: string;
  /** "": no certificates are accepted. */
  readonly authorityFile: string;
  readonly allowsPasswords: boolean;
}

/**
 * Starts the SFTP service. Returns null unless `--sftp` is given. Throws SftpStartError if a key or the address cannot
 * be used.
 */
export async function startSftp(
  { clock, log, gatewayToken, stops }: Pick<Node, "clock" | "log" | "gatewayToken" | "stops">,
  { sftp, region }: { readonly sftp: SftpSettings | null; readonly region: string },
): Promise<SftpService | null> {
  if (sftp === null) return null;

  const { address, algorithms, hostKeyFile, authorityFile, allowsPasswords } = sftp;
  const hostKey = readKey("ssh-private-key", hostKeyFile, (text) => text);
  const authorities =
    authorityFile === "" ? null : readKey("trusted-user-ca-key", authorityFile, (text) => new Authorities(text));

  const methods: ("publickey" | "password")[] = [];
  if (authorities !== null) methods.push("publickey");
  if (allowsPasswords) methods.push("password");

  const listen = { address, hostKey, methods, algorithms };
  const service = new SftpService({ listen, authorities, region, gatewayToken, clock, log });
  await service.start();
  stops.add("before drain", () => service.stop());
  return service;
}

export function openSftp(node: Node, service: SftpService, { iam, providers }: OpenedIdentities): void {
  addSftpMetrics(node.metrics, () => service.facts());
  node.serving.listen(() => service.serve({ iam, providers, origin: node.url, loops: node.loops }));
}

function readKey<T>(name: string, path: string, parse: (text: string) => T): T {
  try {
    const file = readSettingFile(path);
    if (file.kind === "text") return parse(file.text);
    throw new Error(file.kind === "absent" ? "the file does not exist" : `the file ${file.why}`);
  } catch (error) {
    throw new SftpStartError("CannotStart", `--sftp ${name}=${path}: ${messageOf(error)}`);
  }
}
