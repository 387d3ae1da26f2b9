/**
 * Prints the `config.json` that an engine would give to its runtime. The container has the caller's network, and its
 * files are in `rootfs`, beside that document.
 *   bun oci-bundle.ts IMAGE_CONFIGURATION [FLAGS OF docker run] [-- COMMAND…]
 */
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";

const DOCKERS_CAPABILITIES = [
  ..."AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD".split(" "),
  ..."NET_BIND_SERVICE NET_RAW SETFCAP SETGID SETPCAP SETUID SYS_CHROOT".split(" "),
];

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    user: { type: "string", default: "0" },
    entrypoint: { type: "string" },
    "read-only": { type: "boolean", default: false },
    "cap-drop": { type: "string" },
    "cap-add": { type: "string", multiple: true, default: [] },
    env: { type: "string", short: "e", multiple: true, default: [] },
    volume: { type: "string", short: "v", multiple: true, default: [] },
    tmpfs: { type: "string", multiple: true, default: [] },
  },
});
const [configuration = "", ...command] = positionals;
const image = JSON.parse(readFileSync(configuration, "utf8")).config;

function argumentsOfProcess(): string[] {
  if (flags.entrypoint !== undefined) return [flags.entrypoint, ...command];
  return [...image.Entrypoint, ...(command.length > 0 ? command : image.Cmd)];
}

function mountOfVolume(volume: string): object {
  const [source, destination] = volume.split(":");
  return { source, destination, options: ["bind", "noexec"] };
}

const [uid = 0, gid = 0] = flags.user.split(":").map(Number);
const kept = DOCKERS_CAPABILITIES.filter((name) => flags["cap-drop"] !== "ALL" && flags["cap-drop"] !== name);
const bounding = [...kept, ...flags["cap-add"]].map((name) => `CAP_${name}`);
const held = uid === 0 ? bounding : [];

const bundle = {
  ociVersion: "1.0.0",
  root: { path: "rootfs", readonly: flags["read-only"] },
  process: {
    args: argumentsOfProcess(),
    cwd: "/",
    user: { uid, gid },
    env: [...image.Env, `HOME=${uid === 0 ? "/root" : "/"}`, ...flags.env],
    capabilities: { bounding, effective: held, permitted: held },
  },
  mounts: [
    { source: "proc", destination: "/proc", type: "proc" },
    ...["/dev", "/dev/shm", ...flags.tmpfs].map((destination) => ({ source: "tmpfs", destination, type: "tmpfs" })),
    ...flags.volume.map(mountOfVolume),
  ],
  linux: { namespaces: ["pid", "mount", "ipc", "uts"].map((type) => ({ type })) },
};
process.stdout.write(JSON.stringify(bundle));
