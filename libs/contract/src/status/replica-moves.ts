import type { PartitionView, ReplicaMoveView } from './views.js';

/**
 * The steps of a move, which changes one replica of a partition at a time:
 *
 * - `planned`: The move has not started.
 * - `catching up`: The new replica receives the records and the recent log. It does not vote yet.
 * - `changing voters`: The new replica becomes a voter. The old one stops voting, but keeps following the log.
 * - `copying history`: The new replica copies the base and the archive, until it has all history that any replica has.
 * - `settling`: The old replica has left the Raft group, and the leader records the result in partition 0. The old
 *   replica is deleted afterwards, or when its node returns.
 * - `no leader`: The move continues when the partition has a leader again.
 * - `awaiting replacement`: The partition has one replica too few until a replaced member has joined again.
 */
const STEP_NAMES: Readonly<Record<NonNullable<ReplicaMoveView['step']>, string>> = {
  planned: 'planned',
  'no-leader': 'no leader',
  'catching-up': 'catching up',
  'changing-voters': 'changing voters',
  'copying-history': 'copying history',
  settling: 'settling',
  'awaiting-replacement': 'awaiting replacement',
};

/** Returns the name of a move's current step, for display. */
export const describeMoveStep = ({ step }: ReplicaMoveView): string =>
  step === undefined ? 'moving' : (STEP_NAMES[step] ?? step);

/** Lists the nodes that gain and lose a replica in a move, such as `+n4 -n1`. */
export const describeMoveChange = ({ replicas, target }: ReplicaMoveView): string =>
  [
    ...target.filter((node) => !replicas.includes(node)).map((node) => `+${node}`),
    ...replicas.filter((node) => !target.includes(node)).map((node) => `-${node}`),
  ].join(' ');

/** Sorts the moves that have started before the moves that are only planned. */
export const startedMovesFirst = (moves: readonly ReplicaMoveView[]): ReplicaMoveView[] =>
  [...moves].sort((a, b) => Number(a.step === 'planned') - Number(b.step === 'planned'));

/**
 * Returns how many entries the slowest replica is behind the commit index, optionally for one node
 * only. A replica that a move is still filling does not count.
 */
export const maxReplicaLag = (partitions: readonly PartitionView[], node?: string): number =>
  partitions
    .flatMap(({ replicas }) => replicas)
    .filter((each) => each.isIncoming !== true && (node === undefined || each.node === node))
    .reduce((most, { lag }) => Math.max(most, lag), 0);
