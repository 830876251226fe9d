import { describe, expect, it } from '@jest/globals';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { encodeJsonLogEntry } from './command-codec.js';
import { EMPTY_RAFT_CONFIG, StateMachineHarness } from './testing/state-machine-harness.js';

function setUp() {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  const place = (tenantId, cell, sent = {}) => log.send('PlaceTenant', { tenantId, cell }, sent);
  const replay = () => {
    const machine = log.newMachine(() => undefined, true);
    for (const entry of log.entries) machine.apply(entry, undefined);
    return machine;
  };
  const compare = (agreed) => log.commit(encodeJsonLogEntry('digest', log.stamp(), { agreed }));
  return { log, place, replay, compare };
}

describe('a state machine for a replay', () => {
  it('recognizes a retry and a reused command id', () => {
    const { log, place } = setUp();
    const commandId = log.freshId();
    place('acme', 'eu');
    place('acme', 'us', { commandId });
    place('acme', 'eu');
    place('acme', 'us', { commandId });
    place('acme', 'ap', { commandId });
    expect(log.applied.map(({ changes, rejected }) => rejected ?? changes.length)).toEqual([
      1,
      1,
      1,
      0,
      'COMMAND_ID_REUSED',
    ]);
    log.checkReplay();
  });

  it('shows the updates that it has not serialized yet', () => {
    const { log, place, replay } = setUp();
    place('acme', 'eu');
    place('acme', 'us');
    expect([...replay().markedRecords()]).toEqual([...log.machine.markedRecords()]);
    expect(replay().digest('tenant')).toBe(log.machine.digest('tenant'));
  });

  it('erases a deleted record, but not one that it has just updated', () => {
    const { log, place } = setUp();
    const scope = { namespace: 'prod', kind: 'tenant', key: 'acme' };
    const erase = () => log.commit(encodeJsonLogEntry('erase', log.stamp(3), { scope }));
    place('acme', 'eu');
    place('acme', 'us');
    expect(erase()).toMatchObject({ existingRecords: 1 });
    place('acme', 'eu');
    log.send('EvictTenant', { tenantId: 'acme' });
    expect(erase()).toMatchObject({ existingRecords: 0 });
    log.checkReplay();
  });

  it('stops if its state differs from that of the majority', () => {
    const { log, place, replay, compare } = setUp();
    place('acme', 'eu');
    place('acme', 'us');
    const [sound, wrong] = [replay(), replay()];
    const record = wrong.records.get('tenant', 'prod', 'acme');
    wrong.records.replace(record, { ...record, value: { ...record.value, cell: 'xx' } });
    compare(null);
    compare(log.machine.mark);
    const finish = (machine) => log.entries.slice(2).forEach((entry) => machine.apply(entry));
    finish(sound);
    expect(sound.mark).toEqual(log.machine.mark);
    expect(() => finish(wrong)).toThrow(/differs from .*majority/);
  });

  it('holds back a limited number of updates', () => {
    const { log, place, replay } = setUp();
    for (let at = 0; at < 3_000; at += 1) place(`tenant-${at}`, 'eu');
    for (let at = 0; at < 3_000; at += 1) place(`tenant-${at}`, 'us');
    expect(replay().records.dropped).toBeGreaterThan(log.machine.records.dropped / 2);
    log.checkReplay();
  });

  it('continues from a snapshot that has complete outcomes, but takes none', async () => {
    const { log, place } = setUp();
    const [first, second] = [log.freshId(), log.freshId()];
    place('acme', 'eu');
    place('acme', 'us', { commandId: first });
    const applied = [];
    const machine = log.newMachine((entry) => applied.push(entry), true);
    const snapshot = log.machine.capture();
    const meta = { index: snapshot.index, term: log.term, conf: EMPTY_RAFT_CONFIG };
    await machine.restore(meta, snapshot.chunks());
    snapshot.release();
    place('acme', 'ap', { commandId: second });
    place('acme', 'us', { commandId: first });
    place('acme', 'ap', { commandId: second });
    for (const entry of log.entries.slice(2)) machine.apply(entry, undefined);
    expect(applied).toEqual(log.applied.slice(2));
    expect(applied.map(({ changes }) => changes.length)).toEqual([1, 0, 0]);
    expect(() => machine.capture()).toThrow('a snapshot needs the outcomes that a replay omits');
  });
});
