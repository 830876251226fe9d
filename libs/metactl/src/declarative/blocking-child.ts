import { uuidV7, type MetadClient } from '@metad/client';
import { MetadError, type RecordBody } from '@metad/contract';
import {
  awaitsChildren,
  CHILDREN_FINALIZER,
  isBeingDeleted,
  keyFieldsOf,
  owedFinalizersOf,
} from '@metad/kinds';
import { CliError, isPermanentRejection } from '@metad/terminal/errors.js';
import { sendCommand } from '../sending/send.js';
import { isPermissionDeniedError } from '../session/kind-declaration-resolver.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { findCommand } from './replacement-commands.js';
import { readStoredRecord, type RecordAddress } from './stored-record.js';

const descendantsExaminedMax = 50;

/** A descendant for which a cascade waits. */
export interface BlockingChild {
  readonly kind: string;
  readonly id: string;
  /** A sentence that names the descendant and says why it remains. */
  readonly message: string;
}

/**
 * Finds a descendant whose deletion is rejected or, failing that, one that awaits its own cleanups.
 * Returns null if the first descendants have none, or if the user may not list or delete them.
 */
export async function findBlockingChild(
  session: MetactlSession,
  client: MetadClient,
  parent: RecordAddress,
): Promise<BlockingChild | null> {
  let waiting: BlockingChild | null = null;
  let examined = 0;
  try {
    for await (const [child, { data }] of descendantsOf(session, client, parent)) {
      const { kind, id } = child;
      const because = (text: string): BlockingChild => ({
        kind: kind.kind,
        id,
        message: `${kind.kind} ${id} ${text}`,
      });
      const becauseOf = ({ message }: Error): BlockingChild =>
        message.startsWith(`${kind.kind} ${id} cannot be deleted`)
          ? { kind: kind.kind, id, message }
          : because(`cannot be deleted: ${message}`);
      if (!isBeingDeleted(kind, data)) {
        const rejected = await dryRun(client, child, 'delete');
        if (rejected !== null) return becauseOf(rejected);
      } else if (!awaitsChildren(kind, data)) {
        const owed = owedFinalizersOf(kind, data);
        const [last, ...others] = owed;
        const rejected = others.length === 0 ? await dryRun(client, child, 'finalize', last) : null;
        if (rejected !== null) return becauseOf(rejected);
        const error = kind.lastError && (data['lastError'] as { message: string } | undefined);
        const text = `waits for ${formatCleanups(owed)}`;
        if (error) return because(`${text} (last error: ${error.message})`);
        waiting ??= because(text);
      }
      if (++examined >= descendantsExaminedMax) break;
    }
  } catch (error) {
    if (!(error instanceof MetadError || error instanceof CliError)) throw error;
  }
  return waiting;
}

export const formatCleanups = (names: readonly string[]): string =>
  `the ${names.length === 1 ? 'cleanup' : 'cleanups'} ${names.join(', ')}`;

/** Returns the first children, or none if the user cannot list them, for example without a database. */
export async function listChildren(
  session: MetactlSession,
  parent: RecordAddress,
  childKind: string,
  limit: number,
): Promise<RecordAddress[]> {
  try {
    const { namespace } = parent;
    const kind = await session.kinds.named(childKind);
    const key = keyFieldsOf(parent.kind, parent.id);
    const values = parent.kind.key.map((name) => key?.[name]);
    const where = Object.fromEntries((kind.parent?.by ?? []).map((name, at) => [name, values[at]]));
    const request = { params: { kind: childKind, where }, limit };
    const { items = [] } = await session.query('Browse', request, namespace);
    return items.map(({ id }) => ({ kind, namespace, id: String(id) }));
  } catch (error) {
    if (error instanceof MetadError || error instanceof CliError) return [];
    throw error;
  }
}

async function* descendantsOf(
  session: MetactlSession,
  client: MetadClient,
  parent: RecordAddress,
): AsyncGenerator<readonly [RecordAddress, RecordBody]> {
  if (parent.kind.cascade !== true) return;
  const rejected = await dryRun(client, parent, 'finalize', CHILDREN_FINALIZER);
  for (const kind of Object.keys(rejected?.details['children'] ?? {})) {
    for (const child of await listChildren(session, parent, kind, descendantsExaminedMax)) {
      const record = await readStoredRecord(session, child);
      if (record === null) continue;
      yield [child, record];
      if (awaitsChildren(child.kind, record.data)) yield* descendantsOf(session, client, child);
    }
  }
}

/** Returns the command's rejection, or null if the command would succeed or the record is gone. */
async function dryRun(
  client: MetadClient,
  { kind, id }: RecordAddress,
  verb: 'delete' | 'finalize',
  finalizer?: string,
): Promise<MetadError | null> {
  const data = { ...keyFieldsOf(kind, id), ...(finalizer !== undefined && { finalizer }) };
  const request = { commandId: uuidV7(Date.now()), data, dryRun: true };
  try {
    await sendCommand(client, findCommand(kind, verb) as string, request);
    return null;
  } catch (error) {
    if (isPermissionDeniedError(error) || !isPermanentRejection(error)) throw error;
    return error.code === 'NOT_FOUND' ? null : error;
  }
}
