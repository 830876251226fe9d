import { describe, expect, it } from '@jest/globals';
import { nodeReportSchema } from '@metad/contract/node-report';
import { buildOpenTransactionViews } from '@metad/contract/status';
import { decideToCommit } from '@metad/state-machine';
import { findTransactionProblems } from '@metad/diagnosis/health/stuck-work.js';
import { reportTransactions } from '../../src/dashboard/node/transaction-report.js';
import { sampleNodeReport } from '@metad/diagnosis/testing/sample-report.js';
import { CommandTracer } from '../../src/telemetry/tracing/command-tracer.js';
import { AT_HOME, PartitionWithParts } from '../fixtures/open-parts.js';

const place = (tenantId) => ({ command: 'PlaceTenant', data: { tenantId, cell: 'c' } });

/** Returns the transactions after `node` has reported partition 1. n1 is ahead of n2 everywhere. */
function viewsOf(log, { ageMs = 12_000, leaderless = [], node = 'n1', awaited = null } = {}) {
  const reported = reportTransactions(log.machines, log.now + ageMs, {
    awaitedPartition: () => awaited,
  });
  const replicas = [
    { node: 'n2', applied: 1 },
    { node: 'n1', applied: 2 },
  ];
  return buildOpenTransactionViews(
    [nodeReportSchema.parse(sampleNodeReport(node, reported))],
    [1, 2, 3, 7].map((partition) => {
      return { partition, replicas, leader: leaderless.includes(partition) ? null : 'n1' };
    }),
  );
}

describe('the status of an open transaction', () => {
  it('names the home of a prepared part, or its own partition if that has no leader', () => {
    const log = new PartitionWithParts();
    log.prepare(place('a'), { commandId: 'stuck' });
    expect(viewsOf(log)).toEqual([
      { commandId: 'stuck', namespace: 'prod', ageMs: 12_000, state: 'unknown', waitingFor: [7] },
    ]);
    expect(viewsOf(log, { leaderless: [1, 2] })).toMatchObject([{ waitingFor: [1] }]);
  });

  it('names the partition that the coordinator waits for, before and after the decision', () => {
    const log = new PartitionWithParts();
    const part = log.prepare(place('a'), AT_HOME);
    expect(viewsOf(log, { awaited: 2 })).toMatchObject([{ state: 'undecided', waitingFor: [2] }]);
    const others = [2, 3].map((partition) => ({ partition, index: 5, term: 1 }));
    log.resolve(decideToCommit(part, others, { changed: true, version: 1, fence: null }));
    expect(viewsOf(log, { leaderless: [3] })).toMatchObject([
      { state: 'committed', waitingFor: [3] },
    ]);
  });

  it('omits a young transaction, and the report of a lagging replica', () => {
    const log = new PartitionWithParts();
    log.prepare(place('a'));
    expect(viewsOf(log, { ageMs: 900 })).toEqual([]);
    expect(viewsOf(log, { node: 'n2' })).toEqual([]);
    expect(viewsOf(log, { node: 'n2', leaderless: [1] })).toEqual([]);
  });

  it('is a health problem after 10 seconds, once for each cause', () => {
    const log = new PartitionWithParts();
    for (let index = 1; index <= 40; index += 1) {
      const home = { partition: 7, index, term: 1 };
      log.prepare(place(`t${index}`), { commandId: `c${index}`, home });
    }
    expect(findTransactionProblems(viewsOf(log, { ageMs: 9_000 }))).toEqual([]);
    expect(findTransactionProblems(viewsOf(log))).toEqual([
      expect.stringMatching(/^transaction c1 in prod has been open for 12 ?s .* partition 7$/),
    ]);
  });
});

describe('the trace of a transaction', () => {
  it('has a project span for each partition', () => {
    const partitions = [];
    const write = (_name, _parent, _end, span) =>
      partitions.push(span.attributes['metad.partition']);
    const tracer = new CommandTracer(write, 1, async () => undefined);
    const commandId = '0199a0c4-5b1e-7c52-9d0e-2f6a1b3c4d5e';
    const entries = [1, 2].map((partition) => ({ commandId, partition, index: 5 }));
    for (const entry of entries) tracer.applied(entry);
    tracer.projected(entries);
    expect(partitions).toEqual([1, 2]);
  });
});
