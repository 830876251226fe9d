import { afterAll, beforeAll, it } from '@jest/globals';
import { GuideCluster } from '../fixtures/cli/readers-cluster.js';
import { expectGuideOutput } from '../fixtures/cli/typed-guide.js';

// The README's session on what a machine with only Node has. test/system/guides.spec.ts runs it on
// the installed servers.

const cluster = new GuideCluster();

beforeAll(() => cluster.start('--broker', 'embedded', '--database', 'pglite'));
afterAll(() => cluster.close());

it('every command of the README prints what is shown, on the embedded broker and PGlite', () =>
  expectGuideOutput('README.md', cluster.shell(), cluster.http));
