/** A mail server that speaks SMTP, with STARTTLS or TLS and AUTH PLAIN, and keeps what it is sent. */
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { createSecureContext, TLSSocket } from "node:tls";

export interface ReceivedMail {
  /** "user:password", or "" without a login. */
  login: string;
  from: string;
  readonly to: string[];
  /** With its headers, and with folded lines and soft line breaks joined. */
  text: string;
  readonly isEncrypted: boolean;
}

export interface SmtpOptions {
  /** With it, the server offers STARTTLS. */
  readonly pair?: { readonly cert: Buffer; readonly key: Buffer };
  /** Whether TLS begins with the connection. */
  readonly isImplicit?: boolean;
}

export class SmtpServer implements Disposable {
  readonly mails: ReceivedMail[] = [];
  /** The verbs of all commands. */
  readonly verbs: string[] = [];
  /** While it is set, logins are refused with a response that quotes them. */
  refusesLogins = false;
  private readonly sockets: Socket[] = [];
  private readonly server = createServer((socket) => this.greet(socket));

  private constructor(private readonly options: SmtpOptions) {}

  static async start(options: SmtpOptions = {}): Promise<SmtpServer> {
    const smtp = new SmtpServer(options);
    await once(smtp.server.listen(0, "127.0.0.1"), "listening");
    return smtp;
  }

  get address(): string {
    return `127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  [Symbol.dispose](): void {
    for (const socket of this.sockets) socket.destroy();
    this.server.close();
  }

  private greet(plain: Socket): void {
    this.sockets.push(plain.on("error", () => plain.destroy()));
    const socket = this.options.isImplicit === true ? this.encrypted(plain) : plain;
    this.converse(socket);
    socket.write("220 mail.test ESMTP\r\n");
  }

  private encrypted(plain: Socket): Socket {
    const socket = new TLSSocket(plain, { isServer: true, secureContext: createSecureContext(this.options.pair) });
    return socket.on("error", () => socket.destroy());
  }

  private converse(socket: Socket): void {
    const mail: ReceivedMail = { login: "", from: "", to: [], text: "", isEncrypted: socket instanceof TLSSocket };
    let received = "";
    let isData = false;

    socket.on("data", (bytes: Buffer) => {
      received += bytes.toString();
      if (!received.endsWith(isData ? "\r\n.\r\n" : "\r\n")) return;
      const text = received;
      received = "";

      if (isData) this.mails.push({ ...mail, text: text.replace(/=\r\n|\r\n(?= )/g, "") });
      const response = isData ? "250 queued" : this.respond(text.trim(), mail);
      isData = response.startsWith("354");
      socket.write(`${response}\r\n`);
      if (response.startsWith("220")) this.converse(this.encrypted(socket.removeAllListeners("data")));
    });
  }

  private respond(line: string, mail: ReceivedMail): string {
    const [verb = "", , argument = ""] = line.split(" ");
    const address = /<(.*?)>/.exec(line)?.[1] ?? "";
    const hasStartTls = this.options.pair !== undefined && !mail.isEncrypted;
    this.verbs.push(verb);

    switch (verb) {
      case "EHLO":
        return `250-mail.test\r\n${hasStartTls ? "250-STARTTLS\r\n" : ""}250 AUTH PLAIN`;
      case "STARTTLS":
        return hasStartTls ? "220 go ahead" : "502 not offered";
      case "AUTH":
        mail.login = atob(argument).slice(1).replace("\0", ":");
        return this.refusesLogins ? `535 wrong: ${mail.login} ${argument}` : "235 welcome";
      case "MAIL":
        mail.from = address;
        return "250 ok";
      case "RCPT":
        mail.to.push(address);
        return "250 ok";
      case "DATA":
        return "354 go ahead";
      default:
        return "221 bye";
    }
  }
}
