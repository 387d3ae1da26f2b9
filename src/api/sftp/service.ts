/**
 * SftpService is the server's side of SFTP: it supervises the SFTP process and decides its logins (ADR 0131).
 *
 * In that process, `sftp/ssh/listener.ts` speaks SSH, and session.ts turns each request into S3 calls.
 */
import { OperatingError } from "#base/core/errors.ts";
import { messageOf } from "#base/core/message-of.ts";
import { gatewayHeaders } from "#base/http/forwarded.ts";
import type { Log } from "#base/observe/log.ts";
import { LogLimiter } from "#base/observe/log-limiter.ts";
import { type Loop, type Loops, UNTIL_WOKEN } from "#base/observe/loops.ts";
import { type ChildProcess, spawnSelf } from "#base/sys/child-process.ts";
import type { Clock } from "#base/sys/clock.ts";
import { LoginLimiter } from "#domain/iam/login-limiter.ts";
import { type FoundIdentity, findAgain } from "#domain/iam/principal.ts";
import { isSuspended } from "#domain/iam/principals.ts";
import type { StsDeps } from "#domain/iam/sts.ts";
import type { Authorities } from "./certificates.ts";
import { logIn } from "./logins.ts";
import { CHILD_COMMAND, FROM_CHILD, type Login, type LoginGrant, type ToChild } from "./messages.ts";
import type { SftpFacts } from "./metrics.ts";

const RESTART_MS = 1_000;
/** How often the keys of open connections are looked up again. Each request is authorized by itself anyway. */
const REVIEW_MS = 1_000;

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
  readonly loops: Loops;
}

export class SftpService {
  private readonly totals = { isUp: false, connections: 0, logins: 0, refusedLogins: 0, restarts: 0 };
  private readonly stopping = new AbortController();
  private readonly loginLimiter: LoginLimiter;
  private readonly refusals: LogLimiter;
  /** Login id → the key of a connection of the current process. */
  private sessions = new Map<number, FoundIdentity>();
  private reviewing: Loop | null = null;
  private address: SftpOptions["listen"]["address"];
  private backend: SftpBackend | null = null;
  private child: ChildProcess | null = null;
  private supervising: Promise<void> = Promise.resolve();

  constructor(readonly options: SftpOptions) {
    this.loginLimiter = new LoginLimiter(() => options.clock.elapsedMs());
    this.refusals = new LogLimiter(options.clock);
    this.address = options.listen.address;
  }

  /** Starts the SFTP process, and resolves when it listens. Logins are refused until `serve`. Throws SftpStartError. */
  async start(): Promise<void> {
    await this.spawn();
    this.supervising = this.supervise();
  }

  serve(backend: SftpBackend): void {
    this.backend = backend;
    this.reviewing = backend.loops.add({
      name: "sftp-logins",
      everyMs: () => (this.sessions.size === 0 ? UNTIL_WOKEN : REVIEW_MS),
      minGapMs: REVIEW_MS,
      round: () => this.review(backend),
    });
    this.reviewing.start(UNTIL_WOKEN);

    this.options.log.info("serving SFTP", { address: `${this.address.host}:${this.address.port}` });
  }

  /** Ends the sessions. Files that were not closed are not stored. */
  async stop(): Promise<void> {
    this.stopping.abort();
    this.reviewing?.cancel();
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
      this.totals.isUp = false;
      this.totals.connections = 0;
      this.totals.restarts++;
      log.error("SFTP process ended", { message });

      message = await clock
        .sleep(RESTART_MS, signal)
        .then(() => this.spawn())
        .then(() => this.child?.exited, messageOf);
    }
  }

  private async spawn(): Promise<void> {
    const started = Promise.withResolvers<string | null>();
    const sessions = new Map<number, FoundIdentity>();
    this.sessions = sessions;

    const child = spawnSelf(CHILD_COMMAND, (received) => {
      const message = FROM_CHILD.safeParse(received).data;
      if (message === undefined) return;

      const send = (response: ToChild): void => child.send(response);
      switch (message.kind) {
        case "ready":
          send({ kind: "listen", ...this.options.listen, address: this.address });
          break;
        case "listening":
          this.address = { ...this.address, port: message.port };
          started.resolve(null);
          break;
        case "failed":
          started.resolve(message.message);
          break;
        case "connections":
          this.totals.connections = message.count;
          break;
        case "login":
          this.grant(message, sessions).then(
            (grant) => send({ kind: "login", id: message.id, grant }),
            started.resolve,
          );
          break;
        case "logout":
          sessions.delete(message.id);
          break;
      }
    });
    this.child = child;

    const failure = await Promise.race([started.promise, child.exited]);
    this.totals.isUp = failure === null;
    if (failure === null) return;

    await child.stop();
    throw new SftpStartError("CannotStart", `--sftp: ${failure}`);
  }

  /** Ends the connections whose keys were revoked, so that they hold no share. Runs while there are connections. */
  private review({ iam }: SftpBackend): void {
    for (const [id, identity] of this.sessions) {
      const current = findAgain(iam.known, identity);
      const isRevoked = current === null || isSuspended(current.principal);
      if (isRevoked) this.child?.send({ kind: "revoke", id } satisfies ToChild);
    }
  }

  /** Adds a granted login to `sessions`. Does not throw. */
  private async grant(login: Login, sessions: Map<number, FoundIdentity>): Promise<LoginGrant | null> {
    const { backend, loginLimiter, totals } = this;
    const { authorities } = this.options;
    if (backend === null) return this.refuse(login, "the server is starting");

    let reason = "wrong credentials, or too many attempts";
    const credentials = await logIn({ ...backend, loginLimiter, authorities }, login).catch((error: unknown) => {
      reason = messageOf(error);
      return null;
    });
    if (credentials === null) return this.refuse(login, reason);

    const identity = backend.iam.known.find(credentials.accessKey);
    if (identity == null || isSuspended(identity.principal)) return this.refuse(login, reason);

    totals.logins++;
    // With the secret that the session has got, which may have been replaced since.
    sessions.set(login.id, { ...identity, secretKey: credentials.secretKey });
    this.reviewing?.wake();

    const { parentUser, userName } = identity.principal;
    const endpoint = { origin: backend.origin, region: this.options.region, credentials };
    return {
      user: parentUser || userName,
      endpoint,
      headers: gatewayHeaders(this.options.gatewayToken, login.address),
    };
  }

  /** Logs the refusal without the name, which is sometimes a mistyped password. */
  private refuse({ address }: Login, message: string): null {
    this.totals.refusedLogins++;
    if (this.refusals.shouldLog()) this.options.log.warn("SFTP login refused", { address, message });
    return null;
  }
}
