// @covers libs/backup/src
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { FEATURE_LEVELS } from '@metad/state-machine';
import { damageBackup } from '../../fixtures/damage-backup.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith } from '../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  currentBuild,
  missingHistory,
  releases,
} from '../../fixtures/releases.js';
import { Cluster } from './cluster.js';

const { commit } = releases.find(({ name }) => name === '0.7');

describeWith(missingHistory(commit), 'the current metactl with nodes of release 0.7', () => {
  let cluster, released;
  beforeAll(async () => {
    released = await buildRelease(commit);
    cluster = await Cluster.open();
    await cluster.start(released);
  }, buildTimeoutMs);
  afterAll(() => cluster?.close());

  const metactl = (line, build = currentBuild) => cluster.tryMetactl(build, line);
  const passes = (line, build) =>
    eventually(line, async () => (await metactl(line, build)).code === 0);

  async function upgrade(node) {
    await cluster.nodes.kill(node);
    await cluster.nodes.launch(node, { program: currentBuild.node }).ready();
    await cluster.nodes.settled();
  }

  it('rebuilds and verifies all projections, although the nodes cannot group jobs', async () => {
    await cluster.nodes.client.command('PlaceTenant', { tenantId: 'acme', cell: 'eu' });
    const { items } = await cluster.nodes.admin('n1', 'projection.list');
    for (const line of [
      'rebuild --all',
      'rebuild --current --throttle 1000 --all-nodes',
      'verify --all --node n2',
    ]) {
      const jobs = items
        .filter(({ name }) => name !== 'history' || !line.includes('--current'))
        .map(({ name }) => ({
          projection: name,
          state: 'done',
          report: { verification: { equal: true } },
        }));
      expect(await cluster.metactl(currentBuild, `projection ${line}`)).toMatchObject({
        ok: true,
        jobs,
      });
    }
  });

  it("runs the commands of a verification job's unit", async () => {
    expect(await metactl('node wait')).toMatchObject({ code: 0, out: 'ready: all members\n' });
    expect(await metactl('projection verify --current --quiet --retries 2')).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^ok: (\d+) of \1 verifications have passed\n$/),
    });
  });

  it('verifies a backup at each step of an upgrade', async () => {
    await cluster.metactl(released, 'backup create backup');
    expect(await metactl('backup verify backup')).toMatchObject({
      code: 0,
      err: expect.stringContaining('a release that records no verifications'),
    });

    await upgrade('n2');
    await passes('check health --strict');
    damageBackup(join(cluster.nodes.folder, 'backup'));
    expect(await metactl('backup verify backup')).toMatchObject({ code: 7 });
    expect((await metactl('check health')).out).toContain('failed its verification');
    await passes('check health', released);

    for (const node of ['n1', 'n3']) await upgrade(node);
    await passes('cluster level --raise --no-backup');
    expect((await metactl('check health')).out).toContain('failed its verification');
    expect(await cluster.metactl(currentBuild, 'backup create backup')).toMatchObject({
      damage: null,
      featureLevel: FEATURE_LEVELS.length,
    });
    await passes('check health --strict');
    await passes('backup verify backup', released);
  });
});
