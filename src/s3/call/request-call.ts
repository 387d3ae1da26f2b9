/**
 * RequestCall implements Call. It creates `access` and similar objects on demand, because many operations do not need
 * them.
 */
import { Digest } from "../../codec/checksum.ts";
import type { Codec } from "../../codec/native.ts";
import type { Cancellation } from "../../core/cancellation.ts";
import type { ObjectContext } from "../../object/context/context.ts";
import type { Digests } from "../../object/context/types.ts";
import type { HeaderList, HttpRequest, HttpResponder } from "../../sys/http.ts";
import { Access } from "../auth/access.ts";
import type { AccessFacts } from "../auth/access-facts.ts";
import type { AuthOptions, Identity } from "../auth/authenticate.ts";
import { RequestValues } from "../auth/request-values.ts";
import { type Call, type HeaderValues, type PostedForm, reply } from "./call.ts";
import { EarlyResponse } from "./early-response.ts";
import { withoutLeadingSlashes } from "./headers.ts";

export interface CallMeans {
  readonly objects: ObjectContext;
  readonly codec: Codec;
  readonly auth: AuthOptions;
  readonly access: AccessFacts;
  /** Whether leading slashes of keys are dropped, as in MinIO: `/a` means `a`. */
  readonly dropsLeadingSlashes: boolean;
  readonly usableSpace: Call["usableSpace"];
}

export interface CallFacts {
  readonly response: HttpResponder;
  readonly place: { readonly bucket: string; readonly key: string };
  readonly query: ReadonlyMap<string, string>;
  readonly identity: Identity;
  readonly form: PostedForm | null;
  readonly requestId: string;
  readonly commonHeaders: HeaderList;
}

export class RequestCall implements Call {
  readonly response: HttpResponder;
  readonly bucket: string;
  readonly key: string;
  readonly query: ReadonlyMap<string, string>;
  readonly identity: Identity;
  readonly form: PostedForm | null;
  readonly requestId: string;
  readonly commonHeaders: HeaderList;
  earlyResponse: EarlyResponse | null = null;
  /**
   * Parameters of a presigned URL by their lower-case names. null if the request is not presigned, because then only
   * headers count.
   */
  private readonly hoisted: ReadonlyMap<string, string> | null;
  private knownAccess: Access | null = null;

  constructor(
    private readonly means: CallMeans,
    readonly request: HttpRequest,
    facts: CallFacts,
  ) {
    this.response = facts.response;
    this.bucket = facts.place.bucket;
    this.key = facts.place.key;
    this.query = facts.query;
    this.identity = facts.identity;
    this.form = facts.form;
    this.requestId = facts.requestId;
    this.commonHeaders = facts.commonHeaders;
    this.hoisted = facts.identity.isPresigned ? withLowerNames(facts.query) : null;
  }

  get objects(): ObjectContext {
    return this.means.objects;
  }

  get accessKey(): string | null {
    return this.identity.accessKey;
  }

  get signal(): Cancellation {
    return this.request.signal;
  }

  get codec(): Codec {
    return this.means.codec;
  }

  get access(): Access {
    this.knownAccess ??= new Access(this.means.access, this.identity.principal, this.values());
    return this.knownAccess;
  }

  private values(): RequestValues {
    const { request, query, identity } = this;
    const { region, nowMs } = this.means.auth;
    return new RequestValues({ request, query, identity, region, nowMs, parameter: (name) => this.parameter(name) });
  }

  get usableSpace(): Call["usableSpace"] {
    return this.means.usableSpace;
  }

  keepAlive(headers: HeaderValues = {}): void {
    const known = reply(200, headers).headers.concat(this.commonHeaders);
    this.earlyResponse ??= new EarlyResponse(this.response, this.objects.clock, known);
  }

  keyOf(text: string): string {
    return this.means.dropsLeadingSlashes ? withoutLeadingSlashes(text) : text;
  }

  parameter(name: string): string | undefined {
    return this.request.headers.get(name) ?? this.hoisted?.get(name);
  }

  digest(bytes: Uint8Array, flags: number): Digests {
    const digest = new Digest(this.codec, flags);
    if (bytes.length > 0) digest.update(bytes);
    return digest.final();
  }
}

function withLowerNames(query: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  return new Map([...query].map(([name, value]) => [name.toLowerCase(), value]));
}
