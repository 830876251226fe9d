import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { format } from 'oxfmt';
import { packageRoot } from '../../test/cluster/process/metad-node.js';
import { renderPages } from './pages.js';

export async function writePages(): Promise<void> {
  for (const [path, text] of renderPages(packageRoot())) {
    writeFileSync(
      join(packageRoot(), path),
      (await format(path, text, { singleQuote: true })).code,
    );
    console.log(`updated the figures in ${path}`);
  }
}
