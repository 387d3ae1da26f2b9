/** The messages between the server and its SFTP process. The server validates what it receives. */
import { z } from "zod";
import type { RemoteEndpoint } from "#base/remote/client.ts";
import type { SftpListenerOptions } from "./ssh/listener.ts";

/** The command that runs the SFTP process. It is not for users. */
export const CHILD_COMMAND = "sftp-child";

const base64 = z.base64().max(65_536);
const PROOF = z.union([
  z.object({ password: z.string().max(4096) }),
  z.object({ certificate: base64, signed: base64, signature: base64 }),
]);
const LOGIN = z.object({
  kind: z.literal("login"),
  id: z.number(),
  user: z.string().max(1024),
  proof: PROOF,
  address: z.string().max(64),
});
export type Login = z.infer<typeof LOGIN>;

export const FROM_CHILD = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("ready") }),
  z.object({ kind: z.literal("listening"), port: z.number() }),
  z.object({ kind: z.literal("failed"), message: z.string() }),
  z.object({ kind: z.literal("connections"), count: z.number() }),
  LOGIN,
  /** The connection of this login has ended. */
  z.object({ kind: z.literal("logout"), id: z.number() }),
]);
export type FromChild = z.infer<typeof FROM_CHILD>;

/** How a user who has logged in reaches the S3 API. */
export interface LoginGrant {
  /** The user to whom the keys belong. */
  readonly user: string;
  readonly endpoint: RemoteEndpoint;
  /** Sent with every request, so that the server sees the address of the SFTP client. */
  readonly headers: Readonly<Record<string, string>>;
}

export type ToChild =
  | ({ readonly kind: "listen" } & Pick<SftpListenerOptions, "address" | "hostKey" | "methods" | "algorithms">)
  | { readonly kind: "login"; readonly id: number; readonly grant: LoginGrant | null }
  /** The keys of this login no longer work. */
  | { readonly kind: "revoke"; readonly id: number };
