/**
 * Keeps a browser signed in across reloads and tabs. A session is an ordinary STS key. Its cookie holds the access key
 * and a proof derived from the session's own secret, so any node can verify it, nothing else is stored, and revoking
 * the key ends the session.
 */

import { createHmac, timingSafeEqual } from "node:crypto";
import { z } from "zod";
import type { HttpExchange } from "#base/http/server.ts";
import type { Identities } from "#domain/iam/principal.ts";
import { isSuspended } from "#domain/iam/principals.ts";
import type { Cookie } from "./cookies.ts";
import { SESSION_PROOF_TEXT, type SessionKeys } from "./protocol.ts";
import { ConsoleError, readJson, sendJson } from "./reply.ts";

/** The access key, a dot, and the proof in hexadecimal. */
const TICKET = /^(\w{1,128})\.([0-9a-f]{64})$/;
const NEW_SESSION = z.object({ ticket: z.string() });

export class Sessions {
  constructor(
    private readonly identities: Identities,
    private readonly cookie: Cookie,
  ) {}

  /** Responds with the keys of the cookie's session, or with null. */
  read(exchange: HttpExchange): Promise<void> {
    return sendJson(exchange, 200, this.keysOf(this.cookie.read(exchange.request)));
  }

  /** Sets the cookie for a session whose secret the caller knows. Throws ConsoleError AccessDenied otherwise. */
  async keep(exchange: HttpExchange): Promise<void> {
    const { ticket } = await readJson(exchange.request, NEW_SESSION);
    if (this.keysOf(ticket) === null) throw new ConsoleError("AccessDenied", "There is no such session.");
    await sendJson(exchange, 200, null, [this.cookie.header(exchange.request, ticket)]);
  }

  private keysOf(ticket: string): SessionKeys | null {
    const [, accessKeyId, proof] = TICKET.exec(ticket) ?? [];
    if (accessKeyId === undefined || proof === undefined) return null;

    const found = this.identities.find(accessKeyId);
    // Only temporary keys: a permanent secret is never sent to a browser, and cannot be guessed here.
    if (found === null || found.sessionToken === null) return null;
    if (isSuspended(found.principal)) return null;

    const expected = createHmac("sha256", found.secretKey).update(SESSION_PROOF_TEXT).digest();
    if (!timingSafeEqual(expected, Buffer.from(proof, "hex"))) return null;
    return { accessKeyId, secretAccessKey: found.secretKey, sessionToken: found.sessionToken };
  }
}
