import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { SPREAD } from '../../../cluster/process/metad-node.js';
import { TestCluster } from '../../../fixtures/cluster/test-cluster.js';

// An operator finds and repairs damage that was done with SQL, using only metactl.

describe.each([
  ['spread', SPREAD],
  ['gathered', { METAD_GATHERED_NAMESPACES: 'prod=1' }],
])('tables of a %s namespace', (layout, env) => {
  let cluster: TestCluster;

  const sql = (text) => cluster.rows('n1', text);
  const prod = () => cluster.client.in('prod');
  const metactl = async (line) => {
    const { code, out, err } = await cluster.metactl(line.split(' '));
    return { code, out: out + err };
  };
  const expectExit = async (line, code, text = '') =>
    expect(await metactl(line)).toEqual({ code, out: expect.stringContaining(text) });

  async function place(cell, count = 20) {
    for (let at = 0; at < count; at += 1)
      await prod().command('PlaceTenant', { tenantId: `t${at}`, cell });
  }

  async function restart() {
    await cluster.kill('n1');
    await cluster.start('n1');
  }

  async function expectSound() {
    await cluster.settled();
    await expectExit('projection verify --all', 0);
    await expectExit('check tables', 0);
    await expectExit('check health', 0);
  }

  beforeAll(async () => {
    cluster = await TestCluster.start({ partitions: 3, database: true, env });
    await place('first');
    await cluster.settled();
    await cluster.jobsEnded();
    expect(await sql('SELECT DISTINCT partition FROM tenant')).toHaveLength(
      layout === 'spread' ? 3 : 1,
    );
  });
  afterAll(() => cluster.close());

  it('fail if the checkpoints of the history were moved ahead', async () => {
    await expectExit('projection pause history', 0);
    await place('second');
    await prod().query('ListTenants', {}, { consistency: 'linearizable' });
    await cluster.kill('n1');
    await sql(`DELETE FROM projection_pause;
      UPDATE projection_checkpoint h SET index = t.index, term = t.term FROM checkpoint t
        WHERE h.projection = 'history' AND t.projection = 'tenant' AND t.partition = h.partition`);
    await cluster.start('n1');
    await cluster.settled();
    expect(await sql('SELECT FROM history')).toHaveLength(20);
    await expectExit('projection verify --current', 0);
    await expectExit('projection verify --all', 7);
    await expectExit('check tables', 7, 'projection history failed: rows differ');
    await expectExit('projection rebuild history', 0);
    expect(await sql('SELECT FROM history')).toHaveLength(40);
    await expectSound();
  });

  it('fail if a saved definition points a view at the replaced table', async () => {
    const [{ saved }] = await sql(`SELECT pg_get_viewdef('tenant') AS saved`);
    await expectExit('projection rebuild tenant --current', 0);
    await sql(`CREATE OR REPLACE VIEW tenant AS ${saved}`);
    await place('third', 1);
    await restart();
    await cluster.settled();
    const defect = 'the view tenant reads tenant_v1 instead of tenant_v2';
    for (const line of ['check health', 'check tables', 'projection verify --current'])
      await expectExit(line, 7, defect);
    await expectExit('projection rebuild tenant --current', 0);
    expect(await sql(`SELECT cell FROM tenant WHERE tenant_id = 't0'`)).toEqual([
      { cell: 'third' },
    ]);
    await expectSound();
  });

  it('fail if a paused projection has no rows and no checkpoints', async () => {
    await expectExit('projection pause tenant', 0);
    await sql(`TRUNCATE tenant_v3; DELETE FROM projection_checkpoint WHERE projection = 'tenant'`);
    await expectExit('projection verify tenant', 7, 'checkpoints are missing');
    await expectExit('projection rebuild tenant --current', 0);
    await expectExit('projection resume tenant', 0);
    await expectSound();
  });

  it('pass after an erasure and after a trim', async () => {
    await prod().command('EvictTenant', { tenantId: 't1' });
    await expectExit('erase tenant t1 -n prod --wait --yes', 0);
    await expectSound();
    await expectExit('retention trim --before now --wait --yes', 0);
    await place('fourth', 5);
    await expectSound();
  });
});
