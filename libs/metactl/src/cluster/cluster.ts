import {
  buildOpenTransactionViews,
  latestReportedBackupTime,
  maxReplicaLag,
  type OpenTransactionView,
  type PartitionView,
} from '@metad/contract/status';
import { findDamagedBackups } from '@metad/diagnosis/health/backup-problems.js';
import { findPauseStatus, findPauseWarnings } from '@metad/diagnosis/health/pause-status.js';
import { EXIT_CODES } from '@metad/terminal/errors.js';
import { NODE_FLAG, subcommandWithRequestTimeout } from '../action.js';
import { formatDuration } from '@metad/foundation';
import {
  fieldColumn,
  fieldColumns,
  markColumnToTruncateFirst,
  type OutputTableRow,
} from '../output/table.js';
import { nodeRepliesToTableRows, type MetactlSession } from '../session/metactl-session.js';
import { parsePartitionNumber } from './admin.js';
import { fetchClusterOverview, fetchHistoryCopies, fetchPlacementSummary } from './overview.js';
import { describeFactor, printPlacementTable, requestReportedPlacement } from './placement.js';

const REPLICA_COLUMNS = [
  ...fieldColumns('partition', 'node', 'role', 'term'),
  ...['first', 'last', 'commit', 'applied'].map((name) => fieldColumn(name, `${name}Index`)),
  ...fieldColumns('voters', 'learners'),
  markColumnToTruncateFirst(fieldColumn('digest')),
];

/**
 * Columns of the node table. On a narrow terminal, the start time is truncated before the HTTP
 * address.
 */
const NODE_COLUMNS = [
  ...fieldColumns('node', 'state', 'leads', 'replicas', 'lag', 'http', 'version'),
  markColumnToTruncateFirst(fieldColumn('started')),
];

function summary(view: PartitionView): OutputTableRow {
  const { partition, leader, term, commit, replicas: all, problems } = view;
  const names = all.filter(({ state }) => state !== null).map(({ node }) => node);
  return { partition, leader, term, commit, lag: maxReplicaLag([view]), replicas: names, problems };
}

/** Maximum number of open transactions in the table of `cluster status`. */
const transactionRowsMax = 10;

const transactionRow = (view: OpenTransactionView): OutputTableRow => ({
  'open transaction': view.commandId,
  namespace: view.namespace,
  age: formatDuration(view.ageMs),
  state: view.state,
  'waiting for': `partition ${view.waitingFor.join(', ')}`,
});

/**
 * Prints the nodes and partitions. Exits with code 7 if a node is unreachable or a partition has no
 * leader.
 */
export const showClusterStatus = subcommandWithRequestTimeout({}, async (session) => {
  const overview = await fetchClusterOverview(session).catch((error: unknown) =>
    session.rethrowWithWaitingReason(error),
  );
  const { away, partitions: groups, reports } = overview;
  const { printer } = session;
  const all = overview.nodes;
  const rows = overview.partitions.map(summary);
  const until = latestReportedBackupTime(reports.map(({ facts }) => facts));
  const backup = until && new Date(until).toISOString();
  const [history, placement] = await Promise.all([
    fetchHistoryCopies(session, reports),
    fetchPlacementSummary(session, reports),
  ]);
  const historyCopies = history?.copies ?? null;
  const openTransactions = buildOpenTransactionViews(reports, groups);
  const gathered = reports.find(({ facts }) => facts.gathered !== null)?.facts.gathered;
  if (printer.format !== 'table') {
    const pause = findPauseStatus(reports, groups);
    printer.value({
      nodes: all,
      partitions: rows,
      backedUpUntil: backup || null,
      historyCopies,
      ...(gathered && { gathered }),
      ...(pause && { pause }),
      ...(openTransactions.length > 0 && { openTransactions }),
      ...(placement !== null && { placement }),
    });
  } else {
    printer.rows(all, NODE_COLUMNS);
    printer.text('');
    printer.rows(rows);
    if (until !== null || historyCopies !== null || gathered) printer.text('');
    if (gathered) printer.text(`gathered namespaces: ${gathered}`);
    if (until !== null) printer.text(`newest backup: ${backup || 'none'}`);
    if (historyCopies !== null) printer.text(`copies of the history: ${historyCopies}`);
    if (placement !== null) printer.text(describeFactor(placement.factor, placement.moving));
    if (placement !== null && placement.moving > 0) {
      printer.text('');
      printPlacementTable(printer, placement.moves);
    }
    if (openTransactions.length > 0) {
      printer.text('');
      printer.rows(openTransactions.slice(0, transactionRowsMax).map(transactionRow));
      if (openTransactions.length > transactionRowsMax) printer.text('more transactions are open');
    }
  }
  for (const warning of [...findPauseWarnings(reports, groups), ...findDamagedBackups(reports)])
    printer.note(`warning: ${warning}`);
  const leaderless = groups.filter(({ leader }) => leader === null);
  if (away.length > 0) printer.note(`not reachable: ${away.join(', ')}`);
  if (leaderless.length > 0) {
    const numbers = leaderless.map(({ partition }) => partition);
    printer.note(`without a leader: partition ${numbers.join(', ')}`);
  }
  if (away.length + leaderless.length > 0) process.exitCode = EXIT_CODES.degraded;
});

export const listNodes = subcommandWithRequestTimeout({}, async (session) =>
  session.printer.rows((await fetchClusterOverview(session)).nodes, NODE_COLUMNS),
);

export const listPartitions = subcommandWithRequestTimeout({}, async (session) =>
  session.printer.rows((await fetchClusterOverview(session)).partitions.map(summary)),
);

/** Returns the nodes that hold a partition or are receiving it. */
async function holdersOf(session: MetactlSession, partition: number): Promise<string[]> {
  // A user who may not read the status report can still ask all nodes.
  const placement = await requestReportedPlacement(session).catch(() => null);
  const placed = placement?.items[partition - 1];
  if (placed === undefined) return session.nodes();
  return [...new Set([...placed.replicas, ...placed.target])].sort();
}

export const describePartition = subcommandWithRequestTimeout(
  { node: NODE_FLAG },
  async (session, { node }, text) => {
    const partition = parsePartitionNumber(text);
    const holders = node === undefined ? await holdersOf(session, partition) : [node];
    const answers = await session.among(holders, 'partition', 'describe', { partition });
    session.printer.rows(nodeRepliesToTableRows(answers), REPLICA_COLUMNS);
  },
);
