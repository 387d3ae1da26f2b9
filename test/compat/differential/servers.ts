/** What sherd and MinIO have in common when a test sends the same requests to both. */
import type { S3Server } from "../../support/server.ts";

export type Server = Pick<S3Server, "call" | "stop" | "port">;

/** The environment of both servers. */
export const SETTINGS = { MINIO_KMS_SECRET_KEY: `test-key:${Buffer.alloc(32, 7).toString("base64")}` };
