import { randomUUID } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { NatsConnection } from '@nats-io/transport-node';
import { connectTo } from '../../test/fixtures/broker/test-broker.js';
import { eventually, patienceMs } from '../../test/fixtures/eventually.js';
import { installExample, installTimeoutMs, runIn } from '../../test/fixtures/packages.js';
import { LauncherUnderTest } from '../../test/fixtures/launcher.js';
import { testPort } from '../../test/fixtures/ports.js';
import { execute, openTestDatabase, type TestDatabase } from '../../test/fixtures/test-database.js';
import { retryUntilFinalReply, type Reply } from '../../test/fixtures/cluster/replies.js';

/** The example as a stranger has it: a folder of its own, and the package as it is published. */
const repository = fileURLToPath(new URL('../..', import.meta.url));
let folder: string;
let launcher: LauncherUnderTest;
let nats: NatsConnection;
let database: TestDatabase;

const run = (program: string, args: readonly string[]) => runIn(folder, program, args);

/** Its `main.ts`, but that the version of the rules stands in a file. */
const program = `
import { readFileSync } from 'node:fs';
import { serve } from '@metad/server';
import { pool, poolRules } from './pool.js';
import { regions } from './regions.js';

const version = Number(readFileSync(new URL('version', import.meta.url), 'utf8'));
await serve({ kinds: [{ ...pool, rules: { ...poolRules, version } }], projections: [regions] });
`;

beforeAll(async () => {
  database = await openTestDatabase();
  folder = await installExample('own-kinds');
}, installTimeoutMs);

afterAll(async () => {
  await nats.close();
  await launcher.stop();
  await database.close();
  rmSync(folder, { recursive: true, force: true });
});

const name = { region: 'eu-1', pool: 'a100' };
/** As any client of NATS sends it. */
async function send(command: string, data: object): Promise<Reply> {
  const body = JSON.stringify({ commandId: randomUUID(), data: { ...name, ...data } });
  return retryUntilFinalReply(command, async () => {
    const subject = `metad.v1.cmd.prod.${command}`;
    return (await nats.request(subject, body, { timeout: patienceMs })).json<Reply>();
  });
}

/** What a node wrote to its log. */
const logOf = (node: string): string => readFileSync(join(folder, 'data', `${node}.log`), 'utf8');

describe('docs/guides/typescript-rules.md', () => {
  it.each(['pool.ts', 'pool.test.ts', 'regions.ts', 'main.ts'])(
    'shows src/%s word for word',
    (file) => {
      const guide = readFileSync(join(repository, 'docs/guides/typescript-rules.md'), 'utf8');
      const code = readFileSync(join(repository, 'examples/own-kinds/src', file), 'utf8');
      expect(guide).toContain(`\`\`\`ts\n// src/${file}\n${code}\`\`\``);
    },
  );
});

describe('a project with kinds of its own', () => {
  it('is built by a compiler of its own, and its rules pass their tests', () => {
    run('npm', ['run', '--silent', 'build']);
    expect(run('npm', ['test', '--silent'])).toMatch(/^. pass 3$/m);
  });

  it('runs nodes that decide by its rules', async () => {
    writeFileSync(join(folder, 'dist/versioned.js'), program);
    writeFileSync(join(folder, 'dist/version'), '1');
    const port = String(await testPort());
    const cluster = ['--nodes', '3', '--partitions', '2', '--http-port', '0', '--nats-port', port];
    const files = ['--data', join(folder, 'data'), '--program', join(folder, 'dist/versioned.js')];
    const env = { NATS_URL: '', DATABASE_URL: database.url };
    launcher = new LauncherUnderTest([...cluster, ...files], env);
    await launcher.says(/metad ready/);
    nats = await connectTo(`nats://127.0.0.1:${port}`);

    await send('PutGpuPool', { size: 8, reserved: 0, state: 'open' });
    const reserved = await send('ReserveGpus', { count: 5 });
    expect(reserved).toMatchObject({ outcome: 'applied', record: { data: { reserved: 5 } } });
    expect((await send('ReserveGpus', { count: 4 })).error).toMatchObject({
      code: 'RULE_VIOLATED',
      message: '9 would be reserved of 8',
      details: { rule: 'pool-has-room' },
    });
  });

  it('has its own table, which is asked in SQL', async () => {
    await send('PutGpuPool', { pool: 'h100', size: 4, reserved: 0, state: 'open' });
    const row = { region: 'eu-1', records: '2', size: '12', reserved: '5' };
    await eventually('both pools are counted', async () => {
      expect(await execute(database.url, 'SELECT * FROM metad.gpu_region')).toEqual([row]);
      return true;
    });
  });

  it('keeps its name from kinds that are applied', async () => {
    const written = { kind: 'gpu-region', about: 'Regions', key: ['region'] };
    const apply = 'metad.v1.admin._any.kind.apply';
    const reply = await nats.request(apply, JSON.stringify({ written }), { timeout: patienceMs });
    expect(reply.json<Reply>().error?.message).toMatch(
      /table gpu_region, which a custom projection uses/,
    );
  });

  it('changes its rules: one node with others waits, until most nodes have them', async () => {
    const pidOf = (node: string) => Number(readFileSync(join(folder, 'data', node, 'pid'), 'utf8'));
    writeFileSync(join(folder, 'dist/version'), '2');
    process.kill(pidOf('n3'), 'SIGTERM');
    const refusal =
      /n3 has different rules from n1, n2 for kind gpu-pool \(rules 2.* instead of rules 1/;
    await launcher.says(refusal);
    expect((await send('ReserveGpus', { count: 1 })).outcome).toBe('applied');

    const before = launcher.text.length;
    process.kill(pidOf('n2'), 'SIGTERM');
    await launcher.says(/n1 has different rules from n2, n3/, before);
    await launcher.says(/n1 is back/, before);
    expect(logOf('n1')).toMatch(refusal);
    expect((await send('FreeGpus', { count: 6 })).record).toMatchObject({ data: { reserved: 0 } });
  });
});
