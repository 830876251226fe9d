import { describe, expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { NatsRequester } from './nats-requester.js';
import type { WireConnection, WireMessage } from './wire-connection.js';

const attemptMs = 2_500;

/** Creates a requester on a fake connection that records publishes and injects replies. */
function connected() {
  const clock = new ManualClock();
  const inboxes: string[] = [];
  const published: string[] = [];
  let hear: (message: WireMessage) => void = () => undefined;
  const connection = {
    publish: (subject: string, payload: string, { reply }: { reply: string }) => {
      published.push(`${subject} ${payload}`);
      inboxes.push(reply);
    },
    subscribe: (
      _subject: string,
      { callback }: { callback: (e: null, m: WireMessage) => void },
    ) => {
      hear = (message) => callback(null, message);
      return { unsubscribe: () => undefined };
    },
    isClosed: () => false,
  } as unknown as WireConnection;
  const requester = new NatsRequester(connection, clock, 'test');
  const nobodyFor = (at: number): void =>
    hear({
      subject: inboxes[at] ?? '',
      data: new Uint8Array(0),
      headers: { code: 503, get: () => '' },
    });
  const answer = (at: number, body: object): void =>
    hear({ subject: inboxes[at] ?? '', data: Buffer.from(JSON.stringify(body)) });
  return { clock, requester, nobodyFor, answer, published };
}

describe('requests in flight', () => {
  it('time out early only if their subject has lost its subscriber', async () => {
    const { clock, requester, nobodyFor } = connected();
    const ended: string[] = [];
    const ask = (subject: string): void =>
      void requester
        .request(subject, '{}', attemptMs)
        .then(({ kind }) => ended.push(`${subject} ${kind}`));
    ask('p.1.cmd');
    ask('p.2.cmd');
    ask('p.1.cmd');
    nobodyFor(2);
    await clock.advance(400);
    expect(ended).toEqual(['p.1.cmd noResponders', 'p.1.cmd timeout']);
    await clock.advance(attemptMs);
    expect(ended.at(-1)).toBe('p.2.cmd timeout');
  });

  it('make later requests to all leaders leave in one callback', async () => {
    const { requester, published } = connected();
    const send = (subject: string): void => void requester.gather(subject, '{}', attemptMs);
    ['p.1.cmd', 'p.2.cmd', 'p.1.cmd'].forEach(send);
    const sent = new Promise((resolve) => setImmediate(() => resolve(published.slice(2))));
    ['p.2.cmd', 'p.2.cmd'].forEach(send);
    expect(await sent).toEqual(['p.1.cmd {}', 'p.2.cmd [{},{}]']);
  });

  it('make the client probe their leader', async () => {
    const { clock, requester, nobodyFor, published } = connected();
    let outcome = '';
    void requester.gather('p.1.cmd', '{}', attemptMs).then(({ kind }) => (outcome = kind));
    await clock.advance(290);
    expect(published).toEqual(['p.1.cmd {}']);
    await clock.advance(60);
    expect(published).toEqual(['p.1.cmd {}', 'p.1.cmd []']);
    nobodyFor(1);
    await clock.advance(310);
    expect(outcome).toBe('timeout');
  });

  it('cause earlier and more probes for a while after a probe was lost', async () => {
    const { clock, requester, answer, published } = connected();
    const countProbesDuring = async (ms: number) => {
      const request = published.length;
      void requester.gather('p.1.cmd', '{}', attemptMs);
      await clock.advance(ms);
      answer(request, {});
      return published.length - request - 1;
    };
    expect(await countProbesDuring(650)).toBe(1 + 4);
    expect(await countProbesDuring(200)).toBe(4);
    await clock.advance(3_000);
    expect(await countProbesDuring(350)).toBe(1);
  });

  it('time out if a new leader subscribed after they were sent', async () => {
    const { clock, requester, answer } = connected();
    const ended: string[] = [];
    const ask = (name: string): void =>
      void requester.gather('p.1.cmd', '{}', attemptMs).then(({ kind }) => ended.push(name + kind));
    ask('before: ');
    await clock.advance(200);
    ask('after: ');
    await clock.advance(150);
    answer(2, { listensForMs: 250 });
    await clock.advance(1);
    expect(ended).toEqual(['before: timeout']);
  });

  it.each([
    [
      'are given up when their leader has none so old: who has them stands still',
      350,
      0,
      'timeout',
    ],
    ['are waited for while their leader has one so old', 350, 350, ''],
    ['are waited for when their leader stood still itself, and only now begins', 500, 0, ''],
  ])('%s', async (_case, answeredMs, oldestMs, ended) => {
    const { clock, requester, answer } = connected();
    let outcome = '';
    void requester.gather('p.1.cmd', '{}', attemptMs).then(({ kind }) => (outcome = kind));
    await clock.advance(answeredMs);
    answer(1, { listensForMs: 60_000, oldestMs });
    await clock.advance(1);
    expect(outcome).toBe(ended);
  });

  it.each([
    [60_000, ''],
    [100, 'timeout'],
  ])('end early only at a new leader if they may be parked (%i)', async (listensForMs, ended) => {
    const { clock, requester, answer } = connected();
    let outcome = '';
    void requester.gather('p.1.cmd', '{}', attemptMs, true).then(({ kind }) => (outcome = kind));
    await clock.advance(350);
    answer(1, { listensForMs, oldestMs: 0 });
    await clock.advance(1);
    expect(outcome).toBe(ended);
  });
});
