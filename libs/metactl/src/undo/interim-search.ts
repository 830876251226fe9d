// The planner guesses the interim state that breaks a cycle, and a dry run judges the guess. If a guess
// fails, the history helps: the records could trade places only by way of a value that was spare.
import type { RecordData } from '../declarative/record-document.js';
import type { InterimHints } from '../planner/transaction-steps.js';
import {
  causeOf,
  isResolvedEarlier,
  rejectedInterimOf,
  writesOf,
  type WritePlan,
} from '../planner/write-planner.js';
import { formatChangedRecord, type RevertWrite } from './changed-record.js';
import { sendConcurrently, type RevertSender } from './execute-plan.js';

/** Returns states that a record has had since the one to which it returns. */
export type DetourReader = (write: RevertWrite) => Promise<readonly RecordData[]>;

/** Maximum number of times that a plan is repeated to find other interim states. */
const repetitionsMax = 32;

export const formatStep = ({ record }: RevertWrite, interim?: RecordData): string =>
  formatChangedRecord(record) + (interim === undefined ? '' : ` ${JSON.stringify(interim)}`);

export class InterimSearch implements InterimHints<RevertWrite> {
  private readonly refused = new Set<string>();
  private readonly detours = new Map<RevertWrite, readonly RecordData[]>();
  private repetitions = 0;

  /** `tryOnce` must remember its results. */
  constructor(
    private readonly tryOnce: RevertSender,
    private readonly readDetours: DetourReader,
  ) {}

  isRefused(write: RevertWrite, interim: RecordData): boolean {
    return this.refused.has(formatStep(write, interim));
  }

  detoursOf(write: RevertWrite): readonly RecordData[] {
    return this.detours.get(write) ?? [];
  }

  /** Tries the interim states of a plan. Returns true if a repetition of the plan may find better ones. */
  async review({ rounds, rejected }: WritePlan<RevertWrite>): Promise<boolean> {
    if (this.repetitions === repetitionsMax) return false;
    const hintCount = this.refused.size + this.detours.size;
    const stuck = rejected.flatMap(({ writes, error }) =>
      writes.length > 1 && error.details['rule'] === 'unique' ? writes : [],
    );
    const cycles = rounds.flat().filter(({ steps }) => steps.some(({ interim }) => interim));
    await sendConcurrently(cycles, this.tryOnce);
    for (const request of cycles) {
      const error = await this.tryOnce(request);
      if (error === null || isResolvedEarlier(request, error)) continue;
      const interim = rejectedInterimOf(request, error);
      if (interim === undefined) continue;
      this.refused.add(formatStep(causeOf(request, error), interim));
      stuck.push(...writesOf(request));
    }
    for (const write of stuck)
      if (!this.detours.has(write)) this.detours.set(write, await this.readDetours(write));
    if (this.refused.size + this.detours.size === hintCount) return false;
    this.repetitions += 1;
    return true;
  }
}
