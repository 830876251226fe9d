import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { runMetactl, type MetactlRun } from '../../fixtures/cli/metactl.js';
import { eventually } from '../../fixtures/eventually.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

// Two of three nodes are lost for good. The third is brought back to service by the commands of
// docs/operations/backup-and-recovery.md; then the two return, first with their old disks, then with empty ones.

const members = ['n1', 'n2', 'n3'];
const count = 60;
const metad = fileURLToPath(new URL('../../../dist/src/main.js', import.meta.url));

let cluster: TestCluster;
/** Who is not ready answers to its name only. */
const alone = ['--node', 'n1'];
const metactl = (...args: string[]): Promise<MetactlRun> =>
  runMetactl(cluster.broker.url, args, { METAD_SUBJECT_PREFIX: cluster.broker.prefix });

const place = (tenantId: string): Promise<unknown> =>
  cluster.client.command('PlaceTenant', { tenantId, cell: 'eu-1' });

const cellOf = async (tenantId: string): Promise<unknown> => {
  const { item } = await cluster.client.query('GetTenant', { tenantId });
  return item.data.cell;
};

beforeAll(async () => {
  cluster = await TestCluster.open({ nodes: members, env: SPREAD });
  await cluster.start(...members);
  for (let at = 0; at < count; at += 1) await place(`t-${at}`);
});
afterAll(() => cluster.close());

describe('a cluster that has lost its majority', () => {
  it('serves again from the node that is left', async () => {
    const rescue = join(cluster.folder, 'rescue');
    const file = join(cluster.folder, 'plan.json');
    expect(await metactl('recover', 'plan', '--dead', 'n2,n3')).toMatchObject({
      code: 1,
      err: expect.stringMatching(/n2 is listed as dead but still responds/),
    });
    for (const name of ['n2', 'n3']) {
      await cluster.kill(name);
      await rename(cluster.disk(name), join(cluster.folder, `${name}-old`));
    }

    // Its machine was off, too: it comes back alone, and is not ready for anything else.
    await cluster.kill('n1');
    cluster.launch('n1');
    await eventually('n1 has lost its majority', async () => {
      const { out, err } = await metactl('recover', 'inspect', ...alone);
      return /lost/.test(out) && /metactl recover plan --dead n2,n3/.test(err);
    });
    const planned = await metactl('recover', 'plan', '--dead', 'n2,n3', ...alone);
    expect(planned).toMatchObject({ code: 0, err: expect.stringMatching(/part of a transaction/) });
    await writeFile(file, planned.out);
    expect(await metactl('recover', 'apply', file, rescue, ...alone)).toMatchObject({
      code: 1,
      err: expect.stringMatching(/--i-accept-loss/),
    });
    const saved = await metactl('recover', 'apply', file, rescue, ...alone, '--i-accept-loss');
    expect(saved).toMatchObject({ code: 0 });
    const typed = /metad restore (.*)/.exec(saved.out)?.[1]?.split(' ') ?? [];

    await cluster.stop('n1');
    await rename(cluster.disk('n1'), join(cluster.folder, 'n1-old'));
    expect(typed.pop()).toBe('/etc/metad/n1.env');
    const settings = join(cluster.folder, 'n1.env');
    await writeFile(settings, `METAD_DATA_DIR=${cluster.disk('n1')}\n`);
    const restoring = new ProcessUnderTest(metad, ['restore', ...typed, settings], {});
    expect([await restoring.exited(), restoring.text]).toEqual([0, expect.stringMatching(/n1/)]);
    const misplaced = cluster.launch('n1', {
      env: { METAD_DATA_DIR: join(cluster.disk('n1'), 'n1') },
    });
    await misplaced.says(
      /would found a new, empty cluster.*Restore again.*METAD_IGNORE_RESTORE=on/,
    );
    expect(await misplaced.exited()).toBe(1);
    cluster.launch('n1');
    await cluster.ready('n1');
    for (let at = 0; at < count; at += 1) expect(await cellOf(`t-${at}`)).toBe('eu-1');
    await place('since');
  });

  it('keeps the disks of before out, also where they are a majority', async () => {
    const returned = ['n2', 'n3'].map((name) => {
      const env = { METAD_DATA_DIR: join(cluster.folder, `${name}-old`) };
      return cluster.launch(name, { env });
    });
    for (const node of returned) {
      expect(await node.exited()).toBe(1);
      expect(node.text).toMatch(/reports that the cluster was restored or recovered/);
    }
    expect(await cellOf('since')).toBe('eu-1');
  });

  it('grows again, by empty disks', async () => {
    for (const name of ['n2', 'n3']) cluster.launch(name);
    await cluster.ready('n2', 'n3');
    await eventually('three nodes vote everywhere', async () => {
      const { items } = await cluster.admin('n1', 'partition.describe');
      return (items as { voters: string[] }[]).every(({ voters }) => voters.length === 3);
    });
    await cluster.kill('n1');
    expect(await cellOf('since')).toBe('eu-1');
    await place('without n1');
  });
});
