import { beforeAll, describe, expect, it } from '@jest/globals';
import { loadKeyHashFunction } from '@metad/contract';
import { runSchedule } from './transactions/run-schedule.js';

// METAD_SCHEDULES sets the number of schedules. A failure names its seed.
const schedules = Number(process.env['METAD_SCHEDULES'] ?? 20);

beforeAll(loadKeyHashFunction);

describe('the simulation of transactions', () => {
  it.each([
    {},
    { changesConstraints: true },
    { hasReferences: true },
    { changesConstraints: true, declaresCommands: true, hasTables: true },
    { hasReferences: true, declaresCommands: true, hasTables: true },
  ])(
    `holds its invariants in ${schedules} schedules with %j`,
    async (features) => {
      const { hasReferences, changesConstraints, declaresCommands } = features;
      const events = new Set<string>();
      for (let seed = 1; seed <= schedules; seed += 1) {
        const counts = await runSchedule(seed, features).catch((cause) => {
          throw new Error(`seed ${seed} failed`, { cause });
        });
        for (const event of counts.keys()) events.add(event);
      }
      const expected = [
        ...['committed part', 'aborted part', 'unknown part', 'locked command', 'prepared command'],
        ...['duplicate', 'expiry', 'settled ApplyKind', 'snapshot with parts'],
        ...['commit by a restore', 'abort by a restore', 'raise with parts'],
      ];
      if (hasReferences) {
        expected.push(
          ...['added', 'dropped', 'rejected', 'cancelled'].map((result) => `${result} reference`),
          ...[
            'rejected by reference-exists',
            'rejected by in-use',
            'reference removed by a restore',
          ],
        );
      } else {
        expected.push(
          'rejected by unique',
          'rejected by capacity',
          'rejected by expect-field',
          'settled RemoveKind',
        );
      }
      if (declaresCommands) {
        const causes = ['a declared command', 'a standard command', 'expiry'];
        if (!hasReferences) causes.push('remainder');
        expected.push(...causes.map((cause) => `change by ${cause}`));
      }
      if (changesConstraints && !declaresCommands) {
        expected.push(
          ...['added', 'dropped', 'rejected', 'cancelled'].map((result) => `${result} constraint`),
          ...['release after a restore', 'lagging constraint kept by a restore'],
        );
      }
      expect(expected.filter((event) => !events.has(event))).toEqual([]);
    },
    schedules * 10_000,
  );

  it('repeats the schedule of a seed', async () => {
    expect(await runSchedule(1, { changesConstraints: true })).toEqual(
      await runSchedule(1, { changesConstraints: true }),
    );
  });
});
