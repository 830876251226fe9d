import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { eventually } from '../../test/fixtures/eventually.js';
import { copyExample } from '../../test/fixtures/example-copy.js';
import { ProcessUnderTest } from '../../test/fixtures/process-under-test.js';
import { startOwnBroker } from '../../test/fixtures/broker/test-broker.js';
import { TestCluster } from '../../test/fixtures/cluster/test-cluster.js';
import { DEFAULT_LAYOUT } from '../../test/fixtures/cluster/test-node.js';

const read = (path: string) => readFileSync(join(import.meta.dirname, path), 'utf8');

const folder = mkdtempSync(join(tmpdir(), 'metad-shard-workers-'));
const started: ProcessUnderTest[] = [];
let cluster: TestCluster;

beforeAll(async () => {
  copyExample(import.meta.dirname, folder);
  cluster = await TestCluster.start({ broker: await startOwnBroker(), env: DEFAULT_LAYOUT });
});

afterAll(async () => {
  await Promise.all(started.map((child) => child.stop()));
  await cluster.close();
  rmSync(folder, { recursive: true, force: true });
});

function run(program: string, ...args: string[]): ProcessUnderTest {
  const child = new ProcessUnderTest(join(folder, program), args, { NATS_URL: cluster.broker.url });
  started.push(child);
  return child;
}

const servedCount = ({ text }: ProcessUnderTest) =>
  text.split(' serves ').length - text.split(' stopped ').length;

it('shares the shards among the workers, and routes keys to the remaining worker', async () => {
  const [, create = ''] = /npx metactl (.*)/.exec(read('README.md')) ?? [];
  expect(await cluster.metactl(create.split(' '))).toMatchObject({ code: 0 });
  const [first, second] = [run('worker.mjs', 'w1'), run('worker.mjs', 'w2')];
  await eventually('each worker serves four shards', () =>
    [first, second].every((worker) => servedCount(worker) === 4),
  );

  first.signal('SIGINT');
  expect(await first.exited()).toBe(0);
  expect(servedCount(first)).toBe(0);
  await eventually('the second worker serves all shards', () => servedCount(second) === 8);

  const route = run('route.mjs', 'user-42');
  expect([await route.exited(), route.text]).toEqual([0, 'user-42 is in s1 on w2\n']);
});

it.each(['worker.mjs', 'route.mjs'])('has %s quoted word for word in the guide', (file) => {
  expect(read('../../docs/guides/built-in-kinds.md')).toContain(read(file));
});
