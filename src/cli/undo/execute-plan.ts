import type { MetadError } from '@metad/contract';
import type { Revert } from './changed-record.js';
import type { UndoConflict, UndoPlan } from './plan.js';

/**
 * Reverts one record to its earlier state. Returns null on success, or the error if the cluster
 * permanently rejects the revert. If this function throws, `metactl undo` stops reverting records.
 */
export type RevertRecordFunction = (record: Revert) => Promise<MetadError | null>;

/**
 * Maximum number of records that are reverted concurrently. Each revert writes an audit event, and
 * this limit lets the audit log keep up.
 */
const atOnceMax = 8;

interface Refused {
  readonly record: Revert;
  readonly error: MetadError;
}

/**
 * Reverts records to their earlier state for `metactl undo`, one group of records after another.
 * Returns the records that the cluster refused to revert, each with the reason. Calls `onSettled`
 * after the first attempt on each record, to report progress.
 */
export async function executeUndoPlan(
  { rounds }: Pick<UndoPlan, 'rounds'>,
  attempt: RevertRecordFunction,
  onSettled: () => void = () => undefined,
): Promise<readonly UndoConflict[]> {
  const refused: Refused[] = [];
  for (const round of rounds) {
    // A later round may take the spare capacity that the records of this round need for a moment.
    const first = await oneRound(round, attempt, onSettled);
    refused.push(...(await retry(first, attempt, ({ details }) => details['rule'] === 'capacity')));
  }
  // Retry the reverts that violated a constraint such as uniqueness, because reverting another
  // record may have freed the conflicting value.
  const left = await retry(refused, attempt, ({ code }) => code === 'RULE_VIOLATED');
  return left.map(({ record, error }) => ({ record, reason: reasonOf(error) }));
}

/** Repeats the reverts whose errors may pass, for as long as their number falls. */
async function retry(
  refused: readonly Refused[],
  attempt: RevertRecordFunction,
  mayPass: (error: MetadError) => boolean,
): Promise<Refused[]> {
  const final: Refused[] = [];
  for (let left = refused, before = Infinity; ;) {
    final.push(...left.filter(({ error }) => !mayPass(error)));
    const waiting = left.filter(({ error }) => mayPass(error));
    if (waiting.length === before) return [...final, ...waiting];
    before = waiting.length;
    left = await oneRound(
      waiting.map(({ record }) => record),
      attempt,
    );
  }
}

async function oneRound(
  records: readonly Revert[],
  attempt: RevertRecordFunction,
  onSettled: () => void = () => undefined,
): Promise<Refused[]> {
  const refused: Refused[] = [];
  let next = 0;
  const work = async (): Promise<void> => {
    for (let record = records[next]; record !== undefined; record = records[next]) {
      next += 1;
      const error = await attempt(record).catch((fault: unknown) => {
        // After an error, keep the other concurrent workers from reverting more records.
        next = records.length;
        throw fault;
      });
      if (error !== null) refused.push({ record, error });
      onSettled();
    }
  };
  await Promise.all(Array.from({ length: atOnceMax }, work));
  return refused;
}

const CHANGED: readonly string[] = ['VERSION_CONFLICT', 'PRECONDITION_FAILED'];

const reasonOf = ({ code, message }: MetadError): string =>
  CHANGED.includes(code) ? 'it changed meanwhile' : message;
