import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { GuideFolder } from '../fixtures/cli/guide-folder.js';
import { expectGuideOutput } from '../fixtures/cli/typed-guide.js';

// The README's session on what a machine with only Node has. test/system/docs/guides.long.spec.ts runs it on
// the installed servers, and continues with the tutorial.

const repository = join(import.meta.dirname, '../..');
const read = (...path: string[]) => readFileSync(join(repository, ...path), 'utf8');

const folder = new GuideFolder();

beforeAll(() => folder.start('--broker', 'embedded', '--database', 'pglite'));
afterAll(() => folder.close());

it('takes at most 2,500 words for the README and the tutorial together', () => {
  const words = ['README.md', 'docs/tutorial.md'].flatMap((page) => read(page).match(/\S+/g));
  expect(words.length).toBeLessThanOrEqual(2_500);
});

it('shows the declarations that the README applies, and the code that the tutorial runs', () => {
  expect(read('README.md')).toContain(`yaml\n${read('examples/kinds/placement.yaml')}\`\`\``);
  const listings = [...read('docs/tutorial.md').matchAll(/```ts\n\/\/ src\/(\S+)\n(.*?)```/gs)];
  const files = readdirSync(join(repository, 'examples/cells/src'))
    .filter((name) => name !== 'metad-kinds.ts')
    .map((name) => [name, read('examples/cells/src', name)]);
  expect(listings.map(([, name, code]) => [name, code]).sort()).toEqual(files.sort());
});

it('every command of the README prints what is shown, on the embedded broker and PGlite', () =>
  expectGuideOutput('README.md', folder.shell(), folder.http));

it("suggests the README's commands", async () => {
  const [, suggested] = await folder.launcher.says(
    /Try, in another.*\n([^]*) +node .* cluster status/,
  );
  const commands = suggested.replaceAll(' -n prod', '').match(/(?<=metactl\.mjs ).*/g);
  expect(commands).toHaveLength(5);
  for (const command of commands) expect(read('README.md')).toContain(`$ metactl ${command}\n`);
});

it('drains on SIGTERM and leaves nothing running', async () => {
  expect(await folder.launcher.stop()).toBe(0);
  expect(folder.launcher.text).toContain('nothing is left running');
});
