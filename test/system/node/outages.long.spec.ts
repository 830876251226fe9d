import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { parseLogPosition } from '@metad/contract';
import { startBroker, type EmbeddedBroker } from '../../../tools/dev-cluster/index.js';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { eventually, pause } from '../../fixtures/eventually.js';
import { OwnPostgres } from '../../fixtures/own-postgres.js';
import { testPort } from '../../fixtures/ports.js';
import type { Reply } from '../../fixtures/cluster/replies.js';
import { FREQUENT_SNAPSHOTS, TestCluster } from '../../fixtures/cluster/test-cluster.js';

// The nodes, the database and the broker stop and restart in turn, while the client library keeps
// the cluster busy. This test runs its own broker and database.

const writers = 8;

let broker: EmbeddedBroker;
let postgres: OwnPostgres;
let cluster: TestCluster;

beforeAll(async () => {
  broker = await startBroker({ port: await testPort() });
  postgres = await OwnPostgres.start();
  const names = { prefix: 'outage.v1', cluster: 'outage' };
  cluster = await TestCluster.start({
    nodes: 3,
    partitions: 6,
    broker: { url: broker.url, ...names, close: async () => undefined },
    database: postgres,
    env: { ...SPREAD, ...FREQUENT_SNAPSHOTS },
  });
});

afterAll(async () => {
  await cluster.close();
  await broker.close();
});

const portOf = (url: string): number => Number(new URL(url).port);

/** Concurrent writers, each moving its own resource back and forth between two nodes. */
class Load {
  /** Versions returned for the moves of each resource, by resource id. */
  readonly versions = new Map<string, number[]>();
  private answers = 0;
  private isOver = false;
  private readonly writing: Promise<void[]>;

  constructor(mark: string) {
    const ids = Array.from({ length: writers }, (_, at) => `${mark}-${at}`);
    this.writing = Promise.all(ids.map((id) => this.write(id)));
    this.writing.catch(() => undefined); // `end` rethrows the error.
  }

  /** Resolves once more commands have been answered than were in flight at the call. */
  async goesOn(): Promise<void> {
    const wanted = this.answers + 3 * writers;
    await Promise.race([this.writing, eventually('answers', () => this.answers >= wanted)]);
  }

  async end(): Promise<void> {
    this.isOver = true;
    await this.writing;
  }

  private async write(resourceId: string): Promise<void> {
    const tenantId = `t-${resourceId}`;
    const versions: number[] = [];
    this.versions.set(`${tenantId}/${resourceId}`, versions);
    while (!this.isOver) {
      const data = { tenantId, resourceId, node: `node-${versions.length % 2}` };
      const reply = await cluster.client.command('AssignResource', data);
      expect(reply.outcome).toBe('applied');
      versions.push(reply.version);
      this.answers += 1;
      await pause(20);
    }
  }
}

/** Runs `during` under load, then asserts that every node's history has each command once. */
async function expectNothingLost(mark: string, during: (load: Load) => Promise<void>) {
  const load = new Load(mark);
  await load.goesOn();
  await during(load);
  await load.goesOn();
  await load.end();
  await cluster.settled();
  const sql = `SELECT record_id, json_agg(version ORDER BY valid_from_index, step) AS versions
    FROM history WHERE record_id LIKE 't-${mark}-%' GROUP BY record_id`;
  for (const node of cluster.nodes) {
    const rows = await cluster.rows(node, sql);
    const found = rows.map(({ record_id: id, versions }) => [id, versions] as const);
    expect(new Map(found)).toEqual(load.versions);
  }
}

/** Lists resources on one node over HTTP, so that no other node can receive the request. */
async function listAt(node: string, more: object): Promise<Reply> {
  const response = await fetch(`${cluster.httpOf(node)}/api/v1/queries/prod/ListResources`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify({ params: { tenantId: 'cut-off' }, ...more }),
  });
  return (await response.json()) as Reply;
}

describe('a node that is left without a quorum', () => {
  it('rejects a default list, naming the partition, but answers with consistency any', async () => {
    const record = { tenantId: 'cut-off', resourceId: 'r', node: 'node-a' };
    const { position } = await cluster.client.command('AssignResource', record);
    const [node = '', ...others] = cluster.nodes;
    const found = await eventually('its tables', async () => {
      const { items } = await listAt(node, { consistency: 'session', position });
      return items as unknown[] | undefined;
    });
    expect(found).toHaveLength(1);
    const described = others.map((one) => cluster.admin<{ pid: number }>(one, 'node.describe'));
    const processes = await Promise.all(described);
    for (const { pid } of processes) process.kill(pid, 'SIGSTOP');
    try {
      const { error } = await listAt(node, {});
      const [partition] = parseLogPosition(position).indexes.keys();
      expect(error).toMatchObject({
        code: 'NO_LEADER',
        message: expect.stringMatching(`^partition ${partition} .*"session" or "any"`),
        details: { partition },
      });
      expect(await listAt(node, { consistency: 'any' })).toMatchObject({ items: found });
    } finally {
      for (const { pid } of processes) process.kill(pid, 'SIGCONT');
    }
    const again = await eventually('a quorum', async () => (await listAt(node, {}))['items']);
    expect(again).toEqual(found);
  });
});

describe('no command is lost and none takes effect twice', () => {
  it('when the nodes restart one after another, as in a rolling upgrade', async () => {
    await expectNothingLost('restart', async () => {
      for (const node of cluster.nodes) {
        // An operator drains n2 first. The other nodes drain when they receive the signal.
        if (node === 'n2') {
          expect(await cluster.admin(node, 'node.drain')).toEqual({ state: 'drained' });
        }
        await cluster.restart(node);
      }
    });
  });

  it('when the database is down: commands continue, and the tables catch up', async () => {
    await expectNothingLost('database', async (load) => {
      await postgres.stop();
      await load.goesOn();
      await postgres.startAgain();
    });
  });

  it('when the database comes back with older data', async () => {
    await cluster.settled();
    await postgres.keepCopy();
    const resourceIds = Array.from({ length: 400 }, (_, at) => `burst-${at}`);
    const assign = (resourceId: string) =>
      cluster.client.command('AssignResource', { tenantId: 'burst', resourceId, node: 'node-a' });
    await Promise.all(resourceIds.map(assign));
    await cluster.settled();
    await postgres.goesBack();
    const request = { params: { tenantId: 'burst' } };
    // Any node may answer. No write follows, so each node must detect the rollback itself.
    for (let asked = 0; asked < 12; asked += 1) {
      const { items } = await cluster.request('query.prod.ListResources', request);
      expect(items).toHaveLength(resourceIds.length);
    }
  });

  it('when the broker is down until no node knows a leader', async () => {
    await expectNothingLost('broker', async () => {
      const port = portOf(broker.url);
      await broker.close();
      for (const node of cluster.nodes) {
        await eventually(`${node} knows no leader`, async () =>
          (await (await fetch(`${cluster.httpOf(node)}/readyz`)).text()).includes(
            'no leader known',
          ),
        );
      }
      broker = await startBroker({ port });
    });
  });
});
