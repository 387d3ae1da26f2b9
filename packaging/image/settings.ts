/**
 * Prints the settings of the Dockerfile's last stage as the member `config` of an OCI image configuration, so that
 * `make image` and `docker build` share one definition. Only the syntax that the Dockerfile uses is supported.
 *   bun packaging/image/settings.ts
 */
import { readFileSync } from "node:fs";
import { resolve } from "node:path";

const NANOSECONDS_PER_SECOND = 1e9;
const HEALTH_CHECK = /^--interval=(\d+)s --timeout=(\d+)s --start-period=(\d+)s --retries=(\d+) CMD (\[.*\])$/;
/** The layers of files.sh, or a setting. Any other instruction would be missing from the image of `make image`. */
const SUPPORTED =
  /^(?:COPY --from=build \/image\/(?:base|app)\/|ENV|LABEL|VOLUME|EXPOSE|STOPSIGNAL|HEALTHCHECK|ENTRYPOINT|CMD) /;

/** Returns the image's settings. Throws if the last stage uses an unsupported instruction or form. */
export function imageSettings(dockerfile: string): object {
  const instructions = lastStage(dockerfile);
  const unsupported = instructions.find((line) => !SUPPORTED.test(line));
  if (unsupported !== undefined) throw new Error(`Dockerfile: unsupported instruction: ${unsupported}`);

  const textOf = (name: string): string =>
    instructions
      .filter((line) => line.startsWith(`${name} `))
      .map((line) => line.slice(name.length + 1))
      .join(" ");
  const setOf = (name: string): object => Object.fromEntries(plainWords(textOf(name)).map((word) => [word, {}]));

  return {
    Env: plainWords(textOf("ENV")),
    Entrypoint: JSON.parse(textOf("ENTRYPOINT")),
    Cmd: JSON.parse(textOf("CMD")),
    Volumes: setOf("VOLUME"),
    ExposedPorts: setOf("EXPOSE"),
    StopSignal: textOf("STOPSIGNAL"),
    Healthcheck: healthCheck(textOf("HEALTHCHECK")),
    Labels: Object.fromEntries(plainWords(textOf("LABEL")).map((word) => word.split(/=(.*)/))),
  };
}

/** Returns the instructions after the last FROM, each on one line. */
function lastStage(dockerfile: string): string[] {
  const lines = dockerfile.replace(/ *\\\n */g, " ").split("\n");
  const from = lines.findLastIndex((line) => line.startsWith("FROM "));
  return lines.slice(from + 1).filter((line) => line !== "" && !line.startsWith("#"));
}

function plainWords(text: string): string[] {
  if (/["'$\\]/.test(text)) throw new Error(`Dockerfile: unsupported quotes or variables: ${text}`);
  return text.split(/ +/);
}

function healthCheck(text: string): object {
  const [, interval, timeout, startPeriod, retries, command] = HEALTH_CHECK.exec(text) ?? [];
  if (command === undefined) throw new Error(`Dockerfile: unsupported form of HEALTHCHECK: ${text}`);

  return {
    Test: ["CMD", ...JSON.parse(command)],
    Interval: Number(interval) * NANOSECONDS_PER_SECOND,
    Timeout: Number(timeout) * NANOSECONDS_PER_SECOND,
    StartPeriod: Number(startPeriod) * NANOSECONDS_PER_SECOND,
    Retries: Number(retries),
  };
}

if (import.meta.main) {
  const dockerfile = readFileSync(resolve(import.meta.dir, "../../Dockerfile"), "utf8");
  process.stdout.write(`${JSON.stringify(imageSettings(dockerfile))}\n`);
}
