// Read models of this build continue from the state that an instance of release 0.9 has stored.
import { join } from 'node:path';
import { afterEach, beforeAll, expect, it } from '@jest/globals';
import { expectMetactl, restoreOnlyNode } from '../../../fixtures/cluster/layout-change.js';
import { TestCluster } from '../../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../../fixtures/eventually.js';
import { describeWith, missingPostgres } from '../../../fixtures/needs.js';
import { ProcessUnderTest } from '../../../fixtures/process-under-test.js';
import {
  buildRelease,
  buildTimeoutMs,
  missingHistory,
  releaseNamed,
  type Build,
} from '../../../fixtures/releases.js';
import { historyModel, untilState, useModelRig } from './model-rig.js';

const { commit } = releaseNamed('0.9');
const rig = useModelRig();
let release: Build;
let cluster: TestCluster;
let old: ProcessUnderTest | undefined;

async function startCluster(): Promise<void> {
  cluster = await TestCluster.start({ database: true });
  rig.client = cluster.client;
}

async function startNew() {
  const connection = { servers: cluster.broker.url, subjectPrefix: cluster.broker.prefix };
  const handle = await rig.start(historyModel(), { connection });
  await handle.ready();
  return handle;
}

async function startOld(): Promise<void> {
  const env = {
    NATS_URL: cluster.broker.url,
    PREFIX: cluster.broker.prefix,
    DATABASE_URL: rig.url(),
  };
  old = new ProcessUnderTest(
    join(import.meta.dirname, 'released-instance.mjs'),
    [release.root],
    env,
  );
  await old.says(/^ready$/m);
}

async function backUp(name: string): Promise<string> {
  await expectMetactl(cluster, `backup create ${join(cluster.folder, name)}`);
  return join(cluster.folder, name);
}

/** Assigns `a` again, and waits until the tables have counted exactly that many assignments. */
async function assignAndExpect(count: number): Promise<void> {
  await rig.assign(`a@${count}`);
  const [row] = await eventually('the assignment is counted', async () => {
    const rows = await rig.sql(`SELECT count FROM moves_v1.assignment WHERE node = '${count}'`);
    return rows.length > 0 && rows;
  });
  expect(row).toEqual({ count });
}

describeWith(missingHistory(commit) ?? missingPostgres(), 'a history model', () => {
  beforeAll(async () => void (release = await buildRelease(commit)), buildTimeoutMs);
  afterEach(async () => {
    await old?.kill();
    await cluster.close();
  });

  it('shares its schema with an instance of 0.9, also across restores', async () => {
    await startCluster();
    await startOld();
    await assignAndExpect(1);
    let moves = await startNew();
    await expectMetactl(cluster, 'retention trim --before now --yes --wait');
    await assignAndExpect(2);
    await untilState(moves, 'following');
    await rig.stop(moves);

    // Only the instance of 0.9 notices the restore, and its rebuild waits until the other one continues.
    await old.kill();
    await restoreOnlyNode(cluster, await backUp('complete'));
    await startOld();
    await old.says(/is waiting: the log is trimmed/);
    moves = await startNew();
    await assignAndExpect(3);
    await untilState(moves, 'following');

    // The instance of 0.9 counts an event that the backup lacks, and copies the outdated indexes.
    await rig.stop(moves);
    const backup = await backUp('outdated');
    await assignAndExpect(4);
    await restoreOnlyNode(cluster, backup);
    moves = await startNew();
    // A node may pass a request to either instance, and that of 0.9 cannot resume.
    await eventually('both instances are listed, and the model can resume', async () => {
      const { items } = await cluster.admin<any>('_any', 'read-model.list');
      return items[0].instances === 2 && (await moves.status()).gapIfResumed?.hasLostEvents;
    });
    await moves.resume();
    await rig.stop(moves);
    await assignAndExpect(5);
    expect((await (await startNew()).status()).gap).toMatchObject({ hasLostEvents: true });
    expect([rig.errors, old.text.match(/ERROR.*/g)]).toEqual([[], null]);
  });
});
