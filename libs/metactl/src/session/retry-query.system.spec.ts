import { expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import { queryAttemptsMax, retryQuery } from './retry-query.js';

const restoring = new MetadError('RESTORING', 'the tables cannot be read now');

/** Runs a query in virtual time. Its attempts fail with `errors` in turn, and then succeed. */
async function run(errors: Error[], attemptMs = 0) {
  let [time, attempts] = [0, 0];
  const send = async () => {
    time += attemptMs;
    const error = errors[attempts++];
    if (error) throw error;
    return 'reply';
  };
  const wait = async (ms: number) => void (time += ms);
  const result = await retryQuery(send, () => time, wait).catch((error: unknown) => error);
  return { result, attempts };
}

it('returns the reply of a later attempt if a starting node rejects the first ones', async () => {
  expect(await run([restoring, restoring])).toEqual({ result: 'reply', attempts: 3 });
});

it('does not repeat a query that would fail again', async () => {
  const notFound = new MetadError('NOT_FOUND', 'no such tenant');
  expect(await run([notFound])).toEqual({ result: notFound, attempts: 1 });
  const timeout = new Error('no reply');
  expect(await run([timeout])).toEqual({ result: timeout, attempts: 1 });
});

it('reports a lasting error after a limited number of attempts', async () => {
  const errors = Array<Error>(100).fill(restoring);
  expect(await run(errors)).toEqual({ result: restoring, attempts: queryAttemptsMax });
});

it('makes fewer attempts if each one waits for a leader', async () => {
  const noLeader = new MetadError('NO_LEADER', 'the partition has no leader');
  const errors = Array<Error>(100).fill(noLeader);
  expect(await run(errors, 2_000)).toEqual({ result: noLeader, attempts: 2 });
});
