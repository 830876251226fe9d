import { expect, it } from '@jest/globals';
import { readerMetrics } from './reader-metrics.provider.js';

it('exports the slowest instance of the 256 readers that are furthest behind', () => {
  const readers = Array.from({ length: 600 }, (_, at) => ({
    namespace: 'prod',
    kind: 'cell',
    reader: `r${Math.floor(at / 2)}`,
    state: at === 0 ? 'current' : 'behind',
    behindMs: at * 1_000,
  }));
  const [states, series] = Object.values(readerMetrics(() => readers)).map(([, read]) => [
    ...read(),
  ]);
  expect(Object.fromEntries(states)).toEqual({ current: 1, behind: 599, missing: 0 });
  expect(series).toHaveLength(256);
  expect(series[0]).toEqual(['prod', 'cell', 'r299', 599]);
  expect(series[255]).toEqual(['prod', 'cell', 'r44', 89]);
});
