import { MetadError, type HistoryCopies } from '@metad/contract';
import { nodeReportSchema, type NodeReport } from '@metad/contract/node-report';
import {
  buildPartitionViews,
  reportedPlacement,
  summarizePlacement,
  type ClusterPlacementView,
  type PartitionView,
  maxReplicaLag,
} from '@metad/contract/status';
import type { OutputTableRow } from '../output/table.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { requestPlacement } from './placement.js';

/**
 * Status of the cluster, combined from the reports of all nodes in the same way as on the
 * dashboard.
 */
export interface ClusterOverview {
  readonly reports: readonly NodeReport[];
  /** One table row per node, including nodes that did not respond. */
  readonly nodes: readonly OutputTableRow[];
  readonly away: readonly string[];
  readonly partitions: readonly PartitionView[];
}

export async function fetchClusterOverview(session: MetactlSession): Promise<ClusterOverview> {
  const answers = await session.each(undefined, 'node', 'report');
  return buildClusterOverview(
    answers.map(({ node, reply, error }) => {
      const report = error === null ? nodeReportSchema.parse(reply) : null;
      return { node, report, error };
    }),
  );
}

/** A node's report, or the reason why the node has sent none. */
interface ReportAnswer {
  readonly node: string;
  readonly report: NodeReport | null;
  readonly error: string | null;
}

export function buildClusterOverview(answers: readonly ReportAnswer[]): ClusterOverview {
  const reports = answers.flatMap(({ report }) => report ?? []);
  const partitions = buildPartitionViews(reports);
  const nodes = answers.map(({ node, error }): OutputTableRow => {
    const facts = reports.find((report) => report.node === node)?.facts;
    if (facts === undefined) return { node, state: error };
    const { leaders: leads, partitions: replicas, http, version, startedAt: started } = facts;
    const state = facts.state === 'serving' ? 'up' : facts.state;
    return {
      node,
      state,
      leads,
      replicas,
      lag: maxReplicaLag(partitions, node),
      http,
      version,
      started,
    };
  });
  const away = answers.filter(({ error }) => error !== null).map(({ node }) => node);
  return { reports, nodes, away, partitions };
}

/**
 * Asks the nodes in turn to count the copies of the history. Returns null if none of them can.
 */
export async function fetchHistoryCopies(
  session: MetactlSession,
  reports: readonly NodeReport[],
): Promise<HistoryCopies | null> {
  for (const { node } of reports) {
    try {
      const reply = await session.adminOrNull(node, 'log', 'copies');
      if (reply !== null) return reply;
    } catch (error) {
      if (!(error instanceof MetadError)) throw error;
    }
  }
  return null;
}

/**
 * Returns the replication factor and the moves, or null if every node holds every partition. If the
 * cluster cannot report the progress of the moves, as without a quorum, the moves have no step.
 */
export async function fetchPlacementSummary(
  session: MetactlSession,
  reports: readonly NodeReport[],
): Promise<ClusterPlacementView | null> {
  const reported = reportedPlacement(reports);
  if (reported === null) return null;
  return summarizePlacement(await requestPlacement(session).catch(() => reported));
}
