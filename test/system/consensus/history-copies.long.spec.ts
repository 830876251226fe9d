import { readdirSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { runMetactl } from '../../fixtures/cli/metactl.js';
import { eventually } from '../../fixtures/eventually.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

// The tests run in order on one cluster.

const members = ['n1', 'n2', 'n3'];
const main = fileURLToPath(new URL('../../../dist/src/main.js', import.meta.url));
/** The tests compare the entries of partition 1 up to this index, which have left every log. */
const compactedIndex = 150;

let cluster: TestCluster;
let history: readonly unknown[];

const launch = (name: string, env = {}) =>
  cluster.launch(name, { env: { METAD_PARTITIONS: '1', METAD_SNAPSHOT_ENTRIES: '100', ...env } });

/** Repeats a command until it prints `expected`, because leaders and peers can be slow. */
const prints = (line: string, expected: RegExp) =>
  eventually(`metactl ${line} prints ${String(expected)}`, async () => {
    const env = { METAD_SUBJECT_PREFIX: cluster.broker.prefix };
    const { code, out, err } = await runMetactl(cluster.broker.url, line.split(' '), env);
    const text = `exit ${code}: ${out}${err}`;
    if (!expected.test(text)) throw new Error(text);
    return true;
  });

/** Reads the first entries of partition 1 from one node's own log and archive. */
async function historyOn(node: string): Promise<readonly unknown[]> {
  const found: unknown[] = [];
  while (found.length < compactedIndex) {
    const reply = await cluster.admin(node, 'log.entries', {
      partition: 1,
      from: found.length + 1,
    });
    const entries = reply['entries'] as readonly unknown[];
    if (entries.length === 0) break;
    found.push(...entries);
  }
  return found.slice(0, compactedIndex);
}

async function expectHistoryOn(node: string): Promise<void> {
  await eventually(
    `${node} has the history`,
    async () => (await historyOn(node)).length === compactedIndex,
  );
  expect(await historyOn(node)).toEqual(history);
}

const allVote = () =>
  eventually('every node knows that all three vote', async () => {
    const replies = await Promise.all(
      members.map((node) => cluster.admin(node, 'partition.describe')),
    );
    const replicas = replies.flatMap(({ items }) => items as { voters: string[]; state: string }[]);
    return replicas.every(({ voters, state }) => voters.length === 3 && state !== 'joining');
  });

const archiveFiles = (node: string) =>
  readdirSync(join(cluster.disk(node), 'archive')).filter((name) => name.endsWith('.arc'));

beforeAll(async () => {
  cluster = await TestCluster.open({ nodes: members });
  for (const name of members) launch(name);
  await cluster.ready(...members);
});
afterAll(() => cluster.close());

describe('the history', () => {
  it('is copied by a node that catches up from a snapshot', async () => {
    await cluster.stop('n3');
    let sent = 0;
    await eventually('n1 and n2 have compacted their logs', async () => {
      const place = () =>
        cluster.client.command('PlaceTenant', { tenantId: `t${(sent += 1)}`, cell: 'c' });
      await Promise.all(Array.from({ length: 25 }, place));
      const replies = await Promise.all(
        ['n1', 'n2'].map((node) => cluster.admin(node, 'partition.describe', { partition: 1 })),
      );
      return replies
        .flatMap(({ items }) => items as { firstIndex: number }[])
        .every(({ firstIndex }) => firstIndex > compactedIndex);
    });
    history = await historyOn('n1');
    expect(history).toHaveLength(compactedIndex);
    const { http } = await launch('n3').ready();
    await expectHistoryOn('n3');
    await prints('check history', /^exit 0: ok: history\n$/);
    await prints('cluster status', /^copies of the history: 3$/m);
    await eventually('the metric shows three copies', async () =>
      /^metad_log_history_copies\{.*\} 3$/m.test(await (await fetch(`${http}/metrics`)).text()),
    );
  });

  it('survives the loss of the node on which a backup was restored', async () => {
    const backup = join(cluster.folder, 'backup');
    await prints(`backup create ${backup}`, /^exit 0/);
    await cluster.stop(...members);
    for (const name of members) await rm(cluster.disk(name), { recursive: true });
    const restoring = new ProcessUnderTest(main, ['restore', backup], {
      METAD_NODE: 'n1',
      METAD_MEMBERS: members.join(','),
      METAD_CLUSTER: cluster.broker.cluster,
      METAD_DATA_DIR: cluster.disk('n1'),
    });
    expect(await restoring.exited()).toBe(0);
    launch('n1');
    await cluster.ready('n1');
    await prints('check history', /^exit 7: degraded: .*partition 1 has 1 of 3 copies/);
    for (const name of ['n2', 'n3']) launch(name);
    await cluster.ready('n2', 'n3');
    await allVote();
    await prints('check history', /^exit 0/);

    await cluster.kill('n1');
    await rm(cluster.disk('n1'), { recursive: true });
    await prints('member replace n1', /^exit 0/);
    launch('n1');
    await cluster.ready('n1');
    for (const name of members) await expectHistoryOn(name);
    await allVote();
    await prints('check history', /^exit 0/);
  });

  it('is deleted after a restart if METAD_ARCHIVE no longer retains it', async () => {
    for (const [name, retention] of [
      ['n2', '1ms'],
      ['n3', 'off'],
    ] as const) {
      await cluster.stop(name);
      const before = archiveFiles(name);
      expect(before).not.toEqual([]);
      launch(name, { METAD_ARCHIVE: retention });
      await cluster.ready(name);
      await eventually(`${name} has deleted its archive files`, () =>
        archiveFiles(name).every((file) => !before.includes(file)),
      );
    }
  });

  it('loses its last copy only with --accept-history-loss', async () => {
    await prints('check history', /partition 1 has 1 of 3 copies \(incomplete on n2, n3\)/);
    await prints('check history --min-copies 1', /^exit 0/);
    await prints('member remove n1', /^exit [1-9].*it has the only copy of log entries 1 to/s);
    for (const name of ['n2', 'n3']) {
      await eventually(`${name} has heard what n1 holds`, async () => {
        const { unanswered } = await cluster.admin(name, 'log.copies');
        return (unanswered as string[]).length === 0;
      });
    }
    await cluster.kill('n1');
    await prints('check history', /partition 1 has 0 of 3 copies.*no answer from n1/);
    await prints(
      'member replace n1',
      /^exit [1-9].*may have the only copy.*--accept-history-loss/s,
    );
    await prints('member replace n1 --accept-history-loss', /^exit 0/);
    await prints('member list', /^n1 +expected/m);
  });
});
