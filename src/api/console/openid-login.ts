/**
 * The server's part of OpenID Connect's authorization code flow: it knows the provider's endpoints and the client
 * secret. The browser keeps the state and the PKCE verifier, so any node can finish a sign-in that another one began.
 * The nonce equals the PKCE challenge. A stolen code is therefore useless here, even if the provider ignores PKCE.
 */
import { createHash } from "node:crypto";
import { z } from "zod";
import type { HttpExchange } from "#base/http/server.ts";
import type { LoginLimiter } from "#domain/iam/login-limiter.ts";
import { type OpenIdConfig, type OpenIdProviders, ProviderError } from "#domain/iam/openid.ts";
import type { Cookie } from "./cookies.ts";
import type { ProviderTokens } from "./protocol.ts";
import { ConsoleError, readJson, sendJson } from "./reply.ts";

/** Browsers drop larger cookies. Such a session is not renewed. */
const COOKIE_BYTES_MAX = 3900;
const START = z.object({ provider: z.string(), callback: z.url(), state: z.string(), challenge: z.string() });
const FINISH = z.object({ provider: z.string(), callback: z.url(), code: z.string(), verifier: z.string().min(43) });
const GRANTED = z.object({
  id_token: z.string(),
  access_token: z.string().default(""),
  refresh_token: z.string().default(""),
});

export class OpenIdLogin {
  constructor(
    private readonly providers: OpenIdProviders,
    /** Holds the provider's name and the refresh token. */
    private readonly cookie: Cookie,
    private readonly limiter: LoginLimiter,
  ) {}

  /** Responds with `{url}`, the provider's sign-in page. */
  async start(exchange: HttpExchange): Promise<void> {
    const { provider, callback, state, challenge } = await readJson(exchange.request, START);
    const config = this.configOf(provider);
    const url = URL.parse(await translated(this.providers.authorizationEndpoint(provider)));
    if (url === null || !/^https?:$/.test(url.protocol)) {
      throw new ConsoleError("ProviderUnavailable", "The provider names no authorization endpoint.");
    }

    const parameters = {
      response_type: "code",
      client_id: config.clientId,
      redirect_uri: config.login.redirectUri || callback,
      scope: config.login.scopes.join(" "),
      state,
      nonce: challenge,
      code_challenge: challenge,
      code_challenge_method: "S256",
    };
    for (const [name, value] of Object.entries(parameters)) url.searchParams.set(name, value);
    await sendJson(exchange, 200, { url: url.href });
  }

  /** Exchanges an authorization code, and responds with ProviderTokens. */
  async finish(exchange: HttpExchange): Promise<void> {
    const { provider, callback, code, verifier } = await readJson(exchange.request, FINISH);
    const config = this.configOf(provider);
    const granted = await this.grant(exchange, config, {
      grant_type: "authorization_code",
      code,
      code_verifier: verifier,
      redirect_uri: config.login.redirectUri || callback,
    });

    const { claims } = await translated(this.providers.verify(granted.id_token, config.role?.arn ?? "", ""));
    if (claims["nonce"] !== createHash("sha256").update(verifier).digest("base64url")) {
      throw new ConsoleError("AccessDenied", "The provider's token belongs to another sign-in.");
    }

    await this.respond(exchange, config, granted);
  }

  /** Responds with new ProviderTokens for the cookie's refresh token, or with null if there is none. */
  async refresh(exchange: HttpExchange): Promise<void> {
    const kept = new URLSearchParams(this.cookie.read(exchange.request));
    const token = kept.get("token");
    if (token === null) return await sendJson(exchange, 200, null);

    const config = this.configOf(kept.get("provider") ?? "");
    const granted = await this.grant(exchange, config, { grant_type: "refresh_token", refresh_token: token });
    await this.respond(exchange, config, { ...granted, refresh_token: granted.refresh_token || token });
  }

  private configOf(name: string): OpenIdConfig {
    const config = this.providers.configs.find((one) => one.name === name);
    if (config === undefined) throw new ConsoleError("NotFound", "There is no such identity provider.");
    return config;
  }

  /**
   * Requests tokens from the provider, with a rate limit because anyone can trigger the request. Without a limit, a
   * stranger could flood the provider in the name of this client.
   */
  private async grant({ request }: HttpExchange, { name }: OpenIdConfig, form: Record<string, string>) {
    const attempt = this.limiter.begin(JSON.stringify(form), request.remoteAddress);
    if (attempt === null) throw new ConsoleError("Throttling", "Too many failed attempts. Try again in a minute.");

    const granted = GRANTED.safeParse(await translated(this.providers.requestTokens(name, form)));
    if (!granted.success) throw new ConsoleError("ProviderUnavailable", "The provider returned no ID token.");
    attempt.refund();
    return granted.data;
  }

  private respond(exchange: HttpExchange, config: OpenIdConfig, granted: z.output<typeof GRANTED>): Promise<void> {
    const kept = new URLSearchParams({ provider: config.name, token: granted.refresh_token }).toString();
    const isKept = granted.refresh_token !== "" && kept.length <= COOKIE_BYTES_MAX;
    const tokens: ProviderTokens = {
      idToken: granted.id_token,
      accessToken: granted.access_token,
      roleArn: config.role?.arn ?? "",
    };
    return sendJson(exchange, 200, tokens, [this.cookie.header(exchange.request, isKept ? kept : "")]);
  }
}

async function translated<T>(work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (cause) {
    if (!(cause instanceof ProviderError)) throw cause;
    const code = cause.code === "Unreachable" ? "ProviderUnavailable" : "AccessDenied";
    throw new ConsoleError(code, cause.message, {}, { cause });
  }
}
