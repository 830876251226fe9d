import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { GuideFolder } from '../../../fixtures/cli/guide-folder.js';
import { expectGuideOutput } from '../../../fixtures/cli/typed-guide.js';
import { installTimeoutMs, repository, runIn } from '../../../fixtures/packages.js';
import { ProcessUnderTest } from '../../../fixtures/process-under-test.js';
import { filesOf } from '../../client/package/guide-snippets.js';
import { unpackClient } from './unpack-client.js';

// Runs the guides to declared commands and subscriptions. They replace the README's kinds, so they cannot
// share the cluster of guides.long.spec.ts. nest-path.long.spec.ts runs the controller. The tests build on each other.

const GUIDE = 'docs/guides/commands.md';
const SUBSCRIPTIONS = 'docs/guides/subscriptions.md';

const folder = new GuideFolder();
const project = join(folder.path, 'service');

beforeAll(async () => {
  mkdirSync(join(project, 'src'), { recursive: true });
  for (const name of ['package.json', 'tsconfig.json'])
    cpSync(join(repository, 'examples/cells', name), join(project, name));
  await unpackClient(project);
}, installTimeoutMs);
beforeAll(() => folder.start('--nodes', '1'));
afterAll(() => folder.close());

async function runSection(section: string): Promise<void> {
  const shell = folder.shell();
  await shell.type('cd service; export METAD_NAMESPACE=prod');
  await expectGuideOutput(GUIDE, shell, folder.http, section);
}

it.each(['Declare', 'Send a command', 'Generate the classes'])(
  '%s: every command prints what is shown',
  (section) => runSection(section),
);

it('compiles the program, which prints what is shown', async () => {
  // package-application.long.spec.ts runs the page's other files.
  for (const name of ['announce-moves.ts', 'main.ts'])
    writeFileSync(join(project, 'src', name), filesOf(SUBSCRIPTIONS)[name]);
  runIn(project, process.execPath, [join(repository, 'node_modules/typescript/bin/tsc')]);
  const [, shown] = /^```text\n(.*?)^```$/ms.exec(
    readFileSync(join(repository, SUBSCRIPTIONS), 'utf8'),
  );
  const program = new ProcessUnderTest(join(project, 'dist/main.js'), [], {
    NATS_URL: folder.nats,
  });
  await program.says(/OPS-8\n/).finally(() => program.stop());
  expect(program.text).toBe(shown);
});

it('rejects the patch that the guide shows', () =>
  runSection('Keep patches from bypassing a command'));
