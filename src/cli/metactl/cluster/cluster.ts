import { newestBackupOf } from '../../../dashboard/page/data/newest-backup.js';
import type { PartitionView } from '../../../dashboard/cluster/snapshot.js';
import { EXIT } from '../../errors.js';
import { NODE, asking } from '../action.js';
import { field, fields, yielding, type Row } from '../output/table.js';
import { rowsByNode } from '../session/session.js';
import { partitionNumber } from './admin.js';
import { lagOf, surveyOf } from './survey.js';

const REPLICA_COLUMNS = [
  ...fields('partition', 'node', 'role', 'term'),
  ...['first', 'last', 'commit', 'applied'].map((name) => field(name, `${name}Index`)),
  ...fields('voters', 'learners'),
  yielding(field('digest')),
];

/**
 * Columns of the node table. On a narrow terminal, the start time is truncated before the HTTP
 * address.
 */
const NODE_COLUMNS = [
  ...fields('node', 'state', 'leads', 'replicas', 'lag', 'http', 'version'),
  yielding(field('started')),
];

function summary(view: PartitionView): Row {
  const { partition, leader, term, commit, replicas: all, problems } = view;
  const names = all.filter(({ state }) => state !== null).map(({ node }) => node);
  return { partition, leader, term, commit, lag: lagOf([view]), replicas: names, problems };
}

/**
 * Prints the nodes and partitions. Exits with code 7 if a node is unreachable or a partition has no
 * leader.
 */
export const showClusterStatus = asking({}, async (session) => {
  const { nodes: all, away, partitions: groups, reports } = await surveyOf(session);
  const { printer } = session;
  const rows = groups.map(summary);
  const until = newestBackupOf(reports.map(({ facts }) => facts));
  const backup = until && new Date(until).toISOString();
  if (printer.format !== 'table') {
    printer.value({ nodes: all, partitions: rows, backedUpUntil: backup || null });
  } else {
    printer.rows(all, NODE_COLUMNS);
    printer.text('');
    printer.rows(rows);
    if (until !== null) printer.text(`\nnewest backup: ${backup || 'none'}`);
  }
  const leaderless = groups.filter(({ leader }) => leader === null);
  if (away.length > 0) printer.note(`not reachable: ${away.join(', ')}`);
  if (leaderless.length > 0) {
    const numbers = leaderless.map(({ partition }) => partition);
    printer.note(`without a leader: partition ${numbers.join(', ')}`);
  }
  if (away.length + leaderless.length > 0) process.exitCode = EXIT.degraded;
});

export const listNodes = asking({}, async (session) =>
  session.printer.rows((await surveyOf(session)).nodes, NODE_COLUMNS),
);

export const listPartitions = asking({}, async (session) =>
  session.printer.rows((await surveyOf(session)).partitions.map(summary)),
);

export const describePartition = asking({ node: NODE }, async (session, { node }, text) => {
  const partition = partitionNumber(text);
  const answers = await session.each(node, 'partition', 'describe', { partition });
  session.printer.rows(rowsByNode(answers), REPLICA_COLUMNS);
});
