import { describe, expect, it } from '@jest/globals';
import { asPartitionId } from '@metad/foundation';
import { maxRecordBytesPerCommand, type ApplyResult } from '@metad/state-machine';
import { RenewalBatcher, type LeaseRenewalRequest } from './renewal-batcher.js';

const one = asPartitionId(1);
const resultOf = (body: string) => ({ duplicate: false, outcome: body }) as unknown as ApplyResult;
const said = (body: string, work = 0): LeaseRenewalRequest => ({ namespace: 'prod', body, work });

describe('renewals', () => {
  it('that arrive together share an entry, and each gets its own result', async () => {
    const entries: (readonly LeaseRenewalRequest[])[] = [];
    const batcher = new RenewalBatcher(async (_partition, requests) => {
      entries.push(requests);
      return requests.map(({ body }) => resultOf(body));
    });
    const bodies = ['a', 'b', 'c'];
    const results = await Promise.all(bodies.map((body) => batcher.renew(one, said(body))));
    expect(results).toEqual(bodies.map(resultOf));
    expect(entries).toHaveLength(1);
  });

  it('that arrive while an entry is in flight go into the next one', async () => {
    const sizes: number[] = [];
    let release: () => void = () => undefined;
    const gate = new Promise<void>((resolve) => (release = resolve));
    const batcher = new RenewalBatcher(async (_partition, requests) => {
      sizes.push(requests.length);
      if (sizes.length === 1) await gate;
      return requests.map(({ body }) => resultOf(body));
    });
    const first = batcher.renew(one, said('a'));
    await new Promise(setImmediate);
    const others = Array.from({ length: 300 }, (_, at) => batcher.renew(one, said(`${at}`)));
    release();
    await Promise.all([first, ...others]);
    expect(sizes).toEqual([1, 256, 44]);
  });

  it('stay within the size limit of an entry, and a large one gets its own', async () => {
    const sizes: number[] = [];
    const batcher = new RenewalBatcher(async (_partition, requests) => {
      sizes.push(requests.length);
      return requests.map(({ body }) => resultOf(body));
    });
    const bodies = [60_000, 60_000, 60_000, 300_000, 1, 1].map((length) => 'x'.repeat(length));
    const results = await Promise.all(bodies.map((body) => batcher.renew(one, said(body))));
    expect(results).toEqual(bodies.map(resultOf));
    expect(sizes).toEqual([2, 1, 1, 2]);
  });

  it('share an entry only up to the work limit of one command', async () => {
    const sizes: number[] = [];
    const batcher = new RenewalBatcher(async (_partition, requests) => {
      sizes.push(requests.length);
      return requests.map(({ body }) => resultOf(body));
    });
    const shares = [0.5, 0.5, 0.25, 0.8, 1, 0.1];
    await Promise.all(
      shares.map((share) => batcher.renew(one, said('a', share * maxRecordBytesPerCommand))),
    );
    expect(sizes).toEqual([2, 1, 1, 1, 1]);
  });

  it('are rejected without effect if too many of their namespace are queued', async () => {
    let release: () => void = () => undefined;
    const gate = new Promise<void>((resolve) => (release = resolve));
    const batcher = new RenewalBatcher(async (_partition, requests) => {
      await gate;
      return requests.map(({ body }) => resultOf(body));
    });
    const body = 'x'.repeat(1_000_000);
    const waiting = Array.from({ length: 4 }, () => batcher.renew(one, said(body)));
    const refused = batcher.renew(one, said(body));
    await expect(refused).rejects.toMatchObject({ code: 'OVERLOADED', definite: true });
    waiting.push(batcher.renew(one, { ...said(body), namespace: 'test' }));
    release();
    await Promise.all(waiting);
    expect(await batcher.renew(one, said(body))).toEqual(resultOf(body));
  });

  it('fail together when their entry fails, and the next ones do not', async () => {
    let fails = true;
    const batcher = new RenewalBatcher(async (_partition, requests) => {
      if (fails) throw new Error('no leader');
      return requests.map(({ body }) => resultOf(body));
    });
    await expect(batcher.renew(one, said('a'))).rejects.toThrow('no leader');
    fails = false;
    expect(await batcher.renew(one, said('b'))).toEqual(resultOf('b'));
  });
});
