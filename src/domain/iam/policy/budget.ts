/**
 * Budget bounds the work of evaluating policies. The size of a policy does not, because the cost is a product:
 * patterns × values of the request × their lengths × the lengths of variables. A step takes a few nanoseconds.
 */

/** For one evaluation. `test/e2e/security/costly-policies.test.ts` shows how far ordinary policies stay below it. */
export const EVALUATION_STEPS_MAX = 1_000_000;

class BudgetSpent extends Error {}

export class Budget {
  /** The sum over all evaluations. */
  spentSteps = 0;
  private limitSteps = 0;

  /** Runs one evaluation, which spends from this budget. Returns `otherwise` if it needs too many steps. */
  run<T>(evaluation: () => T, otherwise: T): T {
    this.limitSteps = this.spentSteps + EVALUATION_STEPS_MAX;

    try {
      return evaluation();
    } catch (error) {
      if (error instanceof BudgetSpent) return otherwise;
      throw error;
    }
  }

  /** Called within `run`, before the work that it pays for. */
  spend(steps: number): void {
    this.spentSteps += steps;
    if (this.spentSteps > this.limitSteps) throw new BudgetSpent();
  }
}
