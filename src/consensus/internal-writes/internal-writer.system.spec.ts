import { beforeEach, describe, expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { CascadeSweeper, encodeJsonLogEntry } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { createSinglePartitionDriver } from '../testing/create-single-partition-driver.js';
import { ClusterHeadroom } from './cluster-headroom.js';
import { InternalWriter } from './internal-writer.js';
import { KindChangeCoordinator } from '../kind-changes/kind-change-coordinator.js';
import { KindChangeJobRunner } from '../kind-changes/kind-change-job-runner.js';

const total = 20;
const text = { type: 'text', optional: true };
const shelf = { kind: 'shelf', about: 'Shelves', key: ['shelf'], cascade: true };
const note = {
  kind: 'note',
  about: 'Notes',
  key: ['shelf', 'name'],
  parent: { kind: 'shelf', by: ['shelf'], required: true },
  fields: { body: text },
};
const renamed = {
  fields: { body: { ...text, from: 'self.copy' }, copy: { ...text, from: 'self.body' } },
};
const unique = { uniqueInNamespace: ['body'] };
const plenty = { memoryBytes: 1e9, diskBytes: 1e9, partitions: [1] };

let log, clock, rooms, follower, cluster, writer, coordinator;
const kind = () => log.machine.kinds.find('note');
const count = (field) =>
  [...log.machine.records.records('note')].filter(({ value }) => field in value).length;
const progress = () => coordinator.progressOf('note', kind().generation);
const apply = (options) =>
  coordinator.change({ type: 'ApplyKind', written: { ...note, ...options } });
async function change(options) {
  await apply(options);
  await clock.advance(3_000);
}
/** Passes the check of a change without running it, and then starts the rewrite. */
async function rewrite(options) {
  await apply(options);
  await coordinator.change({
    type: 'SettleKind',
    kind: 'note',
    generation: kind().generation,
    refused: null,
  });
  await clock.advance(3_000);
}

// The node n1 leads all partitions, and n2 is a follower.
beforeEach(() => {
  [log, clock] = [new StateMachineHarness(BUILT_IN_KINDS), new ManualClock()];
  [rooms, cluster] = [{ n1: { ...plenty }, n2: { ...plenty } }, { featureLevel: 10 }];
  follower = { isSilent: false };
  log.level = 10;
  for (const written of [shelf, note]) log.kinds({ type: 'ApplyKind', written });
  log.send('PutShelf', { shelf: 's' });
  for (let at = 0; at < total; at += 1)
    log.send('PutNote', { shelf: 's', name: `n${at}`, body: String(at).padEnd(200, 'x') });

  const consensus = {
    node: { self: 'n1' },
    leaderOf: () => 'n1',
    termOf: () => 1,
    serves: () => true,
    proposeSystem: async (_stamp, { step }) => {
      log.commit(encodeJsonLogEntry('kinds', log.stamp(), step));
      return { accepted: true };
    },
  };
  const directory = {
    known: true,
    isGathered: () => false,
    cluster: () => cluster,
    members: () => ['n1', 'n2'],
    map: () => ({ partitions: () => [1] }),
  };
  const peers = {
    askOrNull: async (node, _noun, verb) =>
      verb === 'headroom' && !follower.isSilent ? structuredClone(rooms[node]) : null,
  };
  const kinds = {
    get now() {
      return log.machine.kinds;
    },
  };
  const logger = { warn: () => undefined };
  const raft = {
    self: 'n1',
    resourcesOf: (node) => ({
      diskSpace: rooms[node]?.diskBytes === 0 ? 'low' : 'enough',
      isMemoryFull: rooms[node]?.memoryBytes === 0,
    }),
  };
  const headroom = new ClusterHeadroom({ read: () => rooms.n1 }, directory, peers, raft);
  const ports = { machine: () => log.machine, stamp: () => log.stamp() };
  writer = new InternalWriter(createSinglePartitionDriver(log, 10, clock), ports, headroom);
  const machines = { has: () => true, user: () => log.machine };
  const jobs = new KindChangeJobRunner(
    consensus,
    machines,
    { propagate: () => null },
    directory,
    clock,
    logger,
    writer,
    { measure: () => 1 },
  );
  coordinator = new KindChangeCoordinator(
    consensus,
    kinds,
    directory,
    jobs,
    peers,
    clock,
    logger,
    headroom,
  );
  coordinator.start();
});

describe.each([
  ['n1', 'memory'],
  ['n2', 'memory'],
  ['n1', 'disk'],
  ['n2', 'disk'],
])('when %s is short of %s', (node, limit) => {
  const leave = (bytes) => (rooms[node][`${limit}Bytes`] = bytes);

  it('a rename that does not fit is refused, and accepted once it fits', async () => {
    leave(total * 200);
    await change(renamed);
    expect(kind().refused.reason).toMatch(
      new RegExp(`needs at least .* of ${limit}.* on node ${node}`),
    );
    expect([kind().written, kind().next, count('copy')]).toEqual([note, undefined, 0]);
    leave(total * 1_000);
    await change(renamed);
    expect([kind().refused, kind().next, count('copy')]).toEqual([undefined, undefined, total]);
  });

  it('a rewrite logs nothing, says why, and continues later', async () => {
    leave(0);
    await rewrite(renamed);
    const { length } = log.entries;
    await clock.advance(3_000);
    expect([count('copy'), log.entries.length]).toEqual([0, length]);
    expect(progress()).toMatchObject({
      step: 'rewrite',
      paused: `the ${limit} of node ${node} is nearly full`,
    });
    leave(1e9);
    await clock.advance(3_000);
    expect([kind().next, count('copy')]).toEqual([undefined, total]);
  });

  it('a new unique constraint is refused and leaves no claim', async () => {
    leave(0);
    await change(unique);
    expect(kind().refused.reason).toContain(`on node ${node}`);
    expect([kind().next, log.machine.records.countOf('_unique')]).toEqual([undefined, 0]);
  });

  it('claims are released, cascades run, and a kind is removed with its records', async () => {
    await change(unique);
    expect(log.machine.records.countOf('_unique')).toBe(total);
    leave(0);
    await change({});
    expect(log.machine.records.countOf('_unique')).toBe(0);

    log.send('PutShelf', { shelf: 't' });
    log.send('PutNote', { shelf: 't', name: 'last' });
    log.send('DeleteShelf', { shelf: 's' });
    const ports = { clock, driver: writer, newCommandId: () => log.freshId() };
    for await (const _slice of new CascadeSweeper(ports, 1, log.machine).sweep());
    expect(log.machine.records.size).toBe(2);

    await coordinator.change({ type: 'RemoveKind', kind: 'note', withRecords: true });
    await clock.advance(3_000);
    expect([kind(), log.machine.records.size]).toEqual([null, 1]);
  });
});

describe('while writes are paused', () => {
  function setPaused(paused) {
    cluster.pause = { stage: paused ? 'paused' : 'resumed' };
    log.commit(encodeJsonLogEntry('pause', log.stamp(8), { paused }));
    return log.entries.length;
  }

  it.each([
    ['rename', renamed],
    ['unique constraint', unique],
  ])('a pending %s logs nothing, says why, and continues later', async (_what, options) => {
    await apply(options);
    const length = setPaused(true);
    await clock.advance(40_000);
    expect([log.entries.length, progress().paused]).toEqual([
      length,
      expect.stringContaining('paused'),
    ]);
    setPaused(false);
    await clock.advance(3_000);
    expect([kind().next, kind().written]).toEqual([undefined, { ...note, ...options }]);
  });

  it('only an unchanged kind can be applied', async () => {
    setPaused(true);
    expect(await apply({})).toBe(log.machine.kinds.generation);
    await expect(apply(unique)).rejects.toMatchObject({ details: { limit: 'writesPaused' } });
  });

  it('a cascade waits', async () => {
    log.send('DeleteShelf', { shelf: 's' });
    const ports = { clock, driver: writer, newCommandId: () => log.freshId() };
    const sweeper = new CascadeSweeper(ports, 1, log.machine);
    const length = setPaused(true);
    for await (const _slice of sweeper.sweep());
    expect(log.entries).toHaveLength(length);
    setPaused(false);
    for await (const _slice of sweeper.sweep());
    expect(log.machine.records.size).toBe(0);
  });
});

describe('a change of a kind', () => {
  it('drops a field while memory is short', async () => {
    rooms.n2.memoryBytes = 0;
    await change({ fields: {}, dropped: ['body'] });
    expect([kind().refused, kind().next, count('body')]).toEqual([undefined, undefined, 0]);
  });

  it.each([
    ['holds other partitions', { memoryBytes: 0, diskBytes: 0, partitions: [2] }],
    ['does not know the request', null],
  ])('is not limited by a node that %s', async (_what, room) => {
    rooms.n2 = room;
    if (room !== null) cluster.placement = { partitions: [{ holders: ['n1'] }] };
    await change(renamed);
    expect(count('copy')).toBe(total);
  });

  it('is refused if a node reported full memory before it stopped answering', async () => {
    rooms.n2.memoryBytes = 0;
    follower.isSilent = true;
    await change(renamed);
    expect(kind().refused.reason).toContain('of memory on node n2');
  });

  it('only warns of an exceeded quota', async () => {
    cluster.quotas = { prod: { recordBytes: log.machine.records.shareOf('prod').bytes + 100 } };
    await change(renamed);
    expect(count('copy')).toBe(total);
    expect(coordinator.warningsOf('note')).toEqual([expect.stringContaining('namespace prod')]);
    await change({ ...renamed, about: 'Memos' });
    expect(coordinator.warningsOf('note')).toEqual([]);
  });
});
