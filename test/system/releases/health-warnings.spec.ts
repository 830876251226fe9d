// @covers src/admin/health libs/backup/src
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith } from '../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  currentBuild,
  missingHistory,
  releaseNamed,
} from '../../fixtures/releases.js';
import { Cluster } from './cluster.js';

const { commit } = releaseNamed('0.9');

describeWith(missingHistory(commit), 'the health of a cluster with nodes of release 0.9', () => {
  let cluster, released;
  beforeAll(async () => {
    released = await buildRelease(commit);
    cluster = await Cluster.open();
    await cluster.start(released);
  }, buildTimeoutMs);
  afterAll(() => cluster?.close());

  const metactl = (line, build = currentBuild) => cluster.tryMetactl(build, line);
  const expectWarning = (text, isShown) =>
    eventually(`the warning "${text}" is ${isShown ? 'shown' : 'gone'}`, async () => {
      const { code, out } = await metactl('check health');
      return code === 0 && out.includes(text) === isShown;
    });

  it('shows a failed backup as soon as one node is upgraded', async () => {
    const obstacle = join(cluster.nodes.folder, 'backup');
    writeFileSync(obstacle, '');
    const failed = await metactl('backup create backup', released);
    expect(await metactl('backup create backup')).toEqual(failed);

    await cluster.nodes.stop('n2');
    await cluster.nodes.launch('n2', { program: currentBuild.node }).ready();
    await cluster.nodes.settled();
    expect(await metactl('backup create backup')).toEqual(failed);
    await expectWarning('failed at', true);
    expect(await metactl('check health', released)).toMatchObject({ code: 0 });

    rmSync(obstacle);
    expect(await metactl('backup create backup')).toMatchObject({ code: 0 });
    await expectWarning('failed at', false);
  });

  it('shows a member that has not joined', async () => {
    expect(await metactl('member add n4', released)).toMatchObject({ code: 0 });
    await expectWarning('only 3 of 4 members have joined', true);
    expect(await metactl('member remove n4', released)).toMatchObject({ code: 0 });
    await expectWarning('have joined', false);
  });
});
