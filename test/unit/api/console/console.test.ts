/** The parts of the console that need neither a server nor a browser, and the size of what is built. */
import { describe, expect, test } from "bun:test";
import { brotliDecompressSync } from "node:zlib";
import { unzipSync } from "fflate";
import { seal, unseal } from "#api/console/web/api/envelope.ts";
import { mistakesIn, policyText } from "#api/console/web/pages/policies/policy-text.ts";
import { rulesOf, simulate } from "#api/console/web/pages/policies/simulation.ts";
import { crc32Of } from "#api/console/web/tasks/crc32.ts";
import { formatBytes, visibleName } from "#api/console/web/ui/format.ts";
import { consoleAddresses } from "#app/node/ports/console-listener.ts";
import { loadCodec } from "#base/codec/native.ts";
import { readConsoleArchive } from "#base/sys/console-archive.ts";
import { realRng } from "#base/sys/rng.ts";
import { PasswordEnvelope } from "#domain/iam/password-envelope.ts";

const archive = await readConsoleArchive();

describe("the built application", () => {
  const files = unzipSync(archive);
  const textOf = (name: string): string => brotliDecompressSync(files[name] as Uint8Array).toString();
  const named = (pattern: RegExp): string[] => Object.keys(files).filter((name) => pattern.test(name));
  const kilobytes = (names: Iterable<string>): number =>
    [...names].reduce((sum, name) => sum + (files[name]?.length ?? 0), 0) / 1000;
  /** Returns the scripts with all that they import statically. */
  const loadedWith = (names: readonly string[]): Set<string> => {
    const all = new Set(names);
    for (const name of all)
      for (const [, other = ""] of textOf(name).matchAll(/(?:from|import)"\.\/([\w.-]+)"/g)) all.add(other);
    return all;
  };
  const signIn = loadedWith([/src="(main-[^"]+)"/.exec(textOf("index.html"))?.[1] ?? ""]);

  test("stays within its budgets, in kilobytes as they are sent", () => {
    expect(kilobytes(signIn)).toBeLessThan(20);
    expect(kilobytes([...signIn, ...named(/^(?:index|console|inter|plate|mark)\b/)])).toBeLessThan(100);
    expect(kilobytes(loadedWith(named(/^(?:app|buckets-page)-/)).difference(signIn))).toBeLessThan(200);
    expect(kilobytes(named(/^code-mirror-/))).toBeLessThan(120);
    expect(kilobytes(named(/^pdf/))).toBeLessThan(750);
    expect(archive.length / 1000 - kilobytes(named(/^pdf/))).toBeLessThan(900);
  });

  test("carries the licences of its libraries and fonts", () => {
    const text = textOf(/rel="license" href="([^"]+)"/.exec(textOf("index.html"))?.[1] ?? "");
    for (const name of ["react", "react-dom", "@fontsource-variable/inter"]) expect(text).toContain(`- ${name}\n`);
  });

  test("loads nothing from elsewhere", () => {
    for (const name of named(/\.(?:html|css)$/)) expect(textOf(name)).not.toMatch(/["(](?:https?:)?\/\//);
  });
});

test.each([
  [9000, [], [9001, 0]],
  [9000, ["http://127.0.0.1:9000/a", "http://127.0.0.1:9001/b"], [0]],
  [9002, [], [0]],
])("beside S3 on port %i with the endpoints %j, the console tries the ports %j", (port, endpoints, ports) => {
  const options = { address: { host: "::1", port }, consoleAddress: null, browser: true };
  expect(consoleAddresses(options, endpoints)).toEqual(ports.map((one) => ({ host: "::1", port: one })));
  expect(consoleAddresses({ ...options, browser: false }, endpoints)).toEqual([]);
});

test.each([0, 16_384, 40_000])("the browser and the server open each other's envelopes of %i bytes", async (size) => {
  const server = new PasswordEnvelope(loadCodec({ isa: -1 }), realRng());
  const plain = crypto.getRandomValues(new Uint8Array(size));
  expect(await server.open("secret", await seal("secret", plain))).toEqual(plain);
  expect(await unseal("secret", await server.sealFast("secret", plain))).toEqual(plain);
});

test.each([0, 3, 2 * 1024 * 1024 + 5])("the checksum of %i bytes is CRC-32", async (size) => {
  const bytes = realRng().fill(Buffer.alloc(size));
  const expected = Buffer.from(Bun.hash.crc32(bytes).toString(16).padStart(8, "0"), "hex").toString("base64");
  expect(await crc32Of(new Blob([bytes]))).toBe(expected);
});

test("sizes have three digits, and names cannot hide their direction", () => {
  expect([999, 1000, 10_235, 5 * 1024 ** 4].map(formatBytes)).toEqual(["999 B", "0.98 KiB", "10.0 KiB", "5.00 TiB"]);
  expect(visibleName("photo\u202egpj.exe")).toBe("photo⟨U+202E⟩gpj.exe");
});

describe("a policy", () => {
  const policyWith = (action: string): string =>
    policyText({
      Version: "2012-10-17",
      Statement: [
        { Sid: 'Odd "{"', Effect: "Allow", Action: [action], Resource: ["arn:aws:s3:::media/*"] },
        { Sid: "Keep", Effect: "Deny", Action: ["s3:Delete*"], Resource: ["arn:aws:s3:::media/final/*"] },
      ],
    });

  test.each([
    ["s3:GetObjectTag", "s3:GetObjectTagging"],
    ["s3:PtuObject", "s3:PutObject"],
  ])("with the action %s is marked there, and offered %s", (typed, meant) => {
    const text = policyWith(typed);
    expect(mistakesIn(text).map(({ from, to, fix }) => [text.slice(from, to), fix])).toEqual([
      [`"${typed}"`, `"${meant}"`],
    ]);
    expect(mistakesIn(policyWith(meant))).toEqual([]);
  });

  test("names the statement that decides a request", () => {
    const ask = (path: string) =>
      simulate(rulesOf("p", policyWith("s3:*")), { user: "", action: "s3:DeleteObject", path });
    expect(ask("media/final/a").deny.map(({ title }) => title)).toEqual(["Keep, line 10"]);
    expect(["media/final/a", "media/a", "other/a"].map((path) => ask(path).verdict)).toEqual(["deny", "allow", "none"]);
  });
});
