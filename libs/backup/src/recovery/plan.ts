import { z } from 'zod';

/** Status of one replica, as reported by its node. */
export interface SurvivingReplicaStatus {
  readonly node: string;
  readonly partition: number;
  /** Index of the first entry that log compaction has not removed. */
  readonly firstIndex: number;
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** Voters of the partition, according to this node. */
  readonly voters: readonly string[];
  /**
   * State of the replica. A recovery can read only replicas that are `running` or `quiet` (idle). A
   * replica in any other state has lost data or has none yet.
   */
  readonly state: string;
}

/** A partition of the cluster. With a replication factor, `replicas` names the nodes that hold it. */
export interface ClusterPartition {
  readonly partition: number;
  readonly replicas?: readonly string[] | undefined;
}

const count = z.int().min(0);
const name = z.string().min(1).max(64);

/**
 * Schema of the plan that `metactl recover plan` writes for the operator to review before applying
 * it.
 */
export const recoveryPlanSchema = z.strictObject({
  cluster: z.string(),
  incarnation: z.string(),
  dead: z.array(name),
  /** All nodes, both lost and surviving. All of them are members again after the recovery. */
  members: z.array(name),
  partitions: z
    .array(
      z.strictObject({
        partition: count,
        /** Node whose log is used to recover the partition. */
        node: name,
        lastTerm: count,
        /** Index of the last surviving entry. Any acknowledged commands after it are lost. */
        lastIndex: count,
        /**
         * Highest log index that the surviving node knows to be committed. Later entries in its log
         * may have been committed without its knowledge.
         */
        commitIndex: count,
      }),
    )
    .min(1),
});

export type RecoveryPlan = Readonly<z.infer<typeof recoveryPlanSchema>>;

/**
 * Thrown when a forced recovery of the cluster is unnecessary, or is impossible with the surviving
 * nodes.
 */
export class NoRecovery extends Error {
  override readonly name = 'NoRecovery';
}

const isReadable = ({ state }: SurvivingReplicaStatus): boolean =>
  state === 'running' || state === 'quiet';

/** A new replica without log entries knows only the partition's first voters, and holds no data. */
const withoutEmptyReplicas = (reports: readonly SurvivingReplicaStatus[]) =>
  reports.filter(({ state, lastIndex }) => state !== 'joining' || lastIndex > 0);

const idsOf = (reports: readonly SurvivingReplicaStatus[]): number[] =>
  [...new Set(reports.map(({ partition }) => partition))].sort((a, b) => a - b);

/** Returns the partitions of which no responding node has a replica. */
export const partitionsWithoutReplica = (
  reports: readonly SurvivingReplicaStatus[],
  all: readonly ClusterPartition[],
): ClusterPartition[] => {
  const reported = new Set(idsOf(withoutEmptyReplicas(reports)));
  return all.filter(({ partition }) => !reported.has(partition));
};

/** Explains that partitions have no surviving replica, and what the operator can do. */
export function describeMissingReplicas(missing: readonly ClusterPartition[]): string {
  const places = missing.map(({ partition, replicas }) =>
    replicas === undefined
      ? `partition ${partition}`
      : `partition ${partition} (placed on ${replicas.join(', ')})`,
  );
  return (
    `no surviving node has a replica of ${places.join(', ')}. Recovery needs a replica of every ` +
    'partition: start a node that has one, or restore a backup with metad restore'
  );
}

/**
 * Returns the partitions that have no majority of voters without the `dead` nodes. A replica that
 * missed a move names voters that no longer hold the partition, and those do not count.
 */
export function partitionsWithoutMajority(
  reports: readonly SurvivingReplicaStatus[],
  dead: readonly string[],
  all: readonly ClusterPartition[] = [],
): number[] {
  const holders = new Map(all.map(({ partition, replicas }) => [partition, replicas]));
  return idsOf(reports).filter((id) => {
    const { voters } = newestOf(reports.filter(({ partition }) => partition === id));
    const alive = voters.filter(
      (voter) => !dead.includes(voter) && holders.get(id)?.includes(voter) !== false,
    );
    return alive.length * 2 <= voters.length;
  });
}

/** Returns the partitions that a plan takes from a replica that has since moved to other nodes. */
export function partitionsFromOutdatedReplicas(
  { partitions }: RecoveryPlan,
  all: readonly ClusterPartition[],
): number[] {
  const holders = new Map(all.map(({ partition, replicas }) => [partition, replicas]));
  return partitions.flatMap(({ partition, node }) =>
    holders.get(partition)?.includes(node) === false ? [partition] : [],
  );
}

/**
 * Returns the voters that did not report their status, and the partitions whose responding voters
 * do not form a majority.
 */
export function findUnresponsiveVoters(reports: readonly SurvivingReplicaStatus[]) {
  const silent = new Set<string>();
  const lost = idsOf(reports).filter((id) => {
    const own = reports.filter(({ partition }) => partition === id);
    const away = newestOf(own).voters.filter((voter) => own.every(({ node }) => node !== voter));
    for (const voter of away) silent.add(voter);
    return partitionsWithoutMajority(own, away).length > 0;
  });
  return { lost, silent: [...silent].sort() };
}

/**
 * Plans a recovery by choosing, for each partition, the surviving node with the most up-to-date
 * log. By Raft's election rule, that log contains every acknowledged entry that any surviving node
 * has. `all` lists the partitions of the cluster. Throws `NoRecovery` if recovery is unnecessary or
 * impossible.
 */
export function planRecovery(
  about: Pick<RecoveryPlan, 'cluster' | 'incarnation'>,
  reports: readonly SurvivingReplicaStatus[],
  dead: readonly string[],
  all: readonly ClusterPartition[] = [],
): RecoveryPlan {
  const speaking = [...new Set(reports.map(({ node }) => node))].find((one) => dead.includes(one));
  if (speaking !== undefined)
    throw new NoRecovery(`node ${speaking} is listed as dead but still responds`);
  const missing = partitionsWithoutReplica(reports, all);
  if (missing.length > 0) throw new NoRecovery(describeMissingReplicas(missing));
  if (partitionsWithoutMajority(reports, dead, all).length === 0) {
    const without =
      dead.length === 0 ? 'the existing nodes' : `the nodes other than ${dead.join()}`;
    throw new NoRecovery(
      `recovery is not needed, because ${without} form a majority in every partition: start ` +
        'those nodes, and replace lost disks with metactl member replace',
    );
  }
  const partitions = idsOf(reports).map((partition) => {
    const readable = reports.filter((one) => one.partition === partition && isReadable(one));
    if (readable.length > 0) return rescued(newestOf(readable));
    throw new NoRecovery(`no surviving node has an intact log of partition ${partition}`);
  });
  const members = [...new Set([...reports.map(({ node }) => node), ...dead])].sort();
  return { ...about, dead: [...dead], members, partitions };
}

type LogEnd = Pick<SurvivingReplicaStatus, 'lastTerm' | 'lastIndex'>;

/** Compares two logs by Raft's election rule. */
export const isLogNewer = (log: LogEnd, other: LogEnd): boolean =>
  log.lastTerm > other.lastTerm ||
  (log.lastTerm === other.lastTerm && log.lastIndex > other.lastIndex);

const newestOf = (reports: readonly SurvivingReplicaStatus[]): SurvivingReplicaStatus =>
  reports.reduce((best, one) => (isLogNewer(one, best) ? one : best));

const rescued = ({
  partition,
  node,
  lastTerm,
  lastIndex,
  commitIndex,
}: SurvivingReplicaStatus) => ({
  partition,
  node,
  lastTerm,
  lastIndex,
  commitIndex,
});
