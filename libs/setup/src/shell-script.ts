/**
 * Renders the shell scripts of a set-up from the `.sh` files in this folder. The build copies those
 * files next to this module, so every package and image that has `dist` has them too.
 */
import { readFileSync } from 'node:fs';
import { quoteValue } from './environment-file.js';

const readScript = (file: string): string => readFileSync(new URL(file, import.meta.url), 'utf8');

/**
 * Returns a script with each `@NAME@` replaced by its value, as one quoted word or a list of them. A line
 * `# @include file` is replaced by that file without its head.
 */
export function renderShellScript(
  file: 'install.sh' | 'install-broker.sh',
  values: Readonly<Record<string, string | readonly string[]>>,
): string {
  const template = readScript(file).replace(/^# @include (.+)\n/gm, (_, included: string) =>
    readScript(included).replace(/^.*?\n\n/s, ''),
  );
  return template.replace(/@([A-Z_]+)@/g, (placeholder, name: string) => {
    const value = values[name];
    if (value === undefined) throw new Error(`${placeholder} in ${file} must have a value`);
    return [value].flat().map(quoteValue).join(' ');
  });
}
