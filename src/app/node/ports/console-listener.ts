/**
 * Opens the console's port. Its code and its files are loaded by the first request, so an unused console costs one
 * socket. A console that cannot listen never keeps the server from starting.
 */

import type { BrowserSettings } from "#api/console/browser-settings.ts";
import { type ListenAddress, reachableHost } from "#app/config/option-values.ts";
import type { ServerOptions } from "#app/config/options.ts";
import { messageOf } from "#base/core/message-of.ts";
import { withTimeout } from "#base/core/timeout.ts";
import { HttpError } from "#base/http/error.ts";
import type { HttpHandler, HttpRequest, RunningServer } from "#base/http/server.ts";
import type { OpenedIdentities } from "#domain/iam/open.ts";
import type { ConfigStore } from "#features/settings/config-store.ts";
import { DEFAULT_TARGET } from "#features/settings/config-table.ts";
import { isFirstProcess, type Runtime } from "../runtime/runtime.ts";

const S3_PORT = 9000;
const CONSOLE_PORT = 9001;
const SETTINGS_WAIT_MS = 2_000;

export interface ConsoleListenerDeps extends Pick<Runtime, "clock" | "log" | "worker"> {
  readonly options: ServerOptions;
  readonly endpoints: readonly string[];
  readonly identities: OpenedIdentities;
  readonly config: ConfigStore;
  readonly deploymentId: string;
  readonly scheme: "http" | "https";
  /** Starts an HTTP server like that of the S3 port. Throws HttpError CannotListen. */
  readonly listen: (address: ListenAddress, handler: HttpHandler) => RunningServer;
}

/**
 * Returns the addresses to try, in order. Port 9001 is the default only beside port 9000, and only if no node of the
 * cluster uses it: a server that took it otherwise could keep its neighbor on the same host from starting.
 */
export function consoleAddresses(
  { address, consoleAddress, browser }: Pick<ServerOptions, "address" | "consoleAddress" | "browser">,
  endpoints: readonly string[],
): ListenAddress[] {
  if (!browser) return [];
  if (consoleAddress !== null) return [consoleAddress];

  const isUsual = address.port === S3_PORT && !endpoints.some((one) => one.includes(`:${CONSOLE_PORT}/`));
  return (isUsual ? [CONSOLE_PORT, 0] : [0]).map((port) => ({ host: address.host, port }));
}

export class ConsoleListener {
  /** Null while the console is not listening. */
  url: string | null = null;
  private http: RunningServer | null = null;
  private handler: Promise<HttpHandler> | null = null;

  constructor(private readonly deps: ConsoleListenerDeps) {}

  /** Starts listening. `s3` is the server of the S3 port, whose handler the console uses. */
  start(s3: RunningServer): void {
    const { options, endpoints, scheme, listen, log, worker } = this.deps;
    if (!isFirstProcess(this.deps)) return;

    const handle: HttpHandler = async (exchange) => {
      this.handler ??= this.load(s3);
      const handler = await this.handler;
      return handler(exchange);
    };

    for (const address of consoleAddresses(options, endpoints)) {
      try {
        // A worker that restarts keeps the port that was announced.
        this.http = listen({ ...address, port: worker?.place.consolePort ?? address.port }, handle);
        this.url = `${scheme}://${reachableHost(address)}:${this.http.port}`;
        return;
      } catch (error) {
        if (!(error instanceof HttpError)) throw error;
        log.warn("console address unavailable", { message: error.message.replace("--address", "--console-address") });
      }
    }
  }

  /** Wraps the handler of the S3 port, so that a browser that opens that port is sent to the console. */
  redirecting(handler: HttpHandler): HttpHandler {
    const { browser, browserRedirect, browserRedirectUrl } = this.deps.options;
    if (!browser || !browserRedirect) return handler;

    const redirect: HttpHandler = ({ request, response }) => {
      const location = browserRedirectUrl ?? `${this.deps.scheme}://${hostNameOf(request)}:${this.port}/`;
      return response.send(307, [["Location", location]], "");
    };
    return (exchange) => (this.isBrowserAtRoot(exchange.request) ? redirect(exchange) : handler(exchange));
  }

  /** The console's port, or null if no process of the node serves the console. */
  private get port(): number | null {
    return this.http?.port ?? this.deps.worker?.supervisor.consolePort ?? null;
  }

  private isBrowserAtRoot(request: HttpRequest): boolean {
    const { rawPath, rawQuery, method, headers } = request;
    if (rawPath !== "/" || rawQuery !== "" || method !== "GET" || this.port === null) return false;
    if (headers.has("authorization") || headers.get("accept")?.includes("text/html") !== true) return false;

    const { domains, websiteDomains } = this.deps.options;
    const host = hostNameOf(request);
    return host !== "" && ![...domains, ...websiteDomains].some((domain) => host.endsWith(`.${domain}`));
  }

  private async load(s3: RunningServer): Promise<HttpHandler> {
    const { options, identities, deploymentId, scheme, clock } = this.deps;
    const { consoleHandler } = await import("#api/console/handler.ts");
    const { readConsoleArchive } = await import("#base/sys/console-archive.ts");

    const { siteName, region, serverUrl, consoleAdmin } = options;
    return consoleHandler({
      api: s3.handle,
      archive: await readConsoleArchive(),
      settings: this.settingsReader(),
      identities: identities.iam,
      providers: identities.providers,
      deploymentId,
      site: {
        name: siteName ?? "",
        region,
        s3Address: serverUrl,
        s3Port: s3.port,
        s3Scheme: scheme,
        hasAdministration: consoleAdmin,
      },
      clock,
    });
  }

  /** Returns a reader of the `browser` settings. While the drives fail or hang, it gives the last known ones. */
  private settingsReader(): () => Promise<BrowserSettings> {
    const { config, clock, log } = this.deps;
    let known = config.effectiveOfEnvironment()("browser");
    let reading: Promise<typeof known> | null = null;
    config.changes.listen(() => {
      reading = null;
    });

    return async () => {
      try {
        reading ??= config.effective("browser");
        known = (await withTimeout(clock, SETTINGS_WAIT_MS, reading)) ?? known;
      } catch (error) {
        reading = null;
        log.debug("console settings not read", { message: messageOf(error) });
      }
      return known.get(DEFAULT_TARGET) ?? new Map();
    };
  }
}

function hostNameOf({ headers }: HttpRequest): string {
  return URL.parse(`http://${headers.get("host") ?? ""}`)?.hostname ?? "";
}
