/** Loaded into a server before its own files: the process may have 400 file descriptors. */
Bun.spawnSync(["prlimit", `--pid=${process.pid}`, "--nofile=400"]);
