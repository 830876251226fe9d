import { describe, expect, it } from '@jest/globals';
import { StateMachineHarness } from '@metad/state-machine/testing';
import type { StoredRecord } from '@metad/eventsourcing';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { LocalRecordReader } from './local-record-reader.js';

describe('a record that is older than a field of its kind', () => {
  it('is sent to watchers with empty labels, as it is to other clients', () => {
    const log = new StateMachineHarness(BUILT_IN_KINDS);
    const written = { kind: 'pool', about: 'Pools', key: ['pool'] };
    log.kinds({ type: 'ApplyKind', written });
    log.send('PutPool', { pool: 'a' });
    log.kinds({
      type: 'ApplyKind',
      written: { ...written, fields: { labels: { type: 'labels' } } },
    });
    const [record] = [...log.machine.records.records('pool')] as [StoredRecord];
    const records = new LocalRecordReader(undefined as never, undefined as never, {
      now: log.machine.kinds,
    });
    const shown = { data: { pool: 'a', labels: {} } };
    expect(JSON.parse(records.bodyText(record))).toMatchObject(shown);
  });
});
