import { MetadError, type RecordBody } from '@metad/contract';
import { keyFieldsOf, queryNames, type KindDeclaration } from '@metad/kinds';
import { CliError, UsageError } from '@metad/terminal/errors.js';
import { fetchQueryPages } from '../records/query-request.js';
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
    return item as RecordBody;
  } catch (error) {
    if (error instanceof MetadError && error.code === 'NOT_FOUND') return null;
    throw error;
  }
}

/** Number of a record's latest changes among which `readPastVersion` searches. */
export const pastVersionsMax = 10_000;

/** Finds a version of a record in the history. Returns null if that is not possible. */
export async function readPastVersion(
  session: MetactlSession,
  { kind, namespace, id }: RecordAddress,
  version: number,
): Promise<RecordBody | null> {
  const request = {
    params: { kind: kind.kind, id, newestFirst: true },
    consistency: 'linearizable',
  };
  const pages = fetchQueryPages(session, 'GetHistory', request, pastVersionsMax, namespace);
  try {
    for await (const { items } of pages) {
      const records = items.flatMap(({ record }) => (record as RecordBody | null) ?? []);
      const found = records.find((record) => record.version <= version);
      if (found !== undefined) return found.version === version ? found : null;
    }
  } catch (error) {
    if (!(error instanceof MetadError || error instanceof CliError)) throw error;
  }
  return null;
}

export const recordNotFoundError = (address: RecordAddress): MetadError =>
  new MetadError('NOT_FOUND', `there is no ${formatRecordName(address)}`);
