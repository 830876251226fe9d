import type { RaftGroupMembership, NodeReport } from '../node-report/index.js';
import { reportedPlacement } from './placement-view.js';
import {
  PARTITION_PROBLEMS,
  type PartitionView,
  type PartitionProblem,
  type ReplicaView,
} from './views.js';

/**
 * The dashboard shows a replica as lagging only if it is more than this many log entries behind.
 * Small differences are normal, because nodes report at slightly different times.
 */
const lagEntriesMax = 1_000;

/** The status of a replica as reported by its own node. */
interface ReportedReplica extends Omit<ReplicaView, 'lag'> {
  readonly term: number;
  readonly commit: number;
  readonly digest: string | null;
  readonly membership: RaftGroupMembership;
}

const EMPTY_MEMBERSHIP: RaftGroupMembership = { voters: [], learners: [] };

/**
 * Combines the nodes' reports into one view per partition, sorted by partition number. A placed
 * partition gets a view even if none of its nodes has answered.
 */
export function buildPartitionViews(reports: readonly NodeReport[]): PartitionView[] {
  const placed = reportedPlacement(reports)?.items ?? [];
  const byPartition = new Map<number, ReportedReplica[]>(
    placed.map(({ partition }) => [partition, []]),
  );
  for (const { node, replicas, memberships } of reports) {
    for (const [partition, role, term, commit, applied, state, digest, at, reason] of replicas) {
      const membership = memberships[at] ?? EMPTY_MEMBERSHIP;
      const reported = { node, role, term, commit, applied, state, digest, membership, reason };
      const known = byPartition.get(partition);
      if (known) known.push(reported);
      else byPartition.set(partition, [reported]);
    }
  }
  const answering = new Set(reports.map(({ node }) => node));
  const members = byPartition.get(0)?.[0]?.membership;
  const memberCount = members === undefined ? 0 : members.voters.length + members.learners.length;
  return [...byPartition]
    .sort(([a], [b]) => a - b)
    .map(([partition, reported]) => {
      const settled = placed[partition - 1]?.replicas;
      const view = viewOf(partition, reported, answering, settled);
      const lacksVoters = settled !== undefined && view.voters.length < 3 && memberCount >= 3;
      if (!lacksVoters) return view;
      const problems = PARTITION_PROBLEMS.filter(
        (problem) => problem === 'too-few-voters' || view.problems.includes(problem),
      );
      return { ...view, problems };
    });
}

/** `settled` lists the nodes with a complete replica. It is undefined without a placement. */
function viewOf(
  partition: number,
  reported: readonly ReportedReplica[],
  answering: ReadonlySet<string>,
  settled: readonly string[] | undefined,
): PartitionView {
  const term = Math.max(0, ...reported.map((each) => each.term));
  const commit = Math.max(0, ...reported.map((each) => each.commit));
  const leads = reported.find((each) => each.role === 'leader' && each.term === term);
  // A replica that is new or has been moved away may have an outdated Raft configuration.
  const [furthest] = reported
    .filter(({ node }) => settled?.includes(node) ?? true)
    .sort((a, b) => b.commit - a.commit);
  const { voters = settled ?? [], learners = [] } = (leads ?? furthest)?.membership ?? {};
  const replicas = [...voters, ...learners].map((node): ReplicaView => {
    const own = reported.find((each) => each.node === node);
    const isIncoming = settled?.includes(node) === false && learners.includes(node);
    const known = { node, ...(isIncoming && { isIncoming }) };
    if (own === undefined)
      return { ...known, role: null, state: null, applied: 0, lag: 0, reason: null };
    const { role, state, applied, reason } = own;
    return { ...known, role, state, applied, lag: commit - applied, reason };
  });
  const leader = leads?.node ?? null;
  const problems = new Set(replicas.flatMap((replica) => problemsOf(replica, answering)));
  if (leader === null) problems.add('no-leader');
  if (hasDiverged(reported)) problems.add('diverged');
  const working = replicas.filter(
    (replica) => voters.includes(replica.node) && replica.state !== null && !hasStopped(replica),
  ).length;
  const quorum = Math.floor(voters.length / 2) + 1;
  if (voters.length > 2 && working === quorum) {
    problems.add('no-quorum-margin');
    // Do not also report the unreachable replica. The problem `no-quorum-margin` (one more failure
    // would lose quorum) already implies it.
    problems.delete('replica-away');
  }
  const worstFirst = PARTITION_PROBLEMS.filter((problem) => problems.has(problem));
  return { partition, leader, term, commit, voters, learners, replicas, problems: worstFirst };
}

const hasStopped = ({ state }: ReplicaView): boolean => state === 'stopped' || state === 'corrupt';

function problemsOf(replica: ReplicaView, answering: ReadonlySet<string>): PartitionProblem[] {
  const { node, state, lag, isIncoming } = replica;
  if (isIncoming && answering.has(node)) return hasStopped(replica) ? ['replica-stopped'] : [];
  if (state === null) return ['replica-away'];
  const isFar = lag > lagEntriesMax ? (['lagging'] as const) : [];
  if (hasStopped(replica)) return ['replica-stopped', ...isFar];
  const isFilling = state === 'installing' || state === 'joining';
  return isFilling ? ['replica-installing', ...isFar] : [...isFar];
}

/** Returns true if two replicas have different state digests at the same applied index. */
function hasDiverged(reported: readonly ReportedReplica[]): boolean {
  const known = reported.filter(({ digest }) => digest !== null);
  const states = new Set(known.map(({ applied, digest }) => `${applied} ${digest}`));
  return states.size > new Set(known.map(({ applied }) => applied)).size;
}
