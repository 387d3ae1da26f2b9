/**
 * BuildPace makes the build of a key index yield to clients. Like a job (jobs/throttle.ts), it rests in proportion to
 * the time that a step took. A client's read waits behind the whole step, so on a slow drive the steps shrink too.
 */
const STEP_SIZE_MAX = 32;
/** While there are clients, a step is to take no longer than this: two or three seeks of a hard disk. */
const STEP_MS = 20;
/** The share of the drive's time. It is more than a job's, because listings are slow until the build has ended. */
const DRIVE_SHARE = { withClients: 0.5, idle: 0.8 };
const REST_MS_MIN = 1;

export class BuildPace {
  /** The number of directories to read at once. */
  stepSize = STEP_SIZE_MAX;

  constructor(private readonly hasClients: () => boolean) {}

  /** Sizes the next step by the duration of the last one, and returns the milliseconds to rest before it. */
  endStep(stepMs: number): number {
    const hasClients = this.hasClients();
    const isTooLong = hasClients && stepMs > STEP_MS;
    this.stepSize = isTooLong ? Math.ceil(this.stepSize / 2) : Math.min(STEP_SIZE_MAX, this.stepSize + 1);

    const share = hasClients ? DRIVE_SHARE.withClients : DRIVE_SHARE.idle;
    return Math.max(REST_MS_MIN, stepMs / share - stepMs);
  }
}
