import { describe, expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { FairQueue } from './fair-queue.js';

function fairQueue(fairWindow = 4) {
  const clock = new ManualClock();
  const queue = new FairQueue({ fairWindow }, clock);
  const started = new Map<string, number[]>();
  let sent = 0;
  return {
    clock,
    /** The serial numbers of a namespace's commands, in the order in which they were started. */
    started: (namespace: string) => started.get(namespace) ?? [],
    send(namespace: string, count: number) {
      const order = started.get(namespace) ?? [];
      started.set(namespace, order);
      for (let nth = 0; nth < count; nth += 1) {
        const serial = (sent += 1);
        const turn = queue.enter(namespace);
        if (turn === null) order.push(serial);
        else void turn.then(() => order.push(serial));
      }
    },
    async end(namespace: string, count: number) {
      for (let nth = 0; nth < count; nth += 1) queue.leave(namespace);
      await Promise.resolve();
    },
  };
}

describe('the fair queue', () => {
  it('never delays a namespace that is alone', async () => {
    const { send, started, clock } = fairQueue();
    send('flood', 1);
    await clock.advance(300);
    send('flood', 999);
    expect(started('flood')).toHaveLength(1_000);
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

  it('does not limit namespaces that are equally busy, even if they send in bursts', async () => {
    const { send, end, started, clock } = fairQueue();
    send('a', 200);
    send('b', 200);
    await clock.advance(100);
    expect(started('b')).toHaveLength(200);
    for (const namespace of ['a', 'b']) await end(namespace, 200);
    await clock.advance(100);
    for (const namespace of ['a', 'b']) send(namespace, 200);
    expect([started('a').length, started('b').length]).toEqual([400, 400]);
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
    send('flood', 1_000);
    await end('small', 1);
    await clock.advance(900);
    expect(started('flood').length).toBeLessThan(100);
    await clock.advance(100);
    expect(started('flood')).toHaveLength(1_000);
  });

  it('is turned off by a window of 0', () => {
    const { send, started } = fairQueue(0);
    send('small', 1);
    send('flood', 1_000);
    expect(started('flood')).toHaveLength(1_000);
  });
});
