import type { MetadError } from '@metad/contract';
import {
  causeOf,
  writesOf,
  type PlannedRequest,
  type RejectedWrites,
} from '../planner/write-planner.js';
import { formatChangedRecord, type ChangedRecord, type RevertWrite } from './changed-record.js';
import type { UndoConflict } from './select-reverts.js';

export type RevertRequest = PlannedRequest<RevertWrite>;

/**
 * Sends one request. Returns null on success, or the error if the cluster permanently rejects the
 * request. If this function throws, no further request is sent.
 */
export type RevertSender = (request: RevertRequest) => Promise<MetadError | null>;

/**
 * Maximum number of concurrent requests. Each writes an audit event, and this limit lets the audit
 * log keep up.
 */
const atOnceMax = 8;

/** Sends one round after another. Returns the records that the cluster refused to revert. */
export async function executeUndoPlan(
  { rounds }: { readonly rounds: readonly (readonly RevertRequest[])[] },
  send: RevertSender,
): Promise<readonly UndoConflict[]> {
  const rejected: RejectedWrites<RevertWrite>[][] = [];
  for (const round of rounds) rejected.push(await sendConcurrently(round, send));
  return rejected.flat().flatMap(conflictsOf);
}

export async function sendConcurrently(
  requests: readonly RevertRequest[],
  send: RevertSender,
): Promise<RejectedWrites<RevertWrite>[]> {
  const rejected: RejectedWrites<RevertWrite>[] = [];
  let next = 0;
  const work = async (): Promise<void> => {
    for (let request = requests[next]; request !== undefined; request = requests[next]) {
      next += 1;
      const error = await send(request).catch((fault: unknown) => {
        // After an error, keep the other concurrent workers from reverting more records.
        next = requests.length;
        throw fault;
      });
      if (error !== null)
        rejected.push({ writes: writesOf(request), cause: causeOf(request, error), error });
    }
  };
  await Promise.all(Array.from({ length: atOnceMax }, work));
  return rejected;
}

export const conflictsOf = ({
  writes,
  cause,
  error,
}: RejectedWrites<RevertWrite>): UndoConflict[] => [
  { record: cause.record, reason: reasonOf(error) },
  ...writes
    .filter((write) => write !== cause)
    .map(({ record }) => sharedConflict(record, cause.record)),
];

export const sharedConflict = (record: ChangedRecord, cause: ChangedRecord): UndoConflict => ({
  record,
  reason: `it can be reverted only together with ${formatChangedRecord(cause)}`,
});

const CHANGED: readonly string[] = ['VERSION_CONFLICT', 'PRECONDITION_FAILED'];

const reasonOf = ({ code, message }: MetadError): string =>
  CHANGED.includes(code) ? 'it changed meanwhile' : message;
