import { describe, expect, it } from '@jest/globals';
import { StateMachineHarness } from '@metad/state-machine/testing';
import type { StoredRecord } from '@metad/eventsourcing';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { parseWatchFilter } from '@metad/kinds/queries';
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
    const records = new LocalRecordReader(undefined as never, {
      now: log.machine.kinds,
    });
    const shown = { data: { pool: 'a', labels: {} } };
    expect(JSON.parse(records.bodyText(record))).toMatchObject(shown);
    const [unparsed] = log.machine.records.imageOf('pool', null).unparsedRecords();
    const filter = parseWatchFilter(record.namespace, {}, { now: log.machine.kinds });
    expect(records.matchingBodyText(unparsed as never, filter)).toBe(records.bodyText(record));
  });
});

describe('a record that is read as stored JSON', () => {
  it('is sent exactly as the parsed record is, if it matches the filter', () => {
    const log = new StateMachineHarness(BUILT_IN_KINDS);
    log.send('PlaceTenant', { tenantId: 'acme', cell: 'eu', labels: { city: 'Zürich "1"' } });
    const kinds = { now: log.machine.kinds };
    const records = new LocalRecordReader(undefined as never, kinds);
    const [record] = [...log.machine.records.records('tenant')] as [StoredRecord];
    const [unparsed] = log.machine.records.imageOf('tenant', null).unparsedRecords();
    const texts = [{}, { cell: 'eu' }, { cell: 'us' }, { kind: 'resource' }].map((filter) =>
      records.matchingBodyText(
        unparsed as never,
        parseWatchFilter(record.namespace, filter, kinds),
      ),
    );
    expect(texts).toEqual([records.bodyText(record), records.bodyText(record), null, null]);
  });
});
