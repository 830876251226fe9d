import { setTimeout as sleep } from 'node:timers/promises';
import type { MemberStatus } from '@metad/contract';
import { CliRejectedError, isTransientError, UsageError } from '@metad/terminal/errors.js';
import { subcommandWithRequestTimeout, type SubcommandAction } from '../action.js';
import { stringFlag, booleanFlag } from '../flags.js';
import { ProgressBar } from '@metad/terminal/progress-bar.js';
import {
  fieldColumn,
  fieldColumns,
  markColumnToTruncateFirst,
  type OutputTableRow,
} from '../output/table.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { parsePartitionNumber } from './admin.js';
import { fetchClusterOverview } from './overview.js';
import {
  explainMoves,
  requestPlacement,
  requestReportedPlacement,
  waitForMoves,
} from './placement.js';

type MemberRow = MemberStatus & OutputTableRow;

const pollMs = 250;
const memberColumns = (isPlaced: boolean) => [
  ...fieldColumns('node', 'state', 'zone'),
  ...(isPlaced ? [fieldColumn('partitions', 'replicas')] : fieldColumns('votes', 'learns')),
  fieldColumn('behind'),
  markColumnToTruncateFirst(fieldColumn('disk')),
];

/** A membership change, named as in the title of its progress line. */
type MemberChange = 'joining' | 'leaving' | 'replacing';

const list = async (session: MetactlSession): Promise<readonly MemberRow[]> =>
  (await session.admin('_any', 'member', 'list')).items as readonly MemberRow[];

/**
 * Lists the cluster members and the nodes that have asked to join. With a replication factor, the column
 * PARTITIONS counts a member's complete replicas, without partition 0.
 */
export const listMembers = subcommandWithRequestTimeout({}, async (session) => {
  const [rows, { nodes }] = await Promise.all([list(session), fetchClusterOverview(session)]);
  const behind = (node: string): unknown => nodes.find((one) => one['node'] === node)?.['lag'];
  session.printer.rows(
    rows.map((row) => ({ ...row, behind: behind(row.node) })),
    memberColumns(rows.some(({ replicas }) => replicas !== undefined)),
  );
  const asker = rows.find(({ state }) => state === 'asks');
  if (asker !== undefined) {
    session.printer.note(
      `${asker.node} has asked to join; to accept it, run: metactl member add ${asker.node}`,
    );
  }
});

const WAIT = { wait: booleanFlag('show progress and wait until the change is complete') };

/** Returns the number of partitions in which a node has a replica. */
const countReplicas = ({ votes = 0, learns = 0 }: MemberRow): number => votes + learns;

/**
 * Displays the progress of adding, removing or replacing a node, until the membership change is
 * complete in every partition. `countDone` returns the number of partitions that have completed the
 * change.
 */
async function follow(
  session: MetactlSession,
  node: string,
  title: string,
  countDone: (row: MemberRow, partitions: number) => number,
): Promise<void> {
  const progress = new ProgressBar(title, 'partitions');
  try {
    for (; ; await sleep(pollMs)) {
      const rows = await list(session).catch(ignoreTransientError);
      if (rows === null) continue;
      const partitions = Math.max(1, ...rows.map(countReplicas));
      const row = rows.find((one) => one.node === node) ?? { node, state: 'gone' };
      const done = countDone(row, partitions);
      const note = row.state === 'expected' ? `start ${node} with an empty data directory` : '';
      progress.update(done, partitions, note);
      if (done >= partitions) return;
    }
  } finally {
    progress.end();
  }
}

/**
 * Waits for a membership change in a cluster with a replication factor. The change is complete when
 * the moves of the member's own partitions have settled; other moves do not prolong the wait.
 */
function followMoves(session: MetactlSession, node: string, title: MemberChange): Promise<void> {
  return waitForMoves(title, async () => {
    const row = (await list(session)).find((one) => one.node === node) ?? { node, state: 'gone' };
    if (row.state === 'gone' && title !== 'leaving') {
      throw new CliRejectedError(`stopped waiting: ${node} is no longer a member`);
    }
    const { items } = await requestPlacement(session);
    const moves = items.filter(
      ({ moving, replicas, target, waitingFor = [] }) =>
        moving && [...replicas, ...target, ...waitingFor].includes(node),
    );
    const isMemberDone =
      title === 'leaving'
        ? countReplicas(row) === 0
        : row.state === 'member' && countReplicas(row) > 0 && !row.toVote;
    const causes =
      row.state === 'expected'
        ? [`waiting for ${node}: start it with an empty data directory`]
        : moves.length > 0
          ? explainMoves(moves)
          : [`waiting for partition 0 to complete the change of ${node}`];
    return { isDone: isMemberDone && moves.length === 0, remaining: moves.length, causes };
  });
}

async function waitForMember(
  session: MetactlSession,
  node: string,
  title: MemberChange,
  countDone: (row: MemberRow, partitions: number) => number,
): Promise<void> {
  for (; ; await sleep(pollMs)) {
    const isPlaced = await requestReportedPlacement(session).then(Boolean, ignoreTransientError);
    if (isPlaced === null) continue;
    return isPlaced ? followMoves(session, node, title) : follow(session, node, title, countDone);
  }
}

function ignoreTransientError(error: unknown): null {
  if (isTransientError(error)) return null;
  throw error;
}

const DISMISS_FLAGS = {
  ...WAIT,
  acceptHistoryLoss: booleanFlag('proceed even if the node has the only copy of some history'),
};

const dismissSubcommand = (
  verb: 'remove' | 'replace',
  title: MemberChange,
  countDone: (row: MemberRow, partitions: number) => number,
): SubcommandAction =>
  subcommandWithRequestTimeout(
    DISMISS_FLAGS,
    async (session, { wait, acceptHistoryLoss }, node = '') => {
      const row = await session.admin('_any', 'member', verb, { node, acceptHistoryLoss });
      if (wait === true) await waitForMember(session, node, title, countDone);
      else session.printer.record(row);
    },
  );

/**
 * Counts the partitions that a node has fully joined. A learner that awaits promotion does not
 * count, because it adds no fault tolerance yet. `toVote` also counts partitions without a replica.
 */
export const countJoinedPartitions = ({ toVote = 0, ...row }: MemberRow, all: number): number =>
  row.state === 'member' ? Math.max(0, Math.min(countReplicas(row), all - toVote)) : 0;

export const addMember = subcommandWithRequestTimeout(
  WAIT,
  async (session, { wait }, node = '') => {
    const row = await session.admin('_any', 'member', 'add', { node });
    if (wait === true) await waitForMember(session, node, 'joining', countJoinedPartitions);
    else session.printer.record(row);
  },
);
export const removeMember = dismissSubcommand(
  'remove',
  'leaving',
  (row, all) => all - countReplicas(row),
);
export const replaceMember = dismissSubcommand('replace', 'replacing', countJoinedPartitions);

const VOTERS = {
  voters: stringFlag(
    '<nodes>',
    'pin the voters of the partition, such as n1,n2,n4; auto restores automatic placement',
  ),
};

export const showOrPinReplicas = subcommandWithRequestTimeout(
  VOTERS,
  async (session, { voters }, given) => {
    const partition = parsePartitionNumber(given);
    if (voters === undefined) {
      session.printer.record(await session.admin('_any', 'partition', 'replicas', { partition }));
      return;
    }
    const names = voters === 'auto' ? null : voters.split(',');
    if (names?.includes('') === true) throw new UsageError('--voters contains an empty node name');
    const body = { partition, voters: names };
    session.printer.record(await session.admin('_any', 'partition', 'pin', body));
  },
);
