import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { MetadClient, type WireConnection } from '@metad/client';
import { leaderSearchTimeoutMs } from '../../../src/command/leader-wait-queue.js';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { eventually, patienceMs, pause } from '../../fixtures/eventually.js';
import { LoadPace } from '../../fixtures/load-pace.js';
import { whileStopped } from '../../fixtures/process-under-test.js';
import { toFirstReply, type Reply } from '../../fixtures/cluster/replies.js';
import { FREQUENT_SNAPSHOTS, TestCluster } from '../../fixtures/cluster/test-cluster.js';

// A client that does not retry, such as `nats req` or `curl`, must see a leader change only as a
// delay. These tests move and kill leaders while raw requests arrive over NATS and HTTP, so the
// receiving node's view of the leader is constantly out of date.

const callers = 8;
const partitions = 4;

const pace = new LoadPace();
let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({
    nodes: 3,
    partitions,
    database: true,
    env: { ...SPREAD, ...FREQUENT_SNAPSHOTS },
  });
});
afterAll(() => cluster.close());

/** Whether a node reported that there is no leader before it had searched for the full time. */
function isHasty({ error }: Reply): boolean {
  const isLeaderless = error?.code === 'NOT_LEADER' || error?.code === 'NO_LEADER';
  return isLeaderless && !(Number(error.details['searchedMs']) >= leaderSearchTimeoutMs);
}

/** Counts the replies to raw requests by result. */
class Answers {
  readonly counts = new Map<string, number>();
  /** Errors that reported no leader before the node had searched for the full time. */
  readonly hasty: Reply[] = [];
  /** Records that were read at a version older than an acknowledged write. */
  readonly stale: unknown[] = [];

  add(reply: Reply): void {
    const answer = reply.error?.code ?? 'done';
    this.counts.set(answer, (this.counts.get(answer) ?? 0) + 1);
    if (isHasty(reply)) this.hasty.push(reply);
  }

  get done(): number {
    return this.counts.get('done') ?? 0;
  }
}

const resource = (at: number) => ({ tenantId: `t-${at}`, resourceId: 'db-1' });

/** Sends requests in sequence without retries. A request to a node that dies gets no reply. */
async function ask(answers: Answers, at: number, isOver: () => boolean): Promise<void> {
  for (let turn = 0; !isOver(); turn += 1) {
    const data = { ...resource(at), node: `node-${turn}` };
    const command = { commandId: randomUUID(), data };
    try {
      const written = await once('cmd.prod.AssignResource', command);
      answers.add(written);
      const { resourceId, ...params } = resource(at);
      const found = await once('query.prod.GetResource', { params: { ...params, resourceId } });
      const listed = await once('query.prod.ListResources', { params });
      for (const reply of [found, listed]) answers.add(reply);
      for (const seen of [found['item'], ...((listed['items'] ?? []) as unknown[])]) {
        const { version } = (seen ?? written) as { version?: number };
        if (Number(version) < Number(written['version'])) answers.stale.push(seen);
      }
    } catch {
      answers.counts.set('no answer', (answers.counts.get('no answer') ?? 0) + 1);
    }
    await pace.next();
  }
}

async function once(subject: string, body: object): Promise<Reply> {
  const name = `${cluster.broker.prefix}.${subject}`;
  return (await cluster.nats.request(name, JSON.stringify(body), { timeout: 15_000 })).json();
}

async function askByHttp(answers: Answers, http: string, isOver: () => boolean): Promise<void> {
  for (let turn = 0; !isOver(); turn += 1) {
    const data = { ...resource(turn % 16), node: `http-${turn}` };
    const response = await fetch(`${http}/api/v1/commands/prod/AssignResource`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify({ commandId: randomUUID(), data }),
    });
    answers.add((await response.json()) as Reply);
    await pace.next();
  }
}

/** Moves the leadership of one partition to the next node, with one raw request to any node. */
async function move(answers: Answers, turn: number): Promise<void> {
  const partition = 1 + (turn % partitions);
  const to = cluster.nodes[turn % cluster.nodes.length];
  answers.add(await cluster.requestOnce('admin._any.partition.transfer', { partition, to }));
}

describe('while leaders change constantly, a raw request', () => {
  it(
    'is answered by the new leader, never with NOT_LEADER',
    async () => {
      const { http } = await cluster.admin<{ http: string }>('n1', 'node.describe');
      const [answers, moves] = [new Answers(), new Answers()];
      let over = false;
      const isOver = (): boolean => over;
      const asking = Promise.all([
        ...Array.from({ length: callers }, (_, at) => ask(answers, at, isOver)),
        askByHttp(answers, http, isOver),
      ]);
      for (let turn = 0; turn < 60; turn += 1) await move(moves, turn);
      over = true;
      await asking;
      expect([answers.hasty, moves.hasty, answers.stale]).toEqual([[], [], []]);
      expect(answers.done).toBeGreaterThan(callers);
      expect(moves.done).toBeGreaterThan(0);
    },
    patienceMs,
  );

  it(
    'gets no premature leader error and no stale record when leaders are killed',
    async () => {
      const { http } = await cluster.admin<{ http: string }>('n1', 'node.describe');
      const answers = new Answers();
      let over = false;
      const isOver = (): boolean => over;
      const asking = Promise.all([
        ...Array.from({ length: callers }, (_, at) => ask(answers, at, isOver)),
        askByHttp(answers, http, isOver),
      ]);
      for (const victim of ['n2', 'n3', 'n2']) {
        await cluster.kill(victim);
        const before = answers.done;
        await pace.slowlyDuring(cluster.start(victim));
        await eventually('requests are answered again', () => answers.done > before + callers);
        for (let turn = 0; turn < 6; turn += 1) await move(answers, turn);
        await pause(100);
      }
      over = true;
      await asking;
      expect([answers.hasty, answers.stale]).toEqual([[], []]);
    },
    patienceMs,
  );
});

describe('a raw request whose leader never answers', () => {
  /** Waits until `node` knows a leader of the partition other than `former`. */
  const leaderOf = (partition: number, node: string, former: string | null = null) =>
    eventually(`${node} knows a leader of partition ${partition}`, async () => {
      const { leader } = (await cluster.partitions(node)).find((p) => p.partition === partition)!;
      return leader !== former && leader;
    });

  it('is answered by the next leader, with its outcome', async () => {
    const written = await cluster.request('cmd.prod.AssignResource', {
      commandId: randomUUID(),
      data: { ...resource(1), node: 'one' },
    });
    const partition = Number(String(written['position']).split('.')[2]);
    const leader = await leaderOf(partition, 'n1');
    const { pid } = cluster.node(leader);
    const other = cluster.nodes.find((name) => name !== leader)!;
    const post = (path: string, body: object): Promise<Reply> =>
      fetch(`${cluster.httpOf(other)}/api/v1/${path}`, {
        method: 'POST',
        headers: { 'Content-Type': 'application/json' },
        body: JSON.stringify(body),
      }).then((response) => response.json() as Promise<Reply>);

    // The suspended leader receives requests and answers none.
    const [moved, found] = await whileStopped([pid], async () => {
      const data = { ...resource(1), node: 'two' };
      const replies = Promise.all([
        post('commands/prod/AssignResource', { commandId: randomUUID(), data }),
        post('queries/prod/GetResource', { params: resource(1) }),
      ]);
      await leaderOf(partition, other, leader);
      // While the former leader is connected, the broker gives it a random share of the retries.
      await cluster.kill(leader);
      return replies;
    });
    await cluster.start(leader);

    expect(toFirstReply(moved)).toMatchObject({
      outcome: 'applied',
      record: { data: { node: 'two' } },
    });
    // A query waits 2 s for a leader, and replacing a silent leader can take longer than that.
    const hasWaited = found.error?.code === 'NO_LEADER' && !isHasty(found);
    if (!hasWaited) expect(found).toMatchObject({ item: { id: 't-1/db-1' } });
    expect(await cluster.request('query.prod.GetResource', { params: resource(1) })).toMatchObject({
      item: { version: moved['version'], data: { node: 'two' } },
    });
  });
});

/** Wraps the cluster's NATS connection to record the most requests sent in one message. */
function overheard(): { readonly connection: WireConnection; longest(): number } {
  const { nats } = cluster;
  let longest = 0;
  const connection: WireConnection = {
    publish: (subject, payload = '', options = {}) => {
      const body = String(payload);
      if (body.startsWith('[')) longest = Math.max(longest, body.split('"namespace":').length - 1);
      nats.publish(subject, payload, options as object);
    },
    subscribe: (subject, options) => nats.subscribe(subject, options),
    isClosed: () => nats.isClosed(),
    status: () => nats.status(),
  };
  return { connection, longest: () => longest };
}

describe('requests that share messages', () => {
  /** Repeatedly writes a record and reads it back. Returns the command ids in order. */
  async function writeAndLook(client: MetadClient, at: number, isOver: () => boolean) {
    const key = { tenantId: `shared-${at % 16}`, resourceId: `r-${at}` };
    const commandIds: string[] = [];
    let last = 0;
    for (let turn = 0; !isOver(); turn += 1) {
      const commandId = randomUUID();
      const data = { ...key, node: `node-${turn}` };
      const { version } = await client.command('AssignResource', data, { commandId });
      const { item } = await client.query('GetResource', key);
      commandIds.push(commandId);
      expect([version > last, item.version, item.data.node]).toEqual([true, version, data.node]);
      last = version;
      await pace.next();
    }
    return commandIds;
  }

  it(
    'take effect once and are visible to the next read, while leaders move and are killed',
    async () => {
      const { connection, longest } = overheard();
      const options = { namespace: 'shared', subjectPrefix: cluster.broker.prefix };
      const client = await MetadClient.over(connection, { ...options, timeoutMs: patienceMs });
      let over = false;
      const writing = Promise.all(
        Array.from({ length: 200 }, (_, at) => writeAndLook(client, at, () => over)),
      );
      for (const victim of ['n1', 'n3']) {
        for (let turn = 0; turn < 12; turn += 1) await move(new Answers(), turn);
        await cluster.kill(victim);
        await pace.slowlyDuring(cluster.start(victim));
      }
      over = true;
      const written = await writing;
      await client.close();
      await cluster.settled();
      const sql = `SELECT command_id FROM history WHERE namespace = 'shared' ORDER BY 1`;
      const kept = (await cluster.rows('n2', sql)).map((row) => String(row['command_id']));
      expect(kept).toEqual(written.flat().sort());
      expect(longest()).toBeGreaterThan(1);
    },
    patienceMs,
  );
});
