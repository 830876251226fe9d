import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { MetadError, parseLogPosition, type CommandReply, type RecordBody } from '@metad/contract';
import { asPartitionId, seededRandom } from '@metad/foundation';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { eventually, patienceFor, pause } from '../../fixtures/eventually.js';
import { LoadPace } from '../../fixtures/load-pace.js';
import { OwnPostgres } from '../../fixtures/own-postgres.js';
import { isFullRun, testSeed } from '../../fixtures/share.js';
import { FREQUENT_SNAPSHOTS, TestCluster } from '../../fixtures/cluster/test-cluster.js';

// Sends SIGKILL to nodes and to the database at random moments while clients write and read. The
// test kills the leaders of nodes that share a schema. With `--all`, it also runs with tables per node.
// Writes pause for half of the kills, so the tables must catch up without a new write to reveal
// what they lack. The final rows must equal the acknowledged commands applied in log order, and so
// must every list reply, up to the position that it reported.
//
//     KILLS=50 npx jest test/system/projection/kills.long.spec.ts

const kills = Number(process.env['KILLS'] ?? 4);
const random = seededRandom(testSeed);
const writers = 12;
const resources = 80;
/** Number of commands acknowledged between kills, which proves that the cluster recovered. */
const commandsBetween = 25;

let postgres: OwnPostgres;
const pace = new LoadPace();
let cluster: TestCluster;

/** An acknowledged command, with its log position and its effect. */
interface Acknowledged {
  readonly partition: number;
  readonly index: number;
  readonly resource: string;
  /** The assigned node, or null if the resource was released. */
  readonly node: string | null;
}

/** Writes until told to stop; the client repeats a command until its outcome is known. */
class Writers {
  readonly acknowledged: Acknowledged[] = [];
  /** Position of the last write. */
  position = '';
  private isOver = false;
  private isSilent = false;
  private atWork = 0;
  private readonly running = Array.from({ length: writers }, (_, at) => this.write(at));

  /** Resolves once `count` more commands have been acknowledged. */
  async more(count: number): Promise<void> {
    const wanted = this.acknowledged.length + count;
    await eventually('commands are acknowledged', () => {
      if (this.acknowledged.length < wanted) throw new Error(cluster.logs(4_000));
      return true;
    });
  }

  /** Pauses the writers until `speak` is called, and waits for commands in flight. */
  async hush(): Promise<void> {
    this.isSilent = true;
    await eventually('all writers are silent', () => this.atWork === 0);
  }

  speak(): void {
    this.isSilent = false;
  }

  /** Stops the writers and returns the acknowledged commands in log order. */
  async stop(): Promise<readonly Acknowledged[]> {
    this.isOver = true;
    await Promise.all(this.running);
    return this.acknowledged.sort((a, b) => a.index - b.index);
  }

  private async write(writer: number): Promise<void> {
    for (let at = 0; !this.isOver; at += 1) {
      const resource = `r${random.below(resources)}`;
      const node = random.below(5) === 0 ? null : `node-${writer}-${at}`;
      await pace.next();
      while (this.isSilent) await pause(20);
      this.atWork += 1;
      const reply = await send(resource, node);
      this.atWork -= 1;
      if (reply === null || reply.events.length === 0) continue;
      this.position = reply.position;
      for (const [partition, index] of parseLogPosition(reply.position).indexes) {
        this.acknowledged.push({ partition, index, resource, node });
      }
    }
  }
}

/** Assigns or releases a resource. Returns null if there was nothing to release. */
async function send(resource: string, node: string | null): Promise<CommandReply | null> {
  const named = { tenantId: `tenant-${Number(resource.slice(1)) % 7}`, resourceId: resource };
  if (node !== null) return cluster.client.command('AssignResource', { ...named, node });
  return cluster.client.command('ReleaseResource', named).catch((error: unknown) => {
    if (error instanceof MetadError && error.code === 'NOT_FOUND') return null;
    throw error;
  });
}

interface Answer {
  /** The minimum position that the list request asked for. */
  readonly after: string;
  readonly position: string;
  readonly items: readonly RecordBody[];
}

/** Repeatedly lists all resources at the position of the last write, ignoring errors. */
class Readers {
  readonly answers: Answer[] = [];
  private isOver = false;
  private readonly running: Promise<void>;

  constructor(private readonly load: Writers) {
    this.running = this.read();
  }

  async stop(): Promise<readonly Answer[]> {
    this.isOver = true;
    await this.running;
    return this.answers;
  }

  private async read(): Promise<void> {
    while (!this.isOver) {
      await pause(random.below(50));
      const after = this.load.position;
      if (after === '') continue;
      const consistency = random.below(2) === 0 ? 'session' : 'linearizable';
      const request = { consistency, position: after, limit: 1_000 };
      const reply = await cluster
        .requestOnce('query.prod.ListResources', request, 5_000)
        .catch(() => null);
      if (reply === null || reply.error) continue;
      this.answers.push({ after, ...(reply as unknown as Omit<Answer, 'after'>) });
    }
  }
}

/** Returns the rows expected from the commands up to `position`. */
function upTo(acknowledged: readonly Acknowledged[], position: string): Record<string, string> {
  const { indexes } = parseLogPosition(position);
  return fold(
    acknowledged.filter(
      ({ partition, index }) => index <= (indexes.get(asPartitionId(partition)) ?? 0),
    ),
  );
}

function judge({ after, position, items }: Answer, acknowledged: readonly Acknowledged[]): void {
  const { indexes } = parseLogPosition(position);
  for (const [partition, index] of parseLogPosition(after).indexes) {
    expect(indexes.get(partition)).toBeGreaterThanOrEqual(index);
  }
  const rows = items.map(({ data }) => [String(data['resourceId']), data['node']]);
  expect(Object.fromEntries(rows)).toEqual(upTo(acknowledged, position));
}

/** Returns the node of each resource after applying the commands in order. */
function fold(acknowledged: readonly Acknowledged[]): Record<string, string> {
  const rows = new Map<string, string>();
  for (const { resource, node } of acknowledged) {
    if (node === null) rows.delete(resource);
    else rows.set(resource, node);
  }
  return Object.fromEntries([...rows].sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** Asserts that a list matches the acknowledged commands. The writers must be paused. */
async function holds(acknowledged: readonly Acknowledged[]): Promise<void> {
  const wanted = fold([...acknowledged].sort((a, b) => a.index - b.index));
  const request = { consistency: 'linearizable', limit: 1_000 };
  const list = (): Promise<unknown> => cluster.request('query.prod.ListResources', request);
  const { items } = (await list()) as Answer;
  const rows = items.map(({ data }) => [String(data['resourceId']), data['node']]);
  expect(Object.fromEntries(rows)).toEqual(wanted);
}

const VIEWS = ['tenant', 'resource', 'instance', 'shard', 'route', 'history'];

async function tablesOf(node: string): Promise<Record<string, unknown>> {
  const tables: Record<string, unknown> = {};
  for (const view of VIEWS) {
    const sql = `SELECT v::text AS row FROM ${view} v ORDER BY 1`;
    tables[view] = (await cluster.rows(node, sql)).map(({ row }) => row);
  }
  tables['checkpoint'] = await cluster.rows(
    node,
    `SELECT projection, partition, index, term, digest, row_count FROM checkpoint ORDER BY 1, 2`,
  );
  return tables;
}

/** Verifies a projection's rows against the stored digest and the state machine. */
async function verified(node: string, name: string): Promise<unknown> {
  const { jobId } = await cluster.admin<{ jobId: string }>(node, 'projection.verify', { name });
  return eventually(`${name} is verified on ${node}`, async () => {
    const { state, reason } = await cluster.request(`admin.${node}.job.show`, { jobId });
    return state !== 'running' && { node, name, state, reason };
  });
}

const title = `${kills} SIGKILLs at random moments under load (METAD_SEED=${testSeed})`;

describe.each(isFullRun ? ['own', 'shared'] : ['shared'])(`${title}, tables: %s`, (tables) => {
  beforeAll(async () => {
    postgres = await OwnPostgres.start();
    cluster = await TestCluster.start({
      nodes: 3,
      partitions: 4,
      database: postgres,
      env: { ...SPREAD, ...FREQUENT_SNAPSHOTS, METAD_TABLES: tables },
    });
  });
  afterAll(() => cluster.close());

  const victim = async (): Promise<string> =>
    tables === 'shared' ? cluster.busiest() : (cluster.nodes[random.below(3)] ?? 'n1');

  it(
    'leave rows, checkpoints and digests equal on three nodes, and equal to the log',
    async () => {
      const load = new Writers();
      const readers = new Readers(load);
      for (let kill = 0; kill < kills; kill += 1) {
        await load.more(commandsBetween);
        await pause(random.below(1_000));
        const isSilent = kill % 2 === 0;
        if (isSilent) await load.hush();
        if (kill % 3 === 2) {
          await postgres.kill();
          await pause(random.below(500));
          await postgres.startAgain();
        } else {
          const name = await victim();
          await cluster.kill(name);
          cluster.launch(name);
        }
        if (isSilent) await holds(load.acknowledged);
        load.speak();
        await load.more(commandsBetween);
        await pace.slowlyDuring(cluster.ready(...cluster.nodes));
      }
      await load.more(commandsBetween);
      const answers = await readers.stop();
      const acknowledged = await load.stop();
      expect(answers.length).toBeGreaterThan(0);
      for (const answer of answers) judge(answer, acknowledged);
      await cluster.settled();

      const [first, ...others] = await Promise.all(cluster.nodes.map(tablesOf));
      for (const other of others) expect(other).toEqual(first);
      const rows = await cluster.rows('n1', 'SELECT resource_id, node FROM resource ORDER BY 1');
      const found = rows.map(({ resource_id: id, node }) => [String(id), node]);
      expect(Object.fromEntries(found)).toEqual(fold(acknowledged));
      const places = await cluster.rows(
        'n2',
        `SELECT partition, valid_from_index::integer AS index FROM history ORDER BY 1, 2`,
      );
      const logged = acknowledged.map(({ partition, index }) => ({ partition, index }));
      logged.sort((a, b) => a.partition - b.partition || a.index - b.index);
      expect(places).toEqual(logged);
      for (const node of cluster.nodes) {
        for (const name of VIEWS) {
          expect(await verified(node, name)).toEqual({ node, name, state: 'done' });
        }
      }
    },
    patienceFor(kills),
  );
});
