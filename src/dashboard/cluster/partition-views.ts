import type { Membership, NodeReport } from '../node/node-report.js';
import { PROBLEMS, type PartitionView, type Problem, type ReplicaView } from './snapshot.js';

/** Lag up to this many entries is not flagged, because nodes report at slightly different times. */
const lagEntriesMax = 1_000;

/** The status of a replica as reported by its own node. */
interface Told extends Omit<ReplicaView, 'lag'> {
  readonly term: number;
  readonly commit: number;
  readonly digest: string | null;
  readonly membership: Membership;
}

const NOBODY: Membership = { voters: [], learners: [] };

/** Combines the nodes' reports into one view per partition, sorted by partition number. */
export function partitionViews(reports: readonly NodeReport[]): PartitionView[] {
  const byPartition = new Map<number, Told[]>();
  for (const { node, replicas, memberships } of reports) {
    for (const [partition, role, term, commit, applied, state, digest, at, reason] of replicas) {
      const membership = memberships[at] ?? NOBODY;
      const told = { node, role, term, commit, applied, state, digest, membership, reason };
      const known = byPartition.get(partition);
      if (known) known.push(told);
      else byPartition.set(partition, [told]);
    }
  }
  const answering = new Set(reports.map(({ node }) => node));
  return [...byPartition]
    .sort(([a], [b]) => a - b)
    .map(([partition, told]) => viewOf(partition, told, answering));
}

function viewOf(
  partition: number,
  told: readonly Told[],
  answering: ReadonlySet<string>,
): PartitionView {
  const term = Math.max(...told.map((each) => each.term));
  const commit = Math.max(...told.map((each) => each.commit));
  const leads = told.find((each) => each.role === 'leader' && each.term === term);
  const { voters, learners } = (leads ?? told[0])?.membership ?? NOBODY;
  const replicas = [...voters, ...learners].map((node): ReplicaView => {
    const own = told.find((each) => each.node === node);
    if (own === undefined)
      return { node, role: null, state: null, applied: 0, lag: 0, reason: null };
    const { role, state, applied, reason } = own;
    return { node, role, state, applied, lag: commit - applied, reason };
  });
  const leader = leads?.node ?? null;
  const problems = new Set(replicas.flatMap(problemsOf));
  if (leader === null) problems.add('no-leader');
  if (hasDiverged(told)) problems.add('diverged');
  const working = voters.filter((node) => answering.has(node)).length;
  const quorum = Math.floor(voters.length / 2) + 1;
  if (voters.length > 2 && working <= quorum && working < voters.length) {
    problems.add('no-quorum-margin');
    problems.delete('replica-away'); // `no-quorum-margin` already implies it.
  }
  const worstFirst = PROBLEMS.filter((problem) => problems.has(problem));
  return { partition, leader, term, commit, voters, learners, replicas, problems: worstFirst };
}

function problemsOf({ state, lag }: ReplicaView): Problem[] {
  if (state === null) return ['replica-away'];
  const isFar = lag > lagEntriesMax ? (['lagging'] as const) : [];
  if (state === 'stopped' || state === 'corrupt') return ['replica-stopped', ...isFar];
  const isFilling = state === 'installing' || state === 'joining';
  return isFilling ? ['replica-installing', ...isFar] : [...isFar];
}

/** Returns true if two replicas have different state digests at the same applied index. */
function hasDiverged(told: readonly Told[]): boolean {
  const known = told.filter(({ digest }) => digest !== null);
  const states = new Set(known.map(({ applied, digest }) => `${applied} ${digest}`));
  return states.size > new Set(known.map(({ applied }) => applied)).size;
}
