// The suite has its own cluster, because it kills nodes and needs some that lack a partition.
import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { DEFAULT_API_LIMITS, parseLogPosition, type RecordBody } from '@metad/contract';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { answerMs, retryUntilFinalReply, type Reply } from '../../fixtures/cluster/replies.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';

const partitions = [1, 2, 3, 4];
/** The name of one note in each partition. */
const names = new Map<number, string>();
let cluster: TestCluster;

const put = (partition: number, text: string) => ({
  command: 'PutNote',
  data: { name: names.get(partition), text },
});
const get = (partition: number) => ({
  command: 'get',
  data: { kind: 'note', id: names.get(partition) },
});
const bodyOf = (commands: object[]) => ({ commandId: randomUUID(), data: { commands } });
const send = (body: object) => cluster.request('cmd.prod.Transaction', body);
const partitionsOf = (reply: Reply) => {
  expect(reply.error).toBeUndefined();
  return [...parseLogPosition(reply['position'] as string).indexes.keys()];
};

/** The reply to a retry has no reads, so each attempt has a new id. */
const read = (from = partitions) =>
  eventually('a reply with reads', async () => {
    const { reads } = await send(bodyOf(from.map(get)));
    return (reads as RecordBody[] | undefined)?.map(({ data }) => data['text']);
  });

const leaderOf = (partition: number, nodes = cluster.nodes) =>
  eventually(`a leader of partition ${partition}`, async () => {
    const replicas = (await Promise.all(nodes.map((node) => cluster.partitions(node)))).flat();
    return replicas.find((one) => one.partition === partition && one.role === 'leader');
  });

async function sumOfMetric(pattern: string, nodes = cluster.nodes) {
  let sum = 0;
  for (const node of nodes) {
    const text = await (await fetch(`${cluster.httpOf(node)}/metrics`)).text();
    sum += Number(new RegExp(`^${pattern}.* (\\S+)$`, 'm').exec(text)?.[1]);
  }
  return sum;
}

const untilAllFinished = () =>
  eventually(
    'no transaction is unfinished',
    async () => (await sumOfMetric('metad_transaction_oldest_seconds')) === 0,
  );

beforeAll(async () => {
  cluster = await TestCluster.start({
    nodes: 4,
    partitions: 4,
    env: { ...SPREAD, METAD_REPLICAS: '3' },
  });
  const written = {
    kind: 'note',
    about: 'A note',
    key: ['name'],
    fields: { text: { type: 'text', maxLength: 60_000 } },
  };
  expect(await cluster.admin('_any', 'kind.apply', { written })).not.toHaveProperty('error');
  for (let at = 0; names.size < partitions.length; at += 1) {
    const data = { name: `note-${at}`, text: 'new' };
    const reply = await cluster.request('cmd.prod.PutNote', { commandId: randomUUID(), data });
    names.set(partitionsOf(reply)[0]!, data.name);
  }
});

afterAll(() => cluster.close());

const named = { namespace: 'prod', command: 'Transaction' };
const ROUTES: Record<string, (body: object) => Promise<Reply>> = {
  'the general subject': send,
  "a user's subject": (body) => cluster.request('by.ann.prod.Transaction', body),
  "the leader's subject": (body) => cluster.request('p.1.cmd', { ...named, ...body }),
  'an array': async (body) =>
    (await cluster.requestOnce('p.1.cmd', [{ ...named, ...body }], answerMs))[0] as Reply,
  HTTP: async (body) => {
    const request = {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    };
    const response = await fetch(
      `${cluster.httpOf('n2')}/api/v1/commands/prod/Transaction`,
      request,
    );
    return (await response.json()) as Reply;
  },
};

it.each(Object.entries(ROUTES))(
  'commits through %s, and recognises a retry',
  async (route, ask) => {
    const body = bodyOf(partitions.map((partition) => put(partition, route)));
    expect(partitionsOf(await retryUntilFinalReply(route, () => ask(body)))).toEqual(partitions);
    expect(await read()).toEqual(partitions.map(() => route));
    await untilAllFinished();
    const retry = await send(body);
    expect(retry).toMatchObject({ brief: true });
    expect(partitionsOf(retry)).toEqual(partitions);
    expect(await sumOfMetric('metad_transactions_total{outcome="committed"')).toBeGreaterThan(0);
  },
);

it('changes nothing in a dry run or after a rejected step', async () => {
  const before = await read();
  const steps = partitions.map((partition) => put(partition, 'never'));
  expect((await send({ ...bodyOf(steps), dryRun: true }))['changes']).toHaveLength(4);
  const { error } = await send(bodyOf([...steps, { ...put(4, 'x'), expect: { text: 'other' } }]));
  expect(error).toMatchObject({ code: 'PRECONDITION_FAILED', details: { at: 4 } });
  expect(await read()).toEqual(before);
});

it('passes the largest request on to a peer, and rejects what exceeds a limit', async () => {
  for (const partition of [2, 3, 4]) {
    const large = Array<object>(4).fill(put(partition, 'x'.repeat(60_000)));
    const withText = (text: string) => ({
      ...named,
      ...bodyOf([get(1), put(partition, text), ...large]),
    });
    const room = DEFAULT_API_LIMITS.requestBytesMax - JSON.stringify(withText('')).length;
    expect(partitionsOf(await cluster.request('p.1.cmd', withText('x'.repeat(room))))).toEqual([
      1,
      partition,
    ]);
  }
  const limitOf = async (from: number[]) =>
    (await send(bodyOf(from.map(get)))).error?.details['limit'];
  expect(await limitOf([...partitions, ...partitions, ...partitions])).toBe('work');
  expect(await limitOf([1, ...Array<number>(9).fill(4)])).toBe('work');
  expect(await limitOf([1, ...Array<number>(128).fill(4)])).toBe('batchCommandsMax');
  await untilAllFinished();
});

it("applies each transaction whole and once while the home's leader is killed", async () => {
  await send(bodyOf(partitions.map((partition) => put(partition, '0'))));
  const victim = (await leaderOf(1)).leader!;
  const countTo = async (from: number, to: number) => {
    for (let count = from; count < to; count += 1) {
      const body = bodyOf(
        partitions.map((one) => ({ ...put(one, `${count + 1}`), expect: { text: `${count}` } })),
      );
      const ask = () => cluster.requestOnce('cmd.prod.Transaction', body, 3_000);
      expect(await retryUntilFinalReply('an increment', ask)).not.toHaveProperty('error');
    }
  };
  await countTo(0, 3);
  const killWhileBusy = cluster.partitions(victim).then(() => cluster.kill(victim));
  await Promise.all([countTo(3, 20), killWhileBusy]);
  expect(await read()).toEqual(['20', '20', '20', '20']);
  await cluster.start(victim);
  await untilAllFinished();
});

it('keeps a key locked while its home has no majority, and then resolves it', async () => {
  const [home, ...others] = await Promise.all(partitions.map((one) => leaderOf(one)));
  const { partition, voters } = others.find((one) =>
    home!.voters.some((node) => !one.voters.includes(node)),
  )!;
  const victims = [true, false].map((isShared) =>
    home!.voters.find((node) => voters.includes(node) === isShared)!,
  );
  const survivors = cluster.nodes.filter((node) => !victims.includes(node));
  const before = await read([partition]);
  await cluster.kill(...victims);

  // This is the last message of a coordinator that died, delivered late so that no timing is needed.
  const payload = {
    ...named,
    commandId: randomUUID(),
    home: { partition: 1, index: 1, term: 1 },
    commands: [put(partition, 'never')],
    positions: [1],
  };
  const prepared = await retryUntilFinalReply('the prepare', async () => {
    const { leader } = await leaderOf(partition, survivors);
    return cluster.requestOnce(`p.${leader}.transaction.prepare`, { partition, payload }, answerMs);
  });
  expect(prepared).toMatchObject({ result: { status: 'prepared' } });
  const write = { commandId: randomUUID(), data: put(partition, 'later').data };
  await eventually('the part has outlasted every time limit', async () => {
    const { error } = await cluster.requestOnce('cmd.prod.PutNote', write, answerMs);
    expect(error).toMatchObject({ code: 'OVERLOADED', details: { limit: 'transactionWait' } });
    return (await sumOfMetric('metad_transaction_oldest_seconds', survivors.slice(0, 1))) > 5;
  });

  await cluster.start(...victims);
  expect(await read([partition])).toEqual(before);
  expect(await cluster.request('cmd.prod.PutNote', write)).toMatchObject({
    outcome: expect.any(String),
  });
  await untilAllFinished();
});
