import { rm } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { ClusterReplicasReply, MetadClient, WatchMessage } from '@metad/client';
import { runMetactl, startMetactl } from '../../fixtures/cli/metactl.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer, missingPostgres } from '../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  currentBuild,
  missingHistory,
  newestRelease,
  type Build,
} from '../../fixtures/releases.js';
import { accessibilityFaults } from '../dashboard/accessibility.js';
import { missingChromium, WatchedPage } from '../dashboard/browser.js';
import { Cluster, type Row } from './cluster.js';

// Four nodes share one user partition with replication factor 3, so one node holds no records. The
// tests share that cluster and run in order.

const { name: releaseName, commit } = newestRelease;
const missing =
  missingHistory(commit) ?? missingNatsServer() ?? missingPostgres() ?? missingChromium();
const names = ['n1', 'n2', 'n3', 'n4'];
const key = { tenantId: 'acme', resourceId: 'db-1' };

/** Returns the next message of a watch that has the given event name. */
async function next(stream: AsyncIterator<WatchMessage>, event: string): Promise<WatchMessage> {
  for (;;) {
    const result = await stream.next();
    if (result.done) throw new Error(`the watch ended before the event ${event}`);
    if (result.value.event === event) return result.value;
  }
}

describeWith(missing, 'a cluster with a replication factor', () => {
  let release: Build;
  let cluster: Cluster;
  let client: MetadClient;
  let holders: string[];
  /** The node that has no replica of the user partition. */
  let outsider: string;

  const oldMetactl = <Output = Row>(line: string) => cluster.metactl<Output>(release, line);
  const metactl = (line: string) => runMetactl(cluster.nodes.broker.url, line.split(' '));
  const outputOf = (line: string) =>
    eventually(`metactl ${line} succeeds`, async () => {
      const { code, out, err } = await metactl(line);
      if (code !== 0) throw new Error(`${out}${err}`);
      return out;
    });
  const httpOf = async (node: string) =>
    String((await cluster.nodes.admin(node, 'node.describe'))['http']);

  /** Returns the sum of a node's samples whose name and labels start with `prefix`. */
  async function metric(node: string, prefix: string): Promise<number> {
    const text = await (await fetch(`${await httpOf(node)}/metrics`)).text();
    const samples = text.split('\n').filter((line) => line.startsWith(prefix));
    return samples.reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
  }

  /** Repeats `ask`, which the broker delivers to any node, until the outsider has answered it. */
  async function untilOutsiderAnswers(query: string, ask: () => Promise<void>): Promise<void> {
    const answered = () => metric(outsider, `metad_queries_total{query="${query}",outcome="ok"`);
    const before = await answered();
    const giveUpAt = performance.now() + patienceMs;
    do {
      if (performance.now() > giveUpAt) throw new Error(`${outsider} never answered ${query}`);
      await ask();
    } while ((await answered()) === before);
  }

  beforeAll(async () => {
    release = await buildRelease(commit);
  }, buildTimeoutMs);

  beforeAll(async () => {
    cluster = await Cluster.open(names);
    await cluster.start(currentBuild, { METAD_PARTITIONS: '1', METAD_REPLICAS: '3' });
    const placement = await cluster.metactl<ClusterReplicasReply>(
      currentBuild,
      'cluster replicas --wait',
    );
    holders = [...(placement.items[0]?.replicas ?? [])];
    outsider = names.find((name) => !holders.includes(name)) ?? '';
    client = await cluster.connect(release);
    await client.command('AssignResource', { ...key, node: 'node-a' });
  });

  afterAll(() => cluster?.close());

  describe(`serves release ${releaseName}`, () => {
    it('with look-ups, lists and history from the node that lacks the partition', async () => {
      expect(holders).toHaveLength(3);
      expect(await metric(outsider, 'metad_placement_partitions{')).toBe(0);
      const record = { id: 'acme/db-1', data: { node: 'node-a' } };
      expect(await client.find('GetResource', key)).toMatchObject({ item: record });
      // The client sends linearizable look-ups to the leader, and other look-ups to any node.
      await untilOutsiderAnswers('GetResource', async () => {
        expect(await client.find('GetResource', key, { consistency: 'session' })).toMatchObject({
          item: record,
        });
      });
      await untilOutsiderAnswers('ListResources', async () => {
        expect(await client.query('ListResources', {})).toMatchObject({ items: [record] });
      });
      await untilOutsiderAnswers('GetHistory', async () => {
        const history = await client.query('GetHistory', { kind: 'resource', id: record.id });
        expect(history.items).toHaveLength(1);
      });
    });

    it('with watches on the node that lacks the partition', async () => {
      const streams: AsyncIterator<WatchMessage>[] = [];
      do {
        const watch = client.watch({ kind: 'resource' }, { from: 'snapshot' });
        const stream = watch[Symbol.asyncIterator]();
        streams.push(stream);
        expect(await next(stream, 'snapshot')).toMatchObject({ record: { id: 'acme/db-1' } });
        await next(stream, 'snapshot-end');
      } while ((await metric(outsider, 'metad_watches{')) === 0);
      await client.command('AssignResource', { ...key, resourceId: 'db-2', node: 'node-b' });
      for (const stream of streams) {
        expect(await next(stream, 'change')).toMatchObject({ record: { id: 'acme/db-2' } });
        await stream.return?.();
      }
    });

    it('with its metactl', async () => {
      const status = await eventually('a status', () => oldMetactl('cluster status'));
      const [, user] = status['partitions'] as Row[];
      expect([...(user['replicas'] as string[])].sort()).toEqual(holders);
      for (const check of ['health', 'digest']) {
        await eventually(`check ${check} succeeds`, () => oldMetactl(`check ${check}`));
      }
      const described = await oldMetactl<Row[]>('partition describe 1');
      expect(described.map(({ node }) => node)).toEqual(holders);
      expect(await oldMetactl('partition replicas 1')).toMatchObject({ voters: holders });
      const to = holders[0] ?? '';
      await eventually('a transfer', () =>
        oldMetactl(`partition transfer 1 ${to} --node ${outsider}`),
      );
      await oldMetactl(`projection verify resource --node ${outsider}`);
    });
  });

  it('shows the placement, and reports no missing replica as a problem', async () => {
    const table = await outputOf('cluster replicas');
    expect(table).toMatch(/^replication factor: 3\n/);
    expect(table).toContain(holders.join());
    expect(await outputOf('cluster status')).toContain('\nreplication factor: 3\n');
    for (const check of ['health', 'digest', 'lag', 'history']) {
      expect(await outputOf(`check ${check}`)).toBe(`ok: ${check}\n`);
    }
    await eventually('the leader counts each record once', async () => {
      const counts = names.map((node) => metric(node, 'metad_placement_led_records{'));
      return (await Promise.all(counts)).reduce((a, b) => a + b) === 2;
    });
  });

  it('lists the moves of a dry run, and rejects invalid arguments', async () => {
    const plan = await outputOf('cluster replicas all --dry-run');
    expect(plan).toContain('would move replicas of 1 partition; nothing was changed');
    expect(plan).toContain(`+${outsider}`);
    expect(await outputOf('cluster replicas')).toMatch(/^replication factor: 3\n/);
    for (const [line, message] of [
      ['4', 'must be all, 3 or 5, not "4"'],
      ['--dry-run', '--dry-run requires a replication factor'],
      ['3 --dry-run --wait', 'cannot be combined'],
    ] as const) {
      const run = await metactl(`cluster replicas ${line}`);
      expect(run).toMatchObject({ code: 1, err: expect.stringContaining(message) });
    }
  });

  it('shows a stuck move everywhere, and waits until the move has settled', async () => {
    const [holder = '', lost = ''] = holders;
    await cluster.nodes.stop(lost);
    await rm(cluster.nodes.disk(lost), { recursive: true });
    await outputOf(`member replace ${lost}`);
    const waiting = startMetactl(cluster.nodes.broker.url, ['cluster', 'replicas', '--wait']);
    await eventually('the wait names its cause', () =>
      waiting.text.err.includes(
        `partition 1 (+${lost}): awaiting replacement, waiting for ${lost}`,
      ),
    );
    await eventually('the status counts the move', async () =>
      (await metactl('cluster status')).out.includes('factor: 3 (1 partition moving)'),
    );
    await eventually('the health check names the partition', async () =>
      (await metactl('check health')).out.includes('partition 1 has too few voters'),
    );
    await eventually('the move has a metric', () =>
      metric(holder, 'metad_placement_moving{partition="1"').then((value) => value === 1),
    );
    const oldWait = cluster.tryMetactl(release, `member add ${lost} --wait`);
    const browser = await WatchedPage.open(await httpOf(holder), { token: '' });
    try {
      const page = await browser.show('partitions');
      const moves = page.getByRole('region', { name: 'Moving replicas' });
      await moves.locator('td[data-label=Change]', { hasText: `+${lost}` }).waitFor();
      await moves.locator('td[data-label="Waiting for"]', { hasText: lost }).waitFor();
      expect(await accessibilityFaults(page)).toEqual([]);
      await cluster.restart(lost);
      await moves.waitFor({ state: 'detached' });
      expect(browser.faults).toEqual([]);
    } finally {
      await browser.close();
    }
    const { code, out } = await waiting.ended;
    expect([code, out]).toEqual([0, expect.stringContaining(holders.join())]);
    expect(await oldWait).toMatchObject({ code: 0 });
    expect(await metric(lost, 'metad_records{')).toBe(2);
  });

  it('waits until a removed member has handed over its replicas', async () => {
    const [leaving = ''] = holders;
    await outputOf(`member remove ${leaving} --wait`);
    const after = JSON.parse(await outputOf('cluster replicas -o json')) as unknown;
    const replicas = names.filter((name) => name !== leaving);
    expect(after).toMatchObject({ settled: true, items: [{ replicas }] });
  });

  it('shows the last known placement without a quorum', async () => {
    const replicas = names.filter((name) => name !== holders[0]);
    await cluster.nodes.stop(holders[0] ?? '');
    for (const name of replicas.slice(1)) await cluster.nodes.kill(name);
    const { out, err } = await eventually('a warning', async () => {
      const run = await metactl('cluster replicas --timeout 10000');
      return run.code === 7 && run;
    });
    expect(err).toContain('may be outdated');
    expect(out).toContain(replicas.join());
  });
});
