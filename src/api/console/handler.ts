/**
 * The request handler of the console's port: the browser application, the gateway to the S3 and admin APIs, and the
 * endpoints for signing in. All its addresses are relative, so it works below any sub-path. Source: ADR 0098.
 *
 * The application in web/ signs its own requests, and gateway.ts passes them to the handler of the S3 port.
 * `node/ports/console-listener.ts` opens the port.
 */
import { derivedExchange } from "#base/http/derived-exchange.ts";
import type { HttpExchange, HttpHandler } from "#base/http/server.ts";
import type { Clock } from "#base/sys/clock.ts";
import { IamError } from "#domain/iam/iam-error.ts";
import { LoginLimiter } from "#domain/iam/login-limiter.ts";
import type { Identities } from "#domain/iam/principal.ts";
import { LINK_PATH } from "#domain/iam/shared-link.ts";
import type { StsProviders } from "#domain/iam/sts.ts";
import { Assets } from "./assets.ts";
import type { BrowserSettings } from "./browser-settings.ts";
import { Cookie } from "./cookies.ts";
import { serveGateway } from "./gateway.ts";
import { OpenIdLogin } from "./openid-login.ts";
import { CONSOLE_HEADER, type ConsoleHello } from "./protocol.ts";
import { ConsoleError, ERROR_STATUS, INERT_HEADERS, sendJson } from "./reply.ts";
import { Sessions } from "./sessions.ts";

export interface ConsoleOptions {
  /** The handler of the S3 port. */
  readonly api: HttpHandler;
  /** The built browser application. */
  readonly archive: Uint8Array;
  /** Returns the current `browser` settings. */
  readonly settings: () => Promise<BrowserSettings>;
  readonly identities: Identities;
  readonly providers: StsProviders;
  readonly deploymentId: string;
  readonly site: Omit<ConsoleHello, "providers">;
  readonly clock: Pick<Clock, "elapsedMs">;
}

/** Returns the handler. Its own errors are JSON, `{Code, Message}`, like those of the admin API. */
export function consoleHandler(options: ConsoleOptions): HttpHandler {
  const assets = new Assets(options.archive, options.settings);
  const limiter = new LoginLimiter(() => options.clock.elapsedMs());
  const endpoints = endpointsOf(options);

  const route: HttpHandler = (exchange) => {
    const { method, rawPath, headers } = exchange.request;
    if (rawPath === "/-/s3") return serveGateway(exchange, options.api, limiter);
    if (rawPath.startsWith(LINK_PATH)) return options.api(derivedExchange(exchange, { frontEnd: "console" }));
    if (rawPath === "/oauth_callback") return returnFromProvider(exchange);

    const endpoint = endpoints.get(`${method} ${rawPath}`);
    if (endpoint !== undefined) {
      if (!headers.has(CONSOLE_HEADER)) throw new ConsoleError("AccessDenied", `${CONSOLE_HEADER} is missing.`);
      return endpoint(exchange);
    }

    if (method === "GET" || method === "HEAD") return assets.serve(exchange);
    throw new ConsoleError("NotFound", "This is the port of the web console. S3 clients must use the S3 port.");
  };

  return async (exchange) => {
    try {
      await route(exchange);
    } catch (cause) {
      const error = cause instanceof IamError ? new ConsoleError("ServiceUnavailable", cause.message) : cause;
      if (error instanceof ConsoleError) {
        await sendJson(exchange, ERROR_STATUS[error.code], { Code: error.code, Message: error.message });
      } else if (!exchange.response.clientLeft) {
        throw error;
      }
    }
  };
}

function endpointsOf(options: ConsoleOptions): ReadonlyMap<string, HttpHandler> {
  const { identities, providers, deploymentId, site, clock } = options;
  const sessionCookie = new Cookie("session", deploymentId);
  const refreshCookie = new Cookie("refresh", deploymentId);
  const sessions = new Sessions(identities, sessionCookie);
  const openId = new OpenIdLogin(providers.openId, refreshCookie, new LoginLimiter(() => clock.elapsedMs()));

  const hello: ConsoleHello = {
    ...site,
    providers: [
      ...providers.openId.configs.map(({ name, login }) => ({
        id: name,
        name: login.displayName || "single sign-on",
        kind: "openid" as const,
      })),
      ...(providers.ldap === null ? [] : [{ id: "ldap", name: "LDAP", kind: "ldap" as const }]),
    ],
  };

  const forget: HttpHandler = (exchange) => {
    const deletions = [sessionCookie, refreshCookie].map((cookie) => cookie.header(exchange.request, ""));
    return sendJson(exchange, 200, null, deletions);
  };

  return new Map<string, HttpHandler>([
    ["GET /-/hello", (exchange) => sendJson(exchange, 200, hello)],
    ["GET /-/session", (exchange) => sessions.read(exchange)],
    ["POST /-/session", (exchange) => sessions.keep(exchange)],
    ["DELETE /-/session", forget],
    ["POST /-/oidc-start", (exchange) => openId.start(exchange)],
    ["POST /-/oidc-token", (exchange) => openId.finish(exchange)],
    ["POST /-/oidc-refresh", (exchange) => openId.refresh(exchange)],
  ]);
}

/** Hands the provider's response to the application. The path is MinIO's, so registered redirect URIs stay valid. */
function returnFromProvider({ request, response }: HttpExchange): Promise<void> {
  return response.send(303, [["Location", `./#/oauth_callback?${request.rawQuery}`], ...INERT_HEADERS], "");
}
