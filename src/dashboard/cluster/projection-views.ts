import { groupBySchema } from '@metad/contract';
import type { JobSummary, NodeReport } from '@metad/contract/node-report';
import type { ProjectionView } from './snapshot.js';

type Tables = ProjectionView['tables'][number];

/**
 * Returns the number of log entries per second that a projection has applied on a node since the
 * node's previous status report.
 */
type RateOf = (node: string, projection: string, absorbed: number) => number | null;

/**
 * Combines the nodes' status reports into one dashboard entry per projection. Tables that several
 * nodes share are listed only once.
 */
export function buildProjectionViews(
  reports: readonly NodeReport[],
  rateOf: RateOf,
): ProjectionView[] {
  const byName = new Map<string, Tables[]>();
  const schemas = groupBySchema(
    reports.map((report) => ({ ...report, id: report.schemaId, nodes: report.writers })),
  );
  for (const members of schemas) {
    const nodes = [...new Set(members.flatMap(({ node, writers }) => [node, ...writers]))].sort();
    const shown = new Map<string, Tables>();
    for (const { node, projections, jobs } of members) {
      for (const figures of projections) {
        const { name, absorbed } = figures;
        const verified = verifiedBy(jobs, figures);
        const seen = { ...figures, node, nodes, rate: rateOf(node, name, absorbed), verified };
        const known = shown.get(name);
        if (known === undefined || isBetterReport(seen, known)) shown.set(name, seen);
      }
    }
    for (const [name, tables] of shown) byName.set(name, [...(byName.get(name) ?? []), tables]);
  }
  return [...byName].map(([name, tables]) => ({ name, differs: differ(tables), tables }));
}

/**
 * Compares two nodes' status reports about the same projection tables. Returns true if the
 * dashboard should show the first report. A report that shows a problem wins over a healthy one. If
 * both have the same state, the report with more applied log entries wins.
 */
function isBetterReport(one: Tables, other: Tables): boolean {
  if (one.state !== other.state) return other.state === 'live';
  return one.absorbed > other.absorbed;
}

/**
 * Returns the latest result of comparing a projection's active tables with the state machine, or
 * null if they were never compared. Only each node's newest verification job counts, and a mismatch
 * on any node takes precedence. `jobs` must be sorted newest first.
 */
function verifiedBy(
  jobs: readonly JobSummary[],
  { name, version }: Pick<Tables, 'name' | 'version'>,
): Tables['verified'] {
  const findings = new Map<string, { readonly equal: boolean; readonly at: string }>();
  for (const { projection, node, equal, finishedAt, createdAt, ...job } of jobs) {
    const isAbout = projection === name && job.version === version && equal !== null;
    if (isAbout && !findings.has(node)) findings.set(node, { equal, at: finishedAt ?? createdAt });
  }
  const found = [...findings.values()];
  return found.find(({ equal }) => !equal) ?? found[0] ?? null;
}

function differ(tables: readonly Tables[]): boolean {
  const atPoint = new Map<string, string>();
  return tables.some(({ state, pointHash, digestHash }) => {
    if (state !== 'live') return false;
    const known = atPoint.get(pointHash);
    atPoint.set(pointHash, digestHash);
    return known !== undefined && known !== digestHash;
  });
}
