import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it } from '@jest/globals';
import { GuideFolder } from '../../fixtures/cli/guide-folder.js';
import { expectGuideOutput } from '../../fixtures/cli/typed-guide.js';
import { eventually } from '../../fixtures/eventually.js';
import { installTimeoutMs, repository, runIn, tarballOf } from '../../fixtures/packages.js';
import { tutorialChapter } from './guides/tutorial.js';

// Runs the commands of the guides on a cluster of `npm start`, and compares their output with the
// output that the guides show.

/** The order matters, because the versions that a guide shows depend on the earlier guides. */
const GUIDES = [
  'README.md',
  ...[
    'built-in-kinds',
    'locks-and-elections',
    'kinds',
    'import-and-export',
    'from-crd',
    'rules',
  ].map((name) => `docs/guides/${name}.md`),
];

const EXAMPLE_KINDS = 'examples/managed-databases/kinds';

const folder = new GuideFolder();
cpSync(join(repository, EXAMPLE_KINDS), join(folder.path, EXAMPLE_KINDS), { recursive: true });

// The guides run the published metactl, as their readers do.
beforeAll(async () => {
  runIn(folder.path, 'tar', ['-xzf', await tarballOf('metactl'), '-C', 'bin']);
  folder.putOnPath('metactl', join(folder.path, 'bin/package/metactl.mjs'));
}, installTimeoutMs);
beforeAll(() => folder.start());
afterAll(() => folder.close());

// The tutorial kills the first node, and continues when the launcher has restarted it.
beforeEach(() =>
  eventually('the first node is ready', async () => (await fetch(`${folder.http}/readyz`)).ok),
);

it.each(GUIDES)('%s: every command prints what is shown', (name) =>
  expectGuideOutput(name, folder.shell(), folder.http),
);

tutorialChapter(folder);

it('the rules guide quotes the declarations that it applies', () => {
  const read = (path: string): string => readFileSync(join(repository, path), 'utf8');
  // The example has no condition on a reference, so that section shows kinds of its own.
  const [applied] = read('docs/guides/rules.md').split('## Conditions on a reference');
  const blocks = applied.match(/(?<=^```yaml\n).*?(?=\n```)/gms) ?? [];
  const declared = read(`${EXAMPLE_KINDS}/customers.yaml`).split('\n');
  expect(blocks).not.toHaveLength(0);
  expect(declared).toEqual(expect.arrayContaining(blocks.join('\n').split('\n')));
});
