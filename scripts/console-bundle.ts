/**
 * Builds `build/console.zip` from `src/api/console/web`: scripts in chunks, one stylesheet, fonts and pictures. Each member
 * is compressed with Brotli, and all names but `index.html` contain a hash or a version. The same sources give the same
 * bytes.
 */
import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { promisify } from "node:util";
import { brotliCompress, constants } from "node:zlib";
import type { BunPlugin } from "bun";
import { zipSync } from "fflate";
import { licencesOf, packagesIn } from "./licences.ts";

const ROOT = resolve(import.meta.dir, "..");
const WEB = join(ROOT, "src/api/console/web");
const FONTS = join(ROOT, "node_modules/@fontsource-variable");
const PDFJS = join(ROOT, "node_modules/pdfjs-dist");
/** The worker of pdf.js loads its decoders for scanned pages by these names. */
const PDFJS_FILES = {
  "worker.js": "legacy/build/pdf.worker.min.mjs",
  "jbig2_nowasm_fallback.js": "wasm/jbig2_nowasm_fallback.js",
  "openjpeg_nowasm_fallback.js": "wasm/openjpeg_nowasm_fallback.js",
};

/** React Aria carries its texts in 34 languages. The console is in English. */
const englishOnly: BunPlugin = {
  name: "english-only",
  setup(build) {
    build.onLoad({ filter: /\/intl\/.*[a-z]{2}-[A-Z]{2}\.m?js$/ }, ({ path }) =>
      path.includes("en-US") ? undefined : { contents: "export default {};", loader: "js" },
    );
  },
};

const files = new Map<string, Uint8Array>();
/** The name in the sources → the name with a hash. */
const hashedNames = new Map<string, string>();

function add(name: string, content: Uint8Array): void {
  const hashed = name.replace(".", `-${Bun.hash(content).toString(36).slice(0, 8)}.`);
  files.set(hashed, content);
  hashedNames.set(name, hashed);
}

/** Replaces each `"./name"` in a text by the hashed name. */
function linked(text: string): Uint8Array {
  const replaced = text.replace(/"\.\/([\w.-]+)"/g, (_, name: string) => {
    const hashed = hashedNames.get(name);
    if (hashed === undefined) throw new Error(`the console refers to ${name}, which is not built`);
    return `"${hashed}"`;
  });
  return Buffer.from(replaced);
}

const built = await Bun.build({
  entrypoints: [join(WEB, "main.ts")],
  target: "browser",
  minify: true,
  splitting: true,
  metafile: true,
  naming: { entry: "main-[hash].js", chunk: "[name]-[hash].js" },
  define: { "process.env.NODE_ENV": '"production"' },
  plugins: [englishOnly],
});
for (const output of built.outputs) {
  const name = basename(output.path);
  files.set(name, new Uint8Array(await output.arrayBuffer()));
  if (output.kind === "entry-point" && name.startsWith("main-")) hashedNames.set("main.ts", name);
}

for (const font of ["inter", "jetbrains-mono"])
  add(`${font}.woff2`, readFileSync(join(FONTS, font, "files", `${font}-latin-wght-normal.woff2`)));
for (const picture of ["plate.svg", "mark.svg"]) add(picture, readFileSync(join(WEB, picture)));
const pdfjs: { version: string } = JSON.parse(readFileSync(join(PDFJS, "package.json"), "utf8"));
for (const [name, path] of Object.entries(PDFJS_FILES))
  files.set(`pdfjs-${pdfjs.version}/${name}`, readFileSync(join(PDFJS, path)));
add("licences.txt", Buffer.from(licencesOf(packagesIn(built.metafile?.inputs))));

// The sheets are joined in the order of their names. Bun's CSS bundler would inline the fonts and rewrite light-dark().
const sheets = readdirSync(join(WEB, "styles")).sort();
add("console.css", linked(sheets.map((name) => readFileSync(join(WEB, "styles", name), "utf8")).join("\n")));
files.set("index.html", linked(readFileSync(join(WEB, "index.html"), "utf8")));

/** The best compression of pdf.js would add seconds to each build. */
function packed(name: string): Promise<Uint8Array> {
  const params = { [constants.BROTLI_PARAM_QUALITY]: name.startsWith("pdf") ? 6 : constants.BROTLI_MAX_QUALITY };
  return promisify(brotliCompress)(files.get(name) ?? "", { params });
}

const members = await Promise.all([...files.keys()].sort().map(async (name) => [name, await packed(name)] as const));
mkdirSync(join(ROOT, "build"), { recursive: true });
const temporary = join(ROOT, `build/console.zip.${process.pid}`);
writeFileSync(temporary, zipSync(Object.fromEntries(members), { level: 0, mtime: new Date(2000, 0, 1) }));
renameSync(temporary, join(ROOT, "build/console.zip"));
