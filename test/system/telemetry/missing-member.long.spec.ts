import { rmSync } from 'node:fs';
import { afterEach, expect, it } from '@jest/globals';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { testPort } from '../../fixtures/ports.js';
import { eventually } from '../../fixtures/eventually.js';
import { whileStopped } from '../../fixtures/process-under-test.js';

let cluster: TestCluster;
afterEach(() => cluster.close());

async function reportAt(url: string): Promise<Record<string, number>> {
  const text = await (await fetch(`${url}/metrics`)).text();
  const rows = text.matchAll(/^metad_member_reachable\{member="(\w+)",.*\} (\d)$/gm);
  return Object.fromEntries([...rows].map(([, member, value]) => [member, Number(value)]));
}

/** Waits until n1 and n2 report each other as reachable, and n3 as given. */
const untilReported = (third: { n3?: number }) =>
  eventually(`n1 and n2 report ${JSON.stringify(third)}`, async () => {
    expect(await reportAt(cluster.httpOf('n1'))).toEqual({ n2: 1, ...third });
    expect(await reportAt(cluster.httpOf('n2'))).toEqual({ n1: 1, ...third });
    return true;
  });

async function changeThird(subcommand: string): Promise<void> {
  const run = await cluster.metactl(['member', subcommand, 'n3']);
  expect(run).toMatchObject({ code: 0, err: '' });
}

it('reports a member that is frozen, down or without its disk, until it is removed', async () => {
  cluster = await TestCluster.start({ nodes: 3 });
  await untilReported({ n3: 1 });
  await whileStopped([cluster.node('n3').pid], () => untilReported({ n3: 0 }));
  await untilReported({ n3: 1 });

  await cluster.kill('n3');
  await untilReported({ n3: 0 });

  rmSync(cluster.disk('n3'), { recursive: true });
  const port = await testPort();
  const empty = cluster.launch('n3', { env: { METAD_HTTP_PORT: String(port) } });
  await empty.says(/waiting to join the cluster/);
  // A node must also report a member from which it has never heard.
  await cluster.restart('n1');
  await untilReported({ n3: 0 });
  expect(await reportAt(`http://127.0.0.1:${port}`)).toEqual({});

  await changeThird('replace');
  await empty.ready();
  await untilReported({ n3: 1 });

  await cluster.kill('n3');
  await changeThird('remove');
  await untilReported({});
});
