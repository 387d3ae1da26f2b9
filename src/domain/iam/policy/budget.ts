/**
 * Budget bounds the work of evaluating policies. The size of a policy does not, because the cost is a product:
 * patterns × values of the request × their lengths × the lengths of variables. A step takes a few nanoseconds.
 */

/** For one decision. `test/e2e/security/costly-policies.test.ts` shows how far ordinary policies stay below it. */
export const EVALUATION_STEPS_MAX = 1_000_000;

/** One instance is reused, because capturing a stack would cost more than a cheap evaluation does. */
const BUDGET_SPENT = new Error("the budget of the evaluation is spent");

export class Budget {
  /** The sum over all evaluations. It may be reset between evaluations. */
  spentSteps = 0;
  private limitSteps = Number.POSITIVE_INFINITY;

  /**
   * Runs one evaluation, which spends from this budget. Returns `otherwise` if it needs more than `stepsMax` steps.
   * Calls may be nested. If the limit of an outer call is reached first, that call returns its `otherwise`.
   */
  run<T>(evaluation: () => T, otherwise: T, stepsMax = EVALUATION_STEPS_MAX): T {
    const outerLimit = this.limitSteps;
    if (outerLimit <= this.spentSteps + stepsMax) return evaluation();

    this.limitSteps = this.spentSteps + stepsMax;
    try {
      return evaluation();
    } catch (error) {
      if (error === BUDGET_SPENT) return otherwise;
      throw error;
    } finally {
      this.limitSteps = outerLimit;
    }
  }

  /** Pays for work in advance. Call it within `run`, which catches what this method throws when the budget is spent. */
  spend(steps: number): void {
    this.spentSteps += steps;
    if (this.spentSteps <= this.limitSteps) return;

    this.spentSteps = this.limitSteps; // the work beyond the limit is never done
    throw BUDGET_SPENT;
  }
}
