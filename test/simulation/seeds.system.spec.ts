import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import {
  generateSimulationPlan,
  shellCommandToReplaySeed,
  runSimulation,
} from '@metad/raft/testing';
import type { SimulationLevel } from '@metad/raft/testing';
import { due } from '../fixtures/share.js';

// Each seed determines a cluster, a load and a set of faults, and invariants are checked at every
// step. A failure prints the command that replays it. Seeds run sequentially in groups, one test
// per group.

/** Runs one seed. Returns `held` on success, or else the error and the command that replays it. */
async function run(level: SimulationLevel, seed: number): Promise<string> {
  try {
    const { applied } = await runSimulation(generateSimulationPlan(seed), level);
    return applied > 0 ? 'held' : `${shellCommandToReplaySeed(level, seed)}: nothing was applied`;
  } catch (error) {
    return `${shellCommandToReplaySeed(level, seed)}: ${String(error)}`;
  }
}

const groups = (from: number, count: number, size: number): number[][] =>
  Array.from({ length: count / size }, (_, group) =>
    Array.from({ length: size }, (_seed, at) => from + group * size + at),
  );

describe('seeds with whole nodes', () => {
  it.each(due(groups(1, 108, 4)))(
    'keep all invariants in the group that starts at seed %d',
    async (...seeds) => {
      for (const seed of seeds) expect(await run('whole', seed)).toBe('held');
    },
  );
});

describe('seeds with membership changes', () => {
  it.each(due(groups(1, 24, 3)))(
    'keep all invariants in the group that starts at seed %d',
    async (...seeds) => {
      for (const seed of seeds) expect(await run('members', seed)).toBe('held');
    },
  );
});

describe('seeds with horizons', () => {
  it.each(due(groups(1, 24, 3)))(
    'keep all invariants in the group that starts at seed %d',
    async (...seeds) => {
      for (const seed of seeds) expect(await run('retention', seed)).toBe('held');
    },
  );
});

describe('seeds with moving replicas', () => {
  it.each(due(groups(1, 8, 1)))(
    'keep all invariants in the group that starts at seed %d',
    async (...seeds) => {
      for (const seed of seeds) expect(await run('placement', seed)).toBe('held');
    },
  );
});

describe('seeds with Raft cores only', () => {
  it.each(due(groups(1, 180, 12)))(
    'keep all invariants in the group that starts at seed %d',
    async (...seeds) => {
      for (const seed of seeds) expect(await run('core', seed)).toBe('held');
    },
  );
});

describe('seeds that once failed', () => {
  const lines = readFileSync(join(import.meta.dirname, 'regressions.seeds'), 'utf8')
    .split('\n')
    .filter((line) => /^(core|whole|members|retention|placement) \d+/.test(line));

  it.each(due(lines))('%s', async (line) => {
    const [level, seed] = line.split(' ');
    expect(await run(level as SimulationLevel, Number(seed))).toBe('held');
  });
});

describe('a simulation run', () => {
  it.each(due(['core', 'whole', 'members', 'retention', 'placement'] as const))(
    'at level %s is determined by its seed',
    async (level) => {
      expect(await runSimulation(generateSimulationPlan(7), level)).toEqual(
        await runSimulation(generateSimulationPlan(7), level),
      );
    },
  );
});
