/** Remembers which suites have passed on the current sources, so that `make nightly` can resume. */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** Prints everything by which the work tree differs from its commit. */
const PRINT_CHANGES = "git diff HEAD --binary && git ls-files -z --others --exclude-standard | xargs -0r cksum";

/**
 * Returns a name for the current sources: the commit, followed by a hash of the uncommitted changes if there are any.
 * Returns null outside a git repository.
 */
function currentRevision(): string | null {
  // Without this option git refuses another user's clone, which is what it sees under sudo.
  const env = { ...process.env, GIT_CONFIG_COUNT: "1", GIT_CONFIG_KEY_0: "safe.directory", GIT_CONFIG_VALUE_0: "*" };
  const head = Bun.spawnSync(["sh", "-c", "test -e .git && git rev-parse --short=12 HEAD"], { env });
  if (!head.success) return null;

  const commit = head.stdout.toString().trim();
  const changes = Bun.spawnSync(["sh", "-c", PRINT_CHANGES], { env }).stdout;
  return changes.length === 0 ? commit : `${commit}-modified-${Bun.hash(changes).toString(16)}`;
}

/** The logs and verdicts of one revision, as files in `build/suites/REVISION`. */
export class Results {
  readonly revision = currentRevision();
  private readonly folder = join("build/suites", this.revision ?? "unversioned");

  /** Returns the counts with which the suite passed, or null if the suite has not passed on this revision. */
  passOf(name: string): string | null {
    const path = this.passPath(name);
    return existsSync(path) ? readFileSync(path, "utf8") : null;
  }

  /** Records a pass, unless the sources were edited during the run. The pass could then belong to either version. */
  recordPass(name: string, counts: string): void {
    if (this.revision === null || currentRevision() !== this.revision) return;
    writeFileSync(this.passPath(name), counts);
  }

  forgetPass(name: string): void {
    rmSync(this.passPath(name), { force: true });
  }

  /** Returns the path of the suite's log, and creates the folder. */
  logPath(name: string): string {
    mkdirSync(this.folder, { recursive: true });
    return join(this.folder, `${name}.log`);
  }

  private passPath(name: string): string {
    return join(this.folder, `${name}.passed`);
  }
}
