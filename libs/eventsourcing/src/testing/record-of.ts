import { logIndex, logTime } from '@metad/foundation';
import type { StoredRecord, Value } from '../record.js';

/** Builds a record for tests. By default the record has no owner and no lease. */
export const createTestRecord = <V extends Value = Value>(
  fields: Partial<StoredRecord<V>> & Pick<StoredRecord<V>, 'key'>,
): StoredRecord<V> => ({
  kind: 'tenant',
  namespace: 'prod',
  version: 1,
  value: {} as V,
  ownership: null,
  lease: null,
  createdAt: logTime(0),
  updatedAt: logTime(0),
  index: logIndex(1),
  ...fields,
});
