import { pino } from 'pino';
import { afterEach, describe, expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { LifecycleHooks } from '../common/lifecycle-hooks.js';
import { FaultMonitor } from './fault-monitor.js';
import { NodeLifecycle } from './node-lifecycle.js';
import { STOP_SIGNALS } from './stop-signals.js';

const SERVING = { state: 'serving', mayLead: true, isSubscribed: true };
const DRAINED = { state: 'drained', mayLead: false, isSubscribed: false };
const STATUS_WITH = {
  operator: DRAINED,
  disk: DRAINED,
  removal: DRAINED,
  clock: { ...SERVING, mayLead: false },
  slowness: { ...SERVING, isSubscribed: false },
};
type Reason = keyof typeof STATUS_WITH;
const REASONS = Object.keys(STATUS_WITH) as Reason[];

/** Starts a node that leads four partitions, and takes 100 ms to hand them over. */
async function startNode() {
  const clock = new ManualClock();
  const faults = { disk: false, clock: false, slowness: false };
  const node = { mayLead: true, isSubscribed: false, leads: 4, hasSuccessor: true };
  const faultyDrains: boolean[] = [];
  const listeners = { leaving: () => {}, serving: (_id: number, _is: boolean) => {} };
  const consensus = {
    start: async () => undefined,
    waitUntilServing: async () => undefined,
    onServing: (listener) => (listeners.serving = listener),
    drain: async (_ms: number, isFaulty: boolean) => {
      faultyDrains.push(isFaulty);
      node.mayLead = false;
      await new Promise<void>((resolve) => clock.after(100, resolve));
      if (node.hasSuccessor && !node.mayLead) node.leads = 0;
    },
    undrain: () => void (node.mayLead = true),
    countLedPartitions: () => node.leads,
  };
  const strategy = {
    openAdmin: () => undefined,
    openShared: () => void (node.isSubscribed = true),
    closeShared: async () => void (node.isSubscribed = false),
    pending: () => 0,
    groups: { hasJoined: true },
  };
  const [logger, hooks] = [pino({}, { write: () => undefined }), new LifecycleHooks()];
  const membership = { onLeaving: (listener) => (listeners.leaving = listener) };
  const broker = { waitForBroker: async () => undefined };
  const parts = [{}, consensus, logger, { state: 'starting' }, hooks, strategy, membership, broker];
  const lifecycle = new NodeLifecycle(...parts, clock);
  const raft = { isLeftBehind: () => faults.disk, isAvoided: () => faults.slowness };
  const clocks = {
    get isOff() {
      return faults.clock;
    },
  };
  new FaultMonitor(raft, clocks, lifecycle, logger, clock, hooks);
  void lifecycle.untilStopped({ http: '', probes: '' });
  await clock.advance(1_000);

  const status = () => {
    const { mayLead, isSubscribed } = node;
    return { state: lifecycle.state, mayLead, isSubscribed };
  };
  /** Begins or ends a reason as its source does, and returns the status that follows. */
  const set = async (reason: Reason, applies: boolean) => {
    if (reason === 'removal') listeners.leaving();
    else if (reason !== 'operator') faults[reason] = applies;
    else if (applies) void lifecycle.drain();
    else lifecycle.undrain();
    await clock.advance(1_500);
    return status();
  };
  return { clock, node, faultyDrains, listeners, lifecycle, status, set };
}

afterEach(() => {
  for (const signal of STOP_SIGNALS) process.off(signal, process.listeners(signal).at(-1)!);
});

describe('the reasons for which a node is out of service', () => {
  // A removal does not end.
  const pairs = REASONS.filter((one) => one !== 'removal').flatMap((one) =>
    REASONS.filter((other) => other !== one).map((other) => [one, other]),
  );

  it.each(pairs)('the end of %s does not cancel %s', async (ending, lasting) => {
    const { set } = await startNode();
    expect(await set(ending, true)).toEqual(STATUS_WITH[ending]);
    await set(lasting, true);
    expect(await set(ending, false)).toEqual(STATUS_WITH[lasting]);
    expect(await set(lasting, false)).toEqual(lasting === 'removal' ? DRAINED : SERVING);
  });

  it('an undrain names the reasons that keep the node drained', async () => {
    const { lifecycle, set } = await startNode();
    for (const reason of ['disk', 'slowness'] as const) await set(reason, true);
    lifecycle.undrain();
    expect(lifecycle.drainReasons).toEqual(['disk']);
  });

  it('an undrain ends a drain that has only just begun', async () => {
    const { clock, lifecycle, status } = await startNode();
    const drained = lifecycle.drain();
    lifecycle.undrain();
    await clock.advance(1_000);
    await drained;
    expect(status()).toEqual(SERVING);
  });

  it('a drain that another reason interrupts still returns only when it is complete', async () => {
    const { clock, lifecycle } = await startNode();
    const state = lifecycle.drain().then(() => lifecycle.state);
    await clock.advance(50);
    lifecycle.setReason('slowness', true);
    await clock.advance(500);
    expect(await state).toBe('drained');
  });

  it('a drain without a successor is rejected, and does not cancel slowness', async () => {
    const { clock, node, lifecycle, status, set } = await startNode();
    node.hasSuccessor = false;
    await set('slowness', true);
    const error = lifecycle.drain().catch((thrown: unknown) => thrown);
    await clock.advance(200);
    expect(await error).toMatchObject({ details: { rule: 'drain-needs-successor' } });
    expect(status()).toEqual(STATUS_WITH.slowness);
  });

  it.each(['disk', 'clock'] as const)('%s waits for a successor', async (reason) => {
    const { clock, node, faultyDrains, status, set } = await startNode();
    node.hasSuccessor = false;
    expect(await set(reason, true)).toEqual(SERVING);
    await clock.advance(3_000);
    expect(faultyDrains).toEqual([true]);
    node.hasSuccessor = true;
    await clock.advance(4_000);
    expect(status()).toEqual(STATUS_WITH[reason]);
  });

  it.each(['operator', 'clock'] as const)('%s ends when the node has to lead', async (reason) => {
    const { clock, node, listeners, status, set } = await startNode();
    await set(reason, true);
    Object.assign(node, { leads: 1, hasSuccessor: false });
    listeners.serving(0, true);
    await clock.advance(3_500);
    expect(status()).toEqual(SERVING);
  });
});
