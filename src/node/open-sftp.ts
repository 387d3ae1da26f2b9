/** Starts SFTP if `--sftp` asks for it. */
import type { ServerOptions } from "../config/options.ts";
import { messageOf } from "../core/message-of.ts";
import { Authorities } from "../sftp/certificates.ts";
import { SftpService, SftpStartError } from "../sftp/service.ts";
import { readSettingFile } from "../sys/setting-files.ts";
import { groupSecret } from "./processes/supervisor-link.ts";
import type { Runtime } from "./runtime.ts";

/** Throws SftpStartError if a key or the address cannot be used. */
export async function openSftp(
  { sftp, region }: ServerOptions,
  { clock, log }: Runtime,
  gatewayToken: string,
): Promise<SftpService | null> {
  if (sftp === null) return null;
  const { address, algorithms, hostKeyFile, authorityFile, allowsPasswords } = sftp;
  const hostKey = readKey("ssh-private-key", hostKeyFile, (text) => text);
  const authorities =
    authorityFile === "" ? null : readKey("trusted-user-ca-key", authorityFile, (text) => new Authorities(text));
  const methods = [
    ...(authorities === null ? [] : ["publickey" as const]),
    ...(allowsPasswords ? ["password" as const] : []),
  ];
  const service = new SftpService({
    listen: { address, hostKey, methods, algorithms },
    authorities,
    region,
    gatewayToken,
    clock,
    log,
  });
  await service.start();
  return service;
}

/** The workers of a node share the token: one of them runs SFTP or a batch job, but any may get its requests. */
export function gatewayTokenOf({ worker, rng }: Runtime): string {
  return (worker === undefined ? rng.fill(new Uint8Array(32)) : groupSecret(worker.place, "gateway")).toHex();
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
