import type { SimulationDetailLevel } from '../simulate.js';

export const parseSimulationDetailLevel = (text: string | undefined): SimulationDetailLevel =>
  text === 'core' || text === 'members' || text === 'retention' || text === 'placement'
    ? text
    : 'whole';

/** Returns the shell command that replays one simulation run. */
export const shellCommandToReplaySeed = (level: SimulationDetailLevel, seed: number): string =>
  `npm run sim -- ${seed} --level ${level}`;
