import type { SimulationDetailLevel } from '../simulate.js';

/** Splits command-line arguments into `--name value` options and positional arguments. */
export function parseArguments(args: readonly string[]): {
  readonly options: Readonly<Record<string, string>>;
  readonly rest: readonly string[];
} {
  const options: Record<string, string> = {};
  const rest: string[] = [];
  for (let at = 0; at < args.length; at += 1) {
    const arg = args[at] ?? '';
    if (!arg.startsWith('--')) rest.push(arg);
    else {
      options[arg.slice(2)] = args[at + 1] ?? '';
      at += 1;
    }
  }
  return { options, rest };
}

export const parseSimulationDetailLevel = (text: string | undefined): SimulationDetailLevel =>
  text === 'core' || text === 'members' || text === 'retention' || text === 'placement'
    ? text
    : 'whole';

/** Returns the shell command that replays one simulation run. */
export const shellCommandToReplaySeed = (level: SimulationDetailLevel, seed: number): string =>
  `npm run sim -- ${seed} --level ${level}`;
