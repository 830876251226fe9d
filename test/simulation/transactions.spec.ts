import { afterEach, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { loadKeyHashFunction } from '@metad/contract';
import { PLANTED_BUGS } from './transactions/planted-bugs.js';
import { runSchedule } from './transactions/run-schedule.js';

// METAD_SCHEDULES sets the number of schedules. A failure names its seed.
const schedules = Number(process.env['METAD_SCHEDULES'] ?? 20);
const seedsPerBugMax = 100;

beforeAll(loadKeyHashFunction);
afterEach(() => void jest.restoreAllMocks());

describe('the simulation of transactions', () => {
  it.each([4, 5])(
    `holds its invariants in ${schedules} schedules at feature level %i`,
    async (level) => {
      const events = new Set<string>();
      for (let seed = 1; seed <= schedules; seed += 1) {
        const counts = await runSchedule(seed, level).catch((cause) => {
          throw new Error(`seed ${seed} failed`, { cause });
        });
        for (const event of counts.keys()) events.add(event);
      }
      const expected = [
        ...['committed part', 'aborted part', 'unknown part', 'locked command', 'prepared command'],
        ...['rejected by unique', 'rejected by capacity', 'rejected by expect-field', 'duplicate'],
        ...['expiry', 'settled ApplyKind', 'settled RemoveKind', 'snapshot with parts'],
        ...['commit by a restore', 'abort by a restore'],
      ];
      if (level === 5) {
        expected.push(
          ...['added', 'dropped', 'rejected', 'cancelled'].map((result) => `${result} constraint`),
          ...['release after a restore', 'constraint removed by a restore'],
        );
      }
      expect(expected.filter((event) => !events.has(event))).toEqual([]);
    },
    schedules * 10_000,
  );

  it('repeats the schedule of a seed', async () => {
    expect(await runSchedule(1, 5)).toEqual(await runSchedule(1, 5));
  });

  it.each(PLANTED_BUGS.map((one) => [one.bug, one] as const))(
    'finds that %s',
    async (_, { plant, violation, level = 4 }) => {
      plant();
      let found = '';
      for (let seed = 1; seed <= seedsPerBugMax && !violation.test(found); seed += 1) {
        found = await runSchedule(seed, level).then(() => found, String);
        jest.clearAllMocks();
      }
      expect(found).toMatch(violation);
    },
  );
});
