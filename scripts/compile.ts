/**
 * Compiles a program and its worker into one executable. Paths are relative to the current directory. The variable
 * BUILD_COMMIT is the commit that it names as its own.
 *   bun scripts/compile.ts OUTFILE [--entry FILE] [--bytecode] [--target bun-linux-… --runtime FILE]
 */
import { dirname } from "node:path";
import { parseArgs } from "node:util";
import type { BunPlugin } from "bun";

/** The Kafka client's default entry reads a .wasm file from node_modules, which the executable does not have. */
export const SELF_CONTAINED: BunPlugin = {
  name: "self-contained",
  setup(build) {
    // An optional native add-on of ssh2, which only affects the order of its ciphers.
    build.onLoad({ filter: /\/node_modules\/cpu-features\// }, () => ({
      contents: "module.exports = () => {};",
      loader: "js",
    }));
    build.onResolve({ filter: /^@platformatic\/wasm-utils$/ }, ({ path, importer }) => ({
      path: Bun.resolveSync(`${path}/bundled`, dirname(importer)),
    }));
  },
};

if (import.meta.main) {
  const text = { type: "string" } as const;
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { entry: text, target: text, runtime: text, bytecode: { type: "boolean" } },
  });
  const { entry = "src/start.ts", target, runtime = "", bytecode = false } = values;
  await Bun.build({
    // src/base/sys/sqlite-tables.ts names the worker by its path below src.
    entrypoints: [entry, "src/base/sys/sqlite-writer.ts"],
    root: "src",
    compile: {
      outfile: positionals[0] ?? "dist/sherd",
      // Nothing of the directory in which it is started becomes a part of the program.
      autoloadDotenv: false,
      autoloadBunfig: false,
      ...(target === undefined ? {} : { target: target as Bun.Build.CompileTarget, executablePath: runtime }),
    },
    define: {
      BUILD_COMMIT: JSON.stringify(process.env["BUILD_COMMIT"] || "unknown"),
      // The bundler would insert absolute paths, and a clone in another folder would give other bytes.
      __filename: "import.meta.path",
      __dirname: "import.meta.dir",
    },
    format: "esm",
    // A library behind `import()` is then parsed on first use, and not at every start.
    splitting: true,
    minify: { syntax: true },
    bytecode,
    // With a source map, stack traces name the files and lines of src.
    sourcemap: bytecode ? "linked" : "none",
    plugins: [SELF_CONTAINED],
  });
}
