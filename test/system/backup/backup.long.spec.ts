import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { runMetactl, startMetactl } from '../../fixtures/cli/metactl.js';
import { eventually } from '../../fixtures/eventually.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

const members = ['n1', 'n2', 'n3'];
const clients = 16;
/** Frequent snapshots make nodes prune snapshots and compact the log during the backup. */
const env = { METAD_SNAPSHOT_ENTRIES: '100' };
let cluster: TestCluster;
let folder: string;

beforeEach(async () => {
  cluster = await TestCluster.open({ nodes: members, env: SPREAD });
  folder = join(cluster.folder, 'backups');
  for (const name of members) cluster.launch(name, { env });
  await cluster.ready(...members);
});
afterEach(() => cluster.close());

const seen = () => ({ METAD_SUBJECT_PREFIX: cluster.broker.prefix, METAD_BACKUP: folder });
const metactl = (...args: readonly string[]) => runMetactl(cluster.broker.url, args, seen());

/** Starts writers. The returned function stops them and counts the acknowledged commands. */
function load(): () => Promise<number> {
  let isOver = false;
  const sent = Promise.all(
    Array.from({ length: clients }, async (_, at) => {
      let count = 0;
      for (; !isOver; count += 1) {
        const data = { tenantId: `t${at}`, resourceId: `r${count % 20}`, node: `n${count}` };
        await cluster.client.command('AssignResource', data);
      }
      return count;
    }),
  );
  return async () => {
    isOver = true;
    return (await sent).reduce((sum, count) => sum + count, 0);
  };
}

interface Status {
  readonly until: string;
  readonly partitions: readonly { readonly partition: number; readonly last: number }[];
}
const status = async (): Promise<Status> =>
  JSON.parse((await metactl('backup', 'status', '-o', 'json')).out) as Status;

describe('a backup of a running cluster', () => {
  it('is created and kept current under load while nodes restart, and can be replayed', async () => {
    const stop = load();
    const created = await metactl('backup', 'create');
    expect(created).toMatchObject({
      code: 0,
      out: expect.stringMatching(/can restore .* from 20/),
    });
    const following = startMetactl(
      cluster.broker.url,
      ['backup', 'follow', '--every', '1s'],
      seen(),
    );
    for (const name of members) {
      await cluster.kill(name);
      cluster.launch(name, { env });
      await cluster.ready(name);
      const restartedAt = new Date().toISOString();
      await eventually(`the backup goes on after ${name}`, async () => {
        return (await status()).until > restartedAt;
      });
    }
    const acknowledged = await stop();
    const stoppedAt = new Date().toISOString();
    await eventually('the backup has all of it', async () => (await status()).until > stoppedAt);
    following.signal('SIGINT');
    expect(await following.ended).toMatchObject({ code: 0 });
    const { partitions } = await status();
    expect(partitions.map(({ partition }) => partition)).toEqual([0, 1, 2]);
    const entries = partitions.reduce((sum, { last }) => sum + last, 0);
    expect(entries).toBeGreaterThan(acknowledged);
    const noted = await metactl('cluster', 'status', '-o', 'json');
    expect(JSON.parse(noted.out)).toHaveProperty('backedUpUntil', expect.stringMatching(/^20/));
    const verified = await metactl('backup', 'verify', '--replay');
    expect(verified).toMatchObject({ code: 0, out: expect.stringContaining(folder) });
  });
});
