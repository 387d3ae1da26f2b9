/**
 * Says what is in the executable besides sherd's own sources: Bun with its libraries, the npm packages that the
 * bundler takes, and glibc if the executable is static. The C code of the codec is sherd's own.
 *   bun packaging/contents.ts licences [TARGET]        their licence texts, by default for a static executable
 *   bun packaging/contents.ts spdx TARGET [FOLDER]     an SPDX 2.3 document; FOLDER has control files of Debian
 *   packages
 * TARGET is a target that scripts/build.sh has built. SOURCE_DATE_EPOCH, in seconds, is the time in the document.
 */
import { readdirSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import { VERSION } from "#app/config/version.ts";
import { SELF_CONTAINED } from "../scripts/compile.ts";
import { licencesOf, packagesIn } from "../scripts/licences.ts";
import { glibcVersionIn } from "./executable/glibc-version.ts";

const ROOT = resolve(import.meta.dir, "..");

/** The npm package of the Bun in each target's executable. */
const RUNTIMES: Readonly<Record<string, string>> = {
  amd64: "bun-linux-x64-baseline",
  arm64: "bun-linux-aarch64",
  "amd64-dynamic": "bun-linux-x64-baseline",
  "arm64-dynamic": "bun-linux-aarch64",
};

/** The libraries in Bun whose version or commit it reports. Its other entries name interfaces that it imitates. */
const LIBRARIES_OF_BUN = [
  "ares",
  "boringssl",
  "icu",
  "libarchive",
  "libdeflate",
  "llhttp",
  "lolhtml",
  "lshpack",
  "mimalloc",
  "picohttpparser",
  "sqlite",
  "tinycc",
  "usockets",
  "uwebsockets",
  "webkit",
  "zlib",
  "zstd",
];

interface Part {
  readonly name: string;
  readonly version: string;
  /** An SPDX expression. */
  readonly license: string;
  /** The package URL, by which scanners look for known weaknesses. */
  readonly purl: string;
  /** Hex digits, or null if the archive is not known. */
  readonly sha512: string | null;
}

/** Returns the names of the npm packages whose code or fonts are in the executable, sorted. */
async function bundledPackages(): Promise<string[]> {
  const entrypoints = ["src/start.ts", "src/base/sys/sqlite-writer.ts"].map((path) => resolve(ROOT, path));
  const { metafile } = await Bun.build({
    entrypoints,
    target: "bun",
    metafile: true,
    loader: { ".so": "file" },
    plugins: [SELF_CONTAINED],
  });
  const web = await Bun.build({ entrypoints: [resolve(ROOT, "src/api/console/web/main.ts")], metafile: true });
  return packagesIn({ ...metafile?.inputs, ...web.metafile?.inputs });
}

function npmPart(name: string, lock: string): Part {
  const manifest = JSON.parse(readFileSync(resolve(ROOT, "node_modules", name, "package.json"), "utf8"));
  const { version, license = manifest.licenses?.[0]?.type } = manifest;
  const entry = lock.split("\n").find((line) => line.includes(`["${name}@${version}"`));
  const digest = /"sha512-([^"]+)"\],?$/.exec(entry ?? "")?.[1];
  if (digest === undefined) throw new Error(`bun.lock has no digest of ${name}@${version}`);
  const sha512 = Buffer.from(digest, "base64").toString("hex");
  return { name, version, license, purl: `pkg:npm/${name.replace("@", "%40")}@${version}`, sha512 };
}

function bunPart(target: string): Part {
  const { version } = Bun;
  const name = RUNTIMES[target];
  const sums = readFileSync(resolve(ROOT, "scripts/bun.sha512"), "utf8").split("\n");
  const sha512 = sums.find((line) => line.endsWith(` oven-${name}-${version}.tgz`))?.split(" ")[0];
  if (sha512 === undefined) throw new Error(`scripts/bun.sha512 has no hash of ${name}@${version}`);
  return { name: "bun", version, license: "MIT", purl: `pkg:npm/%40oven/${name}@${version}`, sha512 };
}

function libraryPart(name: string): Part {
  const version = process.versions[name];
  if (version === undefined) throw new Error(`Bun no longer reports a version of ${name}`);
  return { name, version, license: "NOASSERTION", purl: `pkg:generic/${name}@${version}`, sha512: null };
}

function isStatic(target: string): boolean {
  return !target.endsWith("-dynamic");
}

/** Reads the version from the executable itself, because the build machine may have a different glibc. */
function glibcPart(arch: string): Part {
  const { release, debian } = glibcVersionIn(readFileSync(resolve(ROOT, `dist/sherd-linux-${arch}`)));
  const purl =
    debian === null
      ? `pkg:generic/glibc@${release}`
      : `pkg:deb/debian/libc6@${encodeURIComponent(debian)}?arch=${arch}&upstream=glibc`;
  return { name: "glibc", version: debian ?? release, license: "LGPL-2.1-or-later", purl, sha512: null };
}

function debianPart(control: string): Part {
  const field = (name: string): string => new RegExp(`^${name}: (.*)$`, "m").exec(control)?.[1] ?? "";
  const [name, version] = [field("Package"), field("Version")];
  const purl = `pkg:deb/debian/${name}@${encodeURIComponent(version)}?arch=${field("Architecture")}`;
  return { name, version, license: "NOASSERTION", purl, sha512: null };
}

function spdxPackage(part: Part, index: number): object {
  return {
    SPDXID: `SPDXRef-${index}`,
    name: part.name,
    versionInfo: part.version,
    downloadLocation: "NOASSERTION",
    filesAnalyzed: false,
    licenseConcluded: "NOASSERTION",
    licenseDeclared: part.license,
    copyrightText: "NOASSERTION",
    ...(part.sha512 === null ? {} : { checksums: [{ algorithm: "SHA512", checksumValue: part.sha512 }] }),
    externalRefs: [{ referenceCategory: "PACKAGE-MANAGER", referenceType: "purl", referenceLocator: part.purl }],
  };
}

/** The first part is sherd itself, which contains the others. */
function spdxDocument(parts: readonly Part[], target: string, epochSeconds: number): object {
  const packages = parts.map(spdxPackage);
  const digest = new Bun.CryptoHasher("sha256").update(JSON.stringify([packages, epochSeconds])).digest("hex");
  return {
    spdxVersion: "SPDX-2.3",
    dataLicense: "CC0-1.0",
    SPDXID: "SPDXRef-DOCUMENT",
    name: `sherd-${VERSION}-${target}`,
    documentNamespace: `https://spdx.org/spdxdocs/sherd-${VERSION}-${target}-${digest.slice(0, 32)}`,
    creationInfo: {
      created: new Date(epochSeconds * 1000).toISOString().replace(".000", ""),
      creators: ["Organization: The sherd authors", "Tool: packaging/contents.ts"],
    },
    packages,
    relationships: parts.map((_, index) => ({
      spdxElementId: index === 0 ? "SPDXRef-DOCUMENT" : "SPDXRef-0",
      relationshipType: index === 0 ? "DESCRIBES" : "CONTAINS",
      relatedSpdxElement: `SPDXRef-${index}`,
    })),
  };
}

async function spdx(target: string, controls: string | undefined): Promise<string> {
  const lock = readFileSync(resolve(ROOT, "bun.lock"), "utf8");
  const sherd = { name: "sherd", version: VERSION, license: "Apache-2.0", purl: `pkg:generic/sherd@${VERSION}` };
  const parts: Part[] = [
    { ...sherd, sha512: null },
    bunPart(target),
    ...LIBRARIES_OF_BUN.map(libraryPart),
    ...(isStatic(target) ? [glibcPart(target)] : []),
    ...(await bundledPackages()).map((name) => npmPart(name, lock)),
  ];
  for (const file of controls === undefined ? [] : readdirSync(controls).sort())
    parts.push(debianPart(readFileSync(resolve(controls as string, file), "utf8")));
  const seconds = Number(process.env["SOURCE_DATE_EPOCH"] ?? "0");
  return JSON.stringify(spdxDocument(parts, target, seconds), null, 1);
}

/** Returns the notice that the LGPL requires. The texts come from Debian, where releases and images are built. */
function glibcLicence(): string {
  return [
    `${"-".repeat(20)} glibc`,
    "",
    "The static executable contains the GNU C Library, which is covered by the GNU Lesser General Public License,",
    "version 2.1 or later. Each release of sherd includes the library's source as sherd-VERSION-glibc-source.tar.",
    "To use a modified library, run `make static GLIBC=FOLDER` in sherd's source.",
    "",
    readFileSync("/usr/share/doc/libc6/copyright", "utf8"),
    readFileSync("/usr/share/common-licenses/LGPL-2.1", "utf8"),
  ].join("\n");
}

async function licences(target: string): Promise<string> {
  const texts = [
    `bun ${Bun.version}: MIT. It contains JavaScriptCore and WebKit (LGPL-2.0-or-later and BSD) and other libraries:`,
    `https://github.com/oven-sh/bun/blob/bun-v${Bun.version}/LICENSE.md names them.`,
  ];
  if (isStatic(target)) texts.push("", glibcLicence());
  return [...texts, "", licencesOf(await bundledPackages())].join("\n");
}

const [what, target = "", controls] = process.argv.slice(2);
if (what !== "licences" && !(what === "spdx" && target in RUNTIMES)) {
  process.stderr.write("contents.ts licences [TARGET] | contents.ts spdx TARGET [FOLDER]\n");
  process.exit(2);
}
process.stdout.write(`${what === "licences" ? await licences(target) : await spdx(target, controls)}\n`);
