/** What a multipart replica with a full-object checksum sends to servers that are not sherd. */
import { expect, test } from "bun:test";
import { sourceOf } from "#base/core/streams/byte-stream.ts";
import { RemoteClient } from "#base/remote/client.ts";
import type { Replica } from "#base/remote/replica.ts";
import { ReplicaTarget } from "#base/remote/replica-target.ts";
import { realClock } from "#base/sys/clock.ts";
import type { Transport } from "#base/sys/net/transport.ts";

const REPLICA: Replica = {
  key: "k",
  versionId: "id",
  modTimeNs: 1n,
  etag: "e-2",
  size: 2,
  headers: {},
  checksum: { algorithm: "CRC64NVME", value: "whole", type: "FULL_OBJECT" },
  parts: [2, 7].map((number) => ({ number, size: 1, checksum: null })),
  settings: { tags: null, retention: null, legalHold: null },
};

/** Returns each request as its method and its checksum. */
async function sent(knowsChecksums: boolean): Promise<string[]> {
  const requests: string[] = [];
  const transport: Transport = ({ method, target, headers }) => {
    const checksum = headers["x-amz-checksum-crc64nvme"];
    requests.push(`${method} ${checksum}`);
    const root = `${target.includes("uploads") ? "Initiate" : "Complete"}MultipartUploadResult`;
    return Promise.resolve({
      status: knowsChecksums || checksum === undefined ? 200 : 400,
      headers: new Map([["x-amz-version-id", "id"]]),
      body: sourceOf(Buffer.from(`<${root}><UploadId>u</UploadId></${root}>`)),
    });
  };
  const credentials = { accessKey: "a", secretKey: "s", sessionToken: "" };
  const client = new RemoteClient({ origin: "http://x", region: "", credentials }, { transport, clock: realClock() });
  const partChecksum = (index: number) => Promise.resolve(`part${index}`);
  await new ReplicaTarget(client, "b", "minio").put(REPLICA, (_, sink) => sink.write(Buffer.of(1)), { partChecksum });
  return requests;
}

test("each part gets a computed checksum, without which MinIO and AWS refuse it", async () => {
  expect(await sent(true)).toEqual(["POST whole", "PUT part0", "PUT part1", "POST whole"]);
});

test("a server that refuses the checksum gets the version without it", async () => {
  expect(await sent(false)).toEqual([
    "POST whole",
    "POST undefined",
    "PUT undefined",
    "PUT undefined",
    "POST undefined",
  ]);
});
