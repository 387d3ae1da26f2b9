/** The option `--sftp`, which is repeated with one KEY=VALUE each time, as in MinIO. */
import { z } from "zod";
import { row } from "./option-row.ts";
import { listenAddress, onOff, wordList } from "./option-values.ts";

/** Joins the values of a repeated flag, and separates them in the variable. */
export const SFTP_SEPARATOR = ";";

const KEYS = z.strictObject({
  address: listenAddress.prefault(":8022"),
  "ssh-private-key": z.string("the host key is missing; make one with ssh-keygen -t ed25519 -N '' -f FILE").min(1),
  "trusted-user-ca-key": z.string().default(""),
  "disable-password-auth": onOff.prefault("off"),
  "pub-key-algos": wordList.prefault(""),
  "kex-algos": wordList.prefault(""),
  "cipher-algos": wordList.prefault(""),
  "mac-algos": wordList.prefault(""),
});

const sftpSettings = z.string().transform((text, context) => {
  if (text === "") return null;

  const pairs = text.split(SFTP_SEPARATOR).map((pair) => pair.trim().split(/=(.*)/s, 2));
  const { data, error } = KEYS.safeParse(Object.fromEntries(pairs.map(([key, value = ""]) => [key, value])));
  for (const { path, message } of error?.issues ?? []) context.addIssue([...path, message].join(": "));
  if (data === undefined) return z.NEVER;

  if (data["disable-password-auth"] && data["trusted-user-ca-key"] === "") {
    context.addIssue("without passwords and without trusted-user-ca-key, nobody could log in");
  }

  return {
    address: data.address,
    hostKeyFile: data["ssh-private-key"],
    authorityFile: data["trusted-user-ca-key"],
    allowsPasswords: !data["disable-password-auth"],
    algorithms: {
      key: data["pub-key-algos"],
      kex: data["kex-algos"],
      cipher: data["cipher-algos"],
      mac: data["mac-algos"],
    },
  };
});

export const SFTP_OPTIONS = {
  sftp: row({
    flag: "sftp",
    env: "SFTP",
    isOurs: true,
    schema: sftpSettings,
    fallback: "",
    value: "KEY=VALUE",
    help:
      "serve SFTP; repeat the flag for each key: ssh-private-key (required), address, " +
      "trusted-user-ca-key and the others in docs/features/sftp.md",
  }),
};
