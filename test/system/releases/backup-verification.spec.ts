import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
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

describeWith(missingHistory(commit), 'the verification of a backup', () => {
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

  it('works at each step of an upgrade from release 0.7', async () => {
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
      featureLevel: 8,
    });
    await passes('check health --strict');
    await passes('backup verify backup', released);
  });
});
