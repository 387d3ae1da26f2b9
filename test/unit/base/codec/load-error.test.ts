/** A codec that does not load blames the security policy only if a policy can be the cause. */
import { expect, test } from "bun:test";
import { codecLoadError } from "#base/codec/load-error.ts";
import { loadCodec } from "#base/codec/native.ts";

test.each([
  ["a missing library", `${import.meta.dir}/missing.so`, /^cannot load the codec \(.*\)$/],
  ["a file that is not a library", import.meta.path, /reinstall or rebuild sherd$/],
])("%s is not blamed on the security policy", (_, library, message) => {
  expect(() => loadCodec({ library })).toThrow(message);
});

test.each([
  ['Symbol "sherd_init" not found in "/proc/self/fd/9"', false, "rebuild"],
  ["EFBIG: file too large, write", false, "ulimit -f"],
  ["cannot open shared object file: Too many open files", true, "ulimit -n"],
  ["cannot create shared object descriptor: Cannot allocate memory", false, "more memory"],
  ["failed to map segment from shared object", false, "security policy"],
  ["bun:ffi requires the JIT", false, "security policy"], // as under MemoryDenyWriteExecute
  ["cannot open shared object file: No such file or directory", true, "security policy"],
])("the advice fits the cause %j", (reason, lacksMemoryFile, advice) => {
  expect(codecLoadError(new Error(reason), lacksMemoryFile).message).toContain(advice);
});
