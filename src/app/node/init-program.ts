/**
 * Runs the program of `SHERD_INIT_PROGRAM` beside a server that has begun to serve. The container image runs its set-up
 * scripts through it, because only the server knows its address and root's keys, wherever they were given.
 */
import type { Environment } from "#app/config/environment-files.ts";
import type { ServerOptions } from "#app/config/options.ts";
import { messageOf } from "#base/core/message-of.ts";
import type { Log } from "#base/observe/log.ts";
import { type OtherProgram, spawnProgram } from "#base/sys/child-process.ts";

/** A shell's exit code for a command that it cannot find. */
const NOT_STARTED = 127;

export class InitProgram {
  /** The exit code of the program if it has failed, otherwise 0. */
  exitCode = 0;
  /** Resolves if the program fails, and never otherwise. */
  readonly failed: Promise<"init program failed">;
  private running: OtherProgram | null = null;
  private isStopped = false;

  /** Starts the program, if there is one. `url` and `env` are the server's. */
  constructor({ initProgram, rootUser, rootPassword }: ServerOptions, url: string, env: Environment, log: Log) {
    const variables = { AWS_ENDPOINT_URL: url, AWS_ACCESS_KEY_ID: rootUser, AWS_SECRET_ACCESS_KEY: rootPassword };
    const ended = initProgram === null ? Promise.resolve(null) : this.run(initProgram, { ...env, ...variables });

    this.failed = ended.then((message) => {
      if (message === null) return new Promise<never>(() => undefined);
      log.error("init program failed", { message });
      return "init program failed";
    });
  }

  /** Asks the program to end. That it then fails is no failure of the server. */
  stop(): void {
    this.isStopped = true;
    this.running?.stop();
  }

  /** Returns why the program has failed, or null. */
  private async run(file: string, env: Environment): Promise<string | null> {
    try {
      this.running = spawnProgram(file, env);
    } catch (error) {
      this.exitCode = NOT_STARTED;
      return messageOf(error);
    }

    const exitCode = await this.running.exited;
    if (exitCode === 0 || this.isStopped) return null;

    this.exitCode = exitCode;
    return `${file} ended with exit code ${exitCode}`;
  }
}
