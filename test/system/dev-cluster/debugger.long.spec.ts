import { execFile, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { SourceMap } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, expect, it } from '@jest/globals';
import { eventually } from '../../fixtures/eventually.js';
import { testPort } from '../../fixtures/ports.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';

const root = join(import.meta.dirname, '../../..');
const read = (path) => readFileSync(join(root, path), 'utf8');
const data = mkdtempSync(join(tmpdir(), 'metad-debugger-'));
const HANDLER = 'src/command/submit-command.handler';

let cluster: ProcessUnderTest;
afterAll(async () => {
  await cluster?.stop();
  rmSync(data, { recursive: true });
});

it('stops a node at a breakpoint, as test/README.md shows, and maps it to the source', async () => {
  const [, program] = /npm start -- .*--program (\S+)/.exec(read('test/README.md'));
  const port = await testPort();
  const flags = `--nodes 1 --partitions 1 --http-port 0 --nats-port ${port}`.split(' ');
  cluster = new ProcessUnderTest(
    join(root, 'src/cli/bin/metad.mjs'),
    ['start', ...flags, '--data', data, '--program', join(root, program)],
    { PATH: process.env.PATH, DATABASE_URL: '', NODE_OPTIONS: '--inspect-port=0' },
  );
  await cluster.says(/metad ready/);
  process.kill(Number(readFileSync(join(data, 'n1/pid'), 'utf8')), 'SIGUSR1');
  const [, address] = await cluster.says(/Debugger listening on ws:\/\/([\d.:]+)\//);

  const line = read(`dist/${HANDLER}.js`)
    .split('\n')
    .findIndex((text) => text.includes('.startTrace('));
  const client = spawn(process.execPath, ['inspect', address]);
  let output = '';
  client.stdout.on('data', (chunk) => (output += chunk));
  const prints = (text) => eventually(`the debugger prints ${text}`, () => output.includes(text));
  try {
    await prints('debug>');
    client.stdin.write(`setBreakpoint('${HANDLER}.js', ${line + 1})\n`);
    await prints('.startTrace(');
    const command = 'cmd AssignResource -n prod --set tenantId=acme resourceId=db-1 node=node-a';
    const reply = promisify(execFile)(
      process.execPath,
      [join(root, 'src/cli/bin/metactl.mjs'), ...command.split(' ')],
      { env: { NATS_URL: `nats://127.0.0.1:${port}` } },
    );
    // The node continues when the debugger has ended.
    await Promise.all([reply, prints('break in').then(() => client.kill())]);
  } finally {
    client.kill();
  }

  const map = new SourceMap(JSON.parse(read(`dist/${HANDLER}.js.map`)));
  const { originalSource, originalLine } = map.findEntry(line, 8);
  const source = read(join('dist', HANDLER, '..', originalSource));
  expect(source.split('\n')[originalLine]).toContain('.startTrace(');
});
