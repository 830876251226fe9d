import { inspect } from 'node:util';
import { READER_LIMITS } from '@metad/contract';

/** If more records than this have a failure at once, the reader keeps a failure for good. */
const failedRecordsMax = 10_000;

/** The calls for one record, while some of them have not ended. */
interface RecordCalls {
  running: number;
  /** The number of the latest call that has ended. The outcome of an earlier one no longer counts. */
  decidedBy: number;
}

/**
 * Follows the calls of a named cache's `onChange`. A failure lasts until a later call for the same record
 * succeeds, because the call for another record need not make up for it.
 */
export class ChangeCalls {
  private readonly running = new Set<Promise<void>>();
  private readonly byRecord = new Map<string, RecordCalls>();
  private readonly failures = new Map<string, string>();
  private hasOverflowed = false;
  private count = 0;

  /** Describes the oldest failure that lasts. */
  get failure(): string | undefined {
    const { failures } = this;
    if (this.hasOverflowed) return `onChange has failed for over ${failedRecordsMax} records`;
    const [oldest] = failures;
    if (oldest === undefined) return undefined;
    const others = failures.size > 1 ? `${failures.size} records, such as ` : '';
    return `${others}${oldest.join(': ')}`;
  }

  /** Records the result of a call for the record `id`. A call that has thrown counts as a rejected promise. */
  track(id: string, result: unknown): void {
    if (result === undefined && !this.byRecord.has(id)) return void this.failures.delete(id);
    const number = (this.count += 1);
    const calls = this.byRecord.get(id) ?? { running: 0, decidedBy: 0 };
    this.byRecord.set(id, calls);
    calls.running += 1;
    const end = (failure: string | null): void => {
      this.running.delete(call);
      if ((calls.running -= 1) === 0) this.byRecord.delete(id);
      if (number < calls.decidedBy) return;
      calls.decidedBy = number;
      this.recordOutcome(id, failure);
    };
    const call = Promise.resolve(result).then(
      () => end(null),
      (error: unknown) => end(describeError(error)),
    );
    this.running.add(call);
  }

  /** Resolves when the calls that have begun so far have ended. */
  async ended(): Promise<void> {
    await Promise.all(this.running);
  }

  private recordOutcome(id: string, failure: string | null): void {
    const { failures } = this;
    if (failure === null) failures.delete(id);
    else if (failures.size < failedRecordsMax || failures.has(id)) failures.set(id, failure);
    else this.hasOverflowed = true;
  }
}

function describeError(error: unknown): string {
  const text = error instanceof Error ? error.message : error;
  return (typeof text === 'string' ? text : inspect(text)).slice(0, READER_LIMITS.failureBytesMax);
}
