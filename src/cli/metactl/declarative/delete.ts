import { MetadError } from '@metad/contract';
import { CliRejectedError, EXIT_CODES, UsageError } from '../../errors.js';
import { subcommandWithRequestTimeout, timeoutFlag, type SubcommandAction } from '../action.js';
import { formatTableCell } from '../output/table.js';
import { defaultCommandTimeoutMs } from '../sending/send.js';
import { isAliasOfPart } from '../session/kind-declaration-resolver.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { ApplyPlanner } from './apply-planner.js';
import { FILE_FLAGS, readInput } from './apply.js';
import { parentIdOf } from '../../planner/demands.js';
import { describeDocumentError } from './desired-record.js';
import { formatProblems, type Documents } from './documents.js';
import type { DeletionBlockers } from './pending-deletion.js';
import { RecordWriter } from './record-writer.js';
import { formatRecordName, resolveRecordAddress, type RecordAddress } from './stored-record.js';
import {
  DELETION_FLAGS,
  runDeletion,
  type DeletionResult,
  type DeletionValues,
} from './run-deletion.js';

const action = subcommandWithRequestTimeout(
  { ...FILE_FLAGS, ...DELETION_FLAGS },
  (session, values, word?: string, id?: string) => {
    if (values.file === undefined && word !== undefined && id !== undefined)
      return deleteOne(session, values as DeletionValues, word, id);
    if (values.file !== undefined && word === undefined)
      return deleteDocuments(session, readInput(values, session.printer), values as DeletionValues);
    throw new UsageError('delete needs either a kind and an id, or --file');
  },
  defaultCommandTimeoutMs,
);

/** `metactl delete resource acme/db-1 -n prod` and `metactl delete -f config/` do not ask first. */
export const deleteRecord: SubcommandAction = {
  ...action,
  flags: {
    ...action.flags,
    timeout: timeoutFlag(
      `timeout of each request, and of the wait for cleanups (default: ${defaultCommandTimeoutMs})`,
    ),
  },
};

async function deleteOne(
  session: MetactlSession,
  values: DeletionValues,
  word: string,
  id: string,
): Promise<void> {
  if (isAliasOfPart(word)) {
    const { kind } = await session.kinds.named(word);
    throw new UsageError(
      `${word} is an alias; write ${kind} to delete a whole record of that kind`,
    );
  }
  const address = await resolveRecordAddress(session, word, id);
  const result = await runDeletion(session, await session.client(), address, values).catch(
    (error: unknown) => {
      if (isMissing(error) && values.ignoreNotFound) return ABSENT;
      throw error;
    },
  );
  if (session.printer.format === 'table') session.printer.text(formatResult(address, result));
  else session.printer.value(resultToOutput(address, result, values));
}

/** Deletes children before parents. Continues after a missing record, so that it can be repeated. */
async function deleteDocuments(
  session: MetactlSession,
  documents: Documents,
  values: DeletionValues,
): Promise<void> {
  const { printer } = session;
  const writer = await RecordWriter.open(session, values);
  const records = await new ApplyPlanner(session, writer, values).resolve(documents);
  for (const { kind } of documents.kinds) {
    printer.note(`the kind ${formatTableCell(kind)} is kept; use metactl kind remove to remove it`);
  }
  const outputs: object[] = [];
  const deletedChildren = new Map<string, number>();
  try {
    for (const record of records.reverse()) {
      const { kind, namespace, data, document } = record;
      const result = await runDeletion(session, writer.client.in(namespace), record, values).catch(
        (error: unknown): DeletionResult => {
          if (isMissing(error)) return ABSENT;
          // In a dry run, the children that precede the record in the input still exist.
          if (
            values.dryRun &&
            countChildren(error) === deletedChildren.get(formatRecordName(record))
          ) {
            return { outcome: 'deleted', verdict: 'would be deleted' };
          }
          const summary = `stopped after ${outputs.length} of ${records.length} records`;
          throw new CliRejectedError(
            formatProblems(summary, describeDocumentError(error, document, record)),
          );
        },
      );
      const parent = `${kind.parent?.kind} ${namespace}/${parentIdOf(kind, data)}`;
      if (result !== ABSENT) deletedChildren.set(parent, (deletedChildren.get(parent) ?? 0) + 1);
      else if (!values.ignoreNotFound) process.exitCode = EXIT_CODES.rejected;
      if (printer.format === 'table') printer.text(formatResult(record, result));
      outputs.push(resultToOutput(record, result, values));
    }
  } finally {
    if (printer.format !== 'table') printer.value(outputs);
  }
}

const ABSENT: DeletionResult = { outcome: 'absent', verdict: 'does not exist' };

const isMissing = (error: unknown): boolean =>
  error instanceof MetadError && error.code === 'NOT_FOUND';

/** Returns the number of children because of which a deletion was rejected. */
function countChildren(error: unknown): number {
  const { children = {} } = (
    error instanceof MetadError ? error.details : {}
  ) as Partial<DeletionBlockers>;
  return Object.values(children).reduce((sum, count) => sum + count, 0);
}

const formatResult = (address: RecordAddress, { verdict }: DeletionResult): string =>
  `${formatTableCell(formatRecordName(address))} ${verdict}`;

const resultToOutput = (
  { kind, namespace, id }: RecordAddress,
  { verdict: _verdict, ...result }: DeletionResult,
  { dryRun }: DeletionValues,
): object => ({ kind: kind.kind, namespace, id, ...result, ...(dryRun && { dryRun }) });
