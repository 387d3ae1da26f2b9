/** SftpService is the server's side of SFTP: it supervises the SFTP process and decides its logins (ADR 0108). */
import { OperatingError } from "../core/errors.ts";
import { messageOf } from "../core/message-of.ts";
import { gatewayHeaders } from "../http/forwarded.ts";
import { LoginLimiter } from "../iam/login-limiter.ts";
import type { StsDeps } from "../iam/sts.ts";
import { LogLimiter } from "../jobs/log-limiter.ts";
import type { Log } from "../observe/log.ts";
import type { SftpFacts } from "../observe/sftp-families.ts";
import { type ChildProcess, spawnSelf } from "../sys/child-process.ts";
import type { Clock } from "../sys/clock.ts";
import type { Authorities } from "./certificates.ts";
import { logIn } from "./logins.ts";
import { CHILD_COMMAND, FROM_CHILD, type Grant, type Login, type ToChild } from "./messages.ts";

const RESTART_MS = 1_000;

export class SftpStartError extends OperatingError<"CannotStart"> {}

export interface SftpOptions {
  readonly listen: Omit<Extract<ToChild, { kind: "listen" }>, "kind">;
  readonly authorities: Authorities | null;
  readonly region: string;
  /** Proves to the HTTP server that a request comes from the SFTP process. */
  readonly gatewayToken: string;
  readonly clock: Clock;
  readonly log: Log;
}

/** What logins need. It exists once the server serves S3. */
export interface SftpBackend extends Omit<StsDeps, "loginLimiter"> {
  readonly origin: string;
}

export class SftpService {
  private readonly totals = { isUp: false, connections: 0, logins: 0, refusedLogins: 0, restarts: 0 };
  private readonly stopping = new AbortController();
  private readonly loginLimiter: LoginLimiter;
  private readonly refusals: LogLimiter;
  private address: SftpOptions["listen"]["address"];
  private backend: SftpBackend | null = null;
  private child: ChildProcess | null = null;
  private supervising: Promise<void> = Promise.resolve();

  constructor(readonly options: SftpOptions) {
    this.loginLimiter = new LoginLimiter(() => options.clock.elapsedMs());
    this.refusals = new LogLimiter(options.clock);
    this.address = options.listen.address;
  }

  /** Resolves when the process listens. Logins are refused until `serve`. Throws SftpStartError. */
  async start(): Promise<void> {
    await this.spawn();
    this.supervising = this.supervise();
  }

  serve(backend: SftpBackend): void {
    this.backend = backend;
    this.options.log.info("serving SFTP", { address: `${this.address.host}:${this.address.port}` });
  }

  /** Ends the sessions. Files that were not closed are not stored. */
  async stop(): Promise<void> {
    this.stopping.abort();
    await this.child?.stop();
    await this.supervising;
  }

  facts(): SftpFacts {
    return { ...this.totals, port: this.address.port };
  }

  private async supervise(): Promise<void> {
    const { clock, log } = this.options;
    const { signal } = this.stopping;
    let message = await this.child?.exited;
    while (!signal.aborted) {
      Object.assign(this.totals, { isUp: false, connections: 0, restarts: this.totals.restarts + 1 });
      log.error("SFTP process ended", { message });
      message = await clock
        .sleep(RESTART_MS, signal)
        .then(() => this.spawn())
        .then(() => this.child?.exited, messageOf);
    }
  }

  private async spawn(): Promise<void> {
    const started = Promise.withResolvers<string | null>();
    const child = spawnSelf(CHILD_COMMAND, (received) => {
      const message = FROM_CHILD.safeParse(received).data;
      const send = (response: ToChild): void => child.send(response);
      if (message?.kind === "ready") send({ kind: "listen", ...this.options.listen, address: this.address });
      else if (message?.kind === "failed") started.resolve(message.message);
      else if (message?.kind === "connections") this.totals.connections = message.count;
      else if (message?.kind === "login")
        this.grant(message).then((grant) => send({ kind: "login", id: message.id, grant }), started.resolve);
      else if (message?.kind === "listening") {
        this.address = { ...this.address, port: message.port };
        started.resolve(null);
      }
    });
    this.child = child;
    const failure = await Promise.race([started.promise, child.exited]);
    this.totals.isUp = failure === null;
    if (failure === null) return;
    await child.stop();
    throw new SftpStartError("CannotStart", `--sftp: ${failure}`);
  }

  /** Does not throw. */
  private async grant(login: Login): Promise<Grant | null> {
    const { backend, loginLimiter, totals } = this;
    const { authorities, log } = this.options;
    let message = backend === null ? "the server is starting" : "wrong credentials, or too many attempts";
    const credentials =
      backend &&
      (await logIn({ ...backend, loginLimiter, authorities }, login).catch((error: unknown) => {
        message = messageOf(error);
        return null;
      }));
    if (backend === null || credentials === null) {
      totals.refusedLogins++;
      // Without the name, which is sometimes a mistyped password.
      if (this.refusals.shouldLog("")) log.warn("SFTP login refused", { address: login.address, message });
      return null;
    }
    totals.logins++;
    const endpoint = { origin: backend.origin, region: this.options.region, credentials };
    return { endpoint, headers: gatewayHeaders(this.options.gatewayToken, login.address) };
  }
}
