import { describe, expect, it } from '@jest/globals';
import type { StoredRecord } from '@metad/eventsourcing';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { encodeJsonLogEntry, type StateDigestAtLogIndex } from './command-codec.js';
import type { PartitionStateMachine } from './partition-state-machine.js';
import { StateMachineHarness } from './testing/state-machine-harness.js';

const note = (log: StateMachineHarness, agreed: StateDigestAtLogIndex | null): void =>
  void log.commit(encodeJsonLogEntry('digest', log.stamp(), { agreed }));

/** Returns a log that contains a digest entry, and a replica that has applied the whole log. */
function markedLog() {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  const place = (cell: string) => log.send('PlaceTenant', { tenantId: 'acme', cell });
  place('eu');
  note(log, null);
  const mark = log.machine.mark as StateDigestAtLogIndex;
  return { log, place, mark };
}

/** Corrupts one field of one record, as a memory error would. */
function corrupt({ records }: PartitionStateMachine): void {
  const record = records.get('tenant', 'prod', 'acme') as StoredRecord;
  records.replace(record, { ...record, value: { ...record.value, cell: 'xx' } });
}

describe('the digest of a state', () => {
  it('is computed by every replica at the same entry, with the same result', async () => {
    const { log, place, mark } = markedLog();
    place('us');
    expect(log.replay().mark).toEqual(mark);
    note(log, mark);
    const copy = await log.restored(log.replay(1 as never));
    expect(copy.mark).toBeNull();
    for (const entry of log.entries.slice(1)) copy.apply(entry, undefined);
    expect(copy.mark).toEqual(log.machine.mark);
    expect(copy.mark?.index).toBe(4);
  });

  it('stops a replica that differs from the majority, and no other', () => {
    const { log, mark } = markedLog();
    const wrong = log.replay(1 as never);
    corrupt(wrong);
    wrong.apply(log.entries[1] as never, undefined);
    expect(wrong.mark).not.toEqual(mark);
    note(log, mark);
    expect(() => wrong.apply(log.entries[2] as never, undefined)).toThrow(
      /differs from .*majority/,
    );
    expect([wrong.differs, log.machine.differs]).toEqual([true, false]);
  });

  it('also stops the leader if it differs from the majority', () => {
    const { log, mark } = markedLog();
    expect(() => note(log, { ...mark, digest: '00' })).toThrow(/differs/);
  });
});
