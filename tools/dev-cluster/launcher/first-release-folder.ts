import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { displayPath, executableCommand } from './terminal.js';

/** Quotes a word for a POSIX shell, unless it needs no quotes. */
const shellWord = (word: string): string =>
  /^[\w./,:=@+-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;

/**
 * Returns the commands that migrate a data folder of release 0.1 and start the
 * migrated cluster. `nodes` are the names of the node directories in the folder.
 */
export function migrationInstructions(folder: string, nodes: readonly string[]): string {
  const path = (...parts: string[]): string => shellWord(displayPath(join(...parts)) || '.');
  const metad = executableCommand('metad');
  const members = nodes.toSorted((a, b) => a.localeCompare(b, 'en', { numeric: true }));
  const sources = members.map((name) => path(folder, name)).join(' ');
  const target = `${folder}-migrated`;
  const count = Math.max(...members.map((name) => Number(name.slice(1))));
  const allMembers = Array.from({ length: count }, (_, at) => `n${at + 1}`).join(',');
  return [
    'To migrate this cluster to a new folder and start it, run:',
    `  ${metad} migrate ${sources} --node n1 --members ${allMembers} --data-dir ${path(target, 'n1')}`,
    `  ${metad} start --nodes ${count} --data ${path(target)}`,
  ].join('\n');
}

/**
 * Returns true if the launcher of release 0.1 was the last one to start nodes in the folder.
 * Every later launcher writes a node secret to the nodes' environment files.
 */
export function wasLastStartedByFirstRelease(folder: string): boolean {
  const file = join(folder, 'n1.env');
  return existsSync(file) && !/^METAD_NODE_SECRET=/m.test(readFileSync(file, 'utf8'));
}
