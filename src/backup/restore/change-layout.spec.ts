import { beforeAll, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { loadKeyHashFunction, PartitionMap } from '@metad/contract';
import { BUILT_IN_KINDS, CLAIM_KIND } from '@metad/kinds/rules';
import { encodeCommandLogEntry, encodeJsonLogEntry } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { redistribute, resolveLayout } from './change-layout.js';
import { RestoredLog } from './restored-log.js';

const note = {
  kind: 'note',
  about: 'A record with a unique value',
  key: ['name'],
  fields: { email: { type: 'text' } },
  uniqueInNamespace: ['email'],
};
const GATHERED = { partitions: 4, gathered: { prod: 2 } };
let log;

beforeAll(loadKeyHashFunction);
beforeEach(() => {
  log = Object.assign(new StateMachineHarness(BUILT_IN_KINDS), { level: 7, isGathered: true });
  log.kinds({ type: 'ApplyKind', written: note });
  for (let at = 0; at < 40; at += 1) log.send('PutNote', { name: `n${at}`, email: `e${at}` });
  log.now += 60_000;
  log.send('_AcquireLock', { group: 'g', name: 'l', owner: 'ann', ttlMs: 1_000 });
});

async function change(machines, layout, quotas = undefined) {
  const former = {
    registry: BUILT_IN_KINDS,
    kinds: log.machine.kinds,
    system: { quotas },
    restoredUntil: log.now,
    progress: machines.map((machine) => machine.progress()),
    partitions: machines,
  };
  return [...(await redistribute(former, layout)).values()];
}

const recordsOf = (machines) =>
  machines
    .flatMap(({ records }) => [...records.records(), ...records.records(CLAIM_KIND.kind)])
    .sort((a, b) => a.version - b.version);

/** Gathers a spread namespace, and returns a function that sends a command to its partition. */
async function gatherAgain() {
  const machine = (await change(await change([log.machine], { partitions: 4 }), GATHERED))[1];
  const restored = new RestoredLog(2, machine, { index: machine.appliedIndex(), term: log.term });
  restored.append(
    encodeJsonLogEntry('incarnation', log.stamp(), { versionsSkipped: 0, keepsFences: true }),
  );
  return (command, data, commandId = log.freshId()) => {
    const body = Buffer.from(JSON.stringify({ commandId, data }));
    return restored.append(
      encodeCommandLogEntry({ namespace: 'prod', command, body, ...log.stamp() }),
    ).outcome;
  };
}

describe('a change of the layout', () => {
  it('moves every record and claim unchanged to the partition in which a node looks for it', async () => {
    const spread = await change([log.machine], { partitions: 4 });
    expect(recordsOf(spread)).toEqual(recordsOf([log.machine]));
    const map = PartitionMap.withEqualRanges(4);
    for (const [at, { records }] of spread.entries()) {
      const claims = [...records.records(CLAIM_KIND.kind)];
      expect(new Set(claims.map(({ key }) => map.partitionOf(key, true, 'prod')))).toEqual(
        new Set([at + 1]),
      );
    }
    const gathered = await change(spread, GATHERED);
    expect(gathered.map(({ records }) => records.size)).toEqual([0, 81, 0, 0]);
  });

  it('keeps unique values, and continues above every version and index', async () => {
    const send = await gatherAgain();
    for (let at = 0; at < 40; at += 1)
      expect(send('PutNote', { name: 'new', email: `e${at}` }).rejection?.rule).toBe('unique');
    const { version, index } = send('PutNote', { name: 'new', email: 'new' });
    expect(version).toBeGreaterThan(recordsOf([log.machine]).at(-1).version);
    expect(index).toBeGreaterThan(log.machine.appliedIndex());
  });

  it('restarts a lease, and lets it end after its time to live', async () => {
    const send = await gatherAgain();
    const claim = () => send('_AcquireLock', { group: 'g', name: 'l', owner: 'bob', ttlMs: 1_000 });
    log.now += 900;
    expect(claim().accepted).toBe(false);
    log.now += 200;
    expect(claim().accepted).toBe(true);
  });

  it('forgets all earlier command ids', async () => {
    const send = await gatherAgain();
    const time = log.now.toString(16).padStart(12, '0');
    const commandId = `${time.slice(0, 8)}-${time.slice(8)}-7000-8000-000000000000`;
    expect(send('DeleteNote', { name: 'n1' }, commandId).rejection.code).toBe('OUTCOME_UNKNOWN');
  });

  it('is refused if it takes a namespace over its quota, but not if it leaves one there', async () => {
    const quotas = { prod: { records: 10 } };
    const spread = await change([log.machine], { partitions: 4 }, quotas);
    await expect(change(spread, GATHERED, quotas)).rejects.toThrow(
      /prod would have 81 records in partition 2, but its quota is 10.*quota set prod --records/,
    );
  });

  it('keeps the parts of the layout that were not named', () => {
    expect(resolveLayout(GATHERED, { partitions: 8 })).toEqual({ ...GATHERED, partitions: 8 });
    expect(resolveLayout(GATHERED, { gathered: null })).toEqual({ partitions: 4 });
    expect(() => resolveLayout(GATHERED, { partitions: 1 })).toThrow('assigned to partition 2');
  });

  it('would lose unique values if it routed claims by their keys', async () => {
    const { partitionOf } = PartitionMap.prototype;
    const bug = jest
      .spyOn(PartitionMap.prototype, 'partitionOf')
      .mockImplementation(function (key, isPrefix, namespace) {
        return partitionOf.call(
          this,
          key,
          isPrefix,
          /^[0-9a-f]{64}$/.test(key) ? 'spread' : namespace,
        );
      });
    const send = await gatherAgain().finally(() => bug.mockRestore());
    const taken = Array.from({ length: 40 }, (_, at) =>
      send('PutNote', { name: `x${at}`, email: `e${at}` }),
    );
    expect(taken.some(({ accepted }) => accepted)).toBe(true);
  });
});
