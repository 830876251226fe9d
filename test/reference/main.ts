import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { loadKeyHashFunction } from '@metad/contract';
import { generatedSamples } from './samples.js';
import { referencePages } from './pages.js';

// `npm run docs [-- <folder>]`: writes the generated pages of the manual. Without a folder, it also
// writes the generated samples in `deploy`.
const folder = process.argv[2] ?? 'docs';
if (process.argv[2] === undefined)
  for (const [path, text] of generatedSamples()) writeFileSync(path, text);
mkdirSync(join(folder, 'reference'), { recursive: true });
await loadKeyHashFunction();
for (const [name, text] of await referencePages()) {
  const path = join(folder, name);
  writeFileSync(path, text);
  process.stdout.write(`${path}\n`);
}
