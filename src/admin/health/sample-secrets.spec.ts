import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { readTokensFile } from '@metad/settings/tokens-file.js';
import { readConfiguration } from '@metad/settings/configuration.js';
import { readKeyFile } from '@metad/settings/field-key-file.js';
import { isSampleNodeSecret } from '@metad/settings/node-secret.js';
import { SampleSecretMonitor } from './sample-secret-monitor.js';
import { hasSamplePassword, isSampleFieldKey, isSampleToken } from './sample-secrets.js';

const pathOf = (...names) => join(import.meta.dirname, '../../..', ...names);
const shipped = ['deploy', 'docs']
  .flatMap((folder) =>
    readdirSync(pathOf(folder), { recursive: true }).map((name) => join(folder, name)),
  )
  .concat('docker-compose.yml', 'README.md')
  .filter((name) => /\.(md|env|ya?ml)$/.test(name))
  .map((name) => readFileSync(pathOf(name), 'utf8').replace(/\$\{\w+:-(.*?)\}/g, '$1'))
  .join('\n');

it.each([
  [
    'node secret',
    shipped.match(/(?<=METAD_NODE_SECRET(=|: )['"]?)[\w-]{16,}/g),
    isSampleNodeSecret,
  ],
  ['database password', shipped.match(/postgres:\/\/\w+:[\w-]+@\S+/g), hasSamplePassword],
  ['field key', readKeyFile(pathOf('deploy/compose/field-keys')), isSampleFieldKey],
  ['token', readTokensFile(pathOf('deploy/compose/tokens.yml')).entries, isSampleToken],
])('recognizes every shipped %s', (_, secrets, isSample) => {
  expect(secrets.length).toBeGreaterThan(0);
  expect(secrets.filter((secret) => !isSample(secret))).toEqual([]);
});

it.each([
  ['postgres://db/metad?user=metad&password=change-me', true],
  ['postgres://metad@db:5432/metad', false],
  ['postgres://metad:metad7Qx@db-1:5432,db-2:5432/metad', false],
])('finds a sample password in %s: %s', (url, expected) => {
  expect(hasSamplePassword(url)).toBe(expected);
});

it('logs each setting with a sample once, at the start', () => {
  const configuration = readConfiguration({
    METAD_NODE: 'n1',
    NATS_URL: 'nats://broker',
    METAD_MEMBERS: 'n1',
    METAD_DATA_DIR: 'data',
    METAD_NODE_SECRET: `${'x'.repeat(32)},change-me-to-32-random-bytes-or-more`,
    METAD_HTTP_PORT: '8080',
    METAD_HTTP_TOKENS_FILE: pathOf('deploy/compose/tokens.yml'),
    DATABASE_URL: 'postgres://metad:change-me@db-1/metad',
  });
  const logged = [];
  const logger = { warn: ({ variable }) => logged.push(variable) };
  const monitor = new SampleSecretMonitor(
    configuration,
    { keys: [] },
    { expose: () => undefined },
    logger,
  );
  monitor.onModuleInit();
  monitor.onModuleDestroy();
  expect(logged.sort()).toEqual(['DATABASE_URL', 'METAD_HTTP_TOKENS_FILE', 'METAD_NODE_SECRET']);
  expect(monitor.settings()).toEqual(logged);
  expect(monitor.nodeSecretWeakness).toBe("is a public secret from metad's samples");
});
