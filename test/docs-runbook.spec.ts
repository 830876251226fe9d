import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';

const read = (path) => readFileSync(join(import.meta.dirname, '..', path), 'utf8');
const capturesOf = (text, pattern) => Array.from(text.matchAll(pattern), ([, found]) => found);

const runbook = read('docs/operations/runbook.md');
const commands = capturesOf(read('docs/reference/metactl.md'), /^### `metactl ([a-z -]*[a-z])/gm);
const probes = capturesOf(read('src/node/health/node-health.ts'), /register\('(\w+)'/g);
const alerts = read('deploy/prometheus/alerts.yml')
  .split('- alert: ')
  .slice(1)
  .map((rule) => [rule.split('\n', 1)[0], capturesOf(rule, /\b(metad_\w+)/g)]);

it.each(alerts)('the section of %s begins with the check that shows it', (alert, metrics) => {
  const [line = ''] = capturesOf(
    runbook,
    new RegExp(`^## ${alert}\\n\\n\\*\\*Check:\\*\\* (.*)`, 'gm'),
  );
  const named = [
    [/`metactl (.+?)`/g, commands],
    [/`(\w+)` of `\/readyz/g, probes],
    [/`(metad_\w+)`/g, metrics],
  ].flatMap(([pattern, known]) => capturesOf(line, pattern).map((name) => ({ name, known })));
  expect(named).not.toEqual([]);
  for (const { name, known } of named) expect(known).toContain(name);
});
