import type { NodeReport } from '@metad/contract/node-report';
import type { PartitionView } from '@metad/contract/status';
import type { ClusterOverview } from './overview.js';

/** The lag at which a table counts as behind. It is also the default of `check lag`. */
const tableLagMsMax = 10_000;
/** Maximum number of partitions or projections that one reason names. */
const namedMax = 5;

/**
 * Finds out from successive overviews what the nodes lack to be ready.
 *
 * A replica has caught up once it has applied the commit index that its partition had in the first
 * overview with a leader. Later entries do not count, so a node can become ready under load.
 */
export class NodeReadiness {
  private readonly targets = new Map<number, number>();

  /** An empty list of nodes stands for all members. */
  constructor(private readonly wanted: readonly string[]) {}

  /** Returns one sentence for each thing that is missing. */
  findMissing({ reports, away, partitions }: Omit<ClusterOverview, 'nodes'>): string[] {
    for (const { partition, leader, commit } of partitions)
      if (leader !== null && !this.targets.has(partition)) this.targets.set(partition, commit);
    const members = [...reports.map(({ node }) => node), ...away].sort();
    if (members.length === 0) return ['no node has joined the cluster'];
    return (this.wanted.length > 0 ? this.wanted : members).flatMap((node) => {
      const report = reports.find((one) => one.node === node);
      if (!members.includes(node)) return `${node} is not a member`;
      if (report === undefined) return `${node} does not answer`;
      if (report.facts.state !== 'serving') return `${node} is ${report.facts.state}`;
      return [...this.findMissingReplicas(node, partitions), ...findMissingTables(report)];
    });
  }

  private findMissingReplicas(node: string, partitions: readonly PartitionView[]): string[] {
    const reasons = partitions.flatMap(({ partition, leader, replicas }) => {
      const replica = replicas.find((one) => one.node === node);
      // The node serves without a replica that a move is still filling.
      if (replica === undefined || replica.isIncoming) return [];
      const { state, applied } = replica;
      const because = (reason: string): Reason[] => [[String(partition), reason]];
      if (state !== 'running' && state !== 'quiet')
        return because(`the replica is ${state ?? 'not open'}`);
      if (leader === null) return because('there is no leader');
      return applied < (this.targets.get(partition) ?? 0) ? because('the replica is behind') : [];
    });
    return groupReasons(`${node}, partition`, reasons);
  }
}

/** A paused projection is no obstacle, because it has its tables and only an operator resumes it. */
function findMissingTables({ node, projections }: NodeReport): string[] {
  const reasons = projections.flatMap(({ name, state, reason, lagMs }): Reason[] => {
    if (state === 'paused') return [];
    if (state !== 'live') return [[name, reason === null ? state : `${state} (${reason})`]];
    return lagMs > tableLagMsMax ? [[name, 'the tables are behind']] : [];
  });
  return groupReasons(`${node}, projection`, reasons);
}

type Reason = readonly [name: string, reason: string];

/** Returns one sentence for each distinct reason, such as `n1, partition 1, 2: there is no leader`. */
function groupReasons(title: string, reasons: readonly Reason[]): string[] {
  return [...new Set(reasons.map(([, reason]) => reason))].map((reason) => {
    const names = reasons.filter((one) => one[1] === reason).map(([name]) => name);
    const more = names.length > namedMax ? ` and ${names.length - namedMax} more` : '';
    return `${title} ${names.slice(0, namedMax).join(', ')}${more}: ${reason}`;
  });
}
