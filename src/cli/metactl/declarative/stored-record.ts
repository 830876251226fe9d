import { MetadError, type RecordBody } from '@metad/contract';
import { keyFieldsOf, queryNames, toNestedRecord, type KindDeclaration } from '@metad/kinds';
import { UsageError } from '../../errors.js';
import type { MetactlSession } from '../session/metactl-session.js';

/** Identifies one record, which need not exist. */
export interface RecordAddress {
  readonly kind: KindDeclaration;
  readonly namespace: string;
  readonly id: string;
}

/** Formats an address such as `resource prod/acme/db-1`. */
export const formatRecordName = ({ kind, namespace, id }: RecordAddress): string =>
  `${kind.kind} ${namespace}/${id}`;

/** Resolves the `<kind> <id>` arguments of a subcommand in the session's namespace. */
export async function resolveRecordAddress(
  session: MetactlSession,
  word: string,
  id: string,
): Promise<RecordAddress> {
  const kind = await session.kinds.named(word);
  if (keyFieldsOf(kind, id) !== null) return { kind, namespace: session.namespace, id };
  const form = kind.key.map((name) => `<${name}>`).join('/');
  throw new UsageError(`the id of a ${kind.kind} must have the form ${form}, not "${id}"`);
}

/** Reads a record linearizably. Returns null if the record does not exist. */
export async function readStoredRecord(
  session: MetactlSession,
  { kind, namespace, id }: RecordAddress,
): Promise<RecordBody | null> {
  const request = { params: keyFieldsOf(kind, id), consistency: 'linearizable' };
  try {
    const { item } = await session.query(queryNames(kind).get, request, namespace);
    return toNestedRecord(item as RecordBody);
  } catch (error) {
    if (error instanceof MetadError && error.code === 'NOT_FOUND') return null;
    throw error;
  }
}

export const recordNotFoundError = (address: RecordAddress): MetadError =>
  new MetadError('NOT_FOUND', `there is no ${formatRecordName(address)}`);
