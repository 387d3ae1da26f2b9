/** No request of a client makes a node send what another one refuses: that would end their connection. */
import { expect, test } from "bun:test";
import { completion, uploadOf } from "../../support/traffic.ts";
import { each, TestCluster } from "./test-cluster.ts";

const ODD = [
  "../x",
  "a/../",
  "/",
  "//a",
  "a\0b",
  "a/./b",
  "é".repeat(300),
  "x".repeat(1024),
  "\u{10FFFF}",
  "\uD7FF",
  "-1",
];

test("odd keys, prefixes, markers and ids, and empty parts, are served without a failure", async () => {
  await using cluster = await TestCluster.start({
    drivesEach: 1,
    options: () => ({ env: { SHERD_LEADING_SLASHES: "keep" } }),
  });
  const failures: string[] = [];
  const call = async (method: string, path: string, query = "", body?: string) => {
    const answer = await cluster.insist(2, method, path, { query, ...(body === undefined ? {} : { body }) });
    if (answer.status >= 500 || answer.status === 0) failures.push(`${method} ${path}?${query}: ${answer.text}`);
    return answer;
  };
  await each(ODD, 2, async (odd) => {
    const word = encodeURIComponent(odd);
    const path = `/bucket/${word}`;
    const upload = uploadOf(await call("POST", path, "uploads"));
    const part = await call("PUT", path, `partNumber=1&${upload}`, "");
    await call("GET", path, `part-number-marker=${word}&${upload}`);
    await call("POST", path, upload, completion([part]));
    for (const method of ["PUT", "GET", "DELETE"]) await call(method, path);
    for (const name of ["prefix", "delimiter", "marker", "max-keys", "versions&key-marker", "uploads&prefix"])
      await call("GET", "/bucket", `${name}=${word}`);
    const id = Buffer.from(`${crypto.randomUUID()}.${odd}`).toString("base64url");
    for (const query of [`versionId=${word}`, `uploadId=${word}`, `uploadId=${id}`])
      await call("DELETE", "/bucket/k", query);
    await call("GET", `/${word}/k`);
  });
  expect(failures).toEqual([]);
});
