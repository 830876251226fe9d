import { describe, expect, it } from '@jest/globals';
import { clusterHealthHeadline, findClusterProblems } from './cluster-health.js';

const shop = { namespace: 'prod', id: 'acme/shop' };
const waited = (waitedMs) => ({ oldest: { ...shop, awaits: 'cleanup', waitedMs } });
const unchecked = { unchecked: 'there is no database' };
const healthy = { state: 'serving', broker: true, cleaningFault: null, slowness: null, withdrawal: null };

const clusterWith = (reports) => ({
  comers: [], partitions: [], projections: [], placement: null,
  findings: { faults: [], warnings: [], isComplete: true },
  nodes: reports.map((report) => ({
    state: 'up',
    figures: { ...healthy, waits: [{ kind: 'project', oldest: null, failing: null, unchecked: null, ...report }] },
  })),
});

describe('the overview', () => {
  it.each([
    [[waited(1_000)], 'Everything is in order'],
    [[unchecked, {}], 'Everything is in order'],
    [[unchecked], 'Serving'],
    [[{ failing: shop }], 'Serving, with stuck records'],
    [[waited(1_000), waited(360_000), unchecked], 'Serving, with stuck records'],
  ])('summarizes %j as "%s"', (reports, headline) => {
    expect(clusterHealthHeadline(clusterWith(reports))).toBe(headline);
  });

  it.each([
    [{ isComplete: false }, 'Serving'],
    [{ warnings: ['the backup failed its verification'] }, 'Serving, with warnings'],
    [{ faults: ['the link between n1 and n2 is cut'] }, 'Something is wrong'],
  ])('summarizes the findings %j as "%s"', (findings, headline) => {
    const cluster = clusterWith([{}]);
    expect(clusterHealthHeadline({ ...cluster, findings: { ...cluster.findings, ...findings } })).toBe(headline);
  });

  it('names a slow node and the cause', () => {
    const slowness = { cause: 'disk', delayMs: 301.2, peerDelayMs: 2 };
    const nodes = [{ node: 'n1', state: 'up', figures: { ...healthy, waits: [], slowness } }];
    expect(findClusterProblems({ ...clusterWith([]), nodes })).toMatchObject([
      { tone: 'warn', text: "n1 is slow: a write to its disk took 301 ms, while its peers' delay was 2 ms." },
    ]);
  });

  it('links once to a record that waits and fails', () => {
    const report = { ...waited(360_000), failing: shop };
    expect(findClusterProblems(clusterWith([report, report]))).toEqual([
      {
        tone: 'warn',
        href: '#/records/project/prod/acme%2Fshop',
        text: 'The project prod/acme/shop has awaited cleanup for 6 min and has an error from its reconciler.',
      },
    ]);
  });
});
