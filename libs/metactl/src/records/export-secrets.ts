// A sealed text opens only in its own namespace, so an export for another one omits or reveals it.
import { MetadError } from '@metad/contract';
import { keyFieldsOf, secretFieldNames, type KindDeclaration } from '@metad/kinds';
import { withSecretsOf } from '../declarative/secret-values.js';
import type { MetactlSession } from '../session/metactl-session.js';
import type { RecordItem } from './export-formats.js';

const revealsInFlightMax = 16;

const hasSecrets = (kind: KindDeclaration, { data }: RecordItem): boolean =>
  secretFieldNames(kind).some((name) => name in data);

export const omitSecrets = (kind: KindDeclaration, record: RecordItem): RecordItem =>
  hasSecrets(kind, record) ? { ...record, data: withSecretsOf(kind, record.data, {}) } : record;

/** Reads each record that has a secret again, with its clear values. Omits those that are gone. */
export async function revealSecrets(
  session: MetactlSession,
  kind: KindDeclaration,
  records: readonly RecordItem[],
): Promise<RecordItem[]> {
  const reveal = async (record: RecordItem): Promise<RecordItem[]> => {
    if (!hasSecrets(kind, record)) return [record];
    const request = { params: keyFieldsOf(kind, record.id), consistency: 'linearizable' };
    try {
      const { item } = await session.reveal(kind.kind, request, record.namespace);
      return [item as unknown as RecordItem];
    } catch (error) {
      if (error instanceof MetadError && error.code === 'NOT_FOUND') return [];
      throw error;
    }
  };
  const revealed: RecordItem[][] = [];
  for (let start = 0; start < records.length; start += revealsInFlightMax) {
    const group = records.slice(start, start + revealsInFlightMax);
    revealed.push(...(await Promise.all(group.map(reveal))));
  }
  return revealed.flat();
}
