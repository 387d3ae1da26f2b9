/**
 * VaultKms keeps the master keys in the Transit engine of HashiCorp Vault. Data keys are made here and encrypted by
 * Vault, with the context as associated data. The ciphertext is Vault's text (`vault:v1:…`). Source: Vault's Transit
 * HTTP API.
 */

import type { HttpCall } from "#base/sys/net/http-client.ts";
import type { Rng } from "#base/sys/rng.ts";
import { type DataKey, type Kms, type KmsContext, KmsError, type KmsStatus } from "./kms.ts";
import { base64Of, contextBase64, fromFirst, isOnline, jsonOf, type KmsResponse } from "./remote-response.ts";

const KEY_BYTES = 32;

export interface VaultOptions {
  readonly endpoint: string;
  readonly token: string;
  readonly mount: string;
  readonly defaultKeyId: string;
}

export class VaultKms implements Kms {
  readonly kind = "vault";
  readonly defaultKeyId: string;

  constructor(
    private readonly options: VaultOptions,
    private readonly call: HttpCall,
    private readonly rng: Pick<Rng, "fill">,
  ) {
    this.defaultKeyId = options.defaultKeyId;
  }

  async generateKey(keyId: string | null, context: KmsContext): Promise<DataKey> {
    const name = keyId ?? this.defaultKeyId;
    // Vault would create a missing key when it encrypts.
    if (!(await this.exists(name))) throw new KmsError("KeyNotFound", `The key ${name} does not exist.`);

    const plaintext = this.rng.fill(new Uint8Array(KEY_BYTES));
    const data = await this.request("POST", `encrypt/${encodeURIComponent(name)}`, {
      plaintext: Buffer.from(plaintext).toString("base64"),
      associated_data: contextBase64(context),
    });

    const { ciphertext } = data;
    if (typeof ciphertext !== "string" || ciphertext === "") {
      throw new KmsError("Unavailable", "Vault's response has no ciphertext.");
    }
    return { keyId: name, plaintext, ciphertext: Buffer.from(ciphertext) };
  }

  async decryptKey(keyId: string, ciphertext: Uint8Array, context: KmsContext): Promise<Uint8Array> {
    const body = { ciphertext: Buffer.from(ciphertext).toString("utf8"), associated_data: contextBase64(context) };
    const data = await this.request("POST", `decrypt/${encodeURIComponent(keyId)}`, body, {
      400: "CannotDecrypt",
      404: "KeyNotFound",
    });
    return base64Of(data["plaintext"], KEY_BYTES);
  }

  async createKey(keyId: string): Promise<void> {
    if (await this.exists(keyId)) throw new KmsError("KeyExists", `The key ${keyId} exists.`);
    await this.request("POST", `keys/${encodeURIComponent(keyId)}`, { type: "aes256-gcm96" });
  }

  async listKeys(prefix: string): Promise<readonly string[]> {
    const { status, body } = await this.send("GET", "keys?list=true");
    if (status === 404) return []; // Vault has no keys yet

    const data = (jsonOf({ status, body }, {})["data"] ?? {}) as KmsResponse;
    const names = Array.isArray(data["keys"]) ? (data["keys"] as unknown[]) : [];
    return names.filter((n): n is string => typeof n === "string" && n.startsWith(prefix)).sort();
  }

  async status(): Promise<KmsStatus> {
    const { endpoint } = this.options;
    const url = `${endpoint}/v1/${this.options.mount}/keys?list=true`;
    return { kind: this.kind, endpoints: [{ endpoint, ...(await isOnline(this.call, url, this.headers)) }] };
  }

  private async exists(keyId: string): Promise<boolean> {
    const response = await this.send("GET", `keys/${encodeURIComponent(keyId)}`);
    if (response.status === 404) return false;
    jsonOf(response, {}); // throws for a refusal
    return true;
  }

  private async request(
    method: string,
    path: string,
    body: KmsResponse,
    codes: Parameters<typeof jsonOf>[1] = { 404: "KeyNotFound" },
  ): Promise<KmsResponse> {
    return (jsonOf(await this.send(method, path, body), codes)["data"] ?? {}) as KmsResponse;
  }

  private async send(method: string, path: string, body?: KmsResponse): ReturnType<HttpCall> {
    const { endpoint, mount } = this.options;
    const options = { headers: this.headers, ...(body === undefined ? {} : { body: JSON.stringify(body) }) };
    return await fromFirst([endpoint], (e) => this.call(method, `${e}/v1/${mount}/${path}`, options));
  }

  private get headers(): Record<string, string> {
    return { "X-Vault-Token": this.options.token };
  }
}
