import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import type { Shell } from '../../../fixtures/cli/console-session.js';
import { GuideFolder } from '../../../fixtures/cli/guide-folder.js';
import { expectGuideOutput } from '../../../fixtures/cli/typed-guide.js';
import { copyExample } from '../../../fixtures/example-copy.js';

// Runs the guide to secret fields on a cluster of `npm start`. The guide replaces the cluster's key, so
// it cannot share the cluster of guides.long.spec.ts. The tests build on each other.

const GUIDE = 'docs/guides/secrets.md';
/** The ids that the guide shows for the first and the second key, which are random in each run. */
const SHOWN_IDS = ['9f2c41d7', '5b0e83aa'];

const folder = new GuideFolder();
const actualIds: string[] = [];

beforeAll(() => folder.start());
afterAll(() => folder.close());

function toShownId(id: string): string {
  if (!actualIds.includes(id)) actualIds.push(id);
  return SHOWN_IDS[actualIds.indexOf(id)] ?? id;
}

/** Opens a shell whose output has the guide's key ids. */
async function openShell(): Promise<Shell> {
  const shell = folder.shell();
  await shell.type('export METAD_NAMESPACE=prod');
  const type = shell.type.bind(shell);
  shell.type = async (command) => (await type(command)).replace(/\b[0-9a-f]{8}\b(?!-)/g, toShownId);
  return shell;
}

const runSection = async (section: string) =>
  expectGuideOutput(GUIDE, await openShell(), folder.http, section);

it.each(['Declare and store', 'Reveal'])('%s: every command prints what is shown', (section) =>
  runSection(section),
);

it('runs the program, which prints what its comment shows', async () => {
  const guide = readFileSync(join(import.meta.dirname, '../../../..', GUIDE), 'utf8');
  const [, program] = /^```js\n(.*?)^```$/ms.exec(guide);
  const [, shown] = /console\.log\(.*\); \/\/ (.*\n)/.exec(program);
  const source = join(folder.path, 'source');
  mkdirSync(source);
  writeFileSync(join(source, 'main.mjs'), program);
  copyExample(source, join(folder.path, 'program'));
  const shell = folder.shell();
  const printed = shell.type(`'${process.execPath}' program/main.mjs`);
  expect(await printed.finally(() => shell.close())).toBe(shown);
});

it.each(['Rotate the key', 'Destroy the former values'])(
  '%s: every command prints what is shown',
  (section) => runSection(section),
);
