import { describe, expect, it } from '@jest/globals';
import { findConflictStep } from './conflict-retries.js';

const failure = { message: 'duplicate', key: 'key', isConflict: true };
const retry = { type: 'retry-conflict', key: 'key' };
const healthy = { failure: null };

const stepOf = (model, live = healthy as object, build = healthy as object) =>
  findConflictStep({ model: { needs: 'records', job: null, ...model }, live, build } as any);

describe('a conflict in the live tables', () => {
  it('is retried once', () => {
    expect(stepOf({ conflictKey: 'earlier' }, { failure })).toEqual(retry);
    expect(stepOf({ conflictKey: 'key' }, { failure })).toBeNull();
  });

  it('is not retried by a history model or during a job, and no other failure is', () => {
    expect(stepOf({ needs: 'history' }, { failure })).toBeNull();
    expect(stepOf({ job: { cause: 'request' } }, { failure })).toBeNull();
    expect(stepOf({}, { failure: { key: 'key' } })).toBeNull();
  });
});

describe('conflicts in parked namespaces', () => {
  const parkedIn = (...namespaces) => ({
    failure: null,
    parked: namespaces.map((namespace) => ({
      namespace,
      failures: 1,
      failure: { ...failure, namespace, key: namespace },
    })),
  });

  it('start one rebuild together', () => {
    expect(stepOf({ conflictKey: 'a' }, parkedIn('a', 'b'))).toEqual({ ...retry, key: 'b' });
    expect(stepOf({ parkedConflictKeys: ['a', 'b'] }, parkedIn('a', 'b'))).toBeNull();
  });

  it('end that rebuild only if it has resolved none', () => {
    const model = { job: { cause: 'conflict', conflictKeys: ['a'] } };
    expect(stepOf(model, parkedIn('a'), parkedIn('a'))).toMatchObject({ type: 'end-early' });
    expect(stepOf(model, parkedIn('a', 'b'), parkedIn('a'))).toBeNull();
  });
});

describe('a conflict in the scratch tables', () => {
  const jobStepOf = (cause, conflictKeys?) =>
    stepOf({ job: { cause, conflictKeys } }, healthy, { failure });

  it('is retried once, and at most ten are', () => {
    expect(jobStepOf('request')).toEqual(retry);
    expect(jobStepOf('request', ['key'])).toBeNull();
    expect(jobStepOf('request', Array(9).fill('other'))).toEqual(retry);
    expect(jobStepOf('request', Array(10).fill('other'))).toBeNull();
  });

  it('ends a job that a conflict has started, if it recurs', () => {
    expect(jobStepOf('conflict', ['key'])).toMatchObject({ type: 'end-early' });
  });
});
