import { expect, it } from '@jest/globals';
import { summarizeJobs } from './projection-summary.js';

it('reports an open job, however many jobs have followed it', () => {
  const states = [...Array(25).fill('done'), 'running', 'failed', 'ready', 'paused'];
  const reported = summarizeJobs(states.map((state) => ({ state, report: null })));
  expect(reported.map(({ state }) => state)).toEqual([
    ...Array(20).fill('done'),
    'running',
    'ready',
    'paused',
  ]);
});
