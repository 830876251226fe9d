import { randomUUID } from 'node:crypto';
import { ManualClock } from '@metad/client/testing';
import { MetadError } from '@metad/contract';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import {
  FEATURE_LEVELS,
  encodeCommandLogEntry,
  PartitionStateMachine,
  rejectionToError,
} from '@metad/state-machine';
import { KnownKinds } from '../consensus/state/known-kinds.js';
import { TestRequest } from '../transport/testing/test-request.js';
import { AdmissionTicket } from './admission/admission-ticket.js';
import { CommandRouter } from './command-router.js';
import { InFlightCommand } from './in-flight-command.js';
import { LockQueueService } from './lock-queue.service.js';

const key = { group: 'job', name: 'lock' };
let clock;
let machine;
const featureLevel = FEATURE_LEVELS.length;
let leader;
/** The proposals that are not committed yet. */
let proposals;

/** Replaces the leader with one that has the same state, no queue, and a clock off by `skewMs`. */
function changeLeader(skewMs = 0) {
  leader?.onLeaderChange({ partition: 1, serving: false });
  leader = {};
  leader.service = new LockQueueService(
    {
      propose: (routed) =>
        new Promise((resolve, reject) => proposals.push({ ...routed, resolve, reject })),
    },
    {
      serves: () => true,
      node: { onLeaderChange: (listener) => (leader.onLeaderChange = listener) },
    },
    { has: () => true, user: () => machine },
    { onApplied: (listener) => (leader.onApplied = listener) },
    { now: () => clock.now() + skewMs, after: (ms, callback) => clock.after(ms, callback) },
  );
}

/** Applies the proposals made so far, and returns the owners that they name. */
async function commit() {
  await clock.advance(0);
  const owners = proposals.splice(0).map(({ namespace, command, request, resolve }) => {
    const stamp = { time: clock.now(), monotonic: clock.now(), level: featureLevel };
    const body = Buffer.from(JSON.stringify(request));
    const data = encodeCommandLogEntry({ namespace, command, ...stamp, body, provedBy: null });
    resolve(machine.apply({ index: machine.appliedIndex() + 1, term: 1, kind: 'command', data }));
    return request.data.owner;
  });
  await clock.advance(0);
  return owners;
}

const router = new CommandRouter(new KnownKinds(), {
  partitionOf: () => 1,
  isGathered: () => false,
  cluster: () => ({ featureLevel }),
});
/** Returns a real ticket for a request of `sent.slots` slots. That property becomes 0 on its release. */
function ticketOf(sent) {
  const slots = { take: () => undefined, release: () => (sent.slots = 0) };
  return new AdmissionTicket({ slots }, { bytes: { length: sent.slots * 16 * 1024 } });
}

function receive(command, envelope, { namespace = 'prod', isBatched = false, ...state } = {}) {
  const request = new TestRequest([namespace, command], { commandId: randomUUID(), ...envelope });
  const submission = new InFlightCommand(Object.assign(request, { isBatched }), false);
  submission.read(BUILT_IN_KINDS);
  return Object.assign(submission, { slots: 1, attempts: 1 }, state);
}

/** Returns the command, which gets the property `fence` or `error` when it is answered. */
function send(command, envelope, options) {
  const sent = receive(command, envelope, options);
  leader.service
    .propose(router.route(sent.namespace, command, sent.envelope), sent, ticketOf(sent))
    .then(({ outcome }) => {
      if (!outcome.accepted) throw rejectionToError(outcome, { incarnation: 'aa', partition: 1 });
      sent.fence = outcome.fence;
    })
    .catch((error) => (sent.error = error));
  return sent;
}

const claim = (owner, more, options) =>
  send(
    '_AcquireLock',
    { data: { ...key, owner, ttlMs: 60_000 }, wait: { ms: 2_000 }, ...more },
    options,
  );
const claimAgain = ({ envelope, error }) =>
  claim(envelope.data.owner, { wait: { ms: 2_000, ticket: error.details.ticket } });
const release = (owner, more) => send('_ReleaseLock', { data: { ...key, owner }, ...more });
const holder = () => machine.lookup('_lock', 'prod', 'job/lock')?.ownership.owner ?? null;
const endOfWait = { code: 'ALREADY_OWNED', details: { ticket: expect.any(String) } };

/** Releases the lock until it stays free, and returns the holders that followed the current one. */
async function nextHolders() {
  release(holder());
  await commit();
  return holder() === null ? [] : [holder(), ...(await nextHolders())];
}

let first;
beforeEach(async () => {
  clock = new ManualClock();
  proposals = [];
  const sink = (entry) => leader.onApplied(entry);
  machine = new PartitionStateMachine({ partition: 1, registry: BUILT_IN_KINDS, sink });
  changeLeader();
  first = claim('first');
  await commit();
});

describe('a waiting claim', () => {
  it('logs nothing, holds no slot, and shares the commit of the release', async () => {
    const [a, b] = [claim('a'), claim('b', {}, { slots: 3 })];
    expect([await commit(), a.slots, b.slots]).toEqual([[], 0, 3]);
    release('first');
    expect(await commit()).toEqual(['first', 'a']);
    expect(a.fence).toBeGreaterThan(first.fence);
    expect(await nextHolders()).toEqual(['b']);
    expect([clock.timers, leader.service.lockQueues.queues.get(1).size]).toEqual([[], 0]);
  });

  it('follows a release that is already in flight, and is not overtaken', async () => {
    release('first');
    claim('a');
    claim('b');
    expect(await commit()).toEqual(['first', 'a']);
  });

  it.each([
    ['the end of its wait', () => clock.advance(2_000)],
    ['a change to a leader whose clock is behind', () => changeLeader(-5_000)],
  ])('keeps its place across %s', async (_what, interrupt) => {
    const waiters = ['a', 'b', 'c'].map((owner) => claim(owner));
    await interrupt();
    expect(await commit()).toEqual([]);
    waiters.reverse().forEach(claimAgain);
    claim('new');
    expect(await nextHolders()).toEqual(['a', 'b', 'c', 'new']);
  });

  it('is replaced by its retry, and ended by its release', async () => {
    const [a, b] = [claim('a'), claim('b'), claim('c')];
    claim('a', a.envelope);
    release('b');
    await commit();
    expect([a.error, b.error]).toMatchObject([endOfWait, endOfWait]);
    expect(await nextHolders()).toEqual(['a', 'c']);
  });

  it('passes the lock on if it is released while it is being granted', async () => {
    claim('a');
    claim('b');
    release('first');
    release('a');
    expect([await commit(), await commit(), holder()]).toEqual([['first', 'a', 'a'], ['b'], 'b']);
  });

  it.each([
    ['the release before it is rejected', commit],
    [
      'its proposal is dropped',
      () => {
        for (const { reject } of proposals.splice(0)) reject(new MetadError('NOT_LEADER', 'moved'));
      },
    ],
  ])('keeps its place if %s', async (_what, fail) => {
    const [a] = [claim('a'), claim('b')];
    release('first', { expect: { version: 99 } });
    await fail();
    expect(await commit()).toEqual([]);
    claimAgain(a);
    expect(await nextHolders()).toEqual(['a', 'b']);
  });

  it('is granted when a batch frees the lock', async () => {
    claim('a');
    const commands = [{ command: '_ReleaseLock', data: { ...key, owner: 'first' } }];
    const request = { commandId: randomUUID(), data: { commands } };
    proposals.push({ namespace: 'prod', command: 'Batch', request, resolve: () => {} });
    await commit();
    expect(await commit()).toEqual(['a']);
  });

  it("is rejected above its namespace's limit, which does not affect the holder", async () => {
    for (let at = 0; at < 4_096; at += 1) claim(`w${at}`);
    const excess = claim('excess');
    const [, other] = ['x', 'y'].map((owner) => claim(owner, {}, { namespace: 'other' }));
    release('first');
    await commit();
    expect(excess.error).toMatchObject({
      code: 'OVERLOADED',
      details: { limit: 'lockWaitersMax' },
    });
    expect([holder(), other.slots, claim('next').slots]).toEqual(['w0', 0, 0]);
  });

  it('holds no slot on a forwarding node, and hardly waits after a search for the leader', async () => {
    const forward = (attempts) => {
      const sent = receive('_AcquireLock', first.envelope, { attempts });
      return leader.service.forward(sent, ticketOf(sent), async (body) => [
        sent.slots,
        JSON.parse(body).wait.ms,
      ]);
    };
    expect(await forward(1)).toEqual([0, 2_000]);
    expect(await forward(2)).toEqual([1, 1]);
  });
});

describe('a claim that is never parked', () => {
  beforeEach(() => void claim('a'));

  it('is a renewal, even of a lost lock, or a claim by the holder', async () => {
    const { fence } = first;
    const sent = [
      claim('first', { expect: { fence } }),
      claim('first'),
      claim('former', { expect: { fence: fence + 1 } }),
    ];
    await commit();
    expect(sent).toMatchObject([{ fence }, { fence }, { error: { code: 'PRECONDITION_FAILED' } }]);
  });

  it('is a retry of a claim that is in flight or remembered', async () => {
    release('first');
    const retries = [claim('a'), claim('first', first.envelope)];
    await commit();
    expect(retries).toMatchObject([{ fence: expect.any(Number) }, { fence: first.fence }]);
  });

  it.each([
    ['has no time to wait', { wait: { ms: 0 } }, {}],
    ['is part of an array', {}, { isBatched: true }],
    ['has searched for the leader', {}, { attempts: 2 }],
  ])('%s', async (_what, more, options) => {
    const sent = claim('b', more, options);
    expect(await commit()).toEqual([]);
    expect(sent.error).toMatchObject(endOfWait);
  });
});

describe('claims without wait', () => {
  const claimUnqueued = (owner) => claim(owner, { wait: undefined });
  beforeEach(async () => {
    claim('a');
    ['old', 'older'].forEach(claimUnqueued);
    await commit();
    claim('b');
    expect(await nextHolders()).toEqual(['a']);
  });

  it('share one turn', async () => {
    claimUnqueued('old');
    await commit();
    expect([holder(), await nextHolders()]).toEqual(['old', ['b']]);
  });

  it('lose their turn after 250 ms', async () => {
    await clock.advance(249);
    expect(await commit()).toEqual([]);
    await clock.advance(1);
    expect(await commit()).toEqual(['b']);
  });
});

describe('the field wait', () => {
  it.each([{}, { ms: -1 }, { ms: 2_001 }, { ms: 0.5 }, { ms: 1, ticket: '?' }, 0])(
    'must not be %j',
    (wait) => {
      expect(() => claim('a', { wait })).toThrow(/wait/);
    },
  );

  it('is unknown to other commands', () => {
    expect(() => release('a', { wait: { ms: 1 } })).toThrow(/wait/);
  });
});
