/**
 * Reports the state of the process to a supervisor such as systemd (Type=notify). A start can take long, for example
 * while a commit log is replayed or another process still uses the drives. The supervisor's timeout is extended until
 * it ends.
 */
const EXTEND_EVERY_MS = 15_000;
const EXTENSION_US = 60_000_000;

export class Supervisor {
  private timer: ReturnType<typeof setInterval> | null = null;

  /** Creates a reporter to the service manager. `send` passes a state on, in the form of sd_notify(3). */
  constructor(private readonly send: (state: string) => void) {}

  starting(): void {
    this.goOn("STATUS=Starting: opening the drives");
  }

  serving(url: string): void {
    this.end();
    this.send(`READY=1\nSTATUS=Serving ${url}`);
  }

  stopping(): void {
    this.goOn("STOPPING=1\nSTATUS=Stopping: finishing requests in flight");
  }

  private goOn(state: string): void {
    this.end();
    const extension = `EXTEND_TIMEOUT_USEC=${EXTENSION_US}`;
    this.send(`${state}\n${extension}`);
    this.timer = setInterval(() => this.send(extension), EXTEND_EVERY_MS);
  }

  private end(): void {
    if (this.timer !== null) clearInterval(this.timer);
    this.timer = null;
  }
}
