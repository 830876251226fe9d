import { expect, it } from '@jest/globals';
import { ProjectionSupervisor } from './projection-supervisor.js';

/** Supervises one projection that has no tables. `checkAt` returns the number of started jobs. */
function setUp(nearerNode: string | null) {
  let [now, jobs] = [0, 0];
  const clock = { monotonic: () => now, after: () => () => undefined };
  const supervisor = new ProjectionSupervisor(
    { clock, partitions: () => [], hints: { subscribe: () => () => undefined } } as never,
    'abc',
    { run: async () => ({ rows: [], count: 0 }) } as never,
    { nearerNode, publishMatch: async () => undefined } as never,
  );
  const definitions = [{ name: 'thing', handler: {} }];
  supervisor.start(
    { versions: [], state: 'running' } as never,
    { isBusy: () => jobs > 0, rebuild: async () => (jobs += 1) } as never,
    () => definitions as never,
    async () => undefined,
  );
  return async (time: number) => {
    now = time;
    await supervisor.check();
    return jobs;
  };
}

it('a node near the database starts an automatic rebuild at once', async () => {
  expect(await setUp(null)(0)).toBe(1);
});

it('a distant node starts it only after a near node has had time to do so', async () => {
  const checkAt = setUp('n2');
  expect([await checkAt(60_000), await checkAt(64_999), await checkAt(65_000)]).toEqual([0, 0, 1]);
});
