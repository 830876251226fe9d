// @covers libs/client/src/read-model
// The search for erasures relies on how a node replays and confirms a watch without kinds.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { TestCluster } from '../../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../../fixtures/eventually.js';
import { historyModel, rowsOf, useModelRig } from './model-rig.js';

const rig = useModelRig();
let cluster: TestCluster;

beforeAll(async () => void (cluster = await TestCluster.start({ database: true })));
afterAll(() => cluster.close());

async function admin(operation: string, body: object): Promise<void> {
  expect((await cluster.request(`admin._any.${operation}`, body)).error).toBeUndefined();
  await cluster.settled();
}

describe('a history model on a real node', () => {
  it('begins at the base of a trimmed log, and after a later erasure of the namespace', async () => {
    rig.client = cluster.client;
    const connection = { servers: cluster.broker.url, subjectPrefix: cluster.broker.prefix };
    await rig.assign('a@1');
    await admin('retention.trim', { before: 'now' });
    await rig.assign('a@2');
    const moves = await rig.start(historyModel(), { connection });
    await moves.ready();
    expect(await rowsOf(moves)).toEqual(['a@2*1']);

    await rig.release('a');
    await admin('record.erase', { namespace: 'prod' });
    await eventually('the tables are empty', async () => (await rowsOf(moves)).length === 0);
    await rig.assign('b@1');
    const next = await rig.start(historyModel({ version: 2, hasOnBase: false }), { connection });
    await next.ready();
    expect([await rowsOf(next), rig.errors]).toEqual([['b@1*1'], []]);
  });
});
