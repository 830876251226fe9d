import { memoizeByObject } from '@metad/foundation';

/** The work that expressions may do. These limits are replicated rules. */
export const EXPRESSION_WORK_LIMITS = { recordWorkMax: 10_000, entryWorkMax: 100_000 } as const;

/** The units of work that are left for the expressions of one record or of one log entry. */
export class WorkBudget {
  constructor(
    private left: number = EXPRESSION_WORK_LIMITS.recordWorkMax,
    private readonly outer?: WorkBudget,
  ) {}

  /** Returns the budget for one record, which also draws on the budget of the log entry `context`. */
  static within(context: object): WorkBudget {
    return new WorkBudget(undefined, entryBudgetOf(context));
  }

  /** Returns false once the budget is exhausted. */
  charge(units: number): boolean {
    this.left -= units;
    return (this.outer?.charge(units) ?? true) && this.left >= 0;
  }
}

const entryBudgetOf = memoizeByObject(
  (_context: object) => new WorkBudget(EXPRESSION_WORK_LIMITS.entryWorkMax),
);
