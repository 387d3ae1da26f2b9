/**
 * All commands but the client: parses the arguments and environment, and runs the command. A signal triggers a graceful
 * shutdown. An unexpected exception ends the process with an error message.
 */

import { resolve } from "node:path";
import { CHILD_COMMAND } from "#api/sftp/messages.ts";
import { type CommandRuntime, type OnDrives, STAT_THREADS_MAX } from "#app/cli/command.ts";
import { parseCommandLine } from "#app/cli/command-line.ts";
import { COMMANDS } from "#app/cli/commands.ts";
import { runRemote } from "#app/cli/remote/operands.ts";
import { EndpointsError } from "#app/config/endpoints.ts";
import { isUrl } from "#app/config/node-endpoints.ts";
import type { ServerOptions } from "#app/config/options.ts";
import { StorageClassError } from "#app/config/storage-class.ts";
import { StoredSettingError } from "#app/config/stored-options.ts";
import { BUILD } from "#app/config/version.ts";
import { bannerText, hasBanner } from "#app/node/banner/banner.ts";
import { InitProgram } from "#app/node/init-program.ts";
import { memoryShare, processCount } from "#app/node/processes/process-count.ts";
import { runWorker } from "#app/node/processes/run-worker.ts";
import { WorkerGroup, WorkerStartError } from "#app/node/processes/worker-group.ts";
import { type Assignment, WORKER_COMMAND } from "#app/node/runtime/messages.ts";
import type { Runtime } from "#app/node/runtime/runtime.ts";
import { SupervisorChannel } from "#app/node/runtime/supervisor-channel.ts";
import { type RunningSherd, startServer } from "#app/node/server.ts";
import { codecOf, shapeOfNode } from "#app/node/store/open-store.ts";
import { ISA_NAMES, loadCodec, setParentDeathSignal } from "#base/codec/native.ts";
import { NativePool } from "#base/codec/pool.ts";
import { measureCodec } from "#base/codec/speed.ts";
import { versionsText } from "#base/core/build.ts";
import { OperatingError } from "#base/core/errors.ts";
import { withEscapedControls } from "#base/core/formats/visible-name.ts";
import { createLog, type Log, type LogFields } from "#base/observe/log.ts";
import { Progress } from "#base/observe/progress.ts";
import { parentFlag } from "#base/sys/child-process.ts";
import { realClock } from "#base/sys/clock.ts";
import { coreCount, homeFolder, machineMemoryBytes, processName } from "#base/sys/machine.ts";
import { cgroupCpuLimit, cgroupMemoryLimit } from "#base/sys/memory-limit.ts";
import { exitFlushed, holdProcess, keepFilesPrivate, reexec, withEngineOptions } from "#base/sys/process-life.ts";
import { realRng } from "#base/sys/rng.ts";
import { readSettingFile } from "#base/sys/setting-files.ts";
import { shellOfProcess } from "#base/sys/shell.ts";
import { Supervisor } from "#base/sys/supervisor.ts";
import { terminalOf } from "#base/sys/terminal.ts";
import { KmsError } from "#domain/kms/kms.ts";
import { IdentitySettingError } from "#features/settings/identity-environment.ts";
import { ClusterError } from "#store/cluster/cluster.ts";
import { OwnerError } from "#store/storage/slot/drive-owners.ts";

async function main(): Promise<void> {
  keepFilesPrivate();
  if (process.argv[2] === CHILD_COMMAND) return await serveSftp();
  if (process.argv[2] === WORKER_COMMAND && process.connected) return await serveAsWorker();

  const files: Assignment["files"] = {};
  const command = parseCommandLine(process.argv.slice(2), process.env, (path) => {
    const file = readSettingFile(path);
    files[path] = file;
    return file;
  });

  switch (command.name) {
    case "text":
      print(command.text);
      return;
    case "version":
      print(`sherd version ${BUILD.version}\ncommit ${BUILD.commit}\n${versionsText(BUILD)}\n`);
      return;
    case "error":
      refuse(command.message);
      return;
    case "codec":
      showCodec(command.options);
      return;
    case "server":
      if (command.otherDrives === null) await serve(command, files);
      else refuse(command.otherDrives);
      return;
    case "remote":
      holdProcess();
      exitFlushed(await runRemote(command, shellOfProcess(process.env), print));
      return;
    case "plan":
    case "heal":
    case "quarantine":
    case "drive flush":
    case "drive repair":
      holdProcess();
      exitFlushed(await COMMANDS[command.name].onDrives(command, runtimeOf(command), print));
  }
}

/** The first step of every child process. One that waited for a message first could wait forever, and keep a port. */
function endWithParent(): void {
  setParentDeathSignal();

  // The kernel sends no signal for a parent that has ended already.
  if (!process.argv.includes(parentFlag(process.ppid))) process.exit(1);
}

/** Runs in the child process that `--sftp` starts. The server itself never loads the SSH library. */
async function serveSftp(): Promise<void> {
  endWithParent();
  const { runSftpChild } = await import("#api/sftp/child.ts");
  await runSftpChild(realClock());
  process.exit(0);
}

function print(text: string): void {
  process.stdout.write(withEscapedControls(text));
}

/** Reports wrong arguments or settings. Exit code 2 tells supervisors that a restart would not help. */
function refuse(message: string): void {
  process.stderr.write(`sherd: ${message}\n`);
  process.exitCode = 2;
}

/**
 * Returns how long a command waits for drives locked by another process. A server waits for its predecessor to exit.
 * `drive repair` waits out a running server, which tries to open the damaged drive every second. Other commands do not
 * wait.
 */
function driveWaitMs(name: OnDrives["name"], drainTimeoutMs: number): number {
  if (name === "server") return drainTimeoutMs + 30_000;
  return name === "drive repair" ? 5_000 : 0;
}

/** Returns the memory limit in bytes, or Infinity. As in MinIO, an option value of 0 means no limit. */
function memoryLimitOf({ memoryLimitBytes }: ServerOptions): number {
  return Math.min(memoryLimitBytes || Number.POSITIVE_INFINITY, cgroupMemoryLimit());
}

/** Returns the number of cores by which processes and threads are sized. Nothing else asks the machine for it. */
function coresOf({ cores }: ServerOptions): number {
  return cores || Math.min(coreCount(), Math.ceil(cgroupCpuLimit()));
}

function runtimeOf({ options, name }: OnDrives, fields?: LogFields): CommandRuntime {
  const clock = realClock();
  const { columns, hasColours } = terminalOf(process);
  const progress = new Progress({ clock, columns, write: (text) => process.stderr.write(text) });
  const log = createLog({
    json: options.json,
    quiet: options.quiet || name === "quarantine",
    debug: options.debug,
    hasColours,
    fields,
    clock,
    write: (line) => progress.aside(() => process.stdout.write(line)),
  });

  return {
    progress,
    clock,
    rng: realRng(),
    log,
    cores: coresOf(options),
    memoryLimitBytes: memoryLimitOf(options),
    absolute: (path) => resolve(path),
    homeFolder: homeFolder(),
    systemTrust: { file: process.env["SSL_CERT_FILE"], folders: process.env["SSL_CERT_DIR"] },
    owner: { ...processName(), command: name },
    refusesNew: name !== "server",
    driveWaitMs: options.driveWaitMs ?? driveWaitMs(name, options.drainTimeoutMs),
  };
}

/** Runs the server, in one process or several. `files` are the setting files that the command line has read. */
async function serve(command: OnDrives, files: Assignment["files"]): Promise<void> {
  const { options, endpoints } = command;
  const processes = processCount(options, endpoints, {
    cores: coresOf(options),
    memoryBytes: Math.min(memoryLimitOf(options), machineMemoryBytes()),
  });
  withEngineOptions(process, memoryShare(memoryLimitOf(options), processes)); // workers inherit them
  holdProcess();
  const runtime = runtimeOf(command);
  const { log } = runtime;

  // Install the handlers first, so that a signal during startup also causes a graceful shutdown.
  const signalled = Promise.withResolvers<string>();
  const waiting = new AbortController(); // ends the wait for drives that another process uses
  for (const signal of ["SIGTERM", "SIGINT"] as const) {
    process.on(signal, () => {
      signalled.resolve(signal);
      waiting.abort();
    });
  }

  const supervisor = supervisorOf(process.env["NOTIFY_SOCKET"] ?? "", log);
  supervisor?.starting();
  if (processes < options.processes) log.warn("only one process runs", { wanted: options.processes });
  const starting = { ...runtime, stop: waiting.signal };
  const server = await startNode(command, files, processes, starting).catch(restartIfMistaken);

  process.on("SIGHUP", () => server.inspectCertificates());
  supervisor?.serving(server.url);
  await announce(server, options, log);

  const init = new InitProgram(options, server.url, process.env, log);
  const why = await Promise.race([signalled.promise, server.serviceRequested, init.failed]);
  log.info("stopping", { signal: why });
  if (why !== "restart") {
    supervisor?.stopping();
    init.stop();
  }
  const isDrained = await server.stop();
  if (!isDrained) log.warn("shutdown timeout: requests aborted");

  if (why === "restart") reexec(process);
  const hasFailed = why === "drive lock lost" || why === "wrong level" || why === "old copies";
  exitFlushed(hasFailed ? 1 : init.exitCode);
}

/** Starts the server in this process, or else its workers. */
function startNode(
  { options, endpoints }: OnDrives,
  files: Assignment["files"],
  processes: number,
  runtime: Runtime & { readonly stop: AbortSignal },
): Promise<RunningSherd> {
  if (processes === 1) return startServer(options, endpoints, runtime);

  return WorkerGroup.start({
    processes,
    address: options.address,
    isSingleNode: !endpoints.some(isUrl),
    command: { argv: process.argv.slice(2), files },
    findResizeNote: async () => {
      const disk = new NativePool(codecOf(options), { threads: 1, threadsMax: STAT_THREADS_MAX });
      return (await shapeOfNode(options, endpoints, runtime, disk)).note;
    },
    calls: codecOf(options),
    clock: runtime.clock,
    rng: runtime.rng,
    log: runtime.log,
    stop: runtime.stop,
  });
}

/** Tells the operator where the server listens, and which settings deserve a look. */
async function announce(server: RunningSherd, options: ServerOptions, log: Log): Promise<void> {
  const listening = { event: "listening", address: server.url, console: server.consoleUrl ?? undefined };
  if (options.json) print(`${JSON.stringify(listening)}\n`);

  if (hasBanner(options)) print(bannerText(server, await server.describe(), options));
  else if (options.rootIsDefault) log.warn("default credentials in use: set SHERD_ROOT_USER and SHERD_ROOT_PASSWORD");

  // Test harnesses wait for this text on standard error, where MinIO prints it.
  if (hasBanner(options) && !process.stderr.isTTY) process.stderr.write(`API: ${server.url}\n`);

  const { ignoredEnvironment, invalidEnvironment, ignoredFlags } = options;
  if (invalidEnvironment.length > 0) log.warn("invalid values not used", { names: invalidEnvironment.join(" ") });
  if (ignoredEnvironment.length > 0) log.info("ignored environment variables", { names: ignoredEnvironment.join(" ") });
  if (ignoredFlags.length > 0) log.info("ignored flags", { names: ignoredFlags.join(" ") });
}

/** Runs in each worker of a node with several processes. The supervisor reports errors and decides the exit code. */
async function serveAsWorker(): Promise<void> {
  endWithParent();
  holdProcess();

  const supervisor = new SupervisorChannel();
  const { argv, files, place } = await supervisor.assignment;
  const command = parseCommandLine(argv, process.env, (path) => files[path] ?? readSettingFile(path)) as OnDrives;
  const runtime = { ...runtimeOf(command, { process: place?.index }), stop: supervisor.stop };

  try {
    await runWorker(command, runtime, supervisor, place);
  } catch (error) {
    const isMistaken = error instanceof ClusterError && error.code === "WrongHost";
    supervisor.send({ kind: "failed", message: explanationOf(error), exitCode: isMistaken ? null : exitCodeOf(error) });
  }

  await supervisor.askAll("ping"); // the supervisor has then received everything
  exitFlushed(0);
}

/** Restarts a node that mistook itself for another host. It has opened nothing worth keeping. */
function restartIfMistaken(error: unknown): never {
  if (error instanceof ClusterError && error.code === "WrongHost") reexec(process);
  throw error;
}

/** Returns the supervisor for systemd's Type=notify, or null if the process has none. */
function supervisorOf(socket: string, log: Log): Supervisor | null {
  if (socket === "") return null;
  const codec = loadCodec();
  return new Supervisor((state) => {
    const error = -codec.notify(socket, state);
    if (error !== 0) log.warn("sd_notify failed", { socket, errno: error });
  });
}

function showCodec(options: ServerOptions): void {
  const codec = codecOf(options);
  const clock = realClock();

  print(`instruction set: ${ISA_NAMES[codec.isa] ?? "?"}, self-test passed\n`);
  for (const { what, gigabytesPerSecond } of measureCodec(codec, () => clock.elapsedMs())) {
    print(`${what.padEnd(34)} ${gigabytesPerSecond.toFixed(1).padStart(6)} GB/s\n`);
  }
}

function explanationOf(error: unknown): string {
  if (error instanceof OperatingError) return error.message;
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}

function fail(error: unknown): void {
  process.stderr.write(`sherd: ${withEscapedControls(explanationOf(error))}\n`);
  process.exit(exitCodeOf(error));
}

/** Returns the exit code for an error. See EXIT_CODES in `cli/commands.ts`. */
function exitCodeOf(error: unknown): number {
  if (error instanceof WorkerStartError) return error.exitCode;
  if (error instanceof OwnerError) return { Stopped: 0, InUse: 3, SameDriveTwice: 2 }[error.code];

  // The KMS is not contacted before the server is running, so a KmsError here is a configuration error.
  const ofSettings = [EndpointsError, StorageClassError, IdentitySettingError, StoredSettingError, KmsError];
  return ofSettings.some((kind) => error instanceof kind) ? 2 : 1;
}

// A closed output must not end the server.
for (const stream of [process.stdout, process.stderr]) stream.on("error", () => undefined);
process.on("uncaughtException", fail);
process.on("unhandledRejection", fail);
await main().catch(fail);
