/** Recorded signatures of MinIO's own client: each request is recognized as its signer's. */

import { expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { authenticate } from "#api/s3/auth/authenticate.ts";
import { parseIsoBasic, SigningKeys } from "#api/s3/auth/sigv4.ts";
import { parseQuery } from "#api/s3/wire/query.ts";
import type { HttpRequest } from "#base/http/server.ts";
import type { Identities } from "#domain/iam/principal.ts";
import { fixturePath } from "../../../support/fixtures.ts";

const FOLDER = fixturePath("admin");
const SIGNER = "minioadmin"; // its secret is the same

interface Recorded {
  readonly exchanges?: readonly {
    readonly request: { readonly method: string; readonly target: string; readonly headers: Record<string, string> };
  }[];
}

test("every recorded request of mc is accepted", () => {
  const identities = {
    find: (accessKey: string) =>
      accessKey === SIGNER ? { secretKey: SIGNER, sessionToken: null, principal: { kind: "root" } } : null,
  } as unknown as Identities;
  const signers = new Map<string, number>();
  for (const name of readdirSync(FOLDER).filter((file) => file.endsWith(".json"))) {
    const recorded = JSON.parse(readFileSync(join(FOLDER, name), "utf8")) as Recorded;
    for (const { request } of recorded.exchanges ?? []) {
      const headers = new Map(Object.entries(request.headers));
      if (headers.get("authorization")?.includes(`Credential=${SIGNER}/`) !== true) continue;
      const [rawPath = "", rawQuery = ""] = request.target.split(/\?(.*)/s);
      const nowMs = (): number => parseIsoBasic(headers.get("x-amz-date") ?? "") ?? 0;
      const options = { identities, region: "", nowMs, signingKeys: new SigningKeys(), signatureV2: true };
      const sent = { method: request.method, rawPath, rawQuery, headers } as unknown as HttpRequest;
      expect([name, authenticate(sent, parseQuery(rawQuery), options).accessKey]).toEqual([name, SIGNER]);
      signers.set(name, (signers.get(name) ?? 0) + 1);
    }
  }
  expect(signers.has("cluster-watch.json")).toBe(true);
  expect(signers.size).toBeGreaterThan(50);
});
