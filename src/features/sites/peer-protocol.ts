/**
 * The calls between sites. They are POST requests below PEER_PATH of the admin API. Both bodies are JSON, encrypted
 * with the request's secret key, because records contain secrets and sites may be connected without TLS.
 */

import { z } from "zod";
import { FormatError } from "#base/core/format-error.ts";
import { validated } from "#base/core/formats/validated.ts";
import { RemoteClient, type RemoteDeps, type RemoteEndpoint } from "#base/remote/client.ts";
import { RemoteError } from "#base/remote/errors.ts";
import { type PasswordEnvelope, SealError } from "#domain/iam/password-envelope.ts";
import { VERDICT } from "#features/replication/comparison/comparison-state.ts";
import { TakeoverHistory } from "./drift.ts";
import { FormerGroups } from "./former-groups.ts";
import { Membership, PairSecrets } from "./membership.ts";
import { type RecordValues, type RemoteRecords, SUBJECTS_AT_ONCE } from "./record-sync.ts";
import { SHARDS, SubjectState, type Subjects } from "./records.ts";

const PEER_PATH = "site-replication/sherd";
const TIMEOUT_MS = 15_000;
/**
 * For the calls of a join, which are encrypted with root's password. The callee runs Argon2 twice for each call, which
 * alone can exceed TIMEOUT_MS on a busy machine. Unlike background calls, these calls are not retried.
 */
const PASSWORD_TIMEOUT_MS = 120_000;
const RESPONSE_BYTES_MAX = 64 * 1024 * 1024;
/** The names in an entry have less than 2 KiB. */
const PAGE_ENTRIES = 10_000;

const Amount = z.object({ count: z.number(), bytes: z.number() });
const Summary = z.object({ site: z.string(), membership: Membership, digests: z.array(z.string()).length(SHARDS) });

export const PEER_CALLS = {
  /** The preconditions that `add` checks before it changes anything. Signed by root. */
  describe: {
    request: z.object({}),
    response: z.object({
      site: z.string(),
      region: z.string(),
      nowMs: z.number(),
      membership: Membership.nullable(),
      /** A hash of the secret that it shares with each peer, by the peer's token. */
      secretHashes: z.record(z.string(), z.string()),
      buckets: z.array(z.string()),
      /** The buckets for which a join enables versioning. */
      unversioned: z.array(z.string()),
      hasKms: z.boolean(),
      /** A hash of the settings of identity providers. */
      providers: z.string(),
      /** Subject and meaning of every IAM document except sessions. */
      identities: z.array(z.tuple([z.string(), z.string()])),
      attachedPolicies: z.array(z.string()),
      rootUser: z.string(),
      /** Null unless MinIO had joined the site with others, which have not all joined it again. */
      takeover: TakeoverHistory.nullable(),
      former: FormerGroups.nullable(),
      /** Access key and user of every session, and when the site stored it, in ms since 1970. */
      sessions: z.array(z.tuple([z.string(), z.string(), z.number()])),
    }),
  },
  /** Hands over a new list of sites. Signed by a member, or by root, who can also join the site and give it secrets. */
  adopt: { request: z.object({ membership: Membership, secrets: PairSecrets.optional() }), response: z.object({}) },
  /** `hasNews`: the caller has new records, so the callee should compare too. */
  compare: { request: z.object({ hasNews: z.boolean() }), response: Summary },
  /** A page of the shard's entries; see `pageOf`. */
  shard: {
    request: z.object({ shard: z.int().min(0).lt(SHARDS), from: z.int().min(0) }),
    response: z.object({ subjects: z.array(z.tuple([z.string(), SubjectState])), next: z.int().nullable() }),
  },
  values: {
    request: z.object({ subjects: z.array(z.string()).max(SUBJECTS_AT_ONCE) }),
    /** Subject, its entries, and its values by field. */
    response: z.object({
      values: z.array(z.tuple([z.string(), SubjectState, z.array(z.tuple([z.string(), z.string()]))])),
    }),
  },
  /** For each bucket with changes that wait to be sent to the caller: the age of the oldest. */
  backlog: {
    request: z.object({}),
    response: z.object({
      isComplete: z.boolean(),
      agesMs: z.array(z.tuple([z.string(), z.number()])),
      /** How many of the callee's versions its comparisons found missing or different at the caller. */
      differences: z.number(),
    }),
  },
  /** What the callee has of a bucket that is being removed. */
  bucket: {
    request: z.object({ name: z.string() }),
    response: z.object({
      exists: z.boolean(),
      /** Whether it has a version that is not a delete marker. */
      hasData: z.boolean(),
      /** Whether the callee has deleted versions, and has yet to tell the caller. */
      owesPurges: z.boolean(),
    }),
  },
  /** Like `compare`, after recording the local changes, and with the backlog of objects. */
  report: {
    request: z.object({}),
    response: Summary.extend({
      /** Subjects, or prefixes of subjects, whose state is not known. */
      unreadable: z.array(z.string()),
      /** Buckets with versions that some site has not confirmed. */
      behind: z.array(z.string()),
      /** Buckets that were not compared with every other site, or in which one of them differs. */
      unverified: z.array(z.string()),
      /** Of all buckets with all other sites. */
      comparison: VERDICT,
      /** By the id of the receiving site. */
      backlog: z.array(z.object({ site: z.string(), pending: Amount, failed: Amount })),
    }),
  },
} as const;

export type PeerCall = keyof typeof PEER_CALLS;
export type RequestOf<Call extends PeerCall> = z.infer<(typeof PEER_CALLS)[Call]["request"]>;
export type ResponseOf<Call extends PeerCall> = z.infer<(typeof PEER_CALLS)[Call]["response"]>;

/**
 * Returns a shard's entries from the position `from` on, and the position of the next page, if any. A shard has no size
 * limit, because any user can leave removals in it. In one response, it could exceed RESPONSE_BYTES_MAX and fail every
 * pull. An entry that moves between two pages may be missed. The next pull finds it.
 */
export function pageOf(all: Subjects, from: number): ResponseOf<"shard"> {
  const subjects: [string, SubjectState][] = [];
  const end = from + PAGE_ENTRIES;
  let position = 0;

  for (const [subject, { fields, expiresMs }] of all) {
    const entries = Object.entries(fields);
    const inPage = entries.slice(Math.max(0, from - position), end - position);
    if (inPage.length > 0) subjects.push([subject, { fields: Object.fromEntries(inPage), expiresMs }]);

    position += entries.length;
    if (position > end) return { subjects, next: end };
  }
  return { subjects, next: null };
}

export interface PeerDeps extends RemoteDeps {
  readonly envelope: PasswordEnvelope;
  readonly signal: AbortSignal;
}

/** Calls another site. Throws RemoteError. */
export class PeerClient implements RemoteRecords {
  private readonly client: RemoteClient;
  readonly #secret: string;

  /**
   * Creates a client for another site. `isPassword` means that a person has chosen the secret, so the key is derived in
   * the expensive way.
   */
  constructor(
    endpoint: RemoteEndpoint,
    private readonly deps: PeerDeps,
    private readonly isPassword = false,
  ) {
    this.client = new RemoteClient(endpoint, deps);
    this.#secret = endpoint.credentials.secretKey;
  }

  /** Makes an encrypted call to the site. Throws RemoteError if the request fails or the response is invalid. */
  async call<Call extends PeerCall>(
    call: Call,
    request: RequestOf<Call>,
    timeoutMs = this.isPassword ? PASSWORD_TIMEOUT_MS : TIMEOUT_MS,
  ): Promise<ResponseOf<Call>> {
    const { envelope, signal } = this.deps;
    const plain = Buffer.from(JSON.stringify(request));
    const body = await (this.isPassword ? envelope.seal(this.#secret, plain) : envelope.sealFast(this.#secret, plain));

    const path = `/minio/admin/v3/${PEER_PATH}/${call}`;
    const sent = { method: "POST", path, body, signal, timeoutMs } as const;
    const response = await this.client.call(sent, RESPONSE_BYTES_MAX);

    try {
      const text = Buffer.from(await envelope.open(this.#secret, response.body)).toString();
      return validated(PEER_CALLS[call].response, JSON.parse(text)) as ResponseOf<Call>;
    } catch (error) {
      if (!(error instanceof SealError || error instanceof SyntaxError || error instanceof FormatError)) throw error;
      throw new RemoteError("BadResponse", `${this.client.host} does not respond like a sherd site`);
    }
  }

  async shard(shard: number): Promise<Subjects> {
    const all = new Map<string, SubjectState>();
    for (let from: number | null = 0; from !== null; ) {
      const page: ResponseOf<"shard"> = await this.call("shard", { shard, from });
      for (const [subject, state] of page.subjects) {
        all.set(subject, { ...state, fields: { ...all.get(subject)?.fields, ...state.fields } });
      }
      from = page.next;
    }
    return all;
  }

  async values(subjects: readonly string[]): Promise<RecordValues> {
    const { values } = await this.call("values", { subjects: [...subjects] });
    return new Map(values.map(([subject, state, fields]) => [subject, { state, values: new Map(fields) }]));
  }
}
