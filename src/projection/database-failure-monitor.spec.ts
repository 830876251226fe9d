import { expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { DatabaseFailureMonitor } from './database-failure-monitor.js';

const full = { projection: 'item', reason: 'the disk is full' };

/** Starts n1, which writes partition 1, and n2, which receives its notices. */
function startNodes() {
  const clock = new ManualClock();
  const state = { open: null, refusal: null, failures: [], isWriter: true, isCut: false };
  const notices = [];
  const idle = {
    clock,
    linkOutage: () => null,
    openFailure: () => null,
    pools: () => [],
    writeFailures: () => [],
    writtenPartitions: () => [1],
    notifyPeers: () => undefined,
    isWriter: () => state.isWriter,
  };
  const n2 = new DatabaseFailureMonitor(idle);
  const recheckConnecting = async () => {
    if (state.refusal !== null) throw new Error(state.refusal);
  };
  const n1 = new DatabaseFailureMonitor({
    ...idle,
    openFailure: () => state.open,
    pools: () => [{ recheckConnecting }],
    writeFailures: () => state.failures,
    notifyPeers(notice) {
      notices.push(notice);
      if (!state.isCut) n2.noteFailuresOf('n1', notice);
    },
  });
  n1.start();
  return { clock, state, notices, n1, n2 };
}

it.each([
  ['open', 'no privilege', null, 'no privilege'],
  ['refusal', 'too many connections', null, 'too many connections'],
  ['failures', [{ projection: null, reason: 'read-only' }], [], 'read-only'],
])('reports the failure in "%s" for as long as it lasts', async (field, bad, good, reason) => {
  const { clock, state, n1 } = startNodes();
  state[field] = bad;
  await clock.advance(2_500);
  expect(n1.reason).toBe(reason);
  state[field] = good;
  await clock.advance(1_000);
  expect(n1.reason).toBeNull();
});

it('ignores a failure that a retry soon ends', async () => {
  const { clock, state, notices, n1 } = startNodes();
  Object.assign(state, { open: 'a lock', failures: [{ projection: null, reason: 'a deadlock' }] });
  await clock.advance(1_500);
  expect([n1.reason, n1.findOwnFailure('item')]).toEqual([null, null]);
  Object.assign(state, { open: null, failures: [] });
  await clock.advance(5_000);
  expect(notices).toEqual([]);
});

it("tells the peers which of a projection's rows it cannot write, and when it can again", async () => {
  const { clock, state, n1, n2 } = startNodes();
  state.failures = [full];
  await clock.advance(10_500);
  expect([n1.reason, n1.findOwnFailure('item'), n1.findOwnFailure('other')]).toEqual([
    null,
    full,
    null,
  ]);
  expect(n2.findPeerFailure('item', 1)).toBe('node n1 cannot write the rows: the disk is full');
  expect([n2.findPeerFailure('item', 2), n2.findPeerFailure('other', 1)]).toEqual([null, null]);
  state.failures = [];
  expect(n1.findOwnFailure('item')).toBeNull();
  await clock.advance(1_000);
  expect(n2.findPeerFailure('item', 1)).toBeNull();
});

it.each([{ isWriter: false }, { isCut: true }])('ignores a notice after %j', async (change) => {
  const { clock, state, n2 } = startNodes();
  state.failures = [full];
  await clock.advance(2_500);
  Object.assign(state, change);
  await clock.advance(3_000);
  expect(n2.findPeerFailure('item', 1)).toBeNull();
});
