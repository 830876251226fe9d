import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterReplicasReply } from '@metad/contract';
import { nodeReportSchema } from '@metad/contract/node-report';
import {
  reportedPlacement,
  type ReplicaMoveView,
  describeMoveChange,
  describeMoveStep,
  startedMovesFirst,
} from '@metad/contract/status';
import { isTransientError } from '@metad/terminal/errors.js';
import type { Printer } from '../output/printer.js';
import { ProgressBar } from '@metad/terminal/progress-bar.js';
import { fieldColumns, type OutputTableColumn } from '../output/table.js';
import type { MetactlSession } from '../session/metactl-session.js';

const pollMs = 500;
/** A wait prints its cause after this many polls in which the cause has not changed. */
const pollsBeforeExplanation = 6;
/** Maximum number of moves that one explanation of a wait describes. */
const explainedMovesMax = 5;

export const requestPlacement = (session: MetactlSession): Promise<ClusterReplicasReply> =>
  session.admin('_any', 'cluster', 'placement');

/**
 * Returns the placement as one node last saw it, or null if every node holds every partition. The
 * request needs no quorum.
 */
export async function requestReportedPlacement(
  session: MetactlSession,
): Promise<ClusterReplicasReply | null> {
  const report = await session.admin('_any', 'node', 'report');
  return reportedPlacement([nodeReportSchema.parse(report)]);
}

const formatProgress = ({ progress }: ReplicaMoveView): string | null =>
  progress === undefined ? null : `${progress.done}/${progress.total}`;

const moveColumn = (title: string, of: (move: ReplicaMoveView) => unknown): OutputTableColumn => ({
  title,
  of: (row) => (row['moving'] === true ? of(row as unknown as ReplicaMoveView) : null),
});

const PLACEMENT_COLUMNS = fieldColumns('partition', 'leader', 'replicas');
const CHANGE_COLUMN = moveColumn('change', (move) => describeMoveChange(move) || null);
const MOVE_COLUMNS = [
  CHANGE_COLUMN,
  moveColumn('step', describeMoveStep),
  moveColumn('waiting for', ({ waitingFor }) => waitingFor),
  moveColumn('entries', formatProgress),
];

/** Prints the replicas of the partitions as a table, with the columns of a move if any is moving. */
export function printPlacementTable(printer: Printer, items: readonly ReplicaMoveView[]): void {
  const moveColumns = items.some(({ moving }) => moving) ? MOVE_COLUMNS : [];
  printer.rows(
    items.map((item) => ({ ...item })),
    [...PLACEMENT_COLUMNS, ...moveColumns],
  );
}

/** Prints the moves of a dry run as a table. */
export const printPlannedMoves = (printer: Printer, moves: readonly ReplicaMoveView[]): void =>
  printer.rows(
    moves.map((move) => ({ ...move })),
    [...fieldColumns('partition', 'replicas', 'target'), CHANGE_COLUMN],
  );

export const formatPartitionCount = (count: number): string =>
  `${count} ${count === 1 ? 'partition' : 'partitions'}`;

/** Returns one line that states the replication factor and the number of moving partitions. */
export function describeFactor(factor: ClusterReplicasReply['factor'], moving: number): string {
  const moves = moving === 0 ? '' : ` (${formatPartitionCount(moving)} moving)`;
  return `replication factor: ${factor}${moves}`;
}

/** Describes what the first moves are waiting for, with one line for each move. */
export const explainMoves = (moves: readonly ReplicaMoveView[]): string[] =>
  startedMovesFirst(moves)
    .slice(0, explainedMovesMax)
    .map((move) => {
      const change = describeMoveChange(move);
      const nodes = move.waitingFor?.length ? `, waiting for ${move.waitingFor.join(', ')}` : '';
      return `partition ${move.partition}${change && ` (${change})`}: ${describeMoveStep(move)}${nodes}`;
    });

/** The result of one poll of a change that moves replicas. */
interface MoveObservation {
  readonly isDone: boolean;
  /** Number of partitions that the change has yet to move. */
  readonly remaining: number;
  /** What the change is waiting for, as lines of text. */
  readonly causes: readonly string[];
}

/**
 * Displays progress until `observe` reports that the change is done. Prints the causes of the wait
 * when they persist. A retryable error counts as a cause and does not end the wait.
 */
export async function waitForMoves(
  title: string,
  observe: () => Promise<MoveObservation>,
): Promise<void> {
  const progress = new ProgressBar(title, 'partitions');
  let total = 0;
  let remaining = 0;
  let previousCauses = '';
  let unchangedPolls = 0;
  try {
    for (; ; await sleep(pollMs)) {
      const seen = await observe().catch((error: unknown): MoveObservation => {
        if (!isTransientError(error)) throw error;
        return { isDone: false, remaining, causes: [(error as Error).message] };
      });
      remaining = seen.remaining;
      total = Math.max(total, remaining);
      if (total > 0) progress.update(total - remaining, total);
      if (seen.isDone) return;
      const causes = seen.causes.join('\n');
      unchangedPolls = causes === previousCauses ? unchangedPolls + 1 : 0;
      previousCauses = causes;
      if (unchangedPolls !== pollsBeforeExplanation) continue;
      for (const cause of seen.causes) progress.printLine(cause);
    }
  } finally {
    progress.end();
  }
}
