import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import semver from 'semver';
import { expectInitWritesScripts } from '../../fixtures/cli/installed-init.js';
import { patienceMs } from '../../fixtures/eventually.js';
import { installServer, installTimeoutMs } from '../../fixtures/packages.js';
import { testPort } from '../../fixtures/ports.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';

/** Installs `@metad/server` and `metactl` as a user would: from tarballs into an empty folder. */
const repository = fileURLToPath(new URL('../../..', import.meta.url));
const folder = mkdtempSync(join(tmpdir(), 'metad-installed-'));
const modules = join(folder, 'node_modules');

/** A minimal environment whose PATH excludes the repository's own tools. */
const env: NodeJS.ProcessEnv = {
  HOME: process.env['HOME'],
  PATH: (process.env['PATH'] ?? '')
    .split(delimiter)
    .filter((each) => !each.startsWith(repository))
    .join(delimiter),
  DATABASE_URL: '',
};
let cluster: ProcessUnderTest | null = null;

function run(program: string, ...args: readonly string[]): string {
  const options = { cwd: folder, env, encoding: 'utf8', timeout: patienceMs } as const;
  return execFileSync(program, args, options);
}

function metactl(...args: readonly string[]) {
  const program = join(modules, '.bin/metactl');
  return spawnSync(program, args, { cwd: folder, env, encoding: 'utf8', timeout: patienceMs });
}

beforeAll(() => installServer(folder), installTimeoutMs);

afterAll(async () => {
  await cluster?.stop();
  rmSync(folder, { recursive: true, force: true });
});

describe('the packages @metad/server and metactl', () => {
  it('include their licence and install no development tools', () => {
    for (const name of ['@metad/server', 'metactl']) {
      const licence = readFileSync(join(modules, name, 'LICENSE'), 'utf8');
      expect(licence).toMatch(/Apache License\s+Version 2\.0[^]*END OF TERMS AND CONDITIONS/);
    }
    const tools = ['typescript', 'oxfmt', 'oxlint', 'jest', 'esbuild', '@swc', '@nestjs/cli'];
    expect(tools.filter((name) => existsSync(join(modules, name)))).toEqual([]);
    const manifest = readFileSync(join(modules, 'metactl/package.json'), 'utf8');
    expect(JSON.parse(manifest)).not.toHaveProperty('dependencies');
  });

  // Unlike the repository, a user gets the newest versions within the ranges, and no overrides.
  it('declare versions of Node that every installed package accepts, except file-type', () => {
    const installed = JSON.parse(run('npm', 'query', '*'));
    const declared = installed.find(({ name }) => name === '@metad/server').engines.node;
    const refusing = installed.filter(
      ({ engines }) => !semver.subset(declared, engines?.node ?? '*'),
    );
    expect(refusing.map(({ name }) => name)).toEqual(['file-type']);
    expect(installed.find(({ name }) => name === 'metactl').engines).toEqual({ node: '>=20.15' });
  });

  it('ship neither testing kits nor code of metactl in the server', () => {
    const paths = readdirSync(join(modules, '@metad/server/dist'), { recursive: true }).map(String);
    expect(paths.filter((path) => path.endsWith('/testing')).sort()).toEqual([
      'libs/eventsourcing/src/testing',
      'src/testing',
    ]);
    expect(paths).toContain('libs/backup');
    expect(paths).not.toContain('libs/metactl');
  });

  it('install no package that only metactl imports', () => {
    const dependenciesOf = (root) =>
      Object.keys(JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).dependencies);
    const ofServer = dependenciesOf(join(modules, '@metad/server'));
    const others = dependenciesOf(repository).filter((name) => !ofServer.includes(name));
    expect(others).toEqual([
      'commander',
      'csv-parse',
      'diff',
      'fflate',
      'read-excel-file',
      'string-width',
    ]);
    // The command line of TypeORM needs string-width too.
    expect(others.filter((name) => existsSync(join(modules, name)))).toEqual(['string-width']);
  });

  it('write the scripts of a set-up', () => {
    expectInitWritesScripts(join(modules, '.bin/metad'), env);
  });

  it('print their version', () => {
    const { version } = JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8')) as {
      readonly version: string;
    };
    for (const words of [['--version'], ['version']]) {
      expect(metactl(...words).stdout).toBe(`${version}\n`);
    }
    expect(run(join(modules, '.bin/metad'), '--version')).toBe(`${version}\n`);
  });

  it.each(['metad', 'metactl'])('print no source line for an uncaught error of %s', (name) => {
    // Neither program handles a failed write to its standard output.
    const line = `exec node_modules/.bin/${name} --version >/dev/full`;
    const { status, stderr } = spawnSync('sh', ['-c', line], {
      cwd: folder,
      env,
      encoding: 'utf8',
    });
    expect([status, stderr]).toEqual([
      1,
      expect.stringMatching(/^Uncaught Error: ENOSPC.*\n +at /),
    ]);
  });

  it('run a cluster that accepts a command and answers a query', async () => {
    const program = join(modules, '@metad/server/src/cli/bin/metad.mjs');
    const port = String(await testPort());
    const data = join(folder, 'data');
    const flags = ['--nodes', '1', '--partitions', '2', '--http-port', '0', '--nats-port', port];
    cluster = new ProcessUnderTest(program, ['start', ...flags, '--data', data], env);
    await cluster.says(/metad ready/);

    Object.assign(env, { NATS_URL: `nats://127.0.0.1:${port}`, METAD_NAMESPACE: 'prod' });
    const name = ['tenantId=acme', 'resourceId=db-1'];
    const sent = metactl('cmd', 'AssignResource', '--set', ...name, 'node=node-a');
    expect(sent).toMatchObject({ status: 0, stdout: expect.stringMatching(/^applied: /) });
    const got = metactl('get', 'resource', 'acme/db-1', '-o', 'json');
    expect(JSON.parse(got.stdout)).toMatchObject({ item: { data: { node: 'node-a' } } });

    const fields = { size: { type: 'integer', from: 'size(self.name)' } };
    const kind = { kind: 'word', about: 'A word', key: ['name'], fields };
    writeFileSync(join(folder, 'word.json'), JSON.stringify(kind));
    expect(metactl('kind', 'types', '-f', 'word.json')).toMatchObject({ status: 0 });
    expect(metactl('kind', 'apply', '-f', 'word.json')).toMatchObject({ status: 0 });
    expect(metactl('cmd', 'PutWord', '--set', 'name=four')).toMatchObject({ status: 0 });
    expect(JSON.parse(metactl('get', 'word', 'four', '-o', 'json').stdout).item.data.size).toBe(4);

    await cluster.stop();
    const log = metactl('log', 'verify', join(data, 'n1'));
    expect(log).toMatchObject({ status: 0, stdout: expect.stringMatching(/sound +true/) });
  });
});
