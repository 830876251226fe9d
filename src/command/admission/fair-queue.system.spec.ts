import { describe, expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { NodeLoad } from '../../limits/node-load.js';
import { FairQueue, type FairQueuePlace } from './fair-queue.js';

function fairQueue(fairWindow = 4) {
  const clock = new ManualClock();
  const remembered = new Set();
  const machine = { outcomeOf: (_, commandId) => (remembered.has(commandId) ? {} : null) };
  const machines = { has: () => true, user: () => machine };
  const nodeLoad = new NodeLoad(clock);
  const queue = new FairQueue({ fairWindow }, clock, machines as never, nodeLoad);
  const started = new Map<string, number[]>();
  const running = new Map<string, FairQueuePlace[]>();
  const errors = [];
  const listOf = (lists, namespace) =>
    lists.get(namespace) ?? lists.set(namespace, []).get(namespace);
  let sent = 0;
  const sendOne = (
    namespace: string,
    id: number,
    { parts, steps = [], mayPass, isUrgent } = {} as never,
  ) => {
    const routed = {
      namespace,
      partition: 1,
      request: { commandId: `${id}` },
      checked: { parts, steps },
    };
    const place = queue.enter(routed as never, mayPass, isUrgent);
    const start = () => {
      listOf(started, namespace).push(id);
      listOf(running, namespace).push(place);
    };
    if (place.turn === null) start();
    else place.turn.then(start, (error) => errors.push({ id, code: error.code, ...error.details }));
  };
  const end = async (namespace: string, count: number) => {
    for (const place of listOf(running, namespace).splice(0, count)) {
      nodeLoad.on('commands').of(namespace).countCompletion();
      queue.leave(place);
    }
    await Promise.resolve();
  };
  return {
    clock,
    queue,
    errors,
    remembered,
    sendOne,
    end,
    /** The serial numbers of a namespace's commands, in the order in which they were started. */
    started: (namespace: string) => listOf(started, namespace),
    running: (namespace: string) => listOf(running, namespace),
    send(namespace: string, count: number, options?) {
      for (let nth = 0; nth < count; nth += 1) sendOne(namespace, (sent += 1), options);
    },
    /** Lets the node finish 100 commands of the flood every 100 ms, and calls `then` after each time. */
    async serve(seconds: number, then = () => undefined) {
      for (let step = 0; step < seconds * 10; step += 1) {
        await end('flood', 100);
        then();
        await clock.advance(100);
      }
    },
  };
}

describe('the fair queue', () => {
  it('gives a namespace that is alone no window', async () => {
    const { send, started, clock } = fairQueue();
    send('flood', 1);
    await clock.advance(300);
    send('flood', 199);
    expect(started('flood')).toHaveLength(200);
  });

  it('limits a flood to the window, in order, and lets the other namespace pass', async () => {
    const { send, end, started } = fairQueue();
    send('small', 1);
    send('flood', 100);
    expect(started('flood')).toEqual([2, 3, 4, 5]);
    send('small', 1);
    expect(started('small')).toEqual([1, 102]);
    await end('flood', 2);
    expect(started('flood')).toEqual([2, 3, 4, 5, 6, 7]);
  });

  it('counts a command for each 128 steps of a batch', async () => {
    const { send, end, started } = fairQueue();
    send('small', 1);
    send('long', 3, { steps: Array(1_000) });
    send('short', 5, { steps: Array(128) });
    expect([started('long').length, started('short').length]).toEqual([1, 4]);
    await end('long', 1);
    expect(started('long')).toHaveLength(2);
  });

  it('does not limit namespaces that are equally busy, even if they send in bursts', async () => {
    const { send, end, started, clock } = fairQueue();
    send('a', 100);
    send('b', 100);
    await clock.advance(100);
    expect(started('b')).toHaveLength(100);
    for (const namespace of ['a', 'b']) await end(namespace, 100);
    await clock.advance(100);
    for (const namespace of ['a', 'b']) send(namespace, 100);
    expect([started('a').length, started('b').length]).toEqual([200, 200]);
  });

  it('starts waiting commands even if the running ones never end', async () => {
    const { send, started, clock } = fairQueue();
    send('small', 1);
    send('flood', 12);
    await clock.advance(200);
    expect(started('flood')).toHaveLength(12);
  });

  it('lifts the limit a second after the other namespace has become idle', async () => {
    const { send, end, started, clock } = fairQueue();
    send('small', 1);
    send('flood', 200);
    await end('small', 1);
    await clock.advance(900);
    expect(started('flood').length).toBeLessThan(100);
    await clock.advance(100);
    expect(started('flood')).toHaveLength(200);
  });

  it('is turned off by a window of 0', () => {
    const { send, started } = fairQueue(0);
    send('small', 1);
    send('flood', 200);
    expect(started('flood')).toHaveLength(200);
  });
});

describe('the commands in progress', () => {
  it('begin at 256 log entries, and double with every round trip up to 4,096', async () => {
    const { send, end, running } = fairQueue();
    send('flood', 20_000);
    const counts = [];
    for (let trip = 0; trip < 7; trip += 1) {
      counts.push(running('flood').length);
      await end('flood', Infinity);
    }
    expect(counts).toEqual([256, 256, 512, 1_024, 2_048, 4_096, 4_096]);
  });

  it('are as many as the node finishes in a second', async () => {
    const { send, serve, running } = fairQueue();
    send('flood', 8_000);
    await serve(4);
    expect(running('flood').length).toBeGreaterThanOrEqual(900);
    expect(running('flood').length).toBeLessThanOrEqual(1_100);
  });

  it('include a transaction that awaits its parts, but not one that awaits a key', async () => {
    const { send, queue, running } = fairQueue();
    send('flood', 100, { parts: [] });
    const [first, second] = running('flood');
    queue.standAside(first, 'parts');
    await Promise.resolve();
    expect(running('flood')).toHaveLength(64);
    queue.standAside(second);
    await Promise.resolve();
    expect(running('flood')).toHaveLength(65);
  });

  it('do not include those that have been stuck for two seconds', async () => {
    const { send, started, clock } = fairQueue();
    send('flood', 300);
    await clock.advance(2_000);
    expect(started('flood')).toHaveLength(256);
    await clock.advance(100);
    expect(started('flood')).toHaveLength(300);
  });

  it('never keep out a renewal', () => {
    const { send, started } = fairQueue();
    send('flood', 1_000);
    send('flood', 1, { mayPass: true });
    expect(started('flood').at(-1)).toBe(1_001);
  });
});

describe('more commands than the node can finish', () => {
  it('all run in order if they come as one burst', async () => {
    const { send, serve, started, errors } = fairQueue();
    send('flood', 8_000);
    await serve(9);
    expect(errors).toEqual([]);
    expect(started('flood')).toEqual(Array.from({ length: 8_000 }, (_, at) => at + 1));
  });

  it('are refused at once if the excess lasts, until the queue is short', async () => {
    const { send, serve, started, errors } = fairQueue();
    await serve(5, () => send('flood', 150));
    expect(errors).toEqual([]);
    await serve(5, () => send('flood', 150));
    expect(errors[0]).toMatchObject({ code: 'OVERLOADED', limit: 'backlog', retryAfterMs: 250 });
    const waiting = 15_000 - started('flood').length - errors.length;
    expect(waiting).toBeGreaterThan(400);
    expect(waiting).toBeLessThan(600);

    errors.length = 0;
    await serve(15, () => send('flood', 50));
    send('flood', 3_000);
    await serve(4);
    expect(errors).toEqual([]);
  });

  it('wait behind a command whose reply travels with that of a renewal', async () => {
    const { send, end, started } = fairQueue();
    send('flood', 1_000);
    send('flood', 1, { isUrgent: () => true });
    await end('flood', 1);
    expect(started('flood').slice(255)).toEqual([256, 1_001]);
  });

  it('neither stop another namespace nor get it refused', async () => {
    const { send, end, serve, started, errors } = fairQueue(0);
    await serve(7, () => send('flood', 300));
    errors.length = 0;
    send('small', 40);
    expect(started('small')).toHaveLength(1);
    await end('small', 1);
    expect(started('small')).toHaveLength(2);
    await serve(0.2);
    expect([started('small').length, errors]).toEqual([40, []]);
  });

  it('fail after waiting for ten seconds', async () => {
    const { send, started, errors, clock } = fairQueue();
    send('flood', 2_000);
    await clock.advance(10_000);
    expect(errors).toHaveLength(2_000 - started('flood').length);
    expect(errors.at(-1)).toMatchObject({ id: 2_000, code: 'OVERLOADED', limit: 'backlog' });
  });
});

describe('a retry', () => {
  it('removes its waiting attempt, which then never runs', async () => {
    const { send, sendOne, end, started, errors, clock } = fairQueue();
    send('flood', 260);
    await clock.advance(1_500);
    sendOne('flood', 258);
    await end('flood', 256);
    expect(errors).toEqual([{ id: 258, code: 'OUTCOME_UNKNOWN' }]);
    expect(started('flood').slice(256)).toEqual([257, 259, 260, 258]);
  });

  it('ends a burst, because it shows that callers time out', async () => {
    const { send, sendOne, serve, errors } = fairQueue();
    send('flood', 8_000);
    await serve(2.5);
    sendOne('flood', 7_000);
    send('flood', 1);
    await serve(0.1);
    expect(errors).toMatchObject([
      { id: 7_000, code: 'OUTCOME_UNKNOWN' },
      { id: 7_000, limit: 'backlog' },
      { id: 8_001, limit: 'backlog' },
    ]);
  });

  it('does not remove an attempt that was sent at the same time', async () => {
    const { send, sendOne, end, started, errors } = fairQueue();
    send('flood', 257);
    sendOne('flood', 257);
    await end('flood', 2);
    expect([errors, started('flood').slice(-2)]).toEqual([[], [257, 257]]);
  });

  it('goes first, even under overload, if its attempt has begun or ended', async () => {
    const { send, sendOne, end, serve, started, remembered } = fairQueue();
    await serve(7, () => send('flood', 300));
    const begun = started('flood').at(-1);
    const before = started('flood').length;
    remembered.add('1');
    sendOne('flood', begun);
    sendOne('flood', 1);
    await end('flood', 100);
    expect(started('flood').slice(before, before + 2)).toEqual([begun, 1]);
  });
});
