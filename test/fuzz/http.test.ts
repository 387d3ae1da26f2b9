/** Damaged heads and chunks of HTTP requests: what is read does not depend on where the network cuts the bytes. */
import { expect } from "bun:test";
import { ChunkedFraming } from "#base/http/framing.ts";
import { HeadParser } from "#base/http/head.ts";
import { fuzz, latin1, samplesOf } from "./fuzz.ts";

/** Returns the head and its length, "refused", or null if it is incomplete. */
function headOf(input: Uint8Array, pieceBytes: number): unknown {
  const parser = new HeadParser(1024 * 1024);
  try {
    for (let at = 0; at < input.length; at += parser.usedBytes) {
      const head = parser.push(input.subarray(at, at + pieceBytes));
      if (head.kind === "refusal") return "refused";
      if (head.kind === "head") return [head, at + parser.usedBytes];
    }
    return null;
  } finally {
    parser.close();
  }
}

fuzz("heads of HTTP requests", {
  samples: samplesOf(
    "PUT /b/k?a=b HTTP/1.1\r\nHost: h\r\nContent-Length: 3\r\nExpect: 100-continue\r\n\r\nabc",
    "\r\nPUT /b/\xc3\xbc?a=\xff HTTP/1.1\r\nHost: h\r\nA: \xfc\r\nContent-Length: 1\r\n\r\n\xfc",
    `GET http://h/b HTTP/1.1\r\nHost: h\r\nConnection: upgrade\r\nUpgrade: x\r\n${"a: b\r\n".repeat(40)}\r\n`,
  ),
  errors: [],
  words: ["\r\n", "Transfer-Encoding: chunked\r\n", "Content-Length: 0\r\n", "HTTP/1.0", "\t", "CONNECT"],
  run: (input, chance) => expect(headOf(input, 1 + chance.below(20))).toEqual(headOf(input, input.length)),
});

/** Returns the data and the length of their chunks, or null if those are malformed or incomplete. */
function decoded(input: Uint8Array, pieceBytes: number): [string, number] | null {
  const framing = new ChunkedFraming();
  let [text, at] = ["", 0];
  for (; !framing.isComplete; at += framing.usedBytes) {
    const data = at < input.length ? framing.decode(input.slice(at, at + pieceBytes)) : null;
    if (data === null) return null;
    text += latin1(data);
  }
  return [text, at];
}

fuzz("chunks of HTTP requests", {
  samples: samplesOf(
    "3;a=b\r\nabc\r\n1\r\nd\r\n0\r\nA: b\r\n\r\nGET",
    `1\r\na\r\n2001\r\n${"b".repeat(0x2001)}\r\n0\r\n\r\n`,
  ),
  errors: [],
  words: ["\r\n", "1\r\na\r\n", "0\r\n\r\n", ";", "fffffffffffff"],
  run: (input, chance) => expect(decoded(input, 1 + chance.below(20))).toEqual(decoded(input, input.length)),
});
