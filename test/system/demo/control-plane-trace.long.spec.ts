import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { replayWithKills } from '../../../benchmark/control-plane/trace-replay.js';
import { generateTrace } from '../../../tools/demo/trace.js';
import { startOwnBroker } from '../../fixtures/broker/test-broker.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';
import { testPort } from '../../fixtures/ports.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';

describe('the example control plane', () => {
  it('ends consistent after an instance and a node were killed', async () => {
    const cluster = await TestCluster.start({
      nodes: 3,
      partitions: 4,
      database: true,
      broker: await startOwnBroker(),
    });
    const killLeader = async () => {
      const leader = await cluster.busiest();
      await cluster.kill(leader);
      await cluster.start(leader);
    };
    const { broker, database, client: metad, folder: directory } = cluster;
    const target = { natsUrl: broker.url, databaseUrl: database.url, metad, directory, killLeader };
    const { running, waiting } = await replayWithKills(target, generateTrace(24, 10), 12).finally(
      () => cluster.close(),
    );
    expect(running).toBeGreaterThan(80);
    expect(waiting).toBeGreaterThan(0);
  });

  it('runs in npm run demo with nothing but Node', async () => {
    const data = mkdtempSync(join(tmpdir(), 'metad-demo-'));
    const flags = `--nodes 1 --broker embedded --database pglite --http-port 0 --nats-port ${await testPort()} --data ${data}`;
    const demo = new ProcessUnderTest('dist/tools/demo/main.js', flags.split(' '), process.env);
    try {
      const [, url] = await demo.says(/curl (http:\S+)\/workloads\/t1\/w1[^]*Dashboard: http/);
      const untilPhase = (phase) =>
        eventually(`the workload is ${phase}`, async () =>
          (await (await fetch(`${url}/workloads/t1/w1`)).text()).includes(phase),
        );
      await untilPhase('waiting');
      const [, path, body] = await demo.says(/PUT (\S+) .* -d '(.*)'/);
      const headers = { 'content-type': 'application/json' };
      await eventually(
        'the machine exists',
        async () => (await fetch(path, { method: 'PUT', headers, body })).ok,
      );
      await untilPhase('running');
      await eventually('the read model has the placement', async () =>
        (await (await fetch(`${url}/history/t1/w1`)).text()).includes('"machine":"large"'),
      );
    } finally {
      expect([await demo.stop(), demo.text]).toEqual([
        0,
        expect.stringContaining('nothing is left running'),
      ]);
      rmSync(data, { recursive: true });
    }
  });
});
