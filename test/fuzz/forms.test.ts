/**
 * Damaged and cut forms of POST uploads and their policies: each gives a value or a WireError, and never more bytes
 * than came.
 */
import { expect } from "bun:test";
import { parsePostPolicy, requireAllowed } from "#api/s3/auth/post-policy.ts";
import { claimV2, signaturesV2, uncoveredParameter } from "#api/s3/auth/sigv2.ts";
import { formBoundary, openForm } from "#api/s3/wire/form-data.ts";
import { parseQuery } from "#api/s3/wire/query.ts";
import { WireError } from "#api/s3/wire/wire-error.ts";
import type { ByteSource } from "#base/core/streams/byte-stream.ts";
import { type Chance, fuzz, latin1, samplesOf } from "./fuzz.ts";

const part = (name: string, value: string, more = ""): string =>
  `--B\r\nContent-Disposition: form-data; name="${name}"${more}\r\n\r\n${value}\r\n`;
const POLICY = Buffer.from(
  JSON.stringify({ expiration: "2030-01-01T00:00:00Z", conditions: [{ bucket: "b" }, ["starts-with", "$key", "a"]] }),
).toString("base64");

/** Pieces of the input, as a socket might give them; each is invalid once the next one is requested. */
function pieces(input: Uint8Array, chance: Chance): ByteSource {
  let at = 0;
  let lent: Uint8Array | null = null;
  return {
    next() {
      lent?.fill(0xee);
      if (at >= input.length) return Promise.resolve(null);
      const end = Math.min(input.length, at + 1 + chance.below(40));
      lent = input.slice(at, end);
      at = end;
      return Promise.resolve(lent);
    },
  };
}

fuzz("forms of POST uploads", {
  samples: samplesOf(
    `${part("key", "a/${filename}")}${part("policy", POLICY)}${part("file", "content", '; filename="x.txt"')}--B--\r\n`,
    `preamble\r\n${part("key", "k")}${part("file", "a\r\n--A\r\n\r\r\n-")}${part("submit", "ok")}--B--`,
    `${part("file", "")}--B--\r\n`,
  ),
  errors: [WireError],
  words: ["\r\n", "--B", "\r\n--B", "--B--", "\r\n\r\n", "name=", 'name="file"', '"', "\\", ";", "\r", "form-data"],
  async run(input, chance) {
    const form = await openForm(pieces(input, chance), "B");
    let bytes = 0;
    let file = "";
    for (let chunk = await form.file.next(); chunk !== null; chunk = await form.file.next()) {
      bytes += chunk.length;
      file += latin1(chunk);
    }
    expect(form.bytesBefore + bytes + form.bytesAfterMin).toBeLessThanOrEqual(input.length);
    expect(latin1(input).slice(form.bytesBefore, form.bytesBefore + bytes)).toBe(file);
    expect(file).not.toContain("\r\n--B");
  },
});

fuzz("policies of POST uploads", {
  samples: [
    ...samplesOf(Buffer.from(POLICY, "base64").toString("latin1")),
    ...samplesOf(
      '{"expiration":"2030-01-01T00:00:00Z","conditions":[["content-length-range",0,"10"],["eq","$key","a"]]}',
    ),
  ],
  errors: [WireError],
  words: [
    '"',
    "[",
    "]",
    "{",
    "}",
    ",",
    "null",
    "1e999",
    "-1",
    "$key",
    "__proto__",
    "conditions",
    "content-length-range",
  ],
  run(input) {
    const policy = parsePostPolicy(Buffer.from(input).toString("base64"));
    expect(Number.isFinite(policy.expiresMs)).toBe(true);
    if (policy.size !== null) expect(policy.size.min).toBeGreaterThanOrEqual(0);
    requireAllowed(
      policy,
      new Map([
        ["key", "abc"],
        ["bucket", "b"],
      ]),
      0,
    );
  },
});

fuzz("boundaries and Signature V2", {
  samples: samplesOf(
    'multipart/form-data; boundary="a b"',
    "multipart/form-data; charset=utf-8; boundary=----x",
    "AWS key:c2lnbmF0dXJl",
    "AWSAccessKeyId=key&Expires=1&Signature=a%2Bb&versionId=1",
  ),
  errors: [WireError],
  words: ["boundary=", '"', ";", "AWS ", ":", "&", "="],
  run(input) {
    const text = latin1(input);
    const boundary = formBoundary(text);
    if (boundary !== null) expect(boundary.length).toBeLessThanOrEqual(70);
    const query = parseQuery(text);
    claimV2(text, query);
    uncoveredParameter(query, true);
    const headers = new Map([["x-amz-meta-a", text]]);
    const parts = { method: "GET", path: text, hostBucket: "", query, headers, date: "" };
    for (const signature of signaturesV2(parts, "secret")) expect(signature).toMatch(/^[A-Za-z0-9+/]{27}=$/);
  },
});
