import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { parseLogPosition } from '@metad/contract';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { eventually } from '../../fixtures/eventually.js';
import { retryUntilFinalReply, type Reply } from '../../fixtures/cluster/replies.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

// The tests run in order on one cluster with four nodes, two partitions and three replicas of each.

const members = ['n1', 'n2', 'n3', 'n4'];
const program = join(import.meta.dirname, '../../fixtures/application-node.mjs');
/** The ids of the tenants that have been written, each with one command. */
const written: string[] = [];
/** The ids of the resources that were assigned during moves, for the application's handlers. */
const assigned: string[] = [];
const watches: Follower[] = [];
let cluster: TestCluster;
let started = 0;
let beginning: string;

interface Message {
  readonly event: string;
  readonly id: string;
  readonly position: string;
  readonly reason: string;
  readonly record: { readonly id: string };
}

/** Watches tenants through one node's HTTP API, and resumes as an `EventSource` does. */
class Follower {
  /** The tenants of the snapshot and of all changes, including any that are repeated. */
  readonly tenants: string[] = [];
  readonly resets: string[] = [];
  readonly outOfOrder: string[] = [];
  lastEventId = '';
  private readonly indexes = new Map<number, number>();
  private readonly closing = new AbortController();
  private readonly running: Promise<void>;

  constructor(
    readonly node: string,
    private readonly from: string,
  ) {
    this.running = this.run();
  }

  close(): Promise<void> {
    this.closing.abort();
    return this.running;
  }

  private async run(): Promise<void> {
    while (!this.closing.signal.aborted) {
      // The connection fails whenever the node is down.
      await this.stream().catch(() => undefined);
      await new Promise((resolve) => setTimeout(resolve, 200));
    }
  }

  private async stream(): Promise<void> {
    if (this.lastEventId === '') this.tenants.length = 0;
    const query = `kind=tenant&from=${this.lastEventId || this.from}`;
    const url = `${cluster.httpOf(this.node)}/api/v1/watch/prod?${query}`;
    const response = await fetch(url, { signal: this.closing.signal });
    let text = '';
    for await (const chunk of response.body!.pipeThrough(new TextDecoderStream())) {
      const blocks = (text + chunk).split('\n\n');
      text = blocks.pop()!;
      for (const block of blocks) this.take(block);
    }
  }

  private take(block: string): void {
    this.lastEventId = /^id: (.*)$/m.exec(block)?.[1] ?? this.lastEventId;
    const message = JSON.parse(/^data: (.*)$/m.exec(block)?.[1] ?? '{}') as Message;
    if (message.event === 'snapshot') this.tenants.push(message.record.id);
    if (message.event === 'reset') this.resets.push(message.reason);
    if (message.event !== 'change') return;
    this.tenants.push(message.id);
    for (const [partition, index] of parseLogPosition(message.position).indexes) {
      if (index <= (this.indexes.get(partition) ?? 0)) this.outOfOrder.push(message.position);
      this.indexes.set(partition, index);
    }
  }
}

const othersThan = (...names: string[]) => members.filter((name) => !names.includes(name));

async function start(...names: string[]): Promise<void> {
  const env = {
    METAD_PARTITIONS: '2',
    METAD_REPLICAS: '3',
    METAD_SNAPSHOT_ENTRIES: '200',
    APPLICATION_EVENTS: join(cluster.folder, 'events.jsonl'),
  };
  await Promise.all(names.map((name) => cluster.launch(name, { env, program }).ready()));
}

const write = (count: number) =>
  Promise.all(
    Array.from({ length: count }, async () => {
      const tenantId = `t${(started += 1)}`;
      await cluster.client.command('PlaceTenant', { tenantId, cell: 'c' });
      written.push(tenantId);
    }),
  );

async function assign(): Promise<void> {
  const tenantId = `t${assigned.length}`;
  assigned.push(`${tenantId}/r`);
  await cluster.client.command('AssignResource', { tenantId, resourceId: 'r', node: 'a' });
}

async function placementOfFirst(asked = '_any') {
  const { items } = await cluster.admin(asked, 'cluster.replicas');
  const all = items as { partition: number; replicas: string[]; moving: boolean }[];
  return all.find(({ partition }) => partition === 1)!;
}

/** Moves partition 1 to `target` under writes. */
async function move(target: string[]): Promise<void> {
  const reply = await cluster.admin('_any', 'partition.pin', { partition: 1, voters: target });
  expect(reply).not.toHaveProperty('error');
  await eventually('the move has settled', async () => {
    await Promise.all([write(5), assign(), assign()]);
    const { moving, replicas } = await placementOfFirst();
    return !moving && replicas.join() === target.join();
  });
}

async function expectEveryTenantOnce(followers = watches): Promise<void> {
  for (const { node, tenants, outOfOrder } of followers) {
    await eventually(`the watch on ${node} is complete`, () => tenants.length >= written.length);
    expect([node, tenants.toSorted(), outOfOrder]).toEqual([node, written.toSorted(), []]);
  }
}

const catchUpOn = (node: string, body: object) =>
  fetch(`${cluster.httpOf(node)}/api/v1/queries/prod/Catchup`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  }).then((response) => response.json() as Promise<Reply>);

beforeAll(async () => {
  cluster = await TestCluster.open({ nodes: members, database: true, env: SPREAD });
  await start(...members);
});

afterAll(async () => {
  await Promise.all(watches.map((watch) => watch.close()));
  await cluster.close();
});

describe('watches in a cluster with a replication factor', () => {
  it('cover every partition on every node', async () => {
    watches.push(...members.map((node) => new Follower(node, 'now')));
    await eventually('the watches are open', () => watches.every((one) => one.lastEventId));
    for (const { lastEventId } of watches) {
      expect([...parseLogPosition(lastEventId).indexes.keys()]).toEqual([1, 2]);
    }
    beginning = watches[0]!.lastEventId;
    await write(600);
    await expectEveryTenantOnce();
  });

  it('start from a snapshot or an old position on every node, under writes', async () => {
    for (const from of ['snapshot', beginning]) {
      watches.push(...members.map((node) => new Follower(node, from)));
    }
    await write(100);
    await expectEveryTenantOnce();
  });

  it('have no gap and no duplicate while a replica moves away and returns', async () => {
    const { replicas } = await placementOfFirst();
    const overNats: string[] = [];
    const watch = cluster.client.watch({ kind: 'tenant' }, { from: beginning });
    const reading = (async () => {
      for await (const message of watch) overNats.push((message as Message).id ?? message.event);
    })();
    await move(othersThan(replicas[0]!));
    await move(replicas);
    await expectEveryTenantOnce();
    await eventually('the watch over NATS is complete', () => overNats.length >= written.length);
    watch.close();
    await reading;
    expect(overNats.toSorted()).toEqual(written.toSorted());
  });

  it("run beside an application's handlers, which miss no event during moves", async () => {
    // Delivery repeats events if a node loses its lease on a cursor, so repetitions are allowed.
    await eventually('every event has been handled', () => {
      const handled = readFileSync(join(cluster.folder, 'events.jsonl'), 'utf8');
      return assigned.every((id) => handled.includes(`"id":"${id}"`));
    });
    expect(assigned).not.toEqual([]);
  });

  it('agree with Catchup on every node', async () => {
    for (const node of members) {
      const ids: string[] = [];
      let after: unknown = beginning;
      while (after !== undefined) {
        const body = { params: { after, filter: { kind: 'tenant' } }, limit: 500 };
        const page = await retryUntilFinalReply('Catchup', () => catchUpOn(node, body));
        ids.push(...(page['items'] as Message[]).map(({ id }) => id));
        // A follower may not have applied the last commands yet.
        after = page['cursor'] ?? (ids.length < written.length ? page['position'] : undefined);
      }
      expect(ids.toSorted()).toEqual(written.toSorted());
    }
  });

  it('continue when the nodes of replicas are killed, and end when none is left', async () => {
    const { replicas } = await placementOfFirst();
    const [outsider] = othersThan(...replicas) as [string];
    const [first, ...others] = replicas as [string, ...string[]];
    await Promise.all([write(50), cluster.kill(first)]);
    await write(20);
    await expectEveryTenantOnce(watches.filter(({ node }) => node !== first));

    const stranded = watches.filter(({ node }) => node === outsider);
    await Promise.all(others.map((node) => cluster.kill(node)));
    await eventually('the watches are reset', () =>
      stranded.every(({ resets }) => resets.includes('PARTITION_UNAVAILABLE')),
    );
    const { error } = await catchUpOn(outsider, { params: { after: beginning } });
    expect(error).toMatchObject({ code: 'NO_LEADER', retryable: true });

    await start(...replicas);
    await write(20);
    await expectEveryTenantOnce();
  });
});
