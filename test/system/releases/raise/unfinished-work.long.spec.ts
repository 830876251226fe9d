// The raise of an old feature level in a cluster that was stopped in the middle of something.
import { randomUUID } from 'node:crypto';
import { expect, it } from '@jest/globals';
import { LEVEL_OF, parseLogPosition } from '@metad/contract';
import { eventually } from '../../../fixtures/eventually.js';
import {
  bridgingReleaseOf,
  buildRelease,
  currentBuild,
  newestRelease,
  raisedReleasesWith,
} from '../../../fixtures/releases.js';
import { members } from '../cluster.js';
import { readUntil } from '../observations.js';
import { describeRaise } from './released-cluster.js';

/** Without snapshots, the log on a disk shows all that has happened. */
const WHOLE_LOG = { METAD_SNAPSHOT_ENTRIES: undefined };
const range = (length) => Array.from({ length }, (_, at) => at);

describeRaise(raisedReleasesWith(LEVEL_OF.pausedWrites), (old) => {
  it('is raised while its writes are paused, and stays paused', async () => {
    const cluster = await old.found();
    await cluster.metactl(old.build, 'cluster pause-writes');
    await cluster.nodes.stop(...members);
    await cluster.start(currentBuild);
    expect(await cluster.levelOn('n1')).toBe(newestRelease.featureLevel);
    await old.expectTenants();
    // A client would repeat the command until the pause ends.
    const command = { commandId: randomUUID(), data: { tenantId: 'refused', cell: 'eu-1' } };
    await eventually('the pause refuses a command', async () => {
      const { error } = await cluster.nodes.requestOnce('cmd.prod.PlaceTenant', command);
      return error.details?.limit === 'writesPaused';
    });
    await cluster.metactl(currentBuild, 'cluster resume-writes');
    await old.expectSound();
  });
});

describeRaise(raisedReleasesWith(LEVEL_OF.transactions), (old) => {
  /** The tenants that each writer changes together. No two writers conflict. */
  const groups = range(8).map((writer) => range(10).map((at) => `w${writer}-${at}`));

  async function hasOpenPart(node: string): Promise<boolean> {
    for (const partition of [1, 2]) {
      const entries = await old.readLog(node, partition);
      const count = (type) => entries.filter((entry) => entry.type === type).length;
      if (count('prepare') > count('resolve')) return true;
    }
    return false;
  }

  it('ends its open transactions, each completely and once', async () => {
    const cluster = await old.found(members, WHOLE_LOG);
    // This client works with the nodes of both releases, and repeats its calls through the outage.
    const client = await cluster.connect(await buildRelease(bridgingReleaseOf(old.release).commit));
    const rounds = groups.map(() => 0);
    let isWriting = true;
    const load = Promise.all(
      groups.map(async (tenants, writer) => {
        for (; isWriting; rounds[writer] += 1) {
          const cell = `round-${rounds[writer]}`;
          const { position, outcome } = await client.transaction(
            tenants.map((tenantId) => ({ command: 'PlaceTenant', data: { tenantId, cell } })),
          );
          if (outcome === 'applied') expect(parseLogPosition(position).indexes.size).toBe(2);
        }
      }),
    );
    const waitForProgress = () => {
      const earlier = [...rounds];
      const hasAdvanced = () => rounds.every((round, writer) => round > earlier[writer] + 1);
      return Promise.race([load, eventually('every writer commits', hasAdvanced)]);
    };
    try {
      for (;;) {
        await waitForProgress();
        await cluster.nodes.kill(...members);
        // An entry that a majority has is certain to survive.
        if ((await hasOpenPart('n1')) && (await hasOpenPart('n2'))) break;
        await cluster.nodes.start(...members);
      }
      await old.upgrade(...members);
      await waitForProgress();
    } finally {
      isWriting = false;
      await load;
    }

    await old.expectSound();
    const rows = await cluster.sql(`SELECT record_id,
        array_agg(data ->> 'cell' ORDER BY version) AS cells
      FROM change WHERE record_id LIKE 'w%' GROUP BY 1`);
    expect(Object.fromEntries(rows.map((row) => [row.record_id, row.cells]))).toEqual(
      Object.fromEntries(
        groups.flatMap((tenants, writer) =>
          tenants.map((id) => [id, range(rounds[writer]).map((round) => `round-${round}`)]),
        ),
      ),
    );
  });
});

describeRaise(raisedReleasesWith(LEVEL_OF.computedFields), (old) => {
  const [batches, batchSize] = [20, 100];
  const depth = { type: 'integer' };
  const queueKind = (fields) => ({
    kind: 'queue',
    about: 'Queues',
    key: ['group', 'name'],
    fields,
  });
  const doubled = { depth, doubled: { type: 'integer', from: 'self.depth * 2' } };

  /** Kills the release's only node during a change. An attempt in which the change ends first is repeated. */
  async function interruptChange(fields, waitsForRewrite: boolean) {
    for (;;) {
      const cluster = await old.found(['n1'], WHOLE_LOG);
      await cluster.nodes.admin('n1', 'kind.apply', { written: queueKind({ depth }) });
      const client = await cluster.connect(old.build);
      for (const group of range(batches)) {
        const data = (at) => ({ group: `g${group}`, name: `q${at}`, depth: at });
        await client.batch(range(batchSize).map((at) => ({ command: 'PutQueue', data: data(at) })));
      }
      const watch = client.watch({ kind: 'queue' }, { from: client.position() });
      const change = { type: 'ApplyKind', written: queueKind(fields) };
      expect(await cluster.nodes.admin('n1', 'kind.change', change)).not.toHaveProperty('error');
      if (waitsForRewrite) await readUntil(watch, 'change');
      await cluster.nodes.kill('n1');
      await client.close();
      const { body } = (await old.readLog('n1', 0)).findLast(
        (entry) => entry.body?.type === 'ChangeKinds',
      );
      if (body.step.changed[0].next !== undefined) return cluster;
    }
  }

  const waitForEnd = () =>
    eventually('the change has ended', async () => {
      const status = await old.cluster.nodes.admin('n1', 'kind.show', { kind: 'queue' });
      return status.state === 'ready' && status;
    });

  it.each([
    ['checks the records', false],
    ['rewrites the records', true],
  ])('finishes a change of a kind that was stopped while it %s', async (_step, waitsForRewrite) => {
    const cluster = await interruptChange(doubled, waitsForRewrite);
    await old.upgrade('n1');
    expect(await waitForEnd()).not.toHaveProperty('refused');
    await old.expectSound();
    await eventually('every record has the computed field', async () => {
      const [row] = await cluster.sql(
        'SELECT count(*)::integer FROM queue WHERE doubled = depth * 2',
      );
      return row.count === batches * batchSize;
    });
    const [{ count }] = await cluster.sql(
      `SELECT count(*)::integer FROM change WHERE kind = 'queue'`,
    );
    expect(count).toBe(2 * batches * batchSize);
  });

  it('refuses a pending change of a kind that its records violate', async () => {
    const cluster = await interruptChange({ depth: { ...depth, max: batchSize - 2 } }, false);
    await old.upgrade('n1');
    expect(await waitForEnd()).toMatchObject({ refused: { count: batches } });
    await cluster.nodes.client.command('PutQueue', { group: 'g0', name: 'deep', depth: batchSize });
    await old.expectSound();
  });
});
