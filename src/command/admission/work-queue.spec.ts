import { describe, expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { NodeLoad } from '../../limits/node-load.js';
import { WorkQueue } from './work-queue.js';

const COSTLY = { units: 730_000, bytes: 4_000, ms: 90 };
const CHEAP = { units: 30, bytes: 200, ms: 1 };

/** A node that runs the commands which the queue starts, one at a time and in order. */
function node(fairWindow = 32) {
  const clock = new ManualClock();
  const machines: any = { onWork: null };
  const queue = new WorkQueue({ fairWindow }, clock, machines, new NodeLoad(clock));
  const log: any[] = [];
  const [busyMs, errors]: [Record<string, number>, any[]] = [{}, []];
  const send = (namespace, cost, isRepeated = false) => {
    const place = cost.units === 0 ? null : queue.enter(namespace, cost.bytes);
    const again = () => isRepeated && send(namespace, cost, true);
    const append = () => log.push({ namespace, cost, place, again });
    if (!place?.turn) append();
    else place.turn.then(append, (error) => errors.push(error) && again());
  };
  const run = async (ms) => {
    for (const end = clock.monotonic() + ms; clock.monotonic() < end;) {
      const { namespace, cost, place, again } = log.shift() ?? {};
      await clock.advance(cost?.ms ?? 10);
      if (cost === undefined) continue;
      busyMs[namespace] = (busyMs[namespace] ?? 0) + cost.ms;
      machines.onWork?.({ namespace, ...cost });
      if (place) queue.leave(place);
      again();
      await Promise.resolve();
    }
  };
  const flood = (namespace, cost, callers = 32) => {
    for (let nth = 0; nth < callers; nth += 1) send(namespace, cost, true);
  };
  return { clock, machines, log, busyMs, errors, send, flood, run };
}

describe('the work queue', () => {
  it('lets a lone namespace use all the time, with one costly command in the log', async () => {
    const { flood, run, log, busyMs } = node();
    flood('costly', COSTLY);
    expect(log).toHaveLength(1);
    await run(9_000);
    expect([log.length, busyMs['costly']]).toEqual([1, 9_000]);
  });

  it('rejects no command of a burst in a lone namespace', async () => {
    const { send, run, busyMs, errors } = node();
    for (let nth = 0; nth < 100; nth += 1) send('costly', COSTLY);
    await run(9_000);
    expect([errors, busyMs['costly']]).toEqual([[], 9_000]);
  });

  it('leaves five sixths of the time to a namespace with cheap commands', async () => {
    const { flood, run, busyMs, errors } = node();
    flood('costly', COSTLY);
    flood('small', { units: 0, bytes: 200, ms: 10 }, 1);
    await run(10_000);
    expect(busyMs['small']).toBeGreaterThan(8_000);
    expect(busyMs['costly']).toBeGreaterThan(1_500);
    expect(errors[0]).toMatchObject({ code: 'OVERLOADED', details: { limit: 'workWaitMsMax' } });
  });

  it('counts the work that other leaders have proposed', async () => {
    const { send, machines, log, clock } = node();
    send('costly', CHEAP);
    machines.onWork({ namespace: 'small', ...CHEAP });
    for (let nth = 0; nth < 3; nth += 1) machines.onWork({ namespace: 'costly', ...COSTLY });
    await clock.advance(1_000);
    send('costly', CHEAP);
    await clock.advance(400);
    expect(log).toHaveLength(1);
    await clock.advance(100);
    expect(log).toHaveLength(2);
  });

  it('lets costly namespaces share all the time', async () => {
    const { flood, run, busyMs } = node();
    for (const namespace of ['a', 'b']) flood(namespace, COSTLY, 8);
    await run(3_600);
    expect(busyMs).toEqual({ a: 1_800, b: 1_800 });
  });

  it('does not limit commands with cheap checks', async () => {
    const { flood, run, log } = node();
    flood('a', CHEAP, 1_000);
    flood('b', CHEAP, 1);
    await run(60);
    expect(log).toHaveLength(1_001);
  });

  it('starts waiting commands even if the running ones never end', async () => {
    const { send, clock, log } = node();
    for (let nth = 0; nth < 2; nth += 1) send('costly', COSTLY);
    await clock.advance(1_000);
    expect(log).toHaveLength(2);
  });

  it('measures nothing once the commands with expressions have ended', async () => {
    const { send, run, machines } = node();
    send('costly', COSTLY);
    expect(machines.onWork).not.toBeNull();
    await run(2_200);
    expect(machines.onWork).toBeNull();
  });

  it('is turned off by a window of 0', () => {
    const { flood, log } = node(0);
    flood('costly', COSTLY);
    expect(log).toHaveLength(32);
  });
});
