import { describe, expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import { checkBuckets } from './bucket-problems.js';

const check = (admin: () => Promise<object>) => checkBuckets({ admin }, 'n1');

describe('the health check of buckets', () => {
  it('gives readers no reason', async () => {
    const items = [{ name: 'b', state: 'held', reason: 'it was restored', unconfirmedMs: 31_000 }];
    const { faults } = await checkBuckets(
      { admin: async () => ({ items }), isForReaders: true },
      'n1',
    );
    expect(faults).toEqual(['bucket b has not been confirmed for 31 s, and it is held']);
  });

  it('fails after 30 seconds without a confirmation', async () => {
    const items = [
      { name: 'a', state: 'failing', reason: 'a timeout', unconfirmedMs: 30_000 },
      { name: 'b', state: 'held', reason: 'it was restored', unconfirmedMs: 31_000 },
    ];
    expect(await check(async () => ({ items }))).toEqual({
      faults: [expect.stringMatching(/^bucket b has not been confirmed .* held: it was restored$/)],
      warnings: [],
    });
  });

  it("repeats the warning of a bucket's writer", async () => {
    const items = [{ name: 'b', state: 'live', unconfirmedMs: 0, warning: 'the cause' }];
    expect(await check(async () => ({ items }))).toEqual({
      faults: [],
      warnings: ['bucket b is at risk: the cause'],
    });
  });

  it('warns if the request fails', async () => {
    expect(await check(() => Promise.reject(new MetadError('NO_LEADER', 'the cause')))).toEqual({
      faults: [],
      warnings: ['the buckets were not checked: the cause'],
    });
  });
});
