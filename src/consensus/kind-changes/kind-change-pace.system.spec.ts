import { beforeEach, describe, expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { MetadError } from '@metad/contract';
import { delay } from '@metad/foundation';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { encodeJsonLogEntry, TransactionDriver } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { CascadeRunner } from '../internal-writes/cascade-runner.js';
import { InternalWriter } from '../internal-writes/internal-writer.js';
import { KindChangeJobRunner } from './kind-change-job-runner.js';

const partitions = [1, 2, 3, 4, 5];
/** The first partition needs three slices of commands, and each of the others one. */
const sizes = [520, 5, 5, 5, 5];
const total = sizes.reduce((sum, size) => sum + size);
const commitMs = 20;
const disk = { kind: 'disk', about: 'Disks', key: ['name'], fields: { gb: { type: 'integer' } } };
const mb = { type: 'integer', from: 'self.gb * 1024' };

let clock, logs, node, writer, runner, inFlight, partitionsAtOnce, workedMs;
const logOf = (partition) => logs[partition - 1];
const pendingStep = () => ({ kind: 'disk', generation: logOf(1).machine.kinds.generation });
const consensus = { termOf: () => node.term, ledPartitions: () => [1], serves: () => true };
const machines = { has: () => true, user: (partition) => logOf(partition).machine };
const propagator = { propagate: () => null };
const directory = { known: true, cluster: () => ({ featureLevel: 10 }) };
const load = { measure: () => node.load };

/** Commits an entry after `commitMs`, unless the test refuses it. */
async function propose(partition, entry) {
  if (node.refuses(entry)) throw new MetadError('OVERLOADED', 'a key stays locked');
  const { term } = node;
  if (inFlight.length === 0) workedMs += commitMs;
  inFlight.push(partition);
  partitionsAtOnce = Math.max(partitionsAtOnce, new Set(inFlight).size);
  await (node.commit ??= delay(clock, commitMs).then(() => (node.commit = null)));
  inFlight.pop();
  const result = logOf(partition).commit(entry);
  if (node.term !== term) throw new MetadError('OUTCOME_UNKNOWN', 'the leader has changed');
  return result;
}

beforeEach(() => {
  [clock, inFlight, partitionsAtOnce, workedMs] = [new ManualClock(), [], 0, 0];
  node = { term: 1, load: 0, shortages: [], refuses: () => false, commit: null };
  logs = partitions.map(() =>
    Object.assign(new StateMachineHarness(BUILT_IN_KINDS), { level: 10 }),
  );
  const ports = { machine: machines.user, stamp: () => logOf(1).stamp() };
  const driver = new TransactionDriver({ ...ports, clock, propose, leads: () => true });
  writer = new InternalWriter(driver, ports, { shortagesOf: () => node.shortages });
  runner = new KindChangeJobRunner(
    consensus,
    machines,
    propagator,
    directory,
    clock,
    console,
    writer,
    load,
  );
});

/** Returns the simulated time that passes until `isDone`. */
async function runUntil(isDone) {
  const startedAt = clock.monotonic();
  while (!isDone()) {
    if (clock.monotonic() - startedAt > 20_000) throw new Error('the job does not end');
    await clock.advance(commitMs);
  }
  return clock.monotonic() - startedAt;
}

describe('the rewrite of a kind', () => {
  let entriesBefore, finished, lastReply;
  const newEntries = () => logs.flatMap((log) => log.applied.slice(entriesBefore.get(log)));
  const rewritten = () =>
    newEntries().flatMap((entry) => entry.changes.map(({ key }) => ({ ...entry, key })));
  const finish = () => runUntil(() => finished.size === partitions.length);

  /** Polls as the coordinator does. */
  async function poll() {
    while (finished.size < partitions.length) {
      lastReply = await runner.answer({ ...pendingStep(), partitions });
      for (const partition of lastReply.partitions) finished.add(partition);
      await delay(clock, 100);
    }
  }

  async function start(initialLoad) {
    node.load = initialLoad;
    void poll();
    await clock.advance(commitMs / 2);
  }

  /** Readers tell a rewrite from an edit by these properties, and undo groups no patches. */
  function expectOneRewriteOfEachRecord() {
    const entries = rewritten();
    const causes = entries.map(({ command, commandId, actor, reason }) =>
      [command, commandId.slice(0, 15), actor ?? 'no actor', reason].join(', '),
    );
    expect(new Set(causes)).toEqual(
      new Set(['PatchDisk, 6d657461-6400-8, no actor, the kind disk was changed']),
    );
    expect([entries.length, new Set(entries.map(({ key }) => key)).size]).toEqual([total, total]);
    const stored = logs.flatMap((log) => [...log.machine.records.records('disk')]);
    expect(stored.filter(({ value }) => value.mb === value.gb * 1024)).toHaveLength(total);
  }

  beforeEach(() => {
    finished = new Set();
    for (const [at, log] of logs.entries()) {
      log.kinds({ type: 'ApplyKind', written: disk });
      for (let gb = 0; gb < sizes[at]; gb += 1) log.send('PutDisk', { name: `p${at}-${gb}`, gb });
      log.kinds({ type: 'ApplyKind', written: { ...disk, fields: { ...disk.fields, mb } } });
      log.kinds({ type: 'SettleKind', kind: 'disk', generation: 2, refused: null });
    }
    entriesBefore = new Map(logs.map((log) => [log, log.applied.length]));
  });

  it('runs four partitions at once and never pauses on an idle cluster', async () => {
    void poll();
    expect([await finish(), partitionsAtOnce]).toEqual([workedMs, 4]);
    expectOneRewriteOfEachRecord();
  });

  it('runs one partition at a time, and pauses for 1.5 times its work, on a busy cluster', async () => {
    node.load = 1;
    void poll();
    expect((await finish()) / workedMs).toBeCloseTo(2.5, 0);
    expect(partitionsAtOnce).toBe(1);
    expectOneRewriteOfEachRecord();
  });

  it('slows down after its current slice when load begins', async () => {
    await start(0);
    node.load = 1;
    await runUntil(() => inFlight.length === 0);
    [partitionsAtOnce, workedMs] = [0, 0];
    expect((await finish()) / workedMs).toBeGreaterThan(2);
    expect(partitionsAtOnce).toBe(1);
    expectOneRewriteOfEachRecord();
  });

  it('continues after a change of leader that hides the outcomes of its commands', async () => {
    await start(0);
    expect(inFlight.length).toBeGreaterThan(0);
    node.term = 2;
    await finish();
    expectOneRewriteOfEachRecord();
  });

  it('changes nothing while writes are paused, and continues afterwards', async () => {
    const setPaused = (paused) =>
      logs.forEach((log) => log.commit(encodeJsonLogEntry('pause', log.stamp(), { paused })));
    await start(0);
    const { length } = rewritten();
    setPaused(true);
    await clock.advance(commitMs);
    const logged = newEntries().length;
    await clock.advance(3_000);
    expect([rewritten().length, newEntries().length, finished.size]).toEqual([length, logged, 0]);
    setPaused(false);
    await finish();
    expectOneRewriteOfEachRecord();
  });

  it('logs nothing while a disk is full, says why, and continues afterwards', async () => {
    await start(0);
    node.shortages = [{ node: 'n2', limit: 'disk' }];
    await clock.advance(commitMs);
    const { length } = newEntries();
    await clock.advance(3_000);
    expect([newEntries().length, finished.has(1)]).toEqual([length, false]);
    expect(lastReply.progress[0].shortage).toBe('the disk of node n2 is nearly full');
    node.shortages = [];
    await finish();
    expectOneRewriteOfEachRecord();
  });

  it('lets a locked key hold up neither the rest of its slice nor other partitions', async () => {
    node.refuses = (entry) => Buffer.from(entry).includes('"p0-7"');
    await start(0);
    await clock.advance(3_000);
    expect([...finished].sort()).toEqual([2, 3, 4, 5]);
    expect(rewritten()).toHaveLength(4 * 5 + 255);
    node.refuses = () => false;
    await finish();
    expectOneRewriteOfEachRecord();
  });
});

describe('a cascade', () => {
  it.each([
    ['never pauses on an idle cluster', 0, 1],
    ['pauses for as long as it works on a busy cluster', 1, 2],
  ])('%s', async (_what, clientLoad, slowdown) => {
    const log = logOf(1);
    const parent = { kind: 'rack', by: ['rack'], required: true };
    const rack = { kind: 'rack', about: 'Racks', key: ['rack'], cascade: true };
    for (const written of [rack, { ...disk, key: ['rack', 'name'], parent }])
      log.kinds({ type: 'ApplyKind', written });
    log.send('PutRack', { rack: 'r' });
    for (let gb = 0; gb < 60; gb += 1) log.send('PutDisk', { rack: 'r', name: `d${gb}`, gb });
    log.send('DeleteRack', { rack: 'r' });
    node.load = clientLoad;
    const cascades = new CascadeRunner(
      consensus,
      machines,
      propagator,
      directory,
      writer,
      load,
      clock,
      console,
    );
    cascades.start();
    await runUntil(() => inFlight.length > 0);
    const elapsedMs = await runUntil(() => log.machine.records.size === 0);
    expect(elapsedMs / workedMs).toBeCloseTo(slowdown, 0);
    await cascades.stop();
  });
});
