import type { ClusterReplicasReply } from '@metad/contract';
import { describeMoveChange, type ReplicaMoveView } from '@metad/contract/status';
import {
  CliRejectedError,
  EXIT_CODES,
  isTransientError,
  UsageError,
} from '@metad/terminal/errors.js';
import { subcommandWithRequestTimeout } from '../action.js';
import { booleanFlag } from '../flags.js';
import type { Printer } from '../output/printer.js';
import type { MetactlSession } from '../session/metactl-session.js';
import {
  describeFactor,
  explainMoves,
  formatPartitionCount,
  printPlacementTable,
  printPlannedMoves,
  requestPlacement,
  requestReportedPlacement,
  waitForMoves,
} from './placement.js';

type Factor = ClusterReplicasReply['factor'];

const FACTORS: readonly Factor[] = ['all', 3, 5];

const FLAGS = {
  dryRun: booleanFlag('list the moves that the factor would cause, without changing it'),
  wait: booleanFlag('show progress and wait until no partition is moving'),
};

function parseFactor(given: string): Factor {
  const factor = FACTORS.find((each) => String(each) === given);
  if (factor !== undefined) return factor;
  throw new UsageError(`the replication factor must be all, 3 or 5, not "${given}"`);
}

const movesOf = ({ items }: ClusterReplicasReply) => items.filter(({ moving }) => moving);

/**
 * Returns true if a move adds or removes a replica. `moving` alone does not show that: when a cluster
 * gets its first replication factor, it is also set for partitions that keep all their replicas.
 */
const changesNodes = (move: ReplicaMoveView): boolean => describeMoveChange(move) !== '';

/** Implements `metactl cluster replicas`, which shows or sets the replication factor. */
export const showOrSetReplicationFactor = subcommandWithRequestTimeout(
  FLAGS,
  async (session, { dryRun, wait }, given?: string) => {
    const factor = given === undefined ? undefined : parseFactor(given);
    if (dryRun && factor === undefined) {
      throw new UsageError('--dry-run requires a replication factor: all, 3 or 5');
    }
    if (dryRun && wait) throw new UsageError('--dry-run and --wait cannot be combined');
    const { printer } = session;
    let reply = factor === undefined ? null : await setFactor(session, factor, dryRun);
    if (wait) reply = await waitUntilSettled(session, factor);
    reply ??= await placementOrLastKnown(session);
    if (printer.format !== 'table') return printer.value(reply);
    const moves = dryRun ? movesOf(reply).filter(changesNodes) : movesOf(reply);
    if (dryRun) {
      const outcome =
        moves.length === 0 ? 'no replica' : `replicas of ${formatPartitionCount(moves.length)}`;
      printer.text(`replication factor ${factor} would move ${outcome}; nothing was changed`);
    } else printer.text(describeFactor(reply.factor, moves.length));
    const shown = dryRun ? moves : reply.items;
    if (shown.length === 0) return;
    printer.text('');
    (dryRun ? printPlannedMoves : printPlacementTable)(printer, shown);
    if (factor !== undefined && !dryRun && !reply.settled) {
      printer.note('to follow the moves, run: metactl cluster replicas --wait');
    }
  },
);

/**
 * Returns the placement. If partition 0 has no leader, returns one node's copy and sets exit code 7,
 * so that the operator can see which nodes a partition needs.
 */
async function placementOrLastKnown(session: MetactlSession): Promise<ClusterReplicasReply> {
  try {
    return await requestPlacement(session);
  } catch (error) {
    const reported = isTransientError(error) ? await requestReportedPlacement(session) : null;
    if (reported === null) throw error;
    session.printer.note(
      'warning: the leader of partition 0 did not answer; the placement below may be outdated',
    );
    process.exitCode = EXIT_CODES.degraded;
    return reported;
  }
}

async function setFactor(
  session: MetactlSession,
  factor: Factor,
  dryRun = false,
): Promise<ClusterReplicasReply> {
  const reply = await session.admin('_any', 'cluster', 'replicas', { factor, dryRun });
  warnAboutFaultTolerance(session.printer, factor, reply);
  return reply;
}

function warnAboutFaultTolerance(
  printer: Printer,
  factor: Factor,
  { items }: ClusterReplicasReply,
): void {
  if (factor === 3 && items.some(({ replicas }) => replicas.length >= 5)) {
    printer.note(
      'warning: three replicas survive the failure of one node, whereas five voters survive two',
    );
  }
  if (factor !== 'all' && items.every(({ target }) => target.length < factor)) {
    printer.note(
      `warning: fewer than ${factor} members can hold replicas; partitions get the missing replicas when members join`,
    );
  }
}

/**
 * Waits until no partition is moving, and returns the final placement. Throws if the cluster's factor
 * is changed from `wanted` during the wait.
 */
async function waitUntilSettled(
  session: MetactlSession,
  wanted: Factor | undefined,
): Promise<ClusterReplicasReply | null> {
  let latest: ClusterReplicasReply | null = null;
  await waitForMoves('moving', async () => {
    latest = await requestPlacement(session);
    if (wanted !== undefined && latest.factor !== wanted) {
      throw new CliRejectedError(
        `stopped waiting: the replication factor was changed from ${wanted} to ${latest.factor}`,
      );
    }
    const moves = movesOf(latest);
    return { isDone: latest.settled, remaining: moves.length, causes: explainMoves(moves) };
  });
  return latest;
}
