/**
 * Renders the shell scripts of a set-up from the `.sh` files in this folder. The build copies those
 * files next to this module, so every package and image that has `dist` has them too.
 */
import { readFileSync } from 'node:fs';
import { quoteValue } from './environment-file.js';

/** Returns a script with each `@NAME@` replaced by its value, as one quoted word or a list of them. */
export function renderShellScript(
  file: 'install.sh' | 'install-broker.sh',
  values: Readonly<Record<string, string | readonly string[]>>,
): string {
  const template = readFileSync(new URL(file, import.meta.url), 'utf8');
  return template.replace(/@([A-Z_]+)@/g, (placeholder, name: string) => {
    const value = values[name];
    if (value === undefined) throw new Error(`${placeholder} in ${file} must have a value`);
    return [value].flat().map(quoteValue).join(' ');
  });
}
