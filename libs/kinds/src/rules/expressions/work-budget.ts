import { memoizeByObject } from '@metad/foundation';
import { EXPRESSION_LIMITS } from './expression-limits.js';

const { recordWorkMax, entryWorkMax } = EXPRESSION_LIMITS;

const workOfEntry = memoizeByObject((_context: object) => ({ spent: 0 }));

/** Counts the work of one record's expressions, which is also part of the work of a log entry. */
export class WorkBudget {
  spent = 0;

  constructor(private readonly entry: { spent: number } = { spent: 0 }) {}

  /** Returns the budget for one record of the log entry that is decided in `context`. */
  static within(context: object): WorkBudget {
    return new WorkBudget(workOfEntry(context));
  }

  /** The value of the limit that the work exceeds, or null. */
  get exceededMax(): number | null {
    if (this.spent > recordWorkMax) return recordWorkMax;
    return this.entry.spent > entryWorkMax ? entryWorkMax : null;
  }

  /** Returns a new budget for a record of the same entry. */
  renewed(): WorkBudget {
    return new WorkBudget(this.entry);
  }

  /** Must be called before the work is done. Throws if the budget does not cover it. */
  charge(units: number): void {
    // Work that the record's limit prevents is never done, so the entry does not pay for it.
    this.spent += units;
    if (this.spent <= recordWorkMax) this.entry.spent += units;
    if (this.exceededMax !== null) throw new Error('the budget of an expression is exhausted');
  }
}
