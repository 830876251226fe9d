import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, it } from '@jest/globals';
import { GuideFolder } from '../fixtures/cli/guide-folder.js';
import { expectGuideOutput } from '../fixtures/cli/typed-guide.js';
import { eventually } from '../fixtures/eventually.js';
import { installTimeoutMs, runIn, tarballOf } from '../fixtures/packages.js';

// Runs the commands of the guides on a cluster of `npm start`, and compares their output with the
// output that the guides show.

/** The order matters, because the versions that a guide shows depend on the earlier guides. */
const GUIDES = [
  'README.md',
  ...[
    'placement',
    'locks-and-elections',
    'discovery',
    'shards-and-routes',
    'custom-kinds',
    'import-and-export',
    'from-crd',
  ].map((name) => `docs/guides/${name}.md`),
];

const folder = new GuideFolder();

// The published metactl is bundled, so it starts faster than that of the checkout.
beforeAll(async () => {
  runIn(folder.path, 'tar', ['-xzf', await tarballOf('metactl'), '-C', 'bin']);
  folder.putOnPath('metactl', join(folder.path, 'bin/package/metactl.mjs'));
}, installTimeoutMs);
beforeAll(() => folder.start());
afterAll(() => folder.close());

// The README kills the first node, and later guides send HTTP requests to that node.
beforeEach(() =>
  eventually('the first node is ready', async () => (await fetch(`${folder.http}/readyz`)).ok),
);

it.each(GUIDES)('%s: every command prints what is shown', (name) =>
  expectGuideOutput(name, folder.shell(), folder.http),
);
