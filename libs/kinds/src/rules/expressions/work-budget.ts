import { LEVEL_OF } from '@metad/contract';
import { rejection, type Rejection } from '@metad/eventsourcing';
import { memoizeByObject } from '@metad/foundation';
import { EXPRESSION_LIMITS } from './expression-limits.js';

interface WorkLimits {
  readonly recordWorkMax: number;
  readonly entryWorkMax: number;
}

/** Identifies a log entry, and has the feature level at which the entry is decided. */
export interface EntryContext {
  readonly level: number;
}

const workOfEntry = memoizeByObject((_limits: WorkLimits) =>
  memoizeByObject((_context: object) => ({ spent: 0 })),
);

/**
 * Counts the work of one record's expressions, which is also part of the work of a log entry.
 * Converting an older record, computing the fields of a write, and comparing a pair in one
 * direction each have their own budget.
 */
export class WorkBudget {
  /** The work of all budgets in this thread. It serves scheduling, and no rule may depend on it. */
  static total = 0;
  spent = 0;

  constructor(
    private readonly limits: WorkLimits = EXPRESSION_LIMITS,
    private readonly entry: { spent: number } = { spent: 0 },
    private readonly level = Infinity,
  ) {}

  /** Returns a budget that no log entry shares, for a rejection that is stored at this feature level. */
  static atLevel(level: number): WorkBudget {
    return new WorkBudget(undefined, undefined, level);
  }

  /** Returns the budget for one record of the log entry that is decided in `context`, if any. */
  static within(
    context: EntryContext | undefined,
    limits: WorkLimits = EXPRESSION_LIMITS,
  ): WorkBudget {
    return new WorkBudget(limits, context && workOfEntry(limits)(context), context?.level);
  }

  /** The value of the limit that the work exceeds, or null. */
  get exceededMax(): number | null {
    const { recordWorkMax, entryWorkMax } = this.limits;
    if (this.spent > recordWorkMax) return recordWorkMax;
    return this.entry.spent > entryWorkMax ? entryWorkMax : null;
  }

  /** Returns a new budget for a record of the same entry. */
  renewed(): WorkBudget {
    return new WorkBudget(this.limits, this.entry, this.level);
  }

  /** True if the rejection for an expression that fails within this budget gives the cause. */
  get reportsCauses(): boolean {
    return this.level >= LEVEL_OF.evaluationCauses;
  }

  covers(units: number): boolean {
    const { recordWorkMax, entryWorkMax } = this.limits;
    return this.spent + units <= recordWorkMax && this.entry.spent + units <= entryWorkMax;
  }

  /** Must be called before the work is done. Throws if the budget does not cover it. */
  charge(units: number): void {
    // Work that the record's limit prevents is never done, so the entry does not pay for it.
    this.spent += units;
    if (this.spent <= this.limits.recordWorkMax) this.entry.spent += units;
    if (this.exceededMax !== null) throw new Error('the budget of an expression is exhausted');
    WorkBudget.total += units;
  }

  /** Returns the rejection of a write in which `subject` has exhausted this budget. */
  rejectionOf(subject: string, details: object): Rejection {
    const max = this.exceededMax;
    const scope = max === this.limits.recordWorkMax ? 'record' : 'batch; split the batch';
    const message = `${subject} exceeds the ${max} units of work of one ${scope}`;
    return rejection('TOO_LARGE', 'check-work', message, { limit: 'checkWork', max, ...details });
  }
}
