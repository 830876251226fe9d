import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from '@jest/globals';
import { accept, reject, rejection } from '@metad/eventsourcing';
import { compileKinds } from '@metad/kinds/typescript';
import { MemorySnapshotStore } from '@metad/raft/testing';
import { encodeJsonLogEntry } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { DecisionComparison } from './decision-comparison.js';
import { decisionDigest, DecisionJournal, journalEntriesMax } from './decision-journal.js';
import { replayRetainedLog } from './replay-retained-log.js';

const keep =
  (message) =>
  (_state, { name }) =>
    name === 'DeletePool' ? reject('RULE_VIOLATED', 'kept', message) : null;

function registryOf({ unique, ...rules } = {}) {
  const pool = { kind: 'pool', about: 'Pools', key: ['region', 'name'], together: ['region'] };
  const own = { version: 1, decide: keep('kept'), ...rules };
  const fields = { used: { type: 'integer' } };
  return compileKinds([{ ...pool, fields, ...(unique && { unique }), rules: own }]).registry;
}

/** Writes a log with the first rules, and checks the changed ones against one source of results. */
async function check(source, change) {
  const log = new StateMachineHarness(registryOf());
  const pool = (name, used) => ({ region: 'eu', name, used });
  const digests = [
    ['PutPool', pool('a', 1)],
    ['Batch', { commands: [{ command: 'PutPool', data: pool('b', 9) }] }],
    ['PatchPool', pool('b', 1)],
    ['DeletePool', pool('a')],
  ].map(([command, data]) => (log.send(command, data), decisionDigest(log.machine)));
  const snapshots = new MemorySnapshotStore();
  if (source === 'snapshot') {
    await snapshots.write(1, { index: 4, term: 1, conf: {} }, log.machine.capture().chunks());
  }
  while (source === 'log' && log.entries.length < 6) {
    log.commit(encodeJsonLogEntry('digest', log.stamp(), { agreed: log.machine.mark }));
  }
  // The first two entries are archived.
  const archive = { read: () => [log.entries.slice(0, 2)] };
  const stored = {
    firstIndex: () => 3,
    lastIndex: () => log.entries.length,
    entries: (from) => log.entries.slice(from - 1),
  };
  const recorded = (index) => (source === 'journal' ? digests[index - 1] : null);
  const options = { partition: 1, changedKinds: ['pool'], recorded, snapshots };
  const replayed = await replayRetainedLog(
    { log: { partition: () => stored }, snapshots, archive },
    1,
    () => new DecisionComparison({ ...options, registry: registryOf(change) }),
  );
  return replayed.finish(async (index) => [source === 'peer' ? digests[index - 1] : null]);
}

describe('the comparison of new rules', () => {
  const small = ({ used }) => (used < 9 ? null : rejection('RULE_VIOLATED', 'small', 'too large'));

  describe.each(['journal', 'snapshot', 'log', 'peer', 'nothing'])(
    'with results from: %s',
    (source) => {
      it.each([
        ['check', { check: small }, 'entry 2, PutPool of pool eu/b in namespace prod, is rejected'],
        ['unique', { unique: [['used']] }, 'entry 3, PatchPool of pool eu/b'],
        ['a looser rule', { decide: () => null }, 'pool eu/a in namespace prod, is accepted'],
      ])('refuses %s and names the record', async (_name, change, message) => {
        await expect(check(source, change)).rejects.toThrow(message);
      });
    },
  );

  it.each(['journal', 'snapshot', 'log', 'peer'])(
    'accepts a new command and a reworded rejection with results from: %s',
    async (source) => {
      const change = { commands: { DrainPool: {} }, decide: keep('reworded') };
      expect(await check(source, change)).toBe(source === 'log' ? 1 : 0);
    },
  );

  it('refuses rules that reject a prepared part, which has changed no record yet', () => {
    const log = new StateMachineHarness(registryOf());
    const commands = [{ command: 'PutPool', data: { region: 'eu', name: 'b', used: 9 } }];
    const home = { partition: 2, index: 1, term: 1 };
    const part = {
      namespace: 'prod',
      command: 'Transaction',
      commandId: log.freshId(),
      home,
      commands,
      positions: [0],
    };
    log.commit(encodeJsonLogEntry('prepare', log.stamp(), part));
    const recorded = () => decisionDigest(log.machine);
    const options = {
      partition: 1,
      changedKinds: ['pool'],
      recorded,
      snapshots: new MemorySnapshotStore(),
    };
    const replay = (change) => () =>
      new DecisionComparison({ ...options, registry: registryOf(change) }).apply(log.entries[0]);
    expect(replay({})).not.toThrow();
    expect(replay({ check: small })).toThrow('PutPool of pool eu/b in namespace prod, is rejected');
  });

  it('refuses rules that write other data', async () => {
    const decide = (_state, { data }) =>
      accept({ type: 'PoolChanged', data: { ...data, used: 0 } });
    await expect(check('journal', { decide })).rejects.toThrow('entry 1, PutPool of pool eu/a');
  });
});

describe('the decision journal', () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'metad-decisions-'));
  afterAll(() => rmSync(dataDir, { recursive: true }));

  it('overwrites its oldest entries, and is written before a reply can be sent', async () => {
    const journal = new DecisionJournal({ dataDir }, console);
    const digestOf = (index) => String(index).padStart(20, '0');
    const kept = [2, journalEntriesMax - 1, journalEntriesMax, journalEntriesMax + 1];
    for (const index of [1, ...kept]) journal.record(1, index, digestOf(index));
    await Promise.resolve();
    expect([1, 3, ...kept].map(journal.read(1))).toEqual([null, null, ...kept.map(digestOf)]);
    expect(statSync(join(dataDir, 'decisions/p1.v1')).size).toBe(1024 ** 2);
  });
});
