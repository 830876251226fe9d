// Sends SIGTERM to an application of each major version of Nest, which order their shutdown hooks differently.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { eventually } from '../../../fixtures/eventually.js';
import { installTimeoutMs, npmInstall, repository, tarballOf } from '../../../fixtures/packages.js';
import { openTestDatabase } from '../../../fixtures/test-database.js';
import { PackedClient } from '../package/packed-client.js';

const program = join(repository, 'test/system/client/read-model/signalled-application.mjs');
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

describe.each([
  [10, '0.3'],
  [11, '1'],
  [12, '1'],
])('with Nest %i and TypeORM %s', (nest, typeorm) => {
  let folder: string;

  beforeAll(() => {
    folder = packed.newEmptyFolder();
    writeFileSync(join(folder, 'package.json'), JSON.stringify({ private: true }));
    copyFileSync(program, join(folder, 'main.mjs'));
    const parts = ['common', 'core', 'cqrs', 'platform-express', 'typeorm'];
    npmInstall(
      folder,
      ...parts.map((name) => `@nestjs/${name}@${nest}`),
      ...[`typeorm@${typeorm}`, 'pg@8', 'reflect-metadata@0.2', 'rxjs@7', packed.tarball],
    );
  }, installTimeoutMs);

  it.each(['before', 'after'])(
    'requests in ready and waitFor outlast SIGTERM, if the models are imported %s the connections',
    async (order) => {
      const args = ['main.mjs', database.url, order, `${order}${nest}`];
      const child = spawn(process.execPath, args, { cwd: folder });
      const closed = once(child, 'close');
      let output = '';
      for (const stream of [child.stdout, child.stderr])
        stream.on('data', (chunk) => (output += chunk));
      try {
        await eventually('the application listens', () => output.includes('\n'));
        expect(output).toMatch(/^http:\S+\n$/);
        const url = output.trim();
        const replies = ['ready', 'write'].map(async (path) =>
          (await fetch(`${url}/${path}`, { headers: { connection: 'close' } })).json(),
        );
        await eventually('both requests have arrived', () => output.endsWith('request\nrequest\n'));
        child.kill('SIGTERM');
        expect(await Promise.all(replies)).toEqual([1, 1]);
        expect(await closed).toEqual([null, 'SIGTERM']);
        expect(output).toBe(`${url}\nrequest\nrequest\n`);
      } finally {
        child.kill('SIGKILL');
      }
    },
  );
});
