/** Application runs the script of one real program against its own bucket. common.sh describes the scripts. */
import { mkdirSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { reservePort } from "../../support/reserve-port.ts";
import { SECRET, USER } from "../../support/server-process.ts";

export const APPLICATION_NAMES = ["restic", "rclone", "registry", "litestream", "delta"];

const CACHE = process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache");
/** `.ci/install nightly` puts most of the programs here. */
const PROGRAMS = join(process.env["SHERD_COMPAT_DIR"] || `${CACHE}/sherd-compat`, "applications/bin");
const OUTPUT_CHARACTERS_MAX = 1_000;

export class Application {
  /** The number of writes that have succeeded. */
  writes = 0;
  private readonly env: Record<string, string>;

  constructor(
    readonly name: string,
    private readonly folder: string,
    readonly endpoint: string,
  ) {
    mkdirSync(folder);
    this.env = {
      PATH: `${PROGRAMS}:${process.env["PATH"]}`,
      HOME: folder,
      ENDPOINT: endpoint,
      BUCKET: name,
      SPARE_PORT: String(reservePort()),
      AWS_ACCESS_KEY_ID: name,
      AWS_SECRET_ACCESS_KEY: `${name}-secret`,
      AWS_REGION: "us-east-1",
    };
  }

  /** Creates the application's bucket and user with mc. Throws if a command fails. */
  async createAccount(): Promise<void> {
    const env = { ...this.env, MC_HOST_store: this.endpoint.replace("//", `//${USER}:${SECRET}@`) };
    const mc = process.env["SHERD_COMPAT_MC"] || "mc";
    const { name } = this;

    await Bun.$`${mc} mb store/${name}`.env(env).quiet();
    await Bun.$`${mc} admin user add store ${name} ${name}-secret`.env(env).quiet();
    await Bun.$`${mc} admin policy attach store readwrite --user ${name}`.env(env).quiet();
  }

  /** Runs a command of the script. Returns null if the command succeeds, and otherwise the end of its output. */
  async run(command: "setup" | "write" | "verify"): Promise<string | null> {
    const script = join(import.meta.dir, `${this.name}.sh`);
    const shell = Bun.$`${script} ${command} 2>&1`.cwd(this.folder).env(this.env);
    const { exitCode, stdout } = await shell.quiet().nothrow();
    if (exitCode !== 0) return `${this.name} ${command}: ${stdout.toString().slice(-OUTPUT_CHARACTERS_MAX)}`;

    if (command === "write") this.writes++;
    return null;
  }
}
