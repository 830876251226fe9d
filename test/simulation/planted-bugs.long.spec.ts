import { describe, expect, it } from '@jest/globals';
import {
  generateSimulationPlan,
  restrictSimulationPlan,
  PLANTED_BUGS,
  runSimulation,
} from '@metad/raft/testing';
import type { PlantedBug, SimulationLevel } from '@metad/raft/testing';

// These tests show that the simulator can detect bugs. Each bug is injected into every node of a
// run, and must be found within a stated number of seeds.

/**
 * Returns the first seed that exposes the bug and the violation it reports, or null if none does.
 */
async function find(
  bug: PlantedBug,
  level: SimulationLevel,
): Promise<{ seed: number; violation: string } | null> {
  for (let seed = 1; seed <= (bug.seedsMax ?? 100); seed += 1) {
    const plan = generateSimulationPlan(seed);
    try {
      await runSimulation(
        bug.focus === undefined ? plan : restrictSimulationPlan(plan, bug.focus),
        level,
        bug,
      );
    } catch (error) {
      return { seed, violation: String(error) };
    }
  }
  return null;
}

describe.each([
  ['Raft cores', 'core'],
  ['whole nodes', 'whole'],
  ['membership changes', 'members'],
  ['horizons', 'retention'],
  ['moving replicas', 'placement'],
] as const)('the simulation of %s finds', (_what, level) => {
  const bugs = PLANTED_BUGS.filter(({ levels = ['core'] }) => levels.includes(level));

  it.each(bugs.map((bug) => [bug.bug, bug] as const))('%s', async (_sentence, bug) => {
    const found = await find(bug, level);
    expect(found?.violation).toMatch(level === 'retention' ? /Violation: retention/ : /Violation/);
  });
});
