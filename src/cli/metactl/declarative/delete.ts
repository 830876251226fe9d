import { uuidV7 } from '@metad/client';
import { MetadError } from '@metad/contract';
import { keyFieldsOf, type Route } from '@metad/kinds';
import { UsageError } from '../../errors.js';
import { NAMESPACE_FLAG, subcommandWithRequestTimeout } from '../action.js';
import { booleanFlag, keyValueFlag } from '../flags.js';
import type { RecordCommand } from '../import/record-commands.js';
import { parseCommandPreconditions } from '../input/assignments.js';
import { coerceFieldTypes } from '../input/coerce-field-types.js';
import { formatTableCell } from '../output/table.js';
import {
  defaultCommandTimeoutMs,
  HISTORY_FLAGS,
  historyMetadataOf,
  sendCommand,
} from '../sending/send.js';
import { isAliasOfPart } from '../session/kind-declaration-resolver.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { findCommand, toAtomicCommand } from './replacement-commands.js';
import {
  formatRecordName,
  readStoredRecord,
  recordNotFoundError,
  resolveRecordAddress,
  type RecordAddress,
} from './stored-record.js';

const FLAGS = {
  namespace: NAMESPACE_FLAG,
  expect: keyValueFlag('preconditions, such as version=7, owner=worker-1 or node=node-a'),
  ignoreNotFound: booleanFlag('succeed if the record does not exist'),
  dryRun: booleanFlag('check that the record can be deleted, without deleting it'),
  ...HISTORY_FLAGS,
};

type Precondition = RecordCommand['expect'];

/** `metactl delete resource acme/db-1 -n prod` deletes one record without asking. */
export const deleteRecord = subcommandWithRequestTimeout(
  FLAGS,
  async (session, values, word = '', id = '') => {
    const { printer } = session;
    const { dryRun, ignoreNotFound, timeout } = values as typeof values & { timeout: number };
    if (isAliasOfPart(word)) {
      const { kind } = await session.kinds.named(word);
      throw new UsageError(
        `${word} is an alias; write ${kind} to delete a whole record of that kind`,
      );
    }
    const address = await resolveRecordAddress(session, word, id);
    const expect =
      values.expect && coerceFieldTypes(address.kind, parseCommandPreconditions(values.expect));
    let outcome = 'deleted';
    try {
      const { command, ...body } = await deletionCommand(session, address, expect);
      const request = {
        commandId: uuidV7(Date.now()),
        ...body,
        ...historyMetadataOf(values),
        ...(dryRun && { dryRun }),
      };
      await sendCommand(await session.client(), command, request, timeout);
    } catch (error) {
      const isMissing = error instanceof MetadError && error.code === 'NOT_FOUND';
      if (!isMissing || ignoreNotFound !== true) throw error;
      outcome = 'absent';
    }
    if (printer.format !== 'table') {
      const { kind, namespace } = address;
      printer.value({ kind: kind.kind, namespace, id, outcome, ...(dryRun && { dryRun }) });
      return;
    }
    const verdict = outcome === 'absent' ? 'does not exist' : `${dryRun ? 'would be ' : ''}deleted`;
    printer.text(`${formatTableCell(formatRecordName(address))} ${verdict}`);
  },
  defaultCommandTimeoutMs,
);

async function deletionCommand(
  session: MetactlSession,
  address: RecordAddress,
  expect: Precondition,
): Promise<RecordCommand> {
  const { kind, id } = address;
  const key = keyFieldsOf(kind, id) ?? {};
  if (kind.kind === 'routing-table') {
    // A routing table disappears with its last route. The expected version ensures that no route
    // was added after the table was read.
    const stored = await readStoredRecord(session, address);
    if (stored === null) throw recordNotFoundError(address);
    const removals = (stored.data['routes'] as Route[]).map(({ routeId }) => ({
      command: 'RemoveRoute',
      data: { ...key, routeId },
    }));
    return toAtomicCommand(removals, { version: stored.version, ...expect });
  }
  const command = kind.kind === 'shard-map' ? 'DropShardMap' : findCommand(kind, 'delete');
  if (command !== undefined) return toAtomicCommand([{ command, data: key }], expect);
  throw new UsageError(`${kind.kind} has no command that deletes a record; use metactl cmd`);
}
