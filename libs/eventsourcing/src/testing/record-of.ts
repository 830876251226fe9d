import { logIndex, logTime } from '@metad/foundation';
import type { StoredRecord, Value } from '../record.js';

/** A record that nobody owns and that does not end, but for what a test says. */
export const recordOf = <V extends Value = Value>(
  said: Partial<StoredRecord<V>> & Pick<StoredRecord<V>, 'key'>,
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
  ...said,
});
