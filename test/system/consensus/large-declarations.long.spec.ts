import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

// A partition receives declarations with its next command. Six of about 220 KB each exceed one log
// entry, and also the broker's limit on a message.

const field = { type: 'text', optional: true, about: '😀"€'.repeat(240) };
const fields = Object.fromEntries(Array.from({ length: 100 }, (_, at) => [`f${at}`, field]));

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, partitions: 1 });
});
afterAll(() => cluster.close());

it('replicates more declarations than one entry holds, also to a node that was down', async () => {
  const put = (command: string) => cluster.client.command(command, { name: 'one', spec: {} });
  await cluster.kill('n3');
  for (const name of 'abcdef') {
    const kind = { kind: `large-${name}`, about: 'Large', key: ['name'] };
    const written = { ...kind, fields: { spec: { type: 'object', fields } } };
    await cluster.admin('_any', 'kind.apply', { written });
  }
  expect(await put('PutLargeF')).toMatchObject({ record: { kind: 'large-f' } });

  await cluster.start('n3');
  await cluster.settled();
  const leader = await cluster.busiest();
  await cluster.kill(leader);
  expect(await put('PutLargeA')).toMatchObject({ record: { kind: 'large-a' } });

  await cluster.start(leader);
  await cluster.settled();
  expect(await cluster.metactl(['check', 'digest'])).toMatchObject({ code: 0 });
});
