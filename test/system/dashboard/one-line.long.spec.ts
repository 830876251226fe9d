import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { packageRoot } from '../../cluster/process/metad-node.js';
import { patienceMs } from '../../fixtures/eventually.js';
import { testPort } from '../../fixtures/ports.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';
import { describeWith } from '../../fixtures/needs.js';
import { execute, openTestDatabase, type TestDatabase } from '../../fixtures/test-database.js';
import { missingChromium, WatchedPage } from './browser.js';

/** The field declaration that the test adds to the file named by `declaration`. */
const line = `    region: { type: 'text', optional: true, index: true },`;
const declaration = 'libs/kinds/src/built-in/tenant.ts';

const root = packageRoot();
const parts = ['src', 'libs', 'migrations', 'tools', 'benchmark', 'test/cluster'];
const settings = ['package.json', 'package-lock.json', 'nest-cli.json', '.swcrc'];
const programs = ['test/reference', 'tsconfig.json', 'tsconfig.build.json'];

const house = mkdtempSync(join(tmpdir(), 'metad-one-line-'));
const original = readFileSync(join(root, declaration), 'utf8');
let postgres: TestDatabase;
let natsPort: number;
let httpPort: number;
let cluster: ProcessUnderTest;

/** The metactl of the running cluster's build. */
let metactlProgram: string;

/** Runs the launcher `program` of this project or of its copy, always on the same data. */
async function start(project: string, program: string): Promise<void> {
  metactlProgram = join(project, 'src/cli/bin/metactl.mjs');
  const ports = ['--http-port', String(httpPort), '--nats-port', String(natsPort)];
  const args = ['--nodes', '1', '--partitions', '2', '--data', join(house, 'data'), ...ports];
  const env = { ...process.env, NATS_URL: undefined, DATABASE_URL: postgres.url };
  cluster = new ProcessUnderTest(join(project, program), args, env);
  await cluster.says(/^metad ready/m);
}

function metactl(...args: string[]): string {
  const env = { ...process.env, NATS_URL: `nats://127.0.0.1:${natsPort}` };
  const all = [metactlProgram, ...args, '-n', 'prod', '--timeout', String(patienceMs)];
  return execFileSync(process.execPath, all, { env, encoding: 'utf8', stdio: 'pipe' });
}

const columns = async (): Promise<string[]> =>
  (
    await execute<{ name: string }>(
      postgres.url,
      `SELECT DISTINCT column_name AS name FROM information_schema.columns
        WHERE table_name = 'tenant'`,
    )
  ).map(({ name }) => name);

beforeAll(async () => {
  for (const part of [...parts, ...settings, ...programs]) {
    cpSync(join(root, part), join(house, part), { recursive: true });
  }
  symlinkSync(join(root, 'node_modules'), join(house, 'node_modules'));
  postgres = await openTestDatabase();
  natsPort = await testPort();
  httpPort = await testPort();
});
afterAll(async () => {
  await cluster.stop();
  await postgres.close();
  rmSync(house, { recursive: true, force: true });
});

describe('a field that is declared in one line', () => {
  it('appears in commands, lookups, lists, an indexed SQL column and the client types', async () => {
    writeFileSync(join(house, declaration), original.replace(/^ {2}fields: \{$/m, `$&\n${line}`));
    await start(house, 'src/cli/bin/start.mjs');
    metactl('cmd', 'PlaceTenant', '--set', 'tenantId=acme', 'cell=eu-1', 'region=eu');
    metactl('cmd', 'PlaceTenant', '--set', 'tenantId=bolt', 'cell=us-1', 'region=us');
    expect(metactl('get', 'tenant', 'acme')).toMatch(/region +eu/);
    const listed = metactl('list', 'tenants', '--where', 'region=eu');
    expect(listed).toMatch(/REGION/);
    expect(listed).toMatch(/acme/);
    expect(listed).not.toMatch(/bolt/);
    expect(await columns()).toContain('region');
    const indexes = await execute<{ text: string }>(
      postgres.url,
      `SELECT substring(indexdef FROM 'USING .*') AS text FROM pg_indexes
        WHERE tablename LIKE 'tenant_v%'`,
    );
    expect(indexes.map(({ text }) => text)).toContain(
      'USING btree (region, namespace, tenant_id) WHERE (region IS NOT NULL)',
    );
    writeFileSync(
      join(house, 'coerce-field-types.ts'),
      `import type { MetadClient } from '@metad/client';
      export const regionOf = async (metad: MetadClient): Promise<string | undefined> =>
        (await metad.query('GetTenant', { tenantId: 'acme' })).item.data.region;
      export const inEurope = (metad: MetadClient) => metad.query('ListTenants', { region: 'eu' });
      // @ts-expect-error a region is a text
      export const wrong = (metad: MetadClient) => metad.query('ListTenants', { region: 1 });`,
    );
    const project = { extends: './tsconfig.json', include: ['coerce-field-types.ts'] };
    writeFileSync(join(house, 'typed.json'), JSON.stringify(project));
    const compiler = join(root, 'node_modules/typescript/bin/tsc');
    execFileSync(process.execPath, [compiler, '--noEmit', '-p', join(house, 'typed.json')]);
  });

  describeWith(missingChromium(), 'on the dashboard', () => {
    it('appears among the other fields of the record', async () => {
      const desk = await WatchedPage.open(`http://127.0.0.1:${httpPort}`);
      const page = await desk.show('records/tenant/prod/acme');
      await page.locator('.record dl.panel', { hasText: /region\s*eu/ }).waitFor();
      expect(desk.faults).toEqual([]);
      await desk.close();
    });
  });

  it('disappears when the line is removed, and the records are kept', async () => {
    await cluster.stop();
    // Without the line, the copy equals this project, which is already built.
    await start(root, 'dist/tools/dev-cluster/launcher/main.js');
    expect(metactl('list', 'tenants', '--where', 'cell=eu-1')).toMatch(/acme/);
    metactl('cmd', 'PlaceTenant', '--set', 'tenantId=acme', 'cell=eu-1', 'tier=gold');
    expect(metactl('get', 'tenant', 'acme')).not.toMatch(/region/);
    expect(await columns()).not.toContain('region');
    expect(() => metactl('list', 'tenants', '--where', 'region=eu')).toThrow(/region/);
  });
});
