import { expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { parseCommandEnvelope } from '@metad/contract/requests';
import { LockQueues } from '@metad/state-machine';
import { partitionWith } from '@metad/state-machine/testing';
import { readGoldenJson } from './released-files.js';

// During an upgrade, clients carry their tickets between leaders of different releases.

const issuedAt = Date.UTC(2026, 11, 27);
const key = { group: 'job', name: 'lock' };

/** Returns a leader with an empty queue for a lock that `first` holds. */
function createLeader(now: number, { mayWait = true } = {}) {
  const clock = new ManualClock();
  const log = partitionWith();
  log.send('_AcquireLock', { ...key, owner: 'first', ttlMs: 60_000 });
  const queues = new LockQueues(
    { now: () => now, after: (ms, callback) => clock.after(ms, callback) },
    () => log.machine,
  );
  const send = (command: string, envelope) =>
    queues.submit({
      partition: 1,
      namespace: 'prod',
      command,
      request: parseCommandEnvelope({ commandId: log.freshId(), ...envelope }, command),
      mayWait,
      propose: () => log.send(command, envelope.data),
    });
  return {
    claim: (owner, wait) => send('_AcquireLock', { data: { ...key, owner, ttlMs: 60_000 }, wait }),
    release: (owner) => send('_ReleaseLock', { data: { ...key, owner } }),
  };
}

function issueTickets() {
  const { claim } = createLeader(issuedAt, { mayWait: false });
  const ask = (owner: string) =>
    claim(owner, { ms: 2_000 }).catch(({ code, details }) => ({ owner, code, details }));
  return Promise.all(['a', 'b', 'c'].map(ask));
}

const readGolden = () => readGoldenJson('lock-tickets', 4, issueTickets);

it('issues the same tickets as release 0.4', async () => {
  expect(await issueTickets()).toMatchObject(await readGolden());
});

it('serves the tickets of release 0.4 in their order, and before a later claim', async () => {
  const { claim, release } = createLeader(issuedAt + 1);
  const holders: string[] = [];
  const waiters = [...(await readGolden()), { owner: 'later', details: {} }].reverse();
  const turns = waiters.map(async ({ owner, details: { ticket } }) => {
    const { outcome } = await claim(owner, { ms: 2_000, ticket });
    if (outcome.accepted) holders.push(owner);
    await release(owner);
  });
  await Promise.all([release('first'), ...turns]);
  expect(holders).toEqual(['a', 'b', 'c', 'later']);
});
