import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { GuideFolder } from '../fixtures/cli/guide-folder.js';
import { expectGuideOutput } from '../fixtures/cli/typed-guide.js';

// The README's session on what a machine with only Node has. test/system/guides.spec.ts runs it on
// the installed servers.

const folder = new GuideFolder();

beforeAll(() => folder.start('--gather', '--broker', 'embedded', '--database', 'pglite'));
afterAll(() => folder.close());

it('every command of the README prints what is shown, on the embedded broker and PGlite', () =>
  expectGuideOutput('README.md', folder.shell(), folder.http));

it('drains on SIGTERM and leaves nothing running', async () => {
  expect(await folder.launcher.stop()).toBe(0);
  expect(folder.launcher.text).toContain('nothing is left running');
});
