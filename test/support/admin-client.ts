/** A client of the admin API: signs as the SDK does (empty region), seals and opens payloads with its own secret. */
import { randomBytes } from "node:crypto";
import { loadCodec } from "#base/codec/native.ts";
import { realRng } from "#base/sys/rng.ts";
import { PasswordEnvelope } from "#domain/iam/password-envelope.ts";
import { type Answer, KEYS, type Options, type S3Server } from "./server.ts";
import type { Keys } from "./signer.ts";

const envelope = new PasswordEnvelope(loadCodec({ isa: -1 }), realRng());
/** The algorithms of `iam/password-envelope.ts`. MinIO's client takes Argon2, or PBKDF2 if it is built for FIPS. */
const ALGORITHMS = { argon2: 0, pbkdf2: 2 } as const;

const text = (value: unknown): string => (typeof value === "string" ? value : JSON.stringify(value));

/** Encrypts a text, or a value as JSON, for the body of a request. */
export function sealedWith(
  secret: string,
  value: unknown,
  derivation: keyof typeof ALGORITHMS = "pbkdf2",
): Promise<Uint8Array> {
  const head = Buffer.concat([randomBytes(32), Buffer.of(ALGORITHMS[derivation]), randomBytes(8)]);
  return envelope.sealWith(head, secret, Buffer.from(text(value)));
}

export interface AdminAnswer extends Answer {
  /** The response's JSON, opened if it was sealed. */
  // biome-ignore lint/suspicious/noExplicitAny: tests look into it
  readonly json: any;
}

export interface AdminOptions extends Options {
  /** Sent sealed. */
  readonly sealed?: unknown;
  /** How the keys of request and response are derived. Default: PBKDF2, since Argon2 takes 0.1 s on each side. */
  readonly derivation?: keyof typeof ALGORITHMS;
  /** Sent as it is. */
  readonly plain?: unknown;
}

export class AdminClient {
  readonly keys: Keys;
  constructor(
    private readonly server: Pick<S3Server, "call">,
    user: string = KEYS.user,
    secret: string = KEYS.secret,
    private readonly sessionToken: string | null = null,
  ) {
    this.keys = { user, secret, region: "" };
  }

  async call(method: string, path: string, options: AdminOptions = {}): Promise<AdminAnswer> {
    const { sealed, derivation = "pbkdf2", plain, ...rest } = options;
    let body: Uint8Array | string | undefined = plain === undefined ? rest.body : text(plain);
    if (sealed !== undefined) body = await sealedWith(this.keys.secret, sealed, derivation);

    const wish = derivation === "pbkdf2" ? { "x-sherd-envelope": String(ALGORITHMS.pbkdf2) } : {};
    const answer = await this.server.call(method, `/minio/admin/v3/${path}`, {
      ...this.signed(),
      ...rest,
      headers: { ...wish, ...(rest.headers ?? this.signed().headers) },
      ...(body === undefined ? {} : { body }),
    });
    return { ...answer, json: await this.opened(answer) };
  }

  /** An S3 request with the same keys. */
  async s3(method: string, path: string, options: Options = {}): Promise<Answer> {
    return await this.server.call(method, path, {
      ...this.signed(),
      ...options,
      keys: { ...this.keys, region: "us-east-1" },
    });
  }

  private signed(): Options {
    const headers = this.sessionToken === null ? {} : { headers: { "x-amz-security-token": this.sessionToken } };
    return { keys: this.keys, ...headers };
  }

  private async opened(answer: Answer): Promise<unknown> {
    if (answer.body.length === 0) return null;
    let { body } = answer;
    if (body.length > 41 && (body[32] as number) <= 2) body = Buffer.from(await envelope.open(this.keys.secret, body));
    try {
      return JSON.parse(body.toString("utf8"));
    } catch {
      return body.toString("utf8");
    }
  }
}
