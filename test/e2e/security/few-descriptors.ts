/** Preloaded into a server: the process may have 400 file descriptors. */
Bun.spawnSync(["prlimit", `--pid=${process.pid}`, "--nofile=400"]);
