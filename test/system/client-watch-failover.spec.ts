import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { MetadClient, type ChangeMessage, type Watch, type WatchFilter } from '@metad/client';
import { formatMultiPartitionPosition } from '@metad/contract';
import { seededRandom } from '@metad/foundation';
import { eventually, patienceMs, pause } from '../fixtures/eventually.js';
import { LoadPace } from '../fixtures/load-pace.js';
import { testSeed } from '../fixtures/share.js';
import { TestCluster } from '../fixtures/cluster/test-cluster.js';

/** Number of node kills. Set KILLS=15 for a long run. */
const kills = Number(process.env['KILLS'] ?? 3);
const partitions = 4;
const tenants = ['acme', 'bolt', 'core', 'dune', 'echo'];
const nodes = ['node-a', 'node-b', 'node-c'];

const pace = new LoadPace();
let cluster: TestCluster;
let readers: MetadClient[];

beforeAll(async () => {
  // A node that falls behind the retained log receives a snapshot and cannot report earlier
  // changes, so its watchers restart. This test does not cover that case, so it keeps a longer log.
  const settings = { METAD_SNAPSHOT_ENTRIES: '1000' };
  cluster = await TestCluster.start({ nodes: 3, partitions, database: true, env: settings });
  const { url, prefix } = cluster.broker;
  const options = { servers: url, namespace: 'prod', subjectPrefix: prefix, timeoutMs: patienceMs };
  readers = await Promise.all([MetadClient.connect(options), MetadClient.connect(options)]);
});

afterAll(async () => {
  await Promise.all(readers.map((client) => client.close()));
  await cluster.close();
});

/** A watcher that records the changes it receives. */
class Observer {
  readonly seen: ChangeMessage[] = [];
  restarts = 0;
  private readonly watch: Watch;

  constructor(
    client: MetadClient,
    readonly filter: WatchFilter,
    from: string,
  ) {
    this.watch = client.watch(filter, { from });
    void this.follow();
  }

  get isLive(): boolean {
    return this.watch.standing().live;
  }

  get reopened(): number {
    return this.watch.reopened;
  }

  /** Returns the events of each partition in the order of arrival. */
  sequences(): Map<string, string[]> {
    return sequencesOf(this.seen);
  }

  close(): void {
    this.watch.close();
  }

  private async follow(): Promise<void> {
    for await (const message of this.watch) {
      if (message.event === 'change') this.seen.push(message);
      else if (message.event === 'restart') this.restarts += 1;
    }
  }
}

function sequencesOf(changes: readonly ChangeMessage[]): Map<string, string[]> {
  const byPartition = new Map<string, string[]>();
  for (const { position, type, id, record, commandId } of changes) {
    const partition = position.split('.').slice(0, 3).join('.');
    const event = JSON.stringify([position, type, id, record?.['version'] ?? null, commandId]);
    const known = byPartition.get(partition);
    if (known) known.push(event);
    else byPartition.set(partition, [event]);
  }
  return byPartition;
}

/** Writes until told to stop, and keeps the positions that were acknowledged. */
async function write(acknowledged: string[], isOver: () => boolean, seed: number): Promise<void> {
  const random = seededRandom(seed);
  const pick = (list: readonly string[]): string => list[random.below(list.length)] as string;
  while (!isOver()) {
    const data = { tenantId: pick(tenants), resourceId: `r${random.below(30)}`, node: pick(nodes) };
    const reply = await cluster.client.command('AssignResource', data);
    if (reply.outcome === 'applied') acknowledged.push(reply.position);
    await pause(5);
    await pace.next();
  }
}

const passes = (filter: WatchFilter, { kind, record, before }: ChangeMessage): boolean =>
  Object.entries(filter).every(
    ([name, value]) =>
      (name === 'kind' && kind === value) ||
      [record, before].some((one) => (name === 'id' ? one?.id : one?.data[name]) === value),
  );

describe('watchers of a cluster whose nodes are killed in turn', () => {
  it('receive every change in partition order, without gaps or duplicates', async () => {
    const filters = [
      {},
      { kind: 'resource' },
      ...nodes.map((node) => ({ node })),
      { id: 'acme/r7' },
    ];
    const observers = filters.flatMap((filter) =>
      readers.map((client) => new Observer(client, filter, 'now')),
    );
    await eventually('all watches are open', () => observers.every(({ isLive }) => isLive));
    const acknowledged: string[] = [];
    let isOver = false;
    const writing = [1, 2, 3, 4].map((at) => write(acknowledged, () => isOver, testSeed + at));
    const goesOn = async (): Promise<void> => {
      const before = acknowledged.length;
      await eventually('commands are applied', () => acknowledged.length > before + 50);
    };
    await goesOn();
    for (let kill = 0; kill < kills; kill += 1) {
      const victim = cluster.nodes[kill % 3] ?? '';
      await cluster.kill(victim);
      cluster.launch(victim);
      await goesOn();
      await pace.slowlyDuring(cluster.ready(victim));
    }
    isOver = true;
    await Promise.all(writing);

    // The expected result is the log itself, read from the start after all writes have ended.
    const incarnation = acknowledged[0]?.split('.')[1] ?? '';
    const beginnings = Array.from({ length: partitions }, (_, at) => [at + 1, 0] as const);
    const start = formatMultiPartitionPosition(incarnation, beginnings);
    const reference = new Observer(cluster.client, {}, start);
    const has = (observer: Observer, position: string): boolean =>
      observer.seen.some((change) => change.position === position);
    await eventually('the history is complete', () =>
      acknowledged.every((position) => has(reference, position)),
    );
    for (const observer of observers) {
      const expected = sequencesOf(reference.seen.filter((one) => passes(observer.filter, one)));
      const size = [...expected.values()].flat().length;
      const filter = JSON.stringify(observer.filter);
      await eventually(`${filter} is told`, () => observer.seen.length >= size);
      expect(observer.sequences()).toEqual(expected);
      expect(observer.restarts).toBe(0);
    }
    expect(observers.some((observer) => observer.reopened > 0)).toBe(true);
    for (const observer of [...observers, reference]) observer.close();
  });
});
