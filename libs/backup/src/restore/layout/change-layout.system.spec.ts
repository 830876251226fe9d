import { beforeAll, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { loadKeyHashFunction, PartitionMap } from '@metad/contract';
import { BUILT_IN_KINDS, CLAIM_KIND } from '@metad/kinds/rules';
import { encodeCommandLogEntry, encodeJsonLogEntry } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { changeLayoutInMemory, readLog, storeLayout } from '../../testing/memory-layout-change.js';
import { RestoredLog } from '../restored-log.js';
import { resolveLayout } from './change-layout.js';

const note = {
  kind: 'note',
  about: 'A record with a unique value',
  key: ['name'],
  fields: { email: { type: 'text' } },
  uniqueInNamespace: ['email'],
};
const GATHERED = { partitions: 4, gathered: { prod: 2 } };
let log;
let keepsHistory;

beforeAll(loadKeyHashFunction);
beforeEach(() => {
  log = Object.assign(new StateMachineHarness(BUILT_IN_KINDS), { level: 7, isGathered: true });
  log.kinds({ type: 'ApplyKind', written: note });
  for (let at = 0; at < 40; at += 1) log.send('PutNote', { name: `n${at}`, email: `e${at}` });
  log.now += 60_000;
  log.send('_AcquireLock', { group: 'g', name: 'l', owner: 'ann', ttlMs: 1_000 });
});

const change = async (former, layout, system) =>
  changeLayoutInMemory(await former, layout, { keepsHistory, ...system });

const recordsOf = (machines) =>
  machines
    .flatMap(({ records }) => [...records.records(), ...records.records(CLAIM_KIND.kind)])
    .map((record) => ({ ...record, index: 0 }))
    .sort((a, b) => a.version - b.version);

/** Gathers a spread namespace, and returns a function that sends a command to its partition. */
async function gatherAgain() {
  const machine = (await change(await change(storeLayout([log]), { partitions: 4 }), GATHERED))
    .machines[1];
  const restored = new RestoredLog(2, machine, {
    index: machine.appliedIndex(),
    term: machine.appliedTerm() - 1,
  });
  const start = log.now;
  return (command, data, commandId = log.freshId()) => {
    const body = Buffer.from(JSON.stringify({ commandId, data }));
    return restored.append(
      encodeCommandLogEntry({
        namespace: 'prod',
        command,
        body,
        ...log.stamp(),
        monotonic: log.now - start,
      }),
    ).outcome;
  };
}

describe.each(['keeps', 'drops'])('a change of the layout that %s the history', (mode) => {
  beforeEach(() => void (keepsHistory = mode === 'keeps'));

  it('moves every record and claim unchanged to the partition in which a node looks for it', async () => {
    const spread = await change(storeLayout([log]), { partitions: 4 });
    expect(recordsOf(spread.machines)).toEqual(recordsOf([log.machine]));
    const map = PartitionMap.withEqualRanges(4);
    for (const [at, { records }] of spread.machines.entries()) {
      const claims = [...records.records(CLAIM_KIND.kind)];
      expect(new Set(claims.map(({ key }) => map.partitionOf(key, true, 'prod')))).toEqual(
        new Set([at + 1]),
      );
    }
    const gathered = await change(spread, GATHERED);
    expect(gathered.machines.map(({ records }) => records.size)).toEqual([0, 81, 0, 0]);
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
    const spread = await change(storeLayout([log]), { partitions: 4 }, { quotas });
    await expect(change(spread, GATHERED, { quotas })).rejects.toThrow(
      /prod would have 81 records in partition 2, but its quota is 10.*quota set prod --records/,
    );
  });

  it('bounds the size of each entry, and the records that it indexes', async () => {
    for (let at = 40; at < 1_100; at += 1) log.send('PutNote', { name: `n${at}`, email: `e${at}` });
    const { machines, stores } = await change(storeLayout([log]), GATHERED);
    const entries = await readLog(stores, 2, machines[1].horizonIndex());
    expect(Math.max(...entries.map(({ data }) => data.length))).toBeLessThan(140_000);
    const steps = entries.slice(-6, -1).map(({ data }) => JSON.parse(data.subarray(20)).step);
    expect(steps).toEqual(['records', 'records', 'index', 'index', 'end']);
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

describe('keeping the history is refused', () => {
  it('if the retention policy would trim a new log', async () => {
    const retention = { keepMs: null, maxEntries: 30, revision: 1 };
    const former = await storeLayout([log]);
    await changeLayoutInMemory(former, { partitions: 4 }, { retention });
    await expect(changeLayoutInMemory(former, GATHERED, { retention })).rejects.toThrow(
      /45 entries, but the retention policy keeps only 30.*retention set --max-entries/,
    );
  });

  it('if the base of one partition has an id whose earlier life is in another', async () => {
    const other = Object.assign(new StateMachineHarness(BUILT_IN_KINDS), { level: 7 });
    for (const one of [log, other]) one.send('PlaceTenant', { tenantId: 'acme', cell: 'c1' });
    other.commit(encodeJsonLogEntry('retain', other.stamp(), { through: 'now' }));
    await expect(changeLayoutInMemory(await storeLayout([log, other]), GATHERED)).rejects.toThrow(
      /overlapping history of tenant acme.*trim --before 1970-01-01T00:16:40.001Z/,
    );
  });
});
