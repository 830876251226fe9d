/** The parts from which the printed steps are built. */
import { basename, relative } from 'node:path';
import { quoteValue } from './environment-file.js';
import type { Machine } from './pending-changes.js';
import type { Setup } from './setup.js';

/** A step is a sentence, or commands with the place where they run. */
export type Step = string | { readonly place: string; readonly commands: readonly string[] };

export const here = (...commands: string[]): Step => ({ place: 'On your own machine', commands });
export const onMachine = ({ host }: Machine, ...commands: string[]): Step => ({
  place: `On ${host}, as root`,
  commands,
});
export const metactl = (command: string, context = 'metad'): string =>
  `metactl ${command} --context ${quoteValue(context)}`;
export const when = (condition: boolean, ...steps: Step[]): Step[] => (condition ? steps : []);

export const formatSteps = (steps: readonly Step[]): string =>
  steps
    .map((step) =>
      typeof step === 'string'
        ? step
        : [`${step.place}:`, ...step.commands.map((command) => `    ${command}`)].join('\n'),
    )
    .join('\n\n');

type Folder = Pick<Setup, 'folder'>;

/** Returns the word for the folder, or for a file in it, in a command on the operator's machine. */
export function localPath({ folder }: Folder, ...path: string[]): string {
  const start = (relative('', folder) || '.').replace(/^-/, './-');
  return quoteValue([start, ...path].join('/'));
}

/** The manual copies the folder into the current directory of each machine. */
export const pathOnMachine = ({ folder }: Folder, path: string): string =>
  quoteValue(`${basename(folder).replace(/^-/, './-')}/${path}`);

export const installCommandOf = (setup: Folder, { name }: Machine): string =>
  `sh ${pathOnMachine(setup, `nodes/${name}/install.sh`)}`;

export function setupCommandOf(setup: Folder, operation: string): string {
  const folder = localPath(setup);
  return `metad setup ${operation}${folder === 'setup' ? '' : ` --folder ${folder}`}`;
}
