import { afterEach, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { loadKeyHashFunction } from '@metad/contract';
import { PLANTED_BUGS } from './planted-bugs.js';
import { runSchedule } from './run-schedule.js';

const seedsPerBugMax = 100;

beforeAll(loadKeyHashFunction);
afterEach(() => void jest.restoreAllMocks());

describe('the simulation of transactions', () => {
  it.each(PLANTED_BUGS.map((one) => [one.bug, one] as const))(
    'finds that %s',
    async (_, { plant, violation, changesConstraints, hasReferences }) => {
      plant();
      let found = '';
      for (let seed = 1; seed <= seedsPerBugMax && !violation.test(found); seed += 1) {
        found = await runSchedule(seed, { changesConstraints, hasReferences }).then(
          () => found,
          String,
        );
        jest.clearAllMocks();
      }
      expect(found).toMatch(violation);
    },
  );
});
