import {
  defersDeletion,
  diffRecords,
  commandLabel,
  desiredStateOf,
  findDeclaredCommand,
  isBeingDeleted,
  keyFieldsOf,
  managedFieldNames,
  owedFinalizersOf,
  queryNames,
  withoutManagedFields,
  type KindDeclaration,
} from '@metad/kinds';
import {
  ApiError,
  newCommandId,
  runApiQuery,
  sendCommand,
  type CommandReply,
} from '../data/api.js';
import { deletesRecord, fieldsSetBy, type CommandForm } from './commands-of.js';
import { dataOf, type RecordBody } from './diff.js';

/** Maximum number of times that a command is sent again after a conflict. */
const retriesMax = 3;

interface RecordCommand {
  readonly namespace: string;
  readonly command: string;
  readonly commandId: string;
  readonly data: RecordBody;
  readonly expect: RecordBody;
}

/**
 * Sends the command of a form. `shown` is the record that the user saw. Reservations and reconcilers
 * change a record's version all the time, so the command is sent again after such a conflict.
 */
export async function sendRecordCommand(
  kind: KindDeclaration,
  shown: RecordBody | null,
  request: RecordCommand,
  retries = managedFieldNames(kind).length > 0 ? retriesMax : 0,
): Promise<CommandReply> {
  const { namespace, command, commandId, data, expect } = request;
  try {
    const isBound = Object.keys(expect).length > 0;
    return await sendCommand(namespace, command, { commandId, data, ...(isBound && { expect }) });
  } catch (error) {
    const isConflict = error instanceof ApiError && error.status === 409;
    const declared = findDeclaredCommand(kind, command);
    // The dashboard cannot know which fields the application's own code depends on.
    const isCode = kind.commands[command] === 'rule' && declared === undefined;
    if (!isConflict || shown === null || retries === 0 || isCode) throw error;
    const written = declared ? fieldsSetBy(declared) : Object.keys(data);
    const { item } = await runApiQuery<{ item: RecordBody }>(namespace, queryNames(kind).get, {
      params: keyFieldsOf(kind, String(shown['id'])),
      consistency: 'linearizable',
    });
    const { version } = item;
    if (version === expect['version'] || !isHarmlessChange(kind, shown, item, written)) throw error;
    const retry = { ...request, commandId: newCommandId(), expect: { ...expect, version } };
    return sendRecordCommand(kind, shown, retry, retries - 1);
  }
}

/** Returns true if only managed fields have changed, or a status that the command does not write. */
export function isHarmlessChange(
  kind: KindDeclaration,
  before: RecordBody,
  after: RecordBody,
  writtenFields: readonly string[],
): boolean {
  const select = writtenFields.includes('status') ? withoutManagedFields : desiredStateOf;
  const compared = (record: RecordBody): RecordBody => ({
    fields: select(kind, dataOf(record)),
    identity: [record['createdAt'], record['fence'], isBeingDeleted(kind, dataOf(record))],
  });
  return diffRecords(compared(before), compared(after)).length === 0;
}

/** Describes the outcome of a command. A deletion is not done while finalizers are owed. */
export function describeOutcome(
  kind: KindDeclaration,
  form: Pick<CommandForm, 'command' | 'verb' | 'declaration'>,
  { outcome, record }: Pick<CommandReply, 'outcome' | 'record'>,
): string {
  const label = commandLabel(form.command);
  const owed = owedFinalizersOf(kind, dataOf(record));
  if (owed.length > 0 && (deletesRecord(form) || form.verb === 'finalize')) {
    return `${label} – the deletion waits for ${owed.join(', ')}`;
  }
  // The reply to a repeated command may lack the record.
  if (deletesRecord(form) && defersDeletion(kind)) return `${label} – requested`;
  return `${label} – ${outcome === 'noop' ? 'nothing to change' : 'done'}`;
}
