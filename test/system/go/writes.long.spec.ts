import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { PLACEMENT_TEST_KIND } from '../../../src/application/testing/placement-kind.js';
import { buildGoProgram, missingGo } from '../../cluster/process/go-build.js';
import { startOwnBroker } from '../../fixtures/broker/test-broker.js';
import { generateFieldKey, startClusterWithKeys } from '../../fixtures/cluster/field-keys.js';
import type { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';

const ACCOUNT = {
  kind: 'account',
  about: 'An account',
  key: ['name'],
  ttl: 'optional',
  fields: {
    active: { type: 'boolean', default: true },
    logins: { type: 'integer', default: 0 },
    note: { type: 'text', optional: true },
    plan: { type: 'text' },
    password: { type: 'text', secret: true },
    limits: { type: 'object', fields: { cpu: { type: 'integer' }, disk: { type: 'integer' } } },
  },
};
const ttlMs = 3_600_000;
const ann = {
  name: 'ann',
  note: 'n',
  plan: 'gold',
  password: 'k7Tq',
  limits: { cpu: 1, disk: 2 },
  ttlMs,
};
const commandId = randomUUID();
const labelsOf = (query) => (query === 'GetInstance' ? 'metadata' : 'labels');
const BUILT_IN = [
  ['PlaceTenant', 'GetTenant', { tenantId: 'acme' }, { cell: 'eu', tier: 'gold' }],
  [
    'AssignResource',
    'GetResource',
    { tenantId: 'acme', resourceId: 'db' },
    { node: 'n', type: 't' },
  ],
  [
    'RegisterInstance',
    'GetInstance',
    { service: 'api', instanceId: 'a' },
    { address: 'a', port: 1, ttlMs },
  ],
] as const;

let cluster: TestCluster;

describeWith(missingGo() ?? missingNatsServer(), 'a node that has lost its key', () => {
  beforeAll(async () => {
    cluster = await startClusterWithKeys([generateFieldKey()], { broker: await startOwnBroker() });
    await cluster.admin('_any', 'kind.apply', { written: ACCOUNT });
    await cluster.client.command('PutAccount', ann, { commandId });
    await cluster.kill('n1');
    await cluster.launch('n1', { env: { METAD_FIELD_KEYS_FILE: '' } }).ready();
    await cluster.settled();
  });

  afterAll(() => cluster?.close());

  it('lets concurrent updates in Go keep everything that their types lack', async () => {
    const { client, folder, broker } = cluster;
    const read = async (query, key) => (await client.query(query, key)).item.data;
    const before = await read('GetAccount', { name: 'ann' });
    for (const [command, query, key, data] of BUILT_IN)
      await client.command(command, {
        ...key,
        ...data,
        [labelsOf(query)]: { old: '1', kept: '2' },
      });

    await buildGoProgram(join(import.meta.dirname, 'updater'), join(folder, 'updater'));
    await promisify(execFile)(join(folder, 'updater'), [broker.url]);

    const changed = { active: false, logins: 5, note: undefined, limits: { cpu: 8, disk: 2 } };
    expect(await read('GetAccount', { name: 'ann' })).toEqual({ ...before, ttlMs, ...changed });
    for (const [, query, key, data] of BUILT_IN)
      expect(await read(query, key)).toEqual(
        expect.objectContaining({ ...data, [labelsOf(query)]: { kept: '2' } }),
      );
  });

  it('lets Go send declared commands, and receive their origins', async () => {
    const { client, folder, broker } = cluster;
    await cluster.admin('_any', 'kind.apply', { written: PLACEMENT_TEST_KIND });
    await client.command('AdmitTenant', { tenant: 'acme', cell: 'eu-1' });

    await buildGoProgram(join(import.meta.dirname, 'declared'), join(folder, 'declared'));
    const { stdout } = await promisify(execFile)(join(folder, 'declared'), [broker.url]);

    const { results, origins } = JSON.parse(stdout);
    const outcomes = results.map((result) => result.outcome ?? result);
    expect(outcomes).toEqual([
      'applied',
      'duplicate',
      'check',
      'applied',
      'commands-only',
      'applied',
      expect.stringContaining('cannot remove data.movedAt'),
      'noop',
      'applied',
    ]);
    const moved = (to) => ({
      intent: { command: 'MoveTenant', event: 'TenantMoved', input: { to } },
    });
    const first = { ...moved('eu-2'), correlationId: 'c1', causationId: 'c2' };
    expect(origins).toEqual([{}, first, moved('eu-3'), moved('eu-4'), {}, {}]);
    const { item } = await client.query('GetPlacement', { tenant: 'acme' });
    expect(item.data).toEqual({ tenant: 'acme', cell: 'eu-4', movedAt: expect.any(String) });
  });

  it('does not answer the retry of a stored write with a definite error', async () => {
    await expect(cluster.client.command('PutAccount', ann)).rejects.toMatchObject({
      details: { rule: 'secret-key-missing' },
    });
    const { error } = await cluster.requestOnce('cmd.prod.PutAccount', { commandId, data: ann });
    expect(error).toMatchObject({
      code: 'OUTCOME_UNKNOWN',
      retryable: true,
      message: expect.stringContaining('has taken effect'),
    });
  });
});
