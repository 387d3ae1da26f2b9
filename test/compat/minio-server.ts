/** A real MinIO for the client suites, until SIGTERM. To server.sh it looks like sherd. */
import { once } from "node:events";
import { startMinio } from "../support/minio.ts";

const { SHERD_ROOT_USER: user = "", SHERD_ROOT_PASSWORD: secret = "" } = process.env;
const stopped = once(process, "SIGTERM");

await using minio = await startMinio({ keys: { user, secret, region: "us-east-1" } });
console.log(JSON.stringify({ event: "listening", address: minio.client.endpoint }));
await stopped;
