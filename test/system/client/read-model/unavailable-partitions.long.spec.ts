// A back end over all namespaces while a partition is unavailable, in memory and on real nodes.
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { judgeReadModel } from '@metad/client/nest/health/findings.js';
import { expectMetactl } from '../../../fixtures/cluster/layout-change.js';
import { pinVoters } from '../../../fixtures/cluster/pin-voters.js';
import { TestCluster } from '../../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../../fixtures/eventually.js';
import { billModel, billsOf, use } from './bill-model.js';
import { untilState, useModelRig } from './model-rig.js';

const gathered = '*,fleet=1,acme=1,lost=2';
const rig = useModelRig({ partitions: 2, gathered });

const untilBills = (bill, ...bills: string[]) =>
  eventually(
    `the bills are ${bills.join()}`,
    async () => (await billsOf(bill)).join() === bills.join(),
  );
const untilNamed = (bill) =>
  eventually('the model names partition 2', async () => {
    return (await bill.status()).unavailablePartitions?.join() === '2';
  });

describe('while a partition of MemoryMetad is lost', () => {
  const start = (options = {}) => rig.start(billModel(options), { namespace: 'fleet' });

  /** Leaves tables that lack the second event of each customer, and loses the partition. */
  async function restartBehind(options = {}) {
    const first = await start(options);
    await first.waitFor(await use(rig.client, 'n1', 'acme', 'lost'));
    await untilState(first, 'following');
    await rig.stop(first);
    await use(rig.client, 'n2', 'acme', 'lost');
    rig.memory.losePartitionOf('lost');
    return start(options);
  }

  afterEach(() => expect(rig.errors).toEqual([]));

  it('an isolated model becomes ready and healthy, and misses nothing of that partition', async () => {
    const bill = await restartBehind({ isolate: true });
    await bill.ready();
    await bill.waitFor(await use(rig.client, 'n3', 'acme'), { namespace: 'acme' });
    await untilState(bill, 'following');
    expect(await judgeReadModel(bill)).toMatchObject({ status: 'up', unavailablePartitions: [2] });
    expect(rig.warnings).toEqual([expect.stringContaining('partition 2 is unavailable')]);

    rig.memory.recoverPartitions();
    await use(rig.client, 'n3', 'lost');
    await untilBills(bill, 'acme*3', 'lost*3');
    expect(await bill.status()).not.toHaveProperty('unavailablePartitions');
    expect(await bill.verify()).toMatchObject({ differingRows: 0 });
  });

  it('any other model waits for it, and names it', async () => {
    const bill = await restartBehind();
    await untilNamed(bill);
    await untilBills(bill, 'acme*2', 'lost*2');
    expect(await judgeReadModel(bill)).toMatchObject({
      status: 'down',
      ready: false,
      unavailablePartitions: [2],
    });
    rig.memory.recoverPartitions();
    await bill.ready();
  });

  it('a job waits for it, and the live tables go on', async () => {
    const bill = await restartBehind({ isolate: true });
    await bill.ready();
    let report;
    const rebuilding = bill.rebuild().then((result) => (report = result));
    await eventually(
      'the job has read the log',
      async () => (await bill.status()).progress?.handled === 4,
    );
    await bill.waitFor(await use(rig.client, 'n3', 'acme'));
    expect(await bill.status()).toMatchObject({ state: 'rebuilding', unavailablePartitions: [2] });
    expect(report).toBeUndefined();
    rig.memory.recoverPartitions();
    expect(await rebuilding).toMatchObject({ differingRows: 0 });
    expect(await billsOf(bill)).toEqual(['acme*3', 'lost*2']);
  });

  it("a read within a reconciler's call does not wait for it", async () => {
    const bill = await start({ isolate: true });
    await bill.ready();
    const seen = [];
    const fleet = await rig.memory.client('fleet');
    const reconcile = async ({ namespace }) => {
      if (namespace === 'acme') seen.push(await billsOf(bill));
    };
    const options = { name: 'push', over: '_all', onError: () => {} } as const;
    await fleet.reconcile('resource', options, { reconcile }).idle();
    rig.memory.losePartitionOf('lost');
    await untilNamed(bill);
    await bill.waitFor(await use(rig.client, 'n1', 'acme'));
    // Only the reconciler receives this write, which the partition commits between two probes.
    rig.memory.recoverPartitions();
    await use(rig.client, 'n1', 'lost');
    rig.memory.losePartitionOf('lost');
    await use(rig.client, 'n2', 'acme');
    await eventually('the read has the second event', () => seen.at(-1)?.[0] === 'acme*2');
  });
});

describe('on real nodes', () => {
  let cluster: TestCluster;

  beforeAll(async () => {
    const env = { METAD_GATHERED_NAMESPACES: gathered, METAD_REPLICAS: '3' };
    cluster = await TestCluster.start({ nodes: 4, namespace: 'fleet', env });
    // n1 alone keeps the cluster's state and partition 1 going, and has no replica of partition 2.
    await pinVoters(cluster, 2, ['n2', 'n3', 'n4']);
    for (const partition of [1, 0]) await pinVoters(cluster, partition, ['n1']);
    await eventually('the replicas have settled', async () => {
      const { settled } = await cluster.admin('n1', 'cluster.replicas');
      return settled && !(await cluster.partitions('n1')).some(({ partition }) => partition === 2);
    });
  });
  afterAll(() => cluster.close());

  async function startBackEnd() {
    const connection = { servers: cluster.broker.url, subjectPrefix: cluster.broker.prefix };
    const bill = await rig.start(billModel({ isolate: true }), { namespace: 'fleet', connection });
    const nodes = new Map<string, string>();
    const reconciler = cluster.client.reconcile(
      'resource',
      { name: 'provision', over: '_all', onError: () => {} },
      { reconcile: ({ namespace, data }) => void nodes.set(namespace, data.node) },
    );
    const stop = () => Promise.all([reconciler.close(), rig.stop(bill)]);
    return { bill, nodes, reconciler, stop };
  }

  it('a back end serves the other partition, also after a restart and without any replica', async () => {
    let backEnd = await startBackEnd();
    let events = 1;
    await use(cluster.client, 'n1', 'acme', 'lost');
    await untilBills(backEnd.bill, 'acme*1', 'lost*1');

    async function expectAcmeServed(): Promise<void> {
      const { bill, nodes, reconciler } = backEnd;
      await bill.ready();
      await untilNamed(bill);
      await eventually('the reconciler names partition 2', () => {
        return reconciler.status().unavailablePartitions?.join() === '2';
      });
      const node = `n${(events += 1)}`;
      await bill.waitFor(await use(cluster.client, node, 'acme'), { namespace: 'acme' });
      expect(await billsOf(bill)).toEqual([`acme*${events}`, 'lost*1']);
      await eventually('acme is reconciled', () => nodes.get('acme') === node);
    }

    for (const killed of [['n2', 'n3'], ['n4']]) {
      await cluster.kill(...killed);
      await expectAcmeServed();
      await backEnd.stop();
      backEnd = await startBackEnd();
      await expectAcmeServed();
    }
    await eventually('metactl and the metrics name the partition', async () => {
      expect(await expectMetactl(cluster, 'read-model list -n fleet')).toContain(
        'Version 1 of bill in fleet waits for the unavailable partition 2.',
      );
      const metrics = await (await fetch(`${cluster.httpOf('n1')}/metrics`)).text();
      return /^metad_read_model_unavailable_partitions{.*model="bill".*} 1$/m.test(metrics);
    });

    await cluster.start('n2', 'n3', 'n4');
    await use(cluster.client, 'back', 'lost');
    await untilBills(backEnd.bill, `acme*${events}`, 'lost*2');
    await eventually('lost is reconciled', () => backEnd.nodes.get('lost') === 'back');
    await backEnd.stop();
  });
});
