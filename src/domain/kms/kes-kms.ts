/**
 * KesKms keeps the master keys at KES servers and calls them over HTTPS with a client certificate (KES's API v1). If
 * there are several endpoints, the first one that can be reached is used.
 */
import type { HttpCall } from "#base/sys/net/http-client.ts";
import type { DataKey, Kms, KmsContext, KmsStatus } from "./kms.ts";
import { base64Of, contextBase64, fromFirst, isOnline, jsonOf, type KmsResponse } from "./remote-response.ts";

const KEY_BYTES = 32;

export class KesKms implements Kms {
  readonly kind = "kes";

  constructor(
    private readonly endpoints: readonly string[],
    readonly defaultKeyId: string,
    private readonly call: HttpCall,
  ) {}

  async generateKey(keyId: string | null, context: KmsContext): Promise<DataKey> {
    const name = keyId ?? this.defaultKeyId;
    const response = await this.request("POST", `key/generate/${encodeURIComponent(name)}`, {
      context: contextBase64(context),
    });
    return {
      keyId: name,
      plaintext: base64Of(response["plaintext"], KEY_BYTES),
      ciphertext: base64Of(response["ciphertext"], null),
    };
  }

  async decryptKey(keyId: string, ciphertext: Uint8Array, context: KmsContext): Promise<Uint8Array> {
    const body = { ciphertext: Buffer.from(ciphertext).toString("base64"), context: contextBase64(context) };
    const response = await this.request("POST", `key/decrypt/${encodeURIComponent(keyId)}`, body, {
      400: "CannotDecrypt",
      404: "KeyNotFound",
    });
    return base64Of(response["plaintext"], KEY_BYTES);
  }

  async createKey(keyId: string): Promise<void> {
    await this.request("POST", `key/create/${encodeURIComponent(keyId)}`, undefined, {
      400: "KeyExists",
      409: "KeyExists",
    });
  }

  async listKeys(prefix: string): Promise<readonly string[]> {
    const response = await this.request("GET", `key/list/${encodeURIComponent(prefix)}*`);
    const names = Array.isArray(response["names"]) ? (response["names"] as unknown[]) : [];
    return names.filter((n): n is string => typeof n === "string" && n.startsWith(prefix)).sort();
  }

  async status(): Promise<KmsStatus> {
    const endpoints = await Promise.all(
      this.endpoints.map(async (endpoint) => ({
        endpoint,
        ...(await isOnline(this.call, `${endpoint}/v1/status`, {})),
      })),
    );
    return { kind: this.kind, endpoints };
  }

  private async request(
    method: string,
    path: string,
    body?: KmsResponse,
    codes: Parameters<typeof jsonOf>[1] = { 404: "KeyNotFound" },
  ): Promise<KmsResponse> {
    const options = body === undefined ? {} : { body: JSON.stringify(body) };
    const result = await fromFirst(this.endpoints, (endpoint) => this.call(method, `${endpoint}/v1/${path}`, options));
    return jsonOf(result, codes);
  }
}
