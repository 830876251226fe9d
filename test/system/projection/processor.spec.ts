import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import {
  directCallProjectionEventBus,
  ProjectionProcessor,
  ProjectionVersion,
  type SqlDatabase,
} from '@metad/projection';
import { asCumulativeLeaderTimeMs, asLogTime, asPartitionId } from '@metad/foundation';
import { systemClock } from '@metad/wire';
import {
  AppliedLog,
  appendWorkload,
  assigned,
  partitionsUpTo,
  placed,
  released,
} from '../../fixtures/projection/applied-log.js';
import { patienceMs, pause } from '../../fixtures/eventually.js';
import { openTestProjections } from '../../fixtures/projection/projection-schema.js';
import { openTestDatabase, type TestDatabase } from '../../fixtures/test-database.js';

type Projections = Awaited<ReturnType<typeof openTestProjections>>;
let postgres: TestDatabase;
let model: Projections;
const troubles: string[] = [];

beforeAll(async () => {
  postgres = await openTestDatabase();
});
afterAll(async () => {
  await postgres.close();
});

async function withProcessor(log: AppliedLog, work: (p: ProjectionProcessor) => Promise<void>) {
  model = await openTestProjections(postgres.url);
  const processor = startProcessor(log, model.database);
  try {
    await work(processor);
  } finally {
    await processor.stop();
    await model.close();
  }
}

function startProcessor(log: AppliedLog, database: SqlDatabase): ProjectionProcessor {
  const processor = new ProjectionProcessor(
    {
      eventBus: directCallProjectionEventBus,
      source: log,
      database,
      clock: systemClock,
      incarnation: 'abc',
      partitions: () => log.partitions,
      onTrouble: (reason) => troubles.push(reason),
    },
    // Each processor needs its own version objects, because they hold the writer's cursors.
    model.versions.map(({ definition, version }) => new ProjectionVersion(definition, version)),
  );
  processor.start();
  return processor;
}

async function caughtUp(log: AppliedLog, processor: ProjectionProcessor): Promise<void> {
  for (const { name } of processor.versions) {
    for (const partition of log.partitions) {
      const reached = await processor
        .watermark(name)
        ?.wait(partition, log.head(partition), patienceMs);
      expect([name, partition, reached, processor.reason]).toEqual([name, partition, true, null]);
    }
  }
}

const rowsOf = (text: string): Promise<Record<string, unknown>[]> => model.queries.query(text);

/** Returns the expected resources, computed from the log independently of the processor. */
const expectedResources = (log: AppliedLog) =>
  [...log.records.values()]
    .filter((record) => record.kind === 'resource')
    .map((r) => `${r.key} ${String(r.value['node'])} ${r.version} ${r.index}`)
    .sort();

const storedResources = async () => {
  const rows = await rowsOf('SELECT tenant_id, resource_id, node, version, index FROM resource');
  return rows
    .map(
      (r) =>
        `${r['tenant_id'] as string}/${r['resource_id'] as string} ` +
        [r['node'], r['version'], r['index']].join(' '),
    )
    .sort();
};

describe('the ordered processor on PostgreSQL', () => {
  it('writes tables that equal the fold of the log, with checkpoints at its head', async () => {
    const log = new AppliedLog(partitionsUpTo(4));
    appendWorkload(log, 7, 6_000);
    await withProcessor(log, async (processor) => {
      await caughtUp(log, processor);
      appendWorkload(log, 8, 3_000);
      await caughtUp(log, processor);
      expect(await storedResources()).toEqual(expectedResources(log));
      const points = await rowsOf(
        `SELECT partition, index FROM checkpoint WHERE projection = 'resource' ORDER BY 1`,
      );
      expect(points).toEqual(
        log.partitions.map((p) => ({ partition: Number(p), index: String(log.head(p)) })),
      );
      const changes = await rowsOf('SELECT count(*)::int AS n FROM history');
      const all = await Promise.all(log.partitions.map((p) => log.read(p, 0 as never, 1e9)));
      expect(changes).toEqual([{ n: all.flat().flatMap((entry) => entry.changes).length }]);
    });
  });

  it('writes, replaces and deletes one record in the order of its changes', async () => {
    const log = new AppliedLog(partitionsUpTo(1));
    const one = asPartitionId(1);
    await withProcessor(log, async (processor) => {
      log.append(one, placed('acme', 'eu-1', { labels: { plan: 'gold' } }));
      log.append(one, assigned('acme', 'db-1', 'node-a'));
      log.append(one, assigned('acme', 'db-1', 'node-b'), released('acme', 'db-1'));
      const ends = asLogTime(Date.UTC(2026, 10, 22));
      const lease = {
        ttlMs: 5_000,
        end: asCumulativeLeaderTimeMs(9),
        endsAt: ends,
        shownEnd: ends,
      };
      const ownership = { owner: 'w1', fence: 7, lease };
      log.append(one, { ...assigned('acme', 'db-1', 'node-c'), ownership });
      await caughtUp(log, processor);
      expect(
        await rowsOf('SELECT node, owner, fence, owned_until, version, index FROM resource'),
      ).toEqual([
        {
          node: 'node-c',
          owner: 'w1',
          fence: '7',
          owned_until: new Date(ends),
          version: '1',
          index: '4',
        },
      ]);
      expect(await rowsOf('SELECT cell, labels FROM tenant')).toEqual([
        { cell: 'eu-1', labels: { plan: 'gold' } },
      ]);
      expect(
        await rowsOf(`SELECT type, valid_from_index AS since, valid_to_index AS until FROM history
          WHERE kind = 'resource' ORDER BY valid_from_index, step`),
      ).toEqual([
        { type: 'ResourceAssigned', since: '2', until: '3' },
        { type: 'ResourceAssigned', since: '3', until: '3' },
        { type: 'ResourceReleased', since: '3', until: '4' },
        { type: 'ResourceAssigned', since: '4', until: null },
      ]);
    });
  });

  it('never writes an entry twice when two processors share a schema', async () => {
    const log = new AppliedLog(partitionsUpTo(2));
    appendWorkload(log, 1, 2_000);
    await withProcessor(log, async (first) => {
      const second = startProcessor(log, model.database);
      for (let round = 2; round < 40; round += 1) {
        appendWorkload(log, round, 100);
        await pause(10);
      }
      await caughtUp(log, first);
      await caughtUp(log, second);
      await second.stop();
      expect(await storedResources()).toEqual(expectedResources(log));
      const all = await Promise.all(log.partitions.map((p) => log.read(p, 0 as never, 1e9)));
      expect(await rowsOf('SELECT count(*)::int AS n FROM history')).toEqual([
        { n: all.flat().flatMap((entry) => entry.changes).length },
      ]);
    });
  });

  it('lets plain SQL wait for a position', async () => {
    const log = new AppliedLog(partitionsUpTo(2));
    await withProcessor(log, async () => {
      const waiting = rowsOf(`SELECT wait_for('m1.abc.1.2,2.1', '1 hour') AS reached`);
      log.append(asPartitionId(1));
      log.append(asPartitionId(2));
      log.append(asPartitionId(1), assigned('acme', 'db-1', 'node-a'));
      expect(await waiting).toEqual([{ reached: true }]);
      for (const position of ['m1.abc.1.3', 'm1.abc.1.2,2.2']) {
        const reached = await rowsOf(`SELECT wait_for('${position}', '50 ms') AS reached`);
        expect(reached).toEqual([{ reached: false }]);
      }
      await expect(rowsOf(`SELECT wait_for('m1.other.1.1')`)).rejects.toThrow('incarnation');
      for (const text of ["'nonsense'", "'m1.abc.1.1,m1.abc.2.1'", "''", "' '", 'NULL']) {
        for (const timeout of ['', ', 50', ", '50 ms'", ", interval '50 ms'"]) {
          const waited = rowsOf(`SELECT wait_for(${text}${timeout})`);
          await expect(waited).rejects.toThrow('position has the form');
        }
      }
    });
  });

  it('supports wait_for before anything has been written', async () => {
    await withProcessor(new AppliedLog([]), async () => {
      expect(await rowsOf('SELECT FROM checkpoint')).toEqual([]);
      const waited = await rowsOf(`SELECT wait_for('m1.abc.1.1', '10 ms') AS reached`);
      expect(waited).toEqual([{ reached: false }]);
    });
  });

  it('accepts the timeout of wait_for in milliseconds, however a driver sends it', async () => {
    const log = new AppliedLog(partitionsUpTo(1));
    await withProcessor(log, async () => {
      const reached = async (timeout: string, values: unknown[] = []) => {
        const text = `SELECT wait_for('m1.abc.1.1', ${timeout}) AS reached`;
        const rows: { reached: boolean | null }[] = await model.queries.query(text, values);
        return rows[0]?.reached;
      };
      for (const timeout of [
        '50',
        '50::bigint',
        '0',
        '-1',
        "'50 ms'",
        "interval '50 ms'",
        "'50'",
      ]) {
        expect([timeout, await reached(timeout)]).toEqual([timeout, false]);
      }
      for (const value of [50, '50', '50 ms']) expect(await reached('$1', [value])).toBe(false);
      await expect(reached('NULL')).rejects.toThrow('time-out is null');
      const waiting = reached('3600000');
      log.append(asPartitionId(1));
      expect(await waiting).toBe(true);
      for (const timeout of ['1000', "'1 second'", "'1s'", "' 1000 '"]) {
        expect(await reached(timeout)).toBe(true);
        expect(await reached(`${timeout}, 'resource'`)).toBe(true);
      }
      await expect(reached("'soon'")).rejects.toThrow('interval');
    });
  });
});
