import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { useWorlds } from './model-world.js';
import { PLANTED_BUGS } from './planted-bugs.js';

const openWorld = useWorlds();
/** Some bugs show only if a poll falls between two transactions. */
const attemptsMax = 30;

afterEach(() => void jest.restoreAllMocks());

async function run(scenario, plant = () => {}): Promise<void> {
  jest.restoreAllMocks();
  const world = await openWorld();
  await world.put('a');
  world.start();
  world.start();
  await world.settle();
  plant();
  await scenario(world);
  await world.settle();
}

describe('the simulation of read models', () => {
  it.each(PLANTED_BUGS)('finds that $bug', async ({ plant, scenario, violation }) => {
    await run(scenario);
    let found = '';
    for (let attempt = 1; attempt <= attemptsMax && !violation.test(found); attempt += 1)
      found = await run(scenario, plant).then(() => found, String);
    expect(found).toMatch(violation);
  });
});
