/**
 * Entry point: loads either the client or the rest of the program. Health checks start the client every few seconds,
 * so it must not pay for loading the server.
 */
import { basename } from "node:path";

const name = basename(process.argv0);

if (name === "mc" || name === "mcli") await startClient(name, process.argv.slice(2));
else if (process.argv[2] === "client") await startClient("sherd client", process.argv.slice(3));
else await import("./main.ts");

async function startClient(program: string, argv: readonly string[]): Promise<void> {
  const { runMc } = await import("./client/run.ts");
  const { shellOfProcess } = await import("./sys/shell.ts");

  // Docker gives its proxy to every container, where it would take the health check. `mc` leaves this machine out too.
  const { env } = process;
  env["no_proxy"] = [env["no_proxy"] || env["NO_PROXY"] || [], "localhost", "127.0.0.1"].flat().join(",");

  // Every write has been waited for.
  process.exit(await runMc(program, argv, shellOfProcess(env)));
}
