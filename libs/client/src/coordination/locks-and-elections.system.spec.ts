import { once } from 'node:events';
import { jest } from '@jest/globals';
import { MetadError } from '@metad/contract';
import { MAX_TTL_MS } from '@metad/kinds';
import { MetadClient } from '../metad-client.js';
import { ManualClock, MemoryMetad } from '../testing/index.js';
import { acquire } from './lock-queue.js';
import { LeaseRenewer } from './lease-renewer.js';
import { recheckMs } from './lock-watch.js';

const ttlMs = 900;
let metad;
let clock;
let peers;

beforeEach(() => {
  metad = new MemoryMetad({ gathered: 'none' });
  clock = new ManualClock();
  peers = [];
});
afterEach(async () => {
  const closing = Promise.all(peers.map(({ client }) => client.close()));
  await advance(20_000, 5_000);
  await closing;
  await metad.close();
});

/** Advances the cluster's clock and the clients' clock together. */
async function advance(ms, stepMs = 30) {
  for (let leftMs = ms; leftMs > 0; leftMs -= stepMs) {
    await metad.advance(Math.min(stepMs, leftMs));
    await clock.advance(Math.min(stepMs, leftMs));
  }
}
const settle = () => clock.advance(0);

/**
 * Creates a client whose network a test controls. `onSend` returns a MetadError to answer a request
 * with, `drop` to lose the request, or a delay. `replyMs` and `eventMs` delay incoming messages,
 * and Infinity loses them. `skew` moves the client's clocks without running its timers.
 */
async function connect(options = {}) {
  const { connection } = metad.wire;
  const peer = { connection, sent: [], onSend: () => 0, replyMs: 0, eventMs: 0 };
  peer.skew = { monotonic: 0, wall: 0 };
  peer.count = (name) => peer.sent.filter((request) => request.name === name).length;
  const later = (ms, action) => (ms === 0 ? action() : ms < Infinity && clock.after(ms, action));
  const publish = connection.publish.bind(connection);
  connection.publish = (subject, payload, publishOptions) => {
    const body = JSON.parse(Buffer.from(payload ?? '').toString() || '{}');
    const name = body.command ?? body.query ?? (body.watchId ? 'watch' : body.close && 'unwatch');
    if (name === undefined) return publish(subject, payload, publishOptions);
    peer.sent.push({ name, ...body });
    const action = peer.onSend({ name, ...body }) ?? 0;
    if (action instanceof MetadError) {
      publish(publishOptions.reply, JSON.stringify(action.toBody()));
    } else if (action !== 'drop') later(action, () => publish(subject, payload, publishOptions));
  };
  const subscribe = connection.subscribe.bind(connection);
  connection.subscribe = (subject, { callback }) =>
    subscribe(subject, {
      callback: (error, message) => {
        const isEvent = Buffer.from(message.data).toString().startsWith('{"event"');
        later(isEvent ? peer.eventMs : peer.replyMs, () => callback(error, message));
      },
    });
  peer.client = await MetadClient.over(connection, {
    namespace: 'acme',
    routing: 'any',
    random: { fraction: () => 0.5, below: () => 0 },
    clock: {
      now: () => clock.now() + peer.skew.wall,
      monotonic: () => clock.monotonic() + peer.skew.monotonic,
      after: (ms, callback) => {
        expect(ms).toBeLessThan(2 ** 31);
        return clock.after(ms, callback);
      },
    },
    ...options,
  });
  peers.push(peer);
  return peer;
}

/** Returns an object that receives the promise's `value` or `error` when the promise settles. */
function observe(promise) {
  const state = { isSettled: false };
  promise.then(
    (value) => Object.assign(state, { isSettled: true, value }),
    (error) => Object.assign(state, { isSettled: true, error }),
  );
  return state;
}

const holder = async (name = 'job') => (await connect()).client.leader(name);

describe('a lock', () => {
  it('costs one command and no watch while nobody else wants it', async () => {
    const { client, sent } = await connect();
    const lock = await client.lock('job', { owner: 'worker' });
    expect(lock.owner).toMatch(/^worker#[0-9a-f]{16}$/);
    expect(await holder()).toEqual({ owner: lock.owner, fence: lock.fence });
    await Promise.all([lock.release(), lock.release()]);
    expect(lock.signal.aborted).toBe(true);
    expect(await holder()).toBeNull();
    expect(sent.map(({ name }) => name)).toEqual(['_AcquireLock', '_ReleaseLock']);
  });

  it('passes to a waiter with a higher fence, without any time passing', async () => {
    const [one, two] = [await connect(), await connect()];
    const first = await one.client.lock('job', { ttlMs });
    expect(await two.client.tryLock('job')).toBeNull();
    expect(await one.client.tryLock('job')).toBeNull();
    const second = observe(two.client.lock('job', { ttlMs }));
    await advance(3 * ttlMs);
    expect([first.signal.aborted, second.isSettled]).toEqual([false, false]);
    await first.release();
    await settle();
    expect(second.value.fence).toBeGreaterThan(first.fence);
    expect([two.count('watch'), two.count('_GetLock')]).toEqual([0, 0]);
  });

  it('is separate in each namespace', async () => {
    const { client } = await connect();
    await client.lock('job');
    expect((await client.in('other').lock('job')).signal.aborted).toBe(false);
  });

  it('accepts the longest time to live, which exceeds the range of a timer', async () => {
    const lock = await (await connect()).client.lock('job', { ttlMs: MAX_TTL_MS });
    await advance(2 * MAX_TTL_MS, MAX_TTL_MS / 6);
    expect(lock.signal.aborted).toBe(false);
  });
});

describe("a lock's signal", () => {
  it('aborts at nine tenths of the time to live when the broker is gone', async () => {
    const [one, two] = [await connect(), await connect()];
    const lock = await one.client.lock('job', { ttlMs });
    const aborted = observe(once(lock.signal, 'abort'));
    const next = observe(two.client.lock('job', { ttlMs }));
    one.connection.cut();
    await advance(809);
    expect(aborted.isSettled).toBe(false);
    await advance(1);
    expect([aborted.isSettled, next.isSettled]).toEqual([true, false]);
    expect(lock.signal.reason.message).toContain('no renewal was acknowledged');
    await advance(120);
    expect(next.value.fence).toBeGreaterThan(lock.fence);
  });

  it('counts from the sending of a renewal, not from its reply', async () => {
    const peer = await connect();
    const lock = await peer.client.lock('job', { ttlMs });
    peer.replyMs = 200;
    await advance(330);
    peer.onSend = () => 'drop';
    await advance(300 + 809 - 330);
    expect(lock.signal.aborted).toBe(false);
    await advance(1);
    expect(lock.signal.aborted).toBe(true);
  });

  it('survives one lost renewal', async () => {
    const peer = await connect();
    const lock = await peer.client.lock('job', { ttlMs });
    peer.onSend = () => (peer.count('_AcquireLock') === 2 ? 'drop' : 0);
    await advance(2 * ttlMs);
    expect(lock.signal.aborted).toBe(false);
  });

  it.each([100, 2_500, 4_900])(
    'survives, with the defaults, a broker that loses everything for 7 s from %i ms on',
    async (startMs) => {
      const peer = await connect();
      const lock = await peer.client.lock('job');
      await advance(startMs, 500);
      peer.onSend = () => 'drop';
      await advance(7_000, 500);
      peer.onSend = () => 0;
      await advance(15_000, 500);
      expect(lock.signal.aborted).toBe(false);
    },
  );

  it.each(['monotonic', 'wall'])(
    'reads as aborted after a pause on the %s clock, before any timer has run',
    async (which) => {
      const { client, skew } = await connect();
      const [one, two] = [await client.lock('a', { ttlMs }), await client.lock('b', { ttlMs })];
      skew[which] = ttlMs;
      expect(one.signal.aborted).toBe(true);
      expect(() => two.signal.throwIfAborted()).toThrow('is lost');
    },
  );

  it('is not revived by a reply that arrives after the deadline', async () => {
    const peer = await connect();
    const lock = await peer.client.lock('job', { ttlMs });
    peer.replyMs = 30;
    await advance(300);
    peer.skew.monotonic = 520;
    await advance(30);
    expect(lock.signal.aborted).toBe(true);
  });

  it('aborts when a renewal is rejected, and the renewal claims nothing', async () => {
    const { client } = await connect();
    const lock = await client.lock('job', { ttlMs });
    await client.command('_ReleaseLock', { group: 'job', name: 'lock', owner: lock.owner });
    await advance(300);
    expect(lock.signal.reason).toMatchObject({
      name: 'AbortError',
      cause: { code: 'PRECONDITION_FAILED' },
    });
    expect(await holder()).toBeNull();
  });

  it('aborts alone when its step of a batch of renewals is rejected', async () => {
    const peer = await connect();
    const context = peer.client.coordination();
    const options = { ttlMs, renewer: new LeaseRenewer(context) };
    const leases = [];
    for (let shard = 0; shard < 130; shard += 1) {
      const { signal } = new AbortController();
      leases.push(await acquire(context, { group: 'm', name: `${shard}` }, { ...options, signal }));
    }
    await advance(300);
    expect([peer.count('Batch'), peer.count('_AcquireLock')]).toEqual([2, 130]);
    await peer.client.command('_ReleaseLock', { ...leases[7].key, owner: leases[7].owner });
    await advance(ttlMs, 100);
    expect(leases.filter(({ signal }) => signal.aborted).map(({ key }) => key.name)).toEqual(['7']);
  });
});

describe('an acquisition', () => {
  it('leaves no claim when it is aborted in flight', async () => {
    const peer = await connect();
    peer.onSend = ({ name }) => (name === '_AcquireLock' ? 60 : 0);
    const controller = new AbortController();
    const lock = observe(peer.client.lock('job', { signal: controller.signal }));
    await settle();
    controller.abort(new Error('no longer needed'));
    await settle();
    expect(lock.error.message).toBe('no longer needed');
    await advance(90);
    // The first release, which would have ended a wait, has overtaken the claim.
    expect(peer.count('_ReleaseLock')).toBe(2);
    expect(await holder()).toBeNull();
  });

  it('leaves no claim when its outcome is unknown', async () => {
    const peer = await connect({ timeoutMs: 200 });
    peer.replyMs = Infinity;
    const lock = observe(peer.client.tryLock('job'));
    await settle();
    expect(await holder()).not.toBeNull();
    await advance(600);
    expect(lock.error.code).toBe('OUTCOME_UNKNOWN');
    expect(await holder()).toBeNull();
  });

  it('claims again when the reply arrives after the claim has expired', async () => {
    const peer = await connect();
    peer.replyMs = 1_200;
    const lock = observe(peer.client.lock('job', { ttlMs }));
    await settle();
    peer.replyMs = 0;
    await advance(1_000);
    const other = await (await connect()).client.lock('job', { ttlMs });
    await advance(600);
    expect(lock.isSettled).toBe(false);
    await other.release();
    await settle();
    expect(lock.value.fence).toBeGreaterThan(other.fence);
  });

  it('fails in tryLock if every reply is too late for the time to live', async () => {
    const peer = await connect();
    peer.replyMs = 90;
    const lock = observe(peer.client.tryLock('job', { ttlMs: 100 }));
    await advance(300);
    expect(lock.error.message).toContain('too slowly to hold job/lock with a ttlMs of 100');
  });

  it('waits through an outage', async () => {
    const peer = await connect({ timeoutMs: 200 });
    peer.connection.cut();
    const lock = observe(peer.client.lock('job'));
    await advance(1_500);
    expect(lock.isSettled).toBe(false);
    peer.connection.restore();
    await advance(1_200);
    expect(lock.value.signal.aborted).toBe(false);
  });

  it('fails if the application has closed the connection', async () => {
    const peer = await connect();
    peer.connection.close();
    await expect(peer.client.lock('job')).rejects.toThrow('the connection is closed');
  });

  it('is not affected by its signal once it has succeeded', async () => {
    const controller = new AbortController();
    const lock = await (await connect()).client.lock('job', { signal: controller.signal });
    controller.abort();
    expect(lock.signal.aborted).toBe(false);
  });

  it.each([
    ['', {}, 'name must be a non-empty string'],
    ['a/b', {}, 'name must not contain a slash'],
    ['x'.repeat(508), {}, 'name must not exceed 507 bytes'],
    ['job', null, 'options must be an object'],
    ['job', { ttlMs: 99 }, 'ttlMs must be an integer from 100'],
    ['job', { ttlMs: '500' }, 'ttlMs must be an integer'],
    ['job', { ttl: 500 }, 'ttl is not an option'],
    ['job', { owner: 'a\n' }, 'owner must not contain control characters'],
    ['job', { signal: {} }, 'signal must be an AbortSignal'],
  ])('rejects bad input before sending anything (%#)', async (name, options, message) => {
    const { client, sent } = await connect();
    await expect(client.lock(name, options)).rejects.toThrow(`lock: ${message}`);
    expect(sent).toEqual([]);
  });

  it('accepts the longest name and label', async () => {
    const { client } = await connect();
    expect(await client.tryLock('x'.repeat(507), { owner: 'y'.repeat(1_000) })).not.toBeNull();
  });
});

describe("a waiter in the cluster's queue", () => {
  let first;
  beforeEach(async () => {
    first = await (await connect()).client.lock('job');
  });

  it('is served in order of arrival, however often it has asked again', async () => {
    const served = [];
    for (const [at, ttlMs] of [300, 900, 15_000, 600].entries()) {
      const { client } = await connect();
      observe(client.lock('job', { ttlMs }).then((lock) => served.push(at) && lock.release()));
      await settle();
    }
    await advance(1_020);
    await first.release();
    await advance(30);
    expect(served).toEqual([0, 1, 2, 3]);
  });

  it('counts its lease from the sending of the claim, not from the reply', async () => {
    const peer = await connect();
    const lock = observe(peer.client.lock('job', { ttlMs }));
    peer.replyMs = 200;
    await first.release();
    peer.onSend = () => 'drop';
    await advance(809);
    expect(lock.value.signal.aborted).toBe(false);
    await advance(1);
    expect(lock.value.signal.aborted).toBe(true);
  });

  it("waits longer than its client's timeouts without a retry", async () => {
    const { client, sent } = await connect({ timeoutMs: 200, attemptTimeoutMs: 100 });
    observe(client.lock('job'));
    await advance(5_000, 100);
    expect(client.statistics().timeouts).toBe(0);
    expect(new Set(sent.map(({ data }) => data.owner)).size).toBe(1);
  });

  it.each([false, true])(
    'leaves at once when its client closes (granted: %p)',
    async (isGranted) => {
      const peer = await connect();
      const lock = observe(peer.client.lock('job'));
      const next = observe((await connect()).client.lock('job'));
      await settle();
      peer.replyMs = 10;
      if (isGranted) await first.release();
      const closed = observe(peer.client.close());
      await advance(30);
      await first.release();
      await settle();
      expect([lock.error.name, closed.isSettled]).toEqual(['AbortError', true]);
      expect(await holder()).toMatchObject({ owner: next.value.owner });
    },
  );

  it('leaves its place to the next caller of its client, for one turn', async () => {
    const [one, two] = [await connect(), await connect()];
    const served = [];
    const take = ({ client }, name, signal) =>
      observe(client.lock('job', { signal }).then((lock) => served.push(name) && lock.release()));
    const controller = new AbortController();
    take(one, 'aborted', controller.signal);
    take(one, 'heir');
    take(one, 'last');
    take(two, 'other');
    await settle();
    controller.abort();
    await settle();
    await first.release();
    await settle();
    expect(served).toEqual(['heir', 'other', 'last']);
  });

  it('shares one claim with the waiters of its client, which are served in order', async () => {
    const held = await (await connect()).client.lock('other');
    const { client, count } = await connect();
    const served = [];
    const controllers = Array.from({ length: 20 }, () => new AbortController());
    const all = Promise.allSettled(
      controllers.map(async ({ signal }, index) => {
        const lock = await client.lock('other', { signal });
        served.push(index);
        await lock.release();
      }),
    );
    await settle();
    expect(count('_AcquireLock')).toBe(1);
    controllers[0].abort();
    controllers[5].abort();
    await settle();
    await held.release();
    await all;
    expect(served).toEqual([...controllers.keys()].filter((index) => index !== 0 && index !== 5));
  });

  it('delays the next one by one time to live if it dies', async () => {
    const [dead, other] = [await connect(), await connect()];
    observe(dead.client.lock('job', { ttlMs }));
    const next = observe(other.client.lock('job'));
    await settle();
    dead.connection.cut();
    await first.release();
    await advance(ttlMs + 30);
    expect(next.value.fence).toBeGreaterThan(first.fence);
  });
});

describe('an election', () => {
  it('keeps a leader whose handler has returned, and hands over on close', async () => {
    const terms = [];
    const [one, two] = [await connect(), await connect()];
    const first = one.client.elect('job', { ttlMs }, (term) => terms.push(term));
    await settle();
    const second = two.client.elect('job', { ttlMs }, (term) => terms.push(term));
    await advance(2 * ttlMs);
    expect([first.isLeader, second.isLeader, terms.length]).toEqual([true, false, 1]);
    await first.close();
    await settle();
    expect([first.isLeader, second.isLeader]).toEqual([false, true]);
    expect(terms.map(({ signal }) => signal.aborted)).toEqual([true, false]);
    expect(terms[1].fence).toBeGreaterThan(terms[0].fence);
  });

  it('releases only after the handler has ended, and ignores its AbortError', async () => {
    const onError = jest.fn();
    const election = (await connect()).client.elect('job', { onError }, async ({ signal }) => {
      await once(signal, 'abort');
      await new Promise((resolve) => clock.after(300, resolve));
      signal.throwIfAborted();
    });
    await settle();
    const closed = observe(election.close());
    await advance(270);
    expect([closed.isSettled, (await holder()) === null]).toEqual([false, false]);
    await advance(30);
    expect([closed.isSettled, await holder()]).toEqual([true, null]);
    expect(onError).not.toHaveBeenCalled();
  });

  it('reports a handler that throws, releases, and competes again after a delay', async () => {
    const onError = jest.fn();
    const handler = jest.fn().mockRejectedValueOnce(new Error('broken'));
    const election = (await connect()).client.elect('job', { onError }, handler);
    await settle();
    expect(onError.mock.calls).toEqual([[new Error('broken')]]);
    expect(handler.mock.calls[0][0].signal.aborted).toBe(true);
    expect([election.isLeader, await holder()]).toEqual([false, null]);
    await advance(400);
    expect([election.isLeader, handler.mock.calls.length]).toEqual([true, 2]);
  });

  it('passes from a candidate whose handler always throws to one that works', async () => {
    const fail = jest.fn().mockRejectedValue(new Error('broken'));
    (await connect()).client.elect('job', { onError: () => {} }, fail);
    await advance(30_000, 1_000);
    const failures = fail.mock.calls.length;
    expect(failures).toBeLessThan(15);
    const healthy = (await connect()).client.elect('job', {}, () => {});
    await advance(30_000, 1_000);
    expect([healthy.isLeader, fail.mock.calls.length]).toEqual([true, failures]);
  });

  it.each(['client', 'election'])(
    'keeps the leadership and the locks of a slow handler while its %s closes',
    async (what) => {
      const { client } = await connect();
      const election = client.elect('job', { ttlMs: 5_000 }, async ({ signal }) => {
        const lock = await client.lock('inner', { ttlMs: 5_000 });
        await once(signal, 'abort');
        await new Promise((resolve) => clock.after(7_000, resolve));
        await lock.release();
      });
      await settle();
      const next = (await connect()).client.elect('job', {}, () => {});
      const closed = observe({ client, election }[what].close());
      await advance(6_900, 300);
      expect([closed.isSettled, next.isLeader]).toEqual([false, false]);
      expect(await holder('inner')).not.toBeNull();
      await advance(100);
      expect([closed.isSettled, next.isLeader, await holder('inner')]).toEqual([true, true, null]);
    },
  );

  it('emits a warning if onError is missing or fails', async () => {
    const emitWarning = jest.spyOn(process, 'emitWarning').mockImplementation(() => {});
    const { client } = await connect();
    const fail = (message) => () => Promise.reject(new Error(message));
    client.elect('a', {}, fail('broken'));
    client.elect('b', { onError: fail('listener broken') }, fail('broken'));
    await settle();
    const messages = emitWarning.mock.calls.map(([message]) => message);
    emitWarning.mockRestore();
    expect(messages.sort()).toEqual(['election a: broken', 'election b: listener broken']);
  });

  it('competes again after losing its lease, once the old handler has ended', async () => {
    const peer = await connect();
    const ends = [];
    const handler = () => new Promise((resolve) => ends.push(resolve));
    const election = peer.client.elect('job', { ttlMs, onError: () => {} }, handler);
    await settle();
    peer.connection.cut();
    await advance(ttlMs);
    peer.connection.restore();
    await advance(ttlMs);
    expect([election.isLeader, ends.length]).toEqual([false, 1]);
    ends[0]();
    await settle();
    expect([election.isLeader, ends.length]).toEqual([true, 2]);
  });

  it('reports a rejection, and starts when its claim is accepted', async () => {
    const peer = await connect();
    const onError = jest.fn();
    peer.onSend = () => new MetadError('FORBIDDEN', 'denied');
    const election = peer.client.elect('job', { onError }, () => {});
    await settle();
    expect(onError.mock.calls[0][0].message).toContain('denied');
    peer.onSend = () => 0;
    await advance(400);
    expect(election.isLeader).toBe(true);
  });

  it('rejects bad arguments', async () => {
    const { client } = await connect();
    expect(() => client.elect('job', {})).toThrow('elect: handler must be a function');
    expect(() => client.elect('job', { onError: 1 }, () => {})).toThrow('elect: onError must be');
  });

  it('can be observed', async () => {
    const [one, two] = [await connect(), await connect()];
    const seen = [];
    const observing = (async () => {
      for await (const leader of two.client.observeLeader('job')) seen.push(leader?.owner ?? null);
    })();
    await settle();
    const lock = await one.client.lock('job', { ttlMs });
    await advance(ttlMs);
    one.connection.cut();
    await advance(ttlMs + 60);
    await two.client.close();
    await observing;
    expect(seen).toEqual([null, lock.owner, null]);
  });

  it('ends an observation and its watch when the signal aborts', async () => {
    const peer = await connect();
    const controller = new AbortController();
    for await (const leader of peer.client.observeLeader('job', { signal: controller.signal })) {
      expect(leader).toBeNull();
      controller.abort();
    }
    expect(peer.count('unwatch')).toBe(1);
  });
});

describe('the observer of an election', () => {
  let lock;
  let peer;
  beforeEach(async () => {
    lock = await (await connect()).client.lock('job');
    peer = await connect();
  });

  /** Resolves, once the observer has seen the holder, with the state of its next result. */
  async function observeRelease() {
    const leaders = peer.client.observeLeader('job');
    expect((await leaders.next()).value).toMatchObject({ fence: lock.fence });
    const next = observe(leaders.next());
    await settle();
    await lock.release();
    return next;
  }

  it('notices a release between its read and its watch', async () => {
    peer.onSend = ({ name }) => (name === 'watch' ? 30 : 0);
    const next = await observeRelease();
    await advance(30);
    expect(next.value).toEqual({ done: false, value: null });
  });

  it('notices a release although its watch delivers nothing, and replaces the watch', async () => {
    peer.eventMs = Infinity;
    const next = await observeRelease();
    await advance(recheckMs, 500);
    expect(peer.count('watch')).toBe(2);
    expect(next.value).toEqual({ done: false, value: null });
  });

  it('polls with reads at the limit of watches', async () => {
    const full = new MetadError('OVERLOADED', 'too many watches', { limit: 'watches' });
    peer.onSend = ({ name }) => (name === 'watch' ? full : 0);
    const next = await observeRelease();
    await advance(recheckMs, 100);
    expect(next.value).toEqual({ done: false, value: null });
  });

  it('fails if it may not watch', async () => {
    peer.onSend = ({ name }) => (name === 'watch' ? new MetadError('FORBIDDEN', 'denied') : 0);
    expect((await observeRelease()).error).toMatchObject({ code: 'FORBIDDEN' });
  });
});

describe('closing the client', () => {
  it('tells holders to stop, cancels waiters, and lets a handler finish its commands', async () => {
    const { client } = await connect();
    const lock = await client.lock('job');
    lock.signal.addEventListener('abort', () => void lock.release());
    const waiter = observe(client.lock('job'));
    let lastRead;
    client.elect('leader', {}, async ({ signal }) => {
      await once(signal, 'abort');
      lastRead = await client.leader('leader');
    });
    await settle();
    await client.close();
    expect(lock.signal.aborted).toBe(true);
    expect(waiter.error.message).toBe('the client is closed');
    expect(lastRead).toMatchObject({ fence: expect.any(Number) });
    expect([await holder('job'), await holder('leader')]).toEqual([null, null]);
    await expect(client.lock('job')).rejects.toThrow('the client is closed');
    expect(() => client.elect('job', {}, () => {})).toThrow('the client is closed');
  });

  it.each(['lock', 'tryLock'])('waits for the release of a %s', async (method) => {
    const { client } = await connect();
    const lock = await client[method]('job', { ttlMs });
    const closed = observe(client.close());
    await advance(3 * ttlMs, 100);
    expect([lock.signal.aborted, closed.isSettled]).toEqual([true, false]);
    expect(await holder()).toMatchObject({ fence: lock.fence });
    await lock.release();
    await settle();
    expect([closed.isSettled, await holder()]).toEqual([true, null]);
  });

  it('needs a valid closeTimeoutMs', async () => {
    await expect(connect({ closeTimeoutMs: Infinity })).rejects.toThrow('closeTimeoutMs must be');
  });

  it('releases a claim that is in flight', async () => {
    const peer = await connect();
    peer.onSend = () => 30;
    const lock = observe(peer.client.lock('job'));
    await settle();
    const closed = observe(peer.client.close());
    await advance(90);
    expect([lock.error.name, closed.isSettled, await holder()]).toEqual(['AbortError', true, null]);
  });

  it.each(['client', 'election'])(
    'leaves the lock of a handler that hangs to expire (%s)',
    async (what) => {
      const { client } = await connect({ closeTimeoutMs: 300 });
      const onError = jest.fn();
      const election = client.elect('job', { ttlMs, onError }, () => new Promise(() => {}));
      await settle();
      const closed = observe({ client, election }[what].close());
      await advance(300);
      expect([closed.isSettled, (await holder()) === null]).toEqual([true, false]);
      expect(onError.mock.calls[0][0].message).toContain('job/lock is still running 300 ms');
      await advance(ttlMs + 30);
      expect(await holder()).toBeNull();
    },
  );

  it('ends without a broker, and leaves no timer', async () => {
    const peer = await connect({ closeTimeoutMs: 300 });
    await peer.client.lock('job');
    const waiter = observe(peer.client.lock('job'));
    peer.client.elect('leader', { onError: () => {} }, () => new Promise(() => {}));
    await settle();
    peer.connection.cut();
    const closed = observe(peer.client.close());
    await advance(300);
    expect([closed.isSettled, waiter.isSettled]).toEqual([true, true]);
    expect(clock.timers).toEqual([]);
  });

  it.each(['client', 'election'])(
    'does not deadlock when a handler closes its %s',
    async (what) => {
      const { client } = await connect();
      let wasAborted;
      const election = client.elect('job', {}, async ({ signal }) => {
        await { client, election }[what].close();
        wasAborted = signal.aborted;
      });
      await settle();
      expect([wasAborted, await holder()]).toEqual([true, null]);
    },
  );
});
