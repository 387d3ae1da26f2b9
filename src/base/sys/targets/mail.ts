/** Sends one mail over SMTP. `nodemailer` is loaded on first use. It never retries or times out by itself. */
import { once } from "node:events";
import { connect } from "node:net";
import { type ConnectOptions, closeOnAbort, ignoreError, splitAddress, tlsOptions } from "./connection.ts";

const SUBMISSION_PORT = 587;

export interface Mail {
  readonly subject: string;
  readonly text: string;
}

/** Uses the keys of `alert_mail`. Throws unless the server has accepted the mail for at least one recipient. */
export async function sendMail(
  { setting, trust, signal }: Pick<ConnectOptions, "setting" | "trust" | "signal">,
  mail: Mail,
): Promise<void> {
  const { createTransport } = await import("nodemailer");
  const address = splitAddress(setting("server"), SUBMISSION_PORT);
  const security = setting("security") || "starttls";
  const tls = await tlsOptions(trust, {});
  const login = setting("username") === "" ? {} : { auth: { user: setting("username"), pass: setting("password") } };

  // Our own socket, so that the signal can close it.
  const connection = connect(address).on("error", ignoreError);
  closeOnAbort(signal, () => connection.destroy());
  await once(connection, "connect", { signal });

  const transport = createTransport({
    ...address,
    ...login,
    connection,
    tls,
    secure: security === "tls",
    // Required and not merely tried, or whoever is on the path could strip it and read the password.
    requireTLS: security === "starttls",
    ignoreTLS: security === "none",
  });
  const headers = { "Auto-Submitted": "auto-generated" };
  await transport.sendMail({ from: setting("from"), to: setting("to"), headers, ...mail });
}
