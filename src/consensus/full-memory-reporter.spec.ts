import { expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { FullMemoryReporter } from './full-memory-reporter.js';

it('reports full memory as release 0.6 expects it, and otherwise sends nothing', async () => {
  const clock = new ManualClock();
  const memory = { isFull: () => false };
  const sent: unknown[] = [];
  const cluster = { placement: {} };
  const directory = {
    cluster: () => cluster,
    members: () => ['n1', 'n2'],
    onChange: (listener: (state: object) => void) => listener(cluster),
  };
  const peers = { ask: async (...request: unknown[]) => sent.push(request) };
  new FullMemoryReporter(memory, directory, peers, 'n2', clock).onModuleInit();
  await clock.advance(10_000);
  expect(sent).toEqual([]);
  memory.isFull = () => true;
  await clock.advance(1_000);
  expect(sent).toContainEqual(['n1', 'replica', 'memory-full', { node: 'n2' }]);
});
