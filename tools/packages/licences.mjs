import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { repository } from './package.mjs';

/**
 * Collects the licence texts of the third-party packages in an esbuild bundle, as those licences
 * require.
 */
export function collectLicences({ outputs }) {
  const inputs = Object.values(outputs).flatMap((output) => Object.keys(output.inputs));
  const folders = inputs.flatMap(
    (input) => /^node_modules\/(@[^/]+\/)?[^/]+/.exec(input)?.[0] ?? [],
  );
  return [...new Set(folders)]
    .sort()
    .map((folder) => {
      const { name, version, license } = JSON.parse(
        readFileSync(join(repository, folder, 'package.json'), 'utf8'),
      );
      const file = readdirSync(join(repository, folder)).find((each) => /^licen[cs]e/i.test(each));
      const text = file === undefined ? '' : readFileSync(join(repository, folder, file), 'utf8');
      return `${name} ${version} (${license})\n\n${text.trim()}\n`;
    })
    .join(`\n${'-'.repeat(80)}\n\n`);
}
