/** SharedResult lets concurrent callers share one run of an expensive computation, and keeps its last result. */
export class SharedResult<T> {
  private running: Promise<T> | null = null;
  private last: { readonly value: T; readonly atMs: number } | null = null;

  constructor(private readonly elapsedMs: () => number) {}

  /** Returns a result that is younger than `ageMsMax`, or that of the run in progress, or starts a run. */
  get(ageMsMax: number, compute: () => Promise<T>): Promise<T> {
    if (this.last !== null && this.elapsedMs() - this.last.atMs < ageMsMax) return Promise.resolve(this.last.value);

    this.running ??= compute()
      .then((value) => {
        this.last = { value, atMs: this.elapsedMs() };
        return value;
      })
      .finally(() => {
        this.running = null;
      });
    return this.running;
  }
}
