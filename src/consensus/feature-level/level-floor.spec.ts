import { describe, expect, it } from '@jest/globals';
import {
  decodeStateMachineEntry,
  encodeJsonLogEntry,
  SystemStateMachine,
} from '@metad/state-machine';
import { createConsensusService } from '../testing/create-consensus-service.js';
import { PartitionDirectory } from '../state/partition-directory.js';
import { LevelFloor } from './level-floor.js';

const disks = { n1: 'd1', n2: 'd2', n3: 'd3' };
const stampAt = (level) => ({ time: 1_000, monotonic: 0, level });
const earlier = (knownLevel, featureLevel) => ({ version: '0.1.0', knownLevel, featureLevel });
const previous = (featureLevel) => ({ knownLevel: 11, lowestLevel: 10, featureLevel });
const current = (featureLevel) => ({ knownLevel: 12, lowestLevel: 11, featureLevel });

/** Creates the node n1, whose partition 0 commits every proposal at once. */
function createNode(featureLevel, reports = {}) {
  const directory = new PartitionDirectory();
  const system = new SystemStateMachine((state) => directory.update(state));
  const apply = (data) => system.apply({ index: system.appliedIndex() + 1, kind: 'command', data });
  const store = (command) => apply(encodeJsonLogEntry('system', stampAt(featureLevel), command));
  const began = { disks, partitions: 2 };
  store({ type: 'InitCluster', clusterId: 'c', incarnation: 'i', began, featureLevel });
  const proposedLevels = [];
  let changeLeader;
  const consensus = createConsensusService({
    onLeaderChange: (listener) => (changeLeader = listener),
    propose: (_partition, data, observer) => {
      proposedLevels.push(decodeStateMachineEntry(data, true).level);
      observer.applied(apply(data));
    },
  });
  const timers = new Set();
  const clock = {
    now: () => 1_000,
    monotonic: () => 0,
    after: (_ms, run) => (timers.add(run), () => timers.delete(run)),
  };
  const nodeInfo = { node: 'n1', version: '0.12.0', waitingReason: undefined };
  const warnings = [];
  const floor = new LevelFloor(
    consensus,
    { system, members: { disks } },
    { askOrNull: async (node) => reports[node] ?? null },
    { retryAcrossOutages: (ask) => ask() },
    nodeInfo,
    clock,
    { info: () => undefined, warn: (about) => warnings.push(about) },
  );
  const lead = () => changeLeader({ partition: 0, term: 1, serving: true });
  const runRound = async () => {
    for (const run of [...timers]) if (timers.delete(run)) run();
    await new Promise(setImmediate);
  };
  const parts = { floor, consensus, directory, system, nodeInfo };
  return { ...parts, proposedLevels, warnings, timers, store, lead, runRound };
}

describe('before Raft starts', () => {
  async function startWaiting(reports, storedLevel: number | null = 5) {
    const node = createNode(5, reports);
    const wait = { isOver: false };
    void node.floor
      .waitForEarlierReleases(
        async () => storedLevel && { ...node.system.state(), featureLevel: storedLevel },
      )
      .then(() => (wait.isOver = true));
    await node.runRound();
    return { ...node, wait };
  }

  it('waits, and gives the upgrade step once, until the earlier release has stopped', async () => {
    const reports = { n2: earlier(5, 5), n3: earlier(9, 5) };
    const { wait, nodeInfo, warnings, runRound } = await startWaiting(reports);
    await runRound();
    expect(wait.isOver).toBe(false);
    expect(nodeInfo.waitingReason).toMatch(/runs on n2, n3 below feature level 11.* stop all/);
    expect(warnings).toHaveLength(1);
    Object.assign(reports, { n2: null, n3: current(null) });
    await runRound();
    expect(wait.isOver).toBe(true);
    expect(nodeInfo.waitingReason).toBeUndefined();
  });

  it('names the raise as the step if the earlier release supports the level', async () => {
    const { nodeInfo } = await startWaiting({ n2: previous(10) }, 10);
    expect(nodeInfo.waitingReason).toMatch(/runs on n2 below .*cluster level --raise.*some writes/);
    expect(nodeInfo.waitingReason).not.toContain('stop all');
  });

  it.each([
    ['release 0.10 at level 10', { n2: earlier(10, 10) }, false],
    ['release 0.10 that is starting', { n2: earlier(10, null) }, false],
    ['release 0.11 at level 10', { n2: previous(10) }, false],
    ['release 0.11 that is starting', { n2: previous(null) }, false],
    ['release 0.11 at level 11', { n2: previous(11) }, true],
    ['this release before the raise', { n2: current(5) }, true],
    ['a late member of a raised cluster', { n2: earlier(10, 10), n3: current(11) }, true],
    ['silent members', {}, false],
  ])('decides whether to go on beside %s', async (_, reports, goesOn) => {
    expect((await startWaiting(reports)).wait.isOver).toBe(goesOn);
  });

  it('waits for silent members, and goes on waiting if they start an earlier release', async () => {
    const reports = {};
    const { wait, nodeInfo, runRound } = await startWaiting(reports, 10);
    expect(nodeInfo.waitingReason).toMatch(/at feature level 10,.* on n2, n3\./);
    Object.assign(reports, { n2: previous(null), n3: previous(null) });
    await runRound();
    Object.assign(reports, { n2: previous(10), n3: previous(10) });
    await runRound();
    expect(wait.isOver).toBe(false);
    expect(nodeInfo.waitingReason).toContain('an earlier release runs on n2, n3');
    Object.assign(reports, { n2: previous(11) });
    await runRound();
    expect(wait.isOver).toBe(true);
  });

  it.each([11, null])(
    'does not wait for silent or starting members if it has stored level %s',
    async (level) => {
      expect((await startWaiting({ n2: previous(null) }, level)).wait.isOver).toBe(true);
    },
  );

  it('goes on beside a late member if its own log has the raise', async () => {
    expect((await startWaiting({ n2: previous(10) }, 11)).wait.isOver).toBe(true);
  });

  it.each([
    ['a missing majority', {}, true],
    ['an earlier release', { n2: previous(10) }, false],
  ])('decides whether a recovery ends the wait for %s', async (_, reports, goesOn) => {
    const { floor, wait, runRound } = await startWaiting(reports, 10);
    expect(floor.stopWaitingForMajority()).toBe(goesOn);
    await runRound();
    expect(wait.isOver).toBe(goesOn);
  });

  it('ends the wait when the node stops', async () => {
    const { floor, wait, runRound } = await startWaiting({ n2: earlier(5, 5) });
    await floor.stop();
    await runRound();
    expect(wait.isOver).toBe(true);
  });
});

describe('below the lowest served level', () => {
  it('routes no request and proposes no other command', async () => {
    const { directory, consensus, proposedLevels, lead } = createNode(10);
    lead();
    const starting = expect.objectContaining({ code: 'NO_LEADER' });
    expect(directory.known).toBe(false);
    expect(() => directory.cluster()).toThrow(starting);
    expect(() => directory.partitionOf('key', false, 'shop')).toThrow(starting);
    const pause = consensus.proposeSystem(stampAt(10), { type: 'SetPause', paused: true });
    await expect(pause).rejects.toEqual(starting);
    expect(proposedLevels).toEqual([]);
  });

  it('raises the level once it leads, without the silent members', async () => {
    const { floor, directory, proposedLevels, warnings, timers, lead, runRound } = createNode(2);
    floor.start();
    await runRound();
    expect(proposedLevels).toEqual([]);
    lead();
    await runRound();
    await runRound();
    expect(proposedLevels).toEqual([2]);
    expect(directory.cluster()).toMatchObject({ featureLevel: 11, incarnation: 'i' });
    expect(warnings).toEqual([{ before: 2, featureLevel: 11 }]);
    expect(timers.size).toBe(0);
  });

  it('holds the raise back while an earlier release has returned', async () => {
    const reports = { n3: earlier(9, 9) };
    const { floor, directory, nodeInfo, lead, runRound } = createNode(9, reports);
    floor.start();
    lead();
    await runRound();
    expect(directory.known).toBe(false);
    expect(nodeInfo.waitingReason).toContain('runs on n3');
    reports.n3 = null;
    await runRound();
    expect(directory.known).toBe(true);
    expect(nodeInfo.waitingReason).toBeUndefined();
  });

  it('raises a paused cluster with an entry of level 11, and keeps the pause', async () => {
    const { floor, directory, proposedLevels, store, lead, runRound } = createNode(8);
    store({ type: 'SetPause', paused: true });
    floor.start();
    lead();
    await runRound();
    expect(proposedLevels).toEqual([11]);
    expect(directory.cluster()).toMatchObject({ featureLevel: 11, pause: { stage: 'pausing' } });
  });
});

it('leaves a cluster at level 11 alone', async () => {
  const { floor, directory, proposedLevels, lead, runRound } = createNode(11);
  floor.start();
  lead();
  await runRound();
  expect(proposedLevels).toEqual([]);
  expect(directory.cluster().featureLevel).toBe(11);
});
