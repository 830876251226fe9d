// Writes the records of a cycle, or all records of `metactl apply --atomic`, as one transaction.
import { DEFAULT_API_LIMITS, MetadError } from '@metad/contract';
import { CliRejectedError } from '@metad/terminal/errors.js';
import type { Write } from '../planner/demands.js';
import type { Step } from '../planner/transaction-steps.js';
import { isResolvedEarlier, writesOf, type PlannedRequest } from '../planner/write-planner.js';
import type { RecordCommand } from '../import/record-commands.js';
import { describeDocumentError } from './desired-record.js';
import { expectSameDesiredState } from './desired-state.js';
import { formatProblems } from './documents.js';
import {
  commandToWrite,
  needsWrite,
  retryOnConflict,
  type PlannedChange,
  type RecordChange,
  type RecordWriter,
} from './record-writer.js';

export interface DocumentWrite extends Write {
  readonly change: PlannedChange;
}

export type ApplyRequest = PlannedRequest<DocumentWrite>;

/** A record that needs no write is checked, so that all documents hold at one instant. */
function stepsOf(change: RecordChange): readonly RecordCommand[] {
  const { desired, before } = change;
  if (!needsWrite(change)) {
    const data = { kind: desired.kind.kind, id: desired.id };
    return [{ command: 'check', data, expect: expectSameDesiredState(desired.kind, before) }];
  }
  const command = commandToWrite(desired, before);
  return command.command === 'Batch' ? (command.data['commands'] as RecordCommand[]) : [command];
}

function commandsOf(
  { interim, replaces }: Step<DocumentWrite>,
  change: RecordChange,
): readonly RecordCommand[] {
  const { desired, before } = change;
  if (interim !== undefined) return [commandToWrite({ ...desired, data: interim }, before)];
  if (replaces === undefined || before === null) return stepsOf(change);
  const { expect: _expect, ...unguarded } = commandToWrite(desired, {
    ...before,
    data: { ...before.data, ...replaces },
  });
  return [unguarded];
}

export const countSteps = (changes: readonly RecordChange[]): number =>
  changes.flatMap(stepsOf).length;

/** Throws a `CliRejectedError` unless the changes fit into one transaction of `max` steps. */
export function checkFitsTransaction(changes: readonly RecordChange[], max: number): void {
  const reject = (reason: string): never => {
    throw new CliRejectedError(`--atomic ${reason}; nothing was changed`);
  };
  const [one, other] = new Set(changes.map(({ desired }) => desired.namespace));
  if (other !== undefined)
    reject(`needs one namespace, but the input has records in ${one} and ${other}`);
  const steps = countSteps(changes);
  if (steps <= max) return;
  const { batchCommandsMax } = DEFAULT_API_LIMITS;
  const hint = max < batchCommandsMax ? ` (${batchCommandsMax} need one partition)` : '';
  reject(`allows ${max} steps${hint}, but the input needs ${steps}`);
}

/** Makes all changes or none. Compares the records again if one has changed since the plan. */
export async function writeAtomically(
  writer: RecordWriter,
  request: ApplyRequest,
  options: { readonly dryRun?: true },
): Promise<readonly RecordChange[]> {
  const changes = new Map(writesOf(request).map((write) => [write, write.change]));
  /** The change that caused the latest error, if a single one did. */
  let cause: RecordChange | undefined;
  const attempt = async (count: number): Promise<void> => {
    for (const write of count === 1 ? [] : changes.keys()) {
      cause = write.change;
      changes.set(write, await writer.compareAgain(write.change));
    }
    const steps = request.steps.flatMap((planned) => {
      const change = changes.get(planned.write) as RecordChange;
      return commandsOf(planned, change).map((step) => ({ change, step }));
    });
    if (steps[0] === undefined) return;
    const transaction = {
      command: 'Transaction',
      data: { commands: steps.map(({ step }) => step) },
    };
    await writer.send(steps[0].change.desired, transaction, options).catch((error: unknown) => {
      if (options.dryRun && error instanceof MetadError && isResolvedEarlier(request, error))
        return;
      cause = error instanceof MetadError ? steps[Number(error.details.at)]?.change : undefined;
      throw error;
    });
  };
  await retryOnConflict(attempt).catch((error: unknown) => {
    if (cause === undefined) throw error;
    const problems = describeDocumentError(error, cause.desired.document, cause.desired);
    throw new CliRejectedError(
      formatProblems('the transaction was rejected; no record was changed by it', problems),
    );
  });
  return [...changes.values()];
}
