import { keyIdsOfFields, secretFieldNames } from '@metad/kinds';
import type { ValueCounts } from '@metad/diagnosis/health/field-key-problems.js';
import type { SecretCluster } from './secret-cluster.js';

export async function countValues(
  cluster: Pick<SecretCluster, 'kinds' | 'scan'>,
  onProgress: (records: number) => void,
): Promise<ValueCounts> {
  let counts = new Map<string, number>();
  let records = 0;
  for (const kind of await cluster.kinds()) {
    const fields = secretFieldNames(kind);
    const ofEarlierKinds = new Map(counts);
    for await (const record of cluster.scan(kind)) {
      if (record === 'restart') {
        counts = new Map(ofEarlierKinds);
        continue;
      }
      for (const id of keyIdsOfFields(record.data, fields))
        counts.set(id, (counts.get(id) ?? 0) + 1);
      onProgress((records += 1));
    }
  }
  return counts;
}
