import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { eventually } from '../../fixtures/eventually.js';
import { Operator } from '../metactl/verbs/operator.js';

let operator: Operator;

beforeAll(async () => {
  operator = await Operator.start();
  await operator.assign('first', 'node-1');
  await operator.cluster.settled();
});
afterAll(() => operator.stop());

const sql = (text: string) => operator.cluster.rows('n1', text);
const list = (query: string) => operator.cluster.request(`query.prod.${query}`, { params: {} });

async function metricsOfAllNodes(): Promise<string> {
  const texts = operator.cluster.nodes.map(async (node) => {
    const { http } = await operator.cluster.client.admin('node.describe', {}, { node });
    return (await fetch(`${String(http)}/metrics`)).text();
  });
  return (await Promise.all(texts)).join('\n');
}

describe('three nodes that share their tables', () => {
  it('report a rejected row, keep the other tables current, and recover', async () => {
    const failed = /^metad_projection_failed\{projection="resource".*\} 1$/m;
    await sql(`ALTER TABLE resource_v1 ADD CONSTRAINT no_bad_node CHECK (node <> 'bad')`);
    await operator.assign('rejected', 'bad');
    const health = await eventually('the health check fails', async () => {
      const run = await operator.metactl('check', 'health');
      return run.out.includes('no_bad_node') && run;
    });
    expect(health.code).toBe(7);
    expect(health.out).toContain('projection resource failed at record resource acme/rejected');
    expect(await metricsOfAllNodes()).toMatch(failed);

    await operator.cluster.client.command('PlaceTenant', { tenantId: 'acme', cell: 'eu-1' });
    expect(await list('ListTenants')).toMatchObject({ items: [{ id: 'acme' }] });

    await sql('ALTER TABLE resource_v1 DROP CONSTRAINT no_bad_node');
    expect(await list('ListResources')).toMatchObject({
      items: [{ id: 'acme/first' }, { id: 'acme/rejected' }],
    });
    await eventually('the failure is cleared', async () => !failed.test(await metricsOfAllNodes()));
  });

  it('serve commands and look-ups while the database is read-only, and name the cause', async () => {
    const { cluster } = operator;
    const [{ name }] = (await sql('SELECT current_database() AS name')) as [{ name: string }];
    await sql(`ALTER DATABASE "${name}" SET default_transaction_read_only = on`);
    await sql(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity
      WHERE datname = current_database() AND application_name LIKE 'metad%'`);

    await operator.assign('during', 'node-2');
    const params = { tenantId: 'acme', resourceId: 'during' };
    expect(await cluster.request('query.prod.GetResource', { params })).toMatchObject({
      item: { data: { node: 'node-2' } },
    });
    await eventually('lists and the status name the cause', async () => {
      const { error } = await cluster.requestOnce('query.prod.ListResources', { params: {} });
      const status = await cluster.requestOnce('admin.n1.projection.list');
      return error?.message.includes('read-only') && JSON.stringify(status).includes('read-only');
    });

    await sql(`BEGIN READ WRITE; ALTER DATABASE "${name}" RESET ALL; COMMIT`);
    expect(await list('ListResources')).toMatchObject({
      items: expect.arrayContaining([expect.objectContaining({ id: 'acme/during' })]),
    });
  });
});
