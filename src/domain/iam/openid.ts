/**
 * OpenIdProviders verifies tokens of OpenID Connect providers. Discovery documents and keys are fetched when they are
 * needed, and cached. Keys are fetched again when a token names an unknown one, at most every REFETCH_MS. Only
 * asymmetric signatures are accepted. Throws ProviderError. Source: docs/reference/s3.md §6.3, docs/reference/admin.md
 * §4.
 */
import { createHash } from "node:crypto";
import { createLocalJWKSet, errors, type JSONWebKeySet, type JWTPayload, jwtVerify } from "jose";
import { OperatingError } from "#base/core/errors.ts";
import { SharedResult } from "#base/core/shared-result.ts";
import type { Clock } from "#base/sys/clock.ts";
import { FetchError, type FetchJson } from "#base/sys/net/fetch-json.ts";
import { isObject, type JsonObject, policyNames } from "./documents.ts";

export class ProviderError extends OperatingError<"NoProvider" | "Refused" | "Expired" | "Unreachable"> {}

const ALGORITHMS = ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA"];
const REFETCH_MS = 10_000;
const KEPT_MS = 3_600_000;
const TOKEN_CHARS_MAX = 64 * 1024;

export interface OpenIdConfig {
  readonly name: string;
  readonly configUrl: string;
  readonly clientId: string;
  /** Name of the claim that lists the policies, including its prefix. */
  readonly claimName: string;
  /** The role whose policies apply. Null if the claim lists the policies. */
  readonly role: { readonly arn: string; readonly policies: readonly string[] } | null;
  readonly takesUserInfo: boolean;
  /** For signing in to the console. */
  readonly login: {
    readonly displayName: string;
    readonly clientSecret: string;
    readonly scopes: readonly string[];
    /** "" stands for the address under which the browser reached the console. */
    readonly redirectUri: string;
  };
}

export interface VerifiedToken {
  readonly config: OpenIdConfig;
  readonly claims: JsonObject;
  readonly subject: string;
  /** Name of the person in the deployment. It depends on the provider and the subject only. */
  readonly parent: string;
  readonly expiresMs: number;
}

/**
 * Reads the configuration from the values of the sub-system `identity_openid`. Returns null if this provider is not
 * configured.
 */
export function openIdConfig(name: string, values: ReadonlyMap<string, string>): OpenIdConfig | null {
  const value = (key: string): string => values.get(key) ?? "";
  const clientId = value("client_id");
  if (value("config_url") === "" || clientId === "" || value("enable") === "off") return null;

  const policies = policyNames(value("role_policy"));
  const id = createHash("sha1").update(clientId).digest("base64url");
  const scopes = (value("scopes") || "profile,email").match(/[^\s,]+/g) ?? [];
  return {
    name,
    configUrl: value("config_url"),
    clientId,
    claimName: value("claim_prefix") + (value("claim_name") || "policy"),
    role: policies.length === 0 ? null : { arn: `arn:minio:iam:::role/${id}`, policies },
    takesUserInfo: value("claim_userinfo") === "on",
    login: {
      displayName: value("display_name"),
      clientSecret: value("client_secret"),
      scopes: [...new Set(["openid", ...scopes])],
      redirectUri: value("redirect_uri_dynamic") === "on" ? "" : value("redirect_uri"),
    },
  };
}

export class OpenIdProviders {
  private readonly byName: readonly Provider[];

  constructor(configs: readonly OpenIdConfig[], fetchJson: FetchJson, clock: Clock) {
    this.byName = configs.map((config) => new Provider(config, fetchJson, clock));
  }

  get isEmpty(): boolean {
    return this.byName.length === 0;
  }

  get configs(): readonly OpenIdConfig[] {
    return this.byName.map(({ config }) => config);
  }

  /**
   * Returns the URL of a provider's sign-in page, or "" if it has none. Throws ProviderError if the provider is unknown
   * or unavailable.
   */
  async authorizationEndpoint(name: string): Promise<string> {
    const { authorizationUri } = await this.named(name).discover();
    return authorizationUri;
  }

  /**
   * Sends a grant to a provider's token endpoint with the client's credentials (RFC 6749, sections 4.1.3 and 6). Throws
   * ProviderError if the provider is unknown or unavailable, or refuses the grant.
   */
  requestTokens(name: string, grant: Readonly<Record<string, string>>): Promise<JsonObject> {
    return this.named(name).requestTokens(grant);
  }

  private named(name: string): Provider {
    const provider = this.byName.find(({ config }) => config.name === name);
    if (provider === undefined) throw new ProviderError("NoProvider", "There is no such identity provider.");
    return provider;
  }

  /** Role ARN → policy names. */
  get roles(): ReadonlyMap<string, readonly string[]> {
    return new Map(this.byName.flatMap(({ config: { role } }) => (role === null ? [] : [[role.arn, role.policies]])));
  }

  /**
   * Verifies a token with the provider of the role. Without such a role, the provider that uses claims verifies it.
   * Throws ProviderError if the token is invalid, or if the provider is missing or unavailable.
   */
  async verify(token: string, roleArn: string, accessToken: string): Promise<VerifiedToken> {
    const byRole = this.byName.find(({ config }) => config.role !== null && config.role.arn === roleArn);
    const provider = byRole ?? this.byName.find(({ config }) => config.role === null);
    if (provider === undefined) throw new ProviderError("NoProvider", `Role ${roleArn.slice(0, 100)} does not exist`);
    return await provider.verify(token, accessToken);
  }
}

interface Discovered {
  readonly issuer: string;
  readonly jwksUri: string;
  readonly userInfoUri: string;
  readonly authorizationUri: string;
  readonly tokenUri: string;
  /** Whether the client secret goes into the form. The default of the standard is Basic authentication. */
  readonly takesSecretInForm: boolean;
  readonly untilMs: number;
}

class Provider {
  private discovered: Discovered | null = null;
  private keys: ReturnType<typeof createLocalJWKSet> | null = null;
  private keysAtMs = Number.NEGATIVE_INFINITY;
  /** Anyone can make the server need these documents. All who do share one request. */
  private readonly discovery = new SharedResult<JsonObject>(() => this.clock.elapsedMs());
  private readonly keyDocument = new SharedResult<JsonObject>(() => this.clock.elapsedMs());

  constructor(
    readonly config: OpenIdConfig,
    private readonly fetchJson: FetchJson,
    private readonly clock: Clock,
  ) {}

  async verify(token: string, accessToken: string): Promise<VerifiedToken> {
    if (token.length > TOKEN_CHARS_MAX) throw new ProviderError("Refused", "The token is too long.");

    const discovered = await this.discover();
    const claims = await this.signedClaims(token, discovered);
    const { sub, exp } = claims;
    if (typeof sub !== "string" || sub === "") {
      throw new ProviderError("Refused", "STS JWT Token has `sub` claim missing, `sub` claim is mandatory");
    }
    if (typeof exp !== "number") throw new ProviderError("Refused", "The token has no `exp` claim.");
    this.requireAudience(claims);

    const wantsUserInfo = this.config.takesUserInfo && accessToken !== "";
    const more = wantsUserInfo ? await this.userInfo(discovered, sub, accessToken) : {};
    const parent = createHash("sha256").update(`openid:${sub}:${discovered.issuer}`).digest("base64url");
    return { config: this.config, claims: { ...more, ...claims }, subject: sub, parent, expiresMs: exp * 1000 };
  }

  private async signedClaims(token: string, discovered: Discovered): Promise<JWTPayload> {
    try {
      return await this.checked(token, discovered);
    } catch (error) {
      // The provider may have changed its keys since they were fetched.
      if (!(error instanceof errors.JWKSNoMatchingKey) || this.clock.elapsedMs() - this.keysAtMs < REFETCH_MS) {
        throw refused(error);
      }
      this.keys = null;
    }

    try {
      return await this.checked(token, discovered);
    } catch (error) {
      throw refused(error);
    }
  }

  private async checked(token: string, discovered: Discovered): Promise<JWTPayload> {
    const { payload } = await jwtVerify(token, await this.keySet(discovered), {
      algorithms: ALGORITHMS,
      issuer: discovered.issuer,
      currentDate: new Date(this.clock.nowMs()),
    });
    return payload;
  }

  private requireAudience({ aud, azp }: JWTPayload): void {
    const { clientId } = this.config;
    const audiences = Array.isArray(aud) ? aud : [aud];
    if (!audiences.includes(clientId) && azp !== clientId) {
      throw new ProviderError("Refused", "Neither `aud` nor `azp` of the token is the configured client.");
    }
  }

  async requestTokens(grant: Readonly<Record<string, string>>): Promise<JsonObject> {
    const { tokenUri, takesSecretInForm } = await this.discover();
    const { clientId, login } = this.config;

    const form = new URLSearchParams({ ...grant, client_id: clientId });
    if (login.clientSecret === "") return await this.fetched(tokenUri, {}, form);
    if (takesSecretInForm) {
      form.set("client_secret", login.clientSecret);
      return await this.fetched(tokenUri, {}, form);
    }

    const credentials = btoa([clientId, login.clientSecret].map(encodeURIComponent).join(":"));
    return await this.fetched(tokenUri, { authorization: `Basic ${credentials}` }, form);
  }

  async discover(): Promise<Discovered> {
    if (this.discovered !== null && this.discovered.untilMs > this.clock.elapsedMs()) return this.discovered;

    const document = await this.discovery.get(0, () => this.fetched(this.config.configUrl));
    const text = (name: string): string => (typeof document[name] === "string" ? document[name] : "");
    if (text("issuer") === "" || text("jwks_uri") === "") {
      throw new ProviderError("Unreachable", "The provider's discovery document names no issuer or keys.");
    }

    const untilMs = this.clock.elapsedMs() + KEPT_MS;
    this.discovered = {
      issuer: text("issuer"),
      jwksUri: text("jwks_uri"),
      userInfoUri: text("userinfo_endpoint"),
      authorizationUri: text("authorization_endpoint"),
      tokenUri: text("token_endpoint"),
      takesSecretInForm: [document["token_endpoint_auth_methods_supported"]].flat().includes("client_secret_post"),
      untilMs,
    };
    return this.discovered;
  }

  private async keySet({ jwksUri }: Discovered): Promise<ReturnType<typeof createLocalJWKSet>> {
    if (this.keys !== null && this.clock.elapsedMs() - this.keysAtMs < KEPT_MS) return this.keys;

    const document = await this.keyDocument.get(0, () => this.fetched(jwksUri));
    if (!Array.isArray(document["keys"])) throw new ProviderError("Unreachable", "The provider's keys cannot be read.");

    this.keys = createLocalJWKSet(document as unknown as JSONWebKeySet);
    this.keysAtMs = this.clock.elapsedMs();
    return this.keys;
  }

  private async userInfo({ userInfoUri }: Discovered, subject: string, accessToken: string): Promise<JsonObject> {
    if (userInfoUri === "") throw new ProviderError("Unreachable", "The provider has no userinfo endpoint.");
    const found = await this.fetched(userInfoUri, { authorization: `Bearer ${accessToken}` });
    if (found["sub"] !== subject) throw new ProviderError("Refused", "The access token belongs to another subject.");
    return found;
  }

  private async fetched(...request: Parameters<FetchJson>): Promise<JsonObject> {
    try {
      const document = await this.fetchJson(...request);
      if (isObject(document)) return document;
      throw new ProviderError("Unreachable", "The provider's response is not a JSON object.");
    } catch (cause) {
      if (!(cause instanceof FetchError)) throw cause;
      throw new ProviderError("Unreachable", cause.message, {}, { cause });
    }
  }
}

function refused(error: unknown): unknown {
  if (error instanceof errors.JWTExpired) return new ProviderError("Expired", "The token is expired.");
  if (error instanceof errors.JOSEError) {
    return new ProviderError("Refused", `The token is not valid: ${error.message}`, {}, { cause: error });
  }
  // A malformed key or signature in the token also leads here.
  if (error instanceof TypeError || (error instanceof Error && error.name === "DataError")) {
    return new ProviderError("Refused", "The token cannot be verified.", {}, { cause: error });
  }
  return error;
}

/** Returns the policies that a claim lists, either as text with commas or as an array. */
export function claimedPolicies(claims: JsonObject, claimName: string): readonly string[] {
  const value = claims[claimName];
  if (typeof value === "string") return policyNames(value);
  return Array.isArray(value) ? policyNames(value.filter((entry) => typeof entry === "string").join(",")) : [];
}
