/** Decrypts private keys of TLS in PEM form: PKCS #8, and the older form with a `DEK-Info` line. */
import { createPrivateKey } from "node:crypto";
import { OperatingError } from "#base/core/errors.ts";

export class PrivateKeyError extends OperatingError<"PrivateKeyClosed"> {}

/**
 * Returns the decrypted key. A key that is not encrypted is returned as it is. `variable` names the password's setting
 * in messages. Throws PrivateKeyError.
 */
export function openedPrivateKey(pem: string, password: string | null, variable: string): string {
  if (!/^-----BEGIN ENCRYPTED PRIVATE KEY-----|^Proc-Type:\s*4,\s*ENCRYPTED/m.test(pem)) return pem;
  if (password === null) throw closed(`the private key is encrypted, and ${variable} is not set`);

  try {
    return createPrivateKey({ key: pem, passphrase: password }).export({ type: "pkcs8", format: "pem" }).toString();
  } catch (cause) {
    const { code = "" } = cause as { readonly code?: string };
    if (code.includes("UNSUPPORTED")) {
      const command = "`openssl pkcs8 -topk8 -v2 aes-256-cbc -v2prf hmacWithSHA256`";
      throw closed(`the encryption of the private key is not supported: convert the key with ${command}`);
    }
    throw closed(`the private key cannot be decrypted with the password in ${variable}`);
  }
}

function closed(why: string): PrivateKeyError {
  return new PrivateKeyError("PrivateKeyClosed", why);
}
