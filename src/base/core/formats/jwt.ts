/** JSON Web Tokens that are signed with HS512: head, claims and signature in base64url, with dots between them. */
import { createHmac, timingSafeEqual } from "node:crypto";

type Fields = Readonly<Record<string, unknown>>;

const HEAD = Buffer.from('{"alg":"HS512","typ":"JWT"}').toString("base64url");

/** Writes the claims in the order of their names, as MinIO does. */
export function signToken(claims: Fields, secret: string): string {
  const sorted = Object.fromEntries(Object.entries(claims).sort(([a], [b]) => (a < b ? -1 : 1)));
  const body = `${HEAD}.${Buffer.from(JSON.stringify(sorted)).toString("base64url")}`;
  return resignToken(`${body}.`, secret);
}

/** Replaces the signature of a token. Its head and claims stay byte for byte, because its client has them too. */
export function resignToken(token: string, secret: string): string {
  const body = token.slice(0, token.lastIndexOf("."));
  return `${body}.${createHmac("sha512", secret).update(body).digest("base64url")}`;
}

/** Whether the token is signed with HS512 and this secret. The algorithm in its header is ignored. */
export function isSignedBy(token: string, secret: string): boolean {
  const [head, body, signature, ...rest] = token.split(".");
  if (head === undefined || body === undefined || signature === undefined || rest.length > 0) return false;

  const wanted = createHmac("sha512", secret).update(`${head}.${body}`).digest();
  const given = Buffer.from(signature, "base64url");
  return given.length === wanted.length && timingSafeEqual(given, wanted);
}

/** Returns the claims of a token without checking its signature, or {} if there are none. */
export function tokenClaims(token: string): Fields {
  return fieldsOf(token.split(".")[1]);
}

/** Returns the algorithm that the head of a token names, unchecked. */
export function tokenAlgorithm(token: string): unknown {
  return fieldsOf(token.split(".")[0])["alg"];
}

function fieldsOf(part: string | undefined): Fields {
  if (part === undefined) return {};

  try {
    const value: unknown = JSON.parse(Buffer.from(part, "base64url").toString("utf8"));
    const isObject = typeof value === "object" && value !== null && !Array.isArray(value);
    return isObject ? (value as Fields) : {};
  } catch (error) {
    if (error instanceof SyntaxError) return {};
    throw error;
  }
}
