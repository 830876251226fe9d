import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { parseNewKindDeclaration } from '@metad/kinds/rules';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { generateTypeScript } from '@metad/metactl/kinds/typescript.js';
import { patienceMs } from '../../fixtures/eventually.js';
import { installTimeoutMs, repository, runIn, tarballOf } from '../../fixtures/packages.js';
import { PackedClient } from './package/packed-client.js';
import { startOwnBroker } from '../../fixtures/broker/test-broker.js';
import { toFirstReply } from '../../fixtures/cluster/replies.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { guideSnippetsChapter } from './package/guide-snippets.js';
import { nestProjectsChapter } from './package/nest-projects.js';
import { referenceFragmentsChapter } from './package/reference-fragments.js';

let packed: PackedClient;
let folder: string;
let cluster: TestCluster;

beforeAll(async () => {
  packed = new PackedClient(await tarballOf('client'));
  folder = packed.newFolder();
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }');
  cluster = await TestCluster.start({ broker: await startOwnBroker(), database: true });
}, installTimeoutMs);

afterAll(async () => {
  await cluster.close();
  packed.remove();
});

const program = `
import { MetadClient, MetadError } from '@metad/client';

const [, , servers, timeout, namespace] = process.argv;
const timeoutMs = Number(timeout);
const metad = await MetadClient.connect({ servers, namespace, timeoutMs });
const name = { tenantId: 'acme', resourceId: 'db-1' };
const changes = metad.watch({ kind: 'resource' }, { from: 'snapshot' })[Symbol.asyncIterator]();
const first = (await changes.next()).value.event;
const { outcome, resent } = await metad.command('AssignResource', { ...name, node: 'node-a' });
const { item } = await metad.query('GetResource', name, { consistency: 'linearizable' });
const seen = (await changes.next()).value.type;
const error = await metad.query('GetTenant', { tenantId: 'nobody' }).catch((thrown) => thrown);
const refused = error instanceof MetadError && error.code;
await changes.return();
await metad.close();
console.log(JSON.stringify({ first, outcome, resent, node: item.data.node, seen, refused }));
`;

/** The same in CommonJS, which has no `await` at its top. */
const commonJsProgram = program
  .replace(/import (.*) from (.*);/, 'const $1 = require($2);\nvoid (async () => {')
  .concat('})();');

const BOTH = `
import { createRequire } from 'node:module';
import { MetadError } from '@metad/client';

const require = createRequire(import.meta.url);
const loaded = Object.keys(require.cache).join();
const other = require('@metad/client');
const { MemoryMetad } = require('@metad/client/testing');
const metad = await new MemoryMetad().client('prod');
const error = await metad.query('GetTenant', { tenantId: 'nobody' }).catch((thrown) => thrown);
await metad.close();
const isOne = other.MetadError === MetadError && error instanceof MetadError;
console.log(JSON.stringify({ isOne, holdsService: /state-machine|node_modules.zod/.test(loaded) }));
`;

describe('the package @metad/client', () => {
  it('holds its code, its types, its README, and what its double for tests decides by', () => {
    const files = runIn(folder, 'tar', ['-tzf', packed.tarball]).split('\n').filter(Boolean);
    expect(files).toContain('package/dist/client/src/index.js');
    expect(files).toContain('package/dist/client/src/index.d.ts');
    const parts = new Set(files.map((file) => file.split('/').slice(1, 3).join('/')));
    expect([...parts].sort()).toEqual([
      'LICENSE',
      'README.md',
      'dist/client',
      'dist/contract',
      'dist/eventsourcing',
      'dist/foundation',
      'dist/kinds',
      'dist/package.json',
      'dist/reads',
      'dist/state-machine',
      'dist/wire',
      'package.json',
    ]);
  });

  it.each([
    ['an ECMAScript module', 'program.mjs', program],
    ['CommonJS', 'program.cjs', commonJsProgram],
  ])('works in plain Node, without Nest, from %s', (_what, file, text) => {
    writeFileSync(join(folder, file), text);
    const args = [file, cluster.broker.url, String(patienceMs), file.replace('.', '-')];
    expect(toFirstReply(JSON.parse(runIn(folder, process.execPath, args)))).toEqual({
      first: 'snapshot-end',
      outcome: 'applied',
      node: 'node-a',
      seen: 'ResourceAssigned',
      refused: 'NOT_FOUND',
    });
  });

  it('is one, however it is loaded, and holds no code of the service until a test wants it', () => {
    writeFileSync(join(folder, 'both.mjs'), BOTH);
    const said = runIn(folder, process.execPath, ['both.mjs']);
    expect(JSON.parse(said)).toEqual({ isOne: true, holdsService: false });
  });

  it('evaluates expressions with the optional CEL library, and otherwise says how to install it', () => {
    const script = `
      const { MemoryMetad } = require('@metad/client/testing');
      const fields = { size: { type: 'integer', from: 'size(self.name)' } };
      const kinds = [{ kind: 'word', about: 'A word', key: ['name'], fields }];
      (async () => {
        const metad = await new MemoryMetad({ kinds }).client('prod');
        await metad.command('PutWord', { name: 'four' });
        console.log((await metad.query('GetWord', { name: 'four' })).item.data.size);
        await metad.close();
      })().catch((error) => console.log(error.message));
    `;
    const outputIn = (project) =>
      runIn(project, process.execPath, ['--input-type=commonjs', '-e', script]).trim();
    expect(outputIn(folder)).toContain('npm install --save-dev --save-exact cel-1@npm:');
    expect(outputIn(packed.newFolder('cel-1', '@bufbuild/protobuf'))).toBe('4');
  });

  it('names the missing CEL library at the first command of a generated kind', () => {
    const fields = { count: { type: 'integer' } };
    const commands = { Raise: { set: { count: 'self.count + 1' }, event: 'Raised' } };
    const written = { kind: 'counter', about: 'A counter', key: ['name'], fields, commands };
    const script = `
      const { MemoryMetad } = require('@metad/client/testing');
      const kinds = [${JSON.stringify(parseNewKindDeclaration(written, []))}];
      (async () => {
        const metad = await new MemoryMetad({ kinds }).client('prod');
        await metad.command('PutCounter', { name: 'a', count: 1 });
        await metad.command('Raise', { name: 'a' }).catch((error) => console.log(error.message));
        await metad.close();
      })();
    `;
    const output = runIn(folder, process.execPath, ['--input-type=commonjs', '-e', script]);
    expect(output).toContain('npm install --save-dev --save-exact cel-1@npm:');
  });

  it('has types that a strict program can be checked against', () => {
    const typed = `
      import { MetadClient, type ChangeMessage } from '@metad/client';
      export async function nodeOf(metad: MetadClient, resourceId: string): Promise<string> {
        const { item } = await metad.query('GetResource', { tenantId: 'acme', resourceId });
        return item.data.node;
      }
      export const positionOf = (change: ChangeMessage): string => change.position;
      // @ts-expect-error a resource has a node
      export const wrong = (m: MetadClient) => m.command('AssignResource', { tenantId: '' });
    `;
    writeFileSync(join(folder, 'coerce-field-types.ts'), typed);
    expect(compile('coerce-field-types.ts')).toBe('');
  });

  it('takes the types of applied kinds, as metactl writes them', () => {
    const region = parseKindDeclaration(
      { kind: 'region-2', about: 'A */ place', key: ['region'] },
      [],
    );
    const pool = parseKindDeclaration(
      {
        kind: 'gpu-pool',
        about: 'Pools',
        key: ['region', 'pool'],
        owner: true,
        fields: {
          size: { type: 'integer', min: 0 },
          state: { type: 'enum', values: ['building', 'ready'] },
          labels: { type: 'labels' },
        },
        indexes: ['state', 'labels'],
        parent: { kind: 'region-2', by: ['region'] },
      },
      [region],
    );
    writeFileSync(join(folder, 'metad-kinds.ts'), generateTypeScript([region, pool]));
    const typed = `
      import type { MetadClient } from '@metad/client';
      import type { GpuPool } from './metad-kinds.js';
      export async function sizes(metad: MetadClient): Promise<number> {
        const key = { region: 'eu-1', pool: 'a100' };
        await metad.command('PutGpuPool', { ...key, size: 8, state: 'ready' });
        await metad.command('ClaimGpuPool', { ...key, owner: 'me', ttlMs: 1_000 });
        await metad.query('GetHistory', { kind: 'gpu-pool', id: 'eu-1/a100' });
        const pools = metad.cache('gpu-pool', { indexes: { state: ({ data }) => data.state } });
        const { item } = await metad.query('GetGpuPool', key);
        const { items } = await metad.query('ListGpuPools', { state: 'ready', label: 'zone=b' });
        const all: readonly GpuPool[] = [item, ...items, ...pools.by('state', 'ready')].map(
          ({ data }) => data,
        );
        return all.reduce((sum, { size }) => sum + size, 0);
      }
      export const wrong = (metad: MetadClient) => [
        // @ts-expect-error a size is a number
        metad.command('PutGpuPool', { region: 'eu-1', pool: 'a100', size: '8', state: 'ready' }),
        // @ts-expect-error it has no such state
        metad.command('PutGpuPool', { region: 'eu-1', pool: 'a100', size: 8, state: 'gone' }),
        // @ts-expect-error nor is it listed by size
        metad.query('ListGpuPools', { size: '8' }),
      ];
    `;
    writeFileSync(join(folder, 'applied.ts'), typed);
    // The previous test has checked the declarations of the libraries.
    expect(compile('--skipLibCheck', 'applied.ts')).toBe('');
  });
});

nestProjectsChapter(() => packed);
referenceFragmentsChapter(() => packed);
guideSnippetsChapter(
  () => packed,
  () => cluster,
);

/** What the compiler says of a strict program. */
function compile(...args: string[]): string {
  const flags = ['--noEmit', '--strict', '--target', 'es2022', '--module', 'nodenext'];
  const types = ['--typeRoots', join(repository, 'node_modules/@types'), '--types', 'node'];
  const compiler = join(repository, 'node_modules/typescript/bin/tsc');
  return runIn(folder, process.execPath, [
    compiler,
    ...flags,
    ...types,
    '--skipDefaultLibCheck',
    ...args,
  ]);
}
