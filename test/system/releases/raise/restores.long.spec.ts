// The raise of an old feature level around restores and recoveries.
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { eventually } from '../../../fixtures/eventually.js';
import {
  currentBuild,
  newestRaisedRelease,
  raisedReleasesWith,
} from '../../../fixtures/releases.js';
import { members } from '../cluster.js';
import { describeRaise } from './released-cluster.js';

describeRaise(raisedReleasesWith(1), (old) => {
  /** Replaces the directories of the stopped nodes by a restore onto n1. The database stays. */
  async function restore(build, backup: string): Promise<void> {
    const { cluster } = old;
    for (const name of members) rmSync(cluster.nodes.disk(name), { recursive: true, force: true });
    const line = `restore ${backup} --node n1 --members ${members.join(',')} --data-dir n1`;
    expect(await cluster.run(build.metad, line.split(' '))).toMatchObject({ code: 0 });
  }

  it.each([
    ['before any node has opened it', false],
    ['after its nodes have run', true],
  ])("opens the release's restore of a backup %s", async (_when, hasRun) => {
    const cluster = await old.found();
    await cluster.metactl(old.build, 'backup create backup');
    await cluster.nodes.stop(...members);
    await restore(old.build, 'backup');
    if (hasRun) {
      await cluster.start(old.build);
      await old.write(old.build);
      await cluster.nodes.stop(...members);
    }
    await old.upgrade(...members);
    await old.expectSound();
  });

  it('continues its backup after the raise, and is restored from it', async () => {
    const cluster = await old.found();
    await cluster.metactl(old.build, 'backup create backup');
    await old.write(old.build);
    await cluster.nodes.stop(...members);
    await old.upgrade(...members);
    await old.write();
    await cluster.metactl(currentBuild, 'backup create backup');
    await cluster.metactl(currentBuild, 'backup verify backup --replay');
    await cluster.nodes.stop(...members);
    await restore(currentBuild, 'backup');
    await cluster.start(currentBuild);
    await old.expectSound();
  });

  it('is recovered from a lone survivor, which cannot raise the level', async () => {
    const cluster = await old.found();
    await cluster.nodes.settled();
    await cluster.nodes.kill(...members);
    const survivor = cluster.nodes.launch('n1');
    const plan = await eventually('n1 plans the recovery', async () => {
      const line = 'recover plan --dead n2,n3 --node n1';
      const { code, out, err } = await cluster.tryMetactl(currentBuild, line);
      if (code !== 0) throw new Error(err);
      return out;
    });
    writeFileSync(join(cluster.nodes.folder, 'plan.json'), plan);
    const apply = 'recover apply plan.json rescue --node n1 --i-accept-loss';
    expect(await cluster.tryMetactl(currentBuild, apply)).toMatchObject({ code: 0 });
    expect(survivor.text).not.toContain('"msg":"ready"');
    await cluster.nodes.stop('n1');
    await restore(currentBuild, 'rescue');
    await cluster.start(currentBuild);
    await old.expectSound();
  });
});

describeRaise([newestRaisedRelease], (old) => {
  it('is recovered from the longer log of two survivors, whichever is asked', async () => {
    const names = [...members, 'n4', 'n5'];
    const cluster = await old.found(names);
    const { nodes } = cluster;
    await nodes.settled();
    await nodes.kill('n1');
    await old.write(old.build);
    await nodes.kill(...names.slice(1));
    await Promise.all(['n1', 'n2'].map((name) => nodes.launch(name).says(/not yet running on/)));
    const replicas = await cluster.metactl<any[]>(currentBuild, 'recover inspect --node n1');
    expect(new Set(replicas.map(({ node }) => node))).toEqual(new Set(['n1', 'n2']));
    const plan = await cluster.metactl<any>(currentBuild, 'recover plan --dead n3,n4,n5 --node n1');
    expect(plan.partitions.map(({ node }) => node)).toContain('n2');
  });
});
