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
  const { runMc } = await import("#app/client/run.ts");
  const { shellOfProcess } = await import("#base/sys/shell.ts");

  // Every write has been waited for.
  process.exit(await runMc(program, argv, shellOfProcess(process.env)));
}
