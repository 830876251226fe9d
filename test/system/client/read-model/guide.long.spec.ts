// Compiles the guide's model against the packed client, with each supported major version of Nest and
// TypeORM, and runs its test from the testing guide. examples/read-models runs models on Nest 12.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { generateCqrsClasses } from '@metad/metactl/kinds/cqrs-classes.js';
import {
  installTimeoutMs,
  npmInstall,
  repository,
  runIn,
  tarballOf,
} from '../../../fixtures/packages.js';
import { openTestDatabase } from '../../../fixtures/test-database.js';
import { filesOf, generatedKinds, parseKinds } from '../package/guide-snippets.js';
import { commonJs, nodeNext } from '../package/nest-projects.js';
import { PackedClient } from '../package/packed-client.js';

const read = (path: string) => readFileSync(join(repository, path), 'utf8');
const files = {
  ...filesOf('docs/guides/read-models.md'),
  'src/moves.spec.ts': filesOf('docs/guides/testing.md')['moves.spec.ts'],
};
let packed: PackedClient;
let database;

beforeAll(async () => {
  packed = new PackedClient(await tarballOf('client'));
  database = await openTestDatabase();
}, installTimeoutMs);

afterAll(async () => {
  packed.remove();
  await database.close();
});

it("shows the guide's class in the README", () => {
  expect(files['src/moves.ts']).toContain(filesOf('README.md')['main.ts']);
});

it.each([
  [10, '0.3', commonJs],
  [11, '1', nodeNext],
])("passes the guide's test with Nest %i and TypeORM %s", (nest, typeorm, options) => {
  const folder = packed.newEmptyFolder();
  const compilerOptions = { ...options, strict: true, skipLibCheck: true, types: ['node', 'jest'] };
  const kinds = read('examples/kinds/placement.yaml');
  const sources = {
    ...files,
    'src/metad-kinds.ts': generatedKinds(kinds),
    'src/metad-cqrs.ts': generateCqrsClasses(parseKinds(kinds)),
  };
  mkdirSync(join(folder, 'src'));
  for (const [name, code] of Object.entries(sources)) writeFileSync(join(folder, name), code);
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
  const jest = { roots: ['dist'], testRegex: 'spec.js$', transform: {}, testTimeout: 240_000 };
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ private: true, jest }));
  npmInstall(
    folder,
    ...['common', 'core', 'cqrs', 'testing', 'typeorm'].map((name) => `@nestjs/${name}@${nest}`),
    ...[`typeorm@${typeorm}`, 'pg@8', 'reflect-metadata@0.2', 'rxjs@7', packed.tarball],
    ...['typescript@5.7', 'jest@29', '@types/jest@29', '@types/node@20'],
    `cel-1@${JSON.parse(read('package.json')).dependencies['cel-1']}`,
  );
  expect(runIn(folder, process.execPath, ['node_modules/typescript/bin/tsc'])).toBe('');
  const args = ['node_modules/jest/bin/jest.js', '--runInBand', '--json'];
  const report = runIn(folder, process.execPath, args, { DATABASE_URL: database.url });
  expect(JSON.parse(report)).toMatchObject({ numPassedTests: 1, success: true });
});
