import type { PartitionView, ReplicaMoveView } from './views.js';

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
