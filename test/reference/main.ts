import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { loadKeyHashFunction } from '@metad/contract';
import { brokerSample } from './broker-sample.js';
import { referencePages } from './pages.js';

// `npm run docs [-- <folder>]`: writes the generated pages of the manual. Without a folder, it also
// writes the broker's sample configuration.
const folder = process.argv[2] ?? 'docs';
if (process.argv[2] === undefined) writeFileSync('deploy/nats/metad.conf', brokerSample());
mkdirSync(join(folder, 'reference'), { recursive: true });
await loadKeyHashFunction();
for (const [name, text] of await referencePages()) {
  const path = join(folder, name);
  writeFileSync(path, text);
  process.stdout.write(`${path}\n`);
}
