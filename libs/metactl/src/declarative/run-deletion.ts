import { uuidV7, type MetadClient } from '@metad/client';
import {
  awaitsChildren,
  defersDeletion,
  isBeingDeleted,
  keyFieldsOf,
  type Route,
} from '@metad/kinds';
import { UsageError } from '@metad/terminal/errors.js';
import { NAMESPACE_FLAG } from '../action.js';
import { booleanFlag, keyValueFlag, type FlagValues } from '../flags.js';
import type { RecordCommand } from '../import/record-commands.js';
import { parseCommandPreconditions } from '../input/assignments.js';
import { coerceFieldTypes } from '../input/coerce-field-types.js';
import { HISTORY_FLAGS, historyMetadataOf, sendCommand } from '../sending/send.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { formatCleanups } from './blocking-child.js';
import {
  cleanupsAmong,
  finalizeCommands,
  owedFinalizers,
  PendingDeletion,
  type DeletionBlockers,
} from './pending-deletion.js';
import { findCommand, toAtomicCommand } from './replacement-commands.js';
import {
  formatRecordName,
  readStoredRecord,
  recordNotFoundError,
  type RecordAddress,
} from './stored-record.js';

export const DELETION_FLAGS = {
  namespace: NAMESPACE_FLAG,
  expect: keyValueFlag("preconditions, such as version=7, owner=worker-1, node=node-a or 'cpu<5'"),
  ignoreNotFound: booleanFlag('succeed if the record does not exist'),
  dryRun: booleanFlag('check that the record can be deleted, without deleting it'),
  noWait: booleanFlag('do not wait for the cleanups of a kind with finalizers'),
  force: booleanFlag('remove the finalizers, so that the record is deleted without its cleanups'),
  ...HISTORY_FLAGS,
};

type Precondition = RecordCommand['expect'];

export type DeletionValues = FlagValues<typeof DELETION_FLAGS> & { readonly timeout: number };

export interface DeletionResult extends Partial<DeletionBlockers> {
  readonly outcome: 'deleted' | 'deleting' | 'absent';
  /** The text that follows the record's name. */
  readonly verdict: string;
}

/** Deletes one record, and waits for its cleanups unless a flag says otherwise. */
export async function runDeletion(
  session: MetactlSession,
  client: MetadClient,
  address: RecordAddress,
  values: DeletionValues,
): Promise<DeletionResult> {
  const { kind } = address;
  const { dryRun = false, force = false, noWait = false, timeout } = values;
  const expect =
    values.expect && coerceFieldTypes(kind, parseCommandPreconditions(values.expect, kind));
  const deletion = await deletionCommand(session, address, expect);
  const send = ({ command, ...body }: RecordCommand, isDryRun: boolean) => {
    const request = { commandId: uuidV7(Date.now()), ...body, ...historyMetadataOf(values) };
    return sendCommand(client, command, isDryRun ? { ...request, dryRun: true } : request, timeout);
  };
  const deleted = (skipped: readonly string[] = []): DeletionResult => {
    const without = skipped.length === 0 ? '' : ` without ${formatCleanups(skipped)}`;
    return { outcome: 'deleted', verdict: `${dryRun ? 'would be ' : ''}deleted${without}` };
  };

  const reply = await send(deletion, dryRun);
  if (!defersDeletion(kind)) return deleted();
  // The reply to a repeated command may lack the record.
  const record = reply.brief ? await readStoredRecord(session, address) : reply.record;
  if (record === null || !isBeingDeleted(kind, record.data)) return deleted();
  const finalizers = owedFinalizers(record);
  if (dryRun && awaitsChildren(kind, record.data)) {
    const cleanups = force ? [] : cleanupsAmong(finalizers);
    const after = cleanups.length === 0 ? '' : `, after ${formatCleanups(cleanups)}`;
    const verdict = `would be deleted with all its children${after}; the children were not checked`;
    return { outcome: 'deleting', finalizers, verdict };
  }
  if (dryRun && force) {
    await send(toAtomicCommand([deletion, ...finalizeCommands(address, finalizers)], expect), true);
    return deleted(finalizers);
  }
  if (dryRun) {
    const verdict = `would be deleted after ${formatCleanups(finalizers)}`;
    return { outcome: 'deleting', finalizers, verdict };
  }

  const name = formatRecordName(address);
  const pending = new PendingDeletion(session, client, address, record, send);
  if (force) {
    // Only the record's own cleanups are skipped, and they follow those of its children.
    if (!noWait) await pending.waitForCascade(timeout);
    return pending.finalize().then(deleted, (error: unknown) => {
      session.printer.note(`the deletion of ${name} has begun, but could not be forced`);
      throw error;
    });
  }
  const blockers = await pending.findBlockers();
  const verdict = `is being deleted; it waits for ${await pending.describe(blockers)}`;
  if (noWait) return { outcome: 'deleting', ...blockers, verdict };
  session.printer.note(`${name} ${verdict}`);
  await pending.wait(timeout);
  return deleted();
}

export async function deletionCommand(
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
