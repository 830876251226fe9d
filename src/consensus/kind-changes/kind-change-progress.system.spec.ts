import { beforeEach, describe, expect, it, jest } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { createSinglePartitionDriver } from '../testing/create-single-partition-driver.js';
import { KindChangeJobRunner } from './kind-change-job-runner.js';
import { KindChangeTally } from './kind-change-tally.js';

describe('a job that outlasts a request', () => {
  const total = 300;
  const declare = (fields, more = {}) => ({
    type: 'ApplyKind',
    written: { kind: 'disk', about: 'Disks', key: ['name'], fields, ...more },
  });
  let log, clock, term, runner, reads;

  beforeEach(() => {
    [log, clock, term] = [new StateMachineHarness(BUILT_IN_KINDS), new ManualClock(), 1];
    log.level = 10;
    log.kinds(declare({ gb: { type: 'integer' } }));
    for (let gb = 0; gb < total; gb += 1) log.send('PutDisk', { name: `d${gb}`, gb });
    log.kinds(declare({ gb: { type: 'integer', min: 51 } }));
    reads = jest.spyOn(log.machine.records, 'checkConstraints').mock.calls;
    // The check of a record takes 2 ms of simulated time.
    const monotonic = () => clock.monotonic() + 2 * reads.length;
    runner = new KindChangeJobRunner(
      { termOf: () => term },
      { has: () => true, user: () => log.machine },
      { propagate: () => null },
      { cluster: () => ({ featureLevel: 10 }) },
      { monotonic, after: (ms, callback) => clock.after(ms, callback) },
      console,
      createSinglePartitionDriver(log, 10),
      { measure: () => 1 },
    );
  });

  async function poll() {
    const answer = runner.answer({ kind: 'disk', generation: 2, partitions: [1] });
    await clock.advance(500);
    return answer;
  }

  it('pauses, reports its progress, and checks each record once', async () => {
    const first = await poll();
    expect(first).toMatchObject({ partitions: [], count: 0, progress: [{ partition: 1, total }] });
    expect(first.progress[0].done).toBeGreaterThan(0);
    await clock.advance(5_000);
    expect(await poll()).toMatchObject({ partitions: [1], count: 51, progress: [{ done: total }] });
    expect(reads).toHaveLength(total);
  });

  it('starts again in a new term', async () => {
    await poll();
    const before = reads.length;
    term = 2;
    await poll();
    await clock.advance(5_000);
    expect(await poll()).toMatchObject({ partitions: [1], count: 51 });
    expect(reads).toHaveLength(before + total);
  });

  it('stops when the change is cancelled', async () => {
    await poll();
    const before = reads.length;
    const refused = { reason: 'cancelled', records: [], count: 0 };
    log.kinds({ type: 'SettleKind', kind: 'disk', generation: 2, refused });
    await clock.advance(5_000);
    expect(await poll()).toMatchObject({ partitions: [], count: 0 });
    expect(reads).toHaveLength(before);
  });
});

describe('the tally of a step', () => {
  let now, tally;
  beforeEach(() => {
    now = 0;
    tally = new KindChangeTally(2, 'check', [1, 2], { monotonic: () => now });
  });

  it('counts the blocking records of all replies', () => {
    tally.add({ partitions: [1], records: [], count: 22, progress: [], overQuota: [] });
    now += 60_000;
    tally.add({
      partitions: [],
      records: [],
      count: 0,
      progress: [{ partition: 2, done: 5, total: 40 }],
      overQuota: [],
    });
    expect(tally.isDecided).toBe(false);
    expect(tally.progress).toEqual({ step: 'check', done: 5, total: 40, awaitedPartitions: [2] });
    tally.add({ partitions: [2], records: [], count: 29, progress: [], overQuota: [] });
    expect([tally.isDecided, tally.rejection.count]).toEqual([true, 51]);
  });

  it.each([0, 3])('gives up on a stalled partition only if records block (%i)', (count) => {
    tally.add({ partitions: [1], records: [], count, progress: [], overQuota: [] });
    now += 60_000;
    expect(tally.isDecided).toBe(count > 0);
    expect(tally.rejection?.reason ?? '').toMatch(count > 0 ? /^at least 3 records/ : /^$/);
  });
});
