import { afterEach, describe, expect, it } from '@jest/globals';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

// Restarts a killed node that has a long log to replay. A second thread replays half of it.

const partitions = 4;
const commands = 1_500;
const clients = 32;
const settings = {
  METAD_SNAPSHOT_ENTRIES: '100000',
  METAD_REPLAY_ENTRIES: '100',
  METAD_LOG_LEVEL: 'debug',
};
/** Preloaded in every thread of a node. It makes a worker exit at its first message. */
const deadly =
  `import { isMainThread, parentPort as port } from 'node:worker_threads';` +
  `if (!isMainThread) port.on('message', () => process.exit(9));`;

let cluster: TestCluster;

afterEach(() => cluster.close());

async function write(): Promise<void> {
  const work = Array.from({ length: commands }, (_, at) => at).values();
  const client = async (): Promise<void> => {
    for (const at of work) {
      const resourceId = `r${at % 300}`;
      const body = { tenantId: `t${at % 16}`, resourceId, node: `node-${at % 7}` };
      await cluster.client.command('AssignResource', body);
    }
  };
  await Promise.all(Array.from({ length: clients }, client));
}

const stateOf = async (node: string): Promise<readonly unknown[]> =>
  (await cluster.partitions(node)).map(({ partition, digest }) => [partition, digest]);

/** Returns the node's log messages about the replay thread. */
const saidBy = (node: string): ReadonlySet<string> =>
  new Set(cluster.node(node).text.match(/[^"]*in the worker thread[^"]*/g));

describe('a node that starts with many entries after its snapshots', () => {
  it.each([
    ['works', '', "replayed a partition's log in the worker thread"],
    [
      'dies',
      deadly,
      "failed to replay a partition's log in the worker thread; replaying it in the main thread",
    ],
  ])('has the same state as the others when the thread %s', async (_what, preloaded, said) => {
    const options = {
      NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(preloaded)}`,
    };
    cluster = await TestCluster.start({
      nodes: 3,
      partitions,
      database: true,
      env: { ...SPREAD, ...settings, ...options },
    });
    await write();
    await cluster.settled();
    const before = await stateOf('n1');
    await cluster.kill('n2');
    await cluster.start('n2');
    await cluster.settled();
    expect(await stateOf('n2')).toEqual(before);
    expect(saidBy('n2')).toEqual(new Set([said]));
  });
});
