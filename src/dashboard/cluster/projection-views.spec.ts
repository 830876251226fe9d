import { describe, expect, it } from '@jest/globals';
import type { JobSummary } from '@metad/contract/node-report';
import { sampleProjection, sampleNodeReport } from '@metad/diagnosis/testing/sample-report.js';
import { buildProjectionViews } from './projection-views.js';

const unknown = () => null;
const differs = (...figures: ReturnType<typeof sampleProjection>[]) =>
  buildProjectionViews(
    figures.map((each, at) => sampleNodeReport(`n${at + 1}`, { projections: [each] })),
    unknown,
  )[0]?.differs;

describe('the tables of several nodes', () => {
  it('differ if the same log position has two digests', () => {
    expect(differs(sampleProjection('r'), sampleProjection('r'))).toBe(false);
    const other = sampleProjection('r', { digestHash: 'e' });
    expect(differs(sampleProjection('r'), other)).toBe(true);
    expect(differs(sampleProjection('r'), { ...other, pointHash: 'q' })).toBe(false);
    expect(differs(sampleProjection('r'), { ...other, state: 'paused' })).toBe(false);
  });

  it('are listed once if shared, using the report with a problem or the most progress', () => {
    const writers = ['n1', 'n2', 'n3'];
    const seen = (...projections: ReturnType<typeof sampleProjection>[]) =>
      buildProjectionViews(
        projections.map((each, at) =>
          sampleNodeReport(`n${at + 1}`, { writers, projections: [each] }),
        ),
        unknown,
      )[0]?.tables;
    const [behind, ahead] = [
      sampleProjection('r'),
      sampleProjection('r', { absorbed: 9, pointHash: 'q' }),
    ];
    expect(seen(behind, ahead, behind)).toMatchObject([{ node: 'n2', nodes: writers }]);
    const waiting = sampleProjection('r', { state: 'waiting' });
    expect(seen(behind, ahead, waiting)).toMatchObject([{ node: 'n3', state: 'waiting' }]);
    expect(seen(waiting, ahead)).toMatchObject([{ node: 'n1', state: 'waiting' }]);
  });

  it('are listed once per schema, even if their nodes have not seen each other yet', () => {
    const reports = [
      ['n1', 'a'],
      ['n2', 'b'],
      ['n3', 'a'],
    ].map(([node, schemaId]) =>
      sampleNodeReport(node, { schemaId, writers: [node], projections: [sampleProjection('r')] }),
    );
    const [{ tables }] = buildProjectionViews(reports, unknown);
    expect(tables.map(({ nodes }) => nodes)).toEqual([['n1', 'n3'], ['n2']]);
  });

  it('show the latest verification, preferring a mismatch on any node', () => {
    const job = (at: string, node: string, equal: boolean | null, version = 1): JobSummary => ({
      jobId: at,
      node,
      kind: 'verify',
      projection: 'r',
      version,
      state: 'done',
      done: 1,
      total: 1,
      rate: 0,
      remainingMs: 0,
      reason: null,
      createdAt: at,
      finishedAt: at,
      equal,
      lostIndexes: [],
      lostIndexCount: 0,
    });
    const verified = (...jobs: JobSummary[]) =>
      buildProjectionViews(
        [sampleNodeReport('n1', { projections: [sampleProjection('r')], jobs })],
        (_node, _name, absorbed) => absorbed + 5,
      )[0]?.tables[0];
    const good = [job('4', 'n1', null), job('3', 'n1', true)];
    expect(verified(...good, job('2', 'n1', false))).toMatchObject({
      verified: { equal: true, at: '3' },
      rate: 5,
    });
    expect(verified(...good, job('2', 'n2', false))?.verified).toEqual({ equal: false, at: '2' });
    expect(verified(...good, job('2', 'n2', false, 0))?.verified?.equal).toBe(true);
  });
});
