// Recovery from a lost majority is a backup of the most complete surviving logs, followed by a
// restore. This reuses tested code and leaves the survivors' disks untouched, but needs space for a
// copy. If a majority of the old disks is restarted, it can answer for up to 2 s before it learns
// of the new incarnation.
import { MetadError } from '@metad/contract';
import { BackupFault } from '@metad/backup/manifest.js';
import {
  describeMissingReplicas,
  NoRecovery,
  partitionsFromOutdatedReplicas,
  partitionsWithoutMajority,
  partitionsWithoutReplica,
  planRecovery,
  recoveryPlanSchema,
  findUnresponsiveVoters,
  type ClusterPartition,
  type RecoveryPlan,
  type SurvivingReplicaStatus,
} from '@metad/backup/recovery/plan.js';
import {
  coversPlan,
  findWrittenPartitions,
  type LogEntrySummary,
  type ReadEntrySummaries,
} from '@metad/backup/recovery/plan-checks.js';
import { describeRestoreLosses } from '@metad/backup/recovery/restore-losses.js';
import { findBackedUpLogRange } from '@metad/backup/read/history.js';
import { readManifest } from '@metad/backup/read/open-backup.js';
import { resolveStagingDirectory } from '@metad/backup/s3/s3-backup-location.js';
import { readJsonFile } from '@metad/settings/files/json-file.js';
import { FILE_BYTES_MAX } from '@metad/settings/files/text-file.js';
import { UsageError } from '@metad/terminal/errors.js';
import { systemClock } from '@metad/wire';
import { subcommandWithRequestTimeout, subcommandWithClusterConnection } from '../action.js';
import { stringFlag, booleanFlag } from '../flags.js';
import { fieldColumn, fieldColumns } from '../output/table.js';
import { nodeRepliesToTableRows, type MetactlSession } from '../session/metactl-session.js';
import { backUpWithProgress, readBackupSecret } from './backup.js';

const node = stringFlag(
  '<name>',
  'running node to contact; a node that is not ready responds only when addressed by name',
);

/**
 * Collects the replica status from every reachable node. A node whose data is below the lowest served
 * feature level opens its replicas only when `describeCluster` has asked it.
 */
async function survey(
  session: MetactlSession,
  by?: string,
): Promise<readonly SurvivingReplicaStatus[]> {
  const nodes = await session.nodes(by);
  await Promise.allSettled(nodes.map((one) => describeCluster(session, one)));
  const answers = await session.among(nodes, 'partition', 'describe');
  const reports = nodeRepliesToTableRows(answers.filter(({ error }) => error === null));
  return reports as unknown as readonly SurvivingReplicaStatus[];
}

/** Reads the cluster's identity and partitions from a node that may lack a quorum. */
async function describeCluster(session: MetactlSession, by = '_any') {
  const reply = await session.admin(by, 'backup', 'cluster', { unconfirmed: true });
  return {
    about: { cluster: String(reply['cluster']), incarnation: String(reply['incarnation']) },
    members: reply['members'] as readonly string[],
    partitions: reply['partitions'] as readonly ClusterPartition[],
  };
}

/**
 * Lists the cluster's partitions for `recover inspect`. That command also works for a caller without
 * the operator role and on a node that cannot read partition 0, and the list is then empty.
 */
async function listPartitions(
  session: MetactlSession,
  by?: string,
): Promise<readonly ClusterPartition[]> {
  try {
    return (await describeCluster(session, by)).partitions;
  } catch (error) {
    if (!(error instanceof MetadError)) throw error;
    session.printer.note(
      `only partitions that a responding node holds were checked: ${error.message}`,
    );
    return [];
  }
}

const COLUMNS = [
  ...fieldColumns('partition', 'majority', 'node', 'state'),
  ...['last', 'commit'].map((name) => fieldColumn(name, `${name}Index`)),
];

/** Lists the surviving replicas and shows which partitions have lost their majority. */
export const inspectSurvivors = subcommandWithRequestTimeout({ node }, async (session, values) => {
  const { printer } = session;
  const partitions = await listPartitions(session, values.node);
  const reports = await survey(session, values.node);
  const { lost, silent } = findUnresponsiveVoters(reports);
  const missing = partitionsWithoutReplica(reports, partitions);
  const rows = [...reports]
    .sort((a, b) => a.partition - b.partition || (a.node < b.node ? -1 : 1))
    .map((one) => ({ ...one, majority: lost.includes(one.partition) ? 'lost' : 'there' }));
  printer.rows(rows, COLUMNS);
  if (silent.length > 0) printer.note(`not responding: ${silent.join(', ')}`);
  const planning = `metactl recover plan --dead ${silent.join()}`;
  if (missing.length > 0) printer.note(describeMissingReplicas(missing));
  else if (lost.length === 0) printer.note('every partition has a majority: nothing to recover');
  else
    printer.note(
      `Restart the missing nodes if possible. If they are permanently lost, run: ${planning}`,
    );
});

const STOP_WRITES =
  'Stop all clients that write or renew leases, or restart the surviving nodes with a ' +
  'METAD_SUBJECT_PREFIX that only metactl uses and with their HTTP ports closed to clients.';

const PLANNING = {
  node,
  dead: stringFlag('<nodes>', 'nodes that are permanently lost, such as n2,n3'),
};

async function planFor(
  session: MetactlSession,
  dead: readonly string[],
  by: string | undefined,
): Promise<{
  plan: RecoveryPlan;
  reports: readonly SurvivingReplicaStatus[];
}> {
  const { about, members, partitions } = await describeCluster(session, by);
  try {
    const reports = await survey(session, by);
    const known = new Set([...members, ...reports.flatMap(({ voters }) => voters)]);
    const unknown = dead.find((name) => !known.has(name));
    if (unknown !== undefined) {
      throw new NoRecovery(
        `node ${unknown} is listed as dead but is not among the members ${[...known].join(', ')}`,
      );
    }
    const plan = planRecovery(about, reports, dead, partitions);
    const lost = partitionsWithoutMajority(reports, dead, partitions);
    const writable = plan.partitions
      .map(({ partition }) => partition)
      .filter((id) => !lost.includes(id));
    if (writable.length > 0) {
      session.printer.note(
        `Partitions ${writable.join(', ')} still accept commands, and those that arrive after recover apply will be lost. ${STOP_WRITES}`,
      );
    }
    const outdated = partitionsFromOutdatedReplicas(plan, partitions);
    if (outdated.length > 0) {
      session.printer.note(
        `Partitions ${outdated.join(', ')} survive only on nodes from which they had been moved. ` +
          'Those replicas lack all commands since the move, so a backup may be more recent.',
      );
    }
    return { plan, reports };
  } catch (error) {
    if (error instanceof NoRecovery) throw new UsageError(error.message);
    throw error;
  }
}

/** Writes a recovery plan to stdout, to be saved in a file. Does not change the cluster. */
export const printRecoveryPlan = subcommandWithRequestTimeout(
  PLANNING,
  async (session, { dead = '', ...values }) => {
    const names = dead.split(',').filter((name) => name !== '');
    const { plan } = await planFor(session, names, values.node);
    session.printer.value(plan);
    session.printer.note(
      'If a surviving log lacks part of a transaction, the other partitions also lose all commands from that ' +
        'transaction on, even if they have a majority. recover apply prints those losses and does not change the cluster.',
    );
    session.printer.note(
      'Acknowledged commands that only the lost nodes had stored will be lost. The plan shows the last ' +
        'surviving entry of each partition. To proceed, run: metactl recover apply <plan> <folder> --i-accept-loss',
    );
  },
);

const CLUSTER_CHANGED = 'the cluster has changed since the plan was created';

function createSummaryReader(session: MetactlSession): ReadEntrySummaries {
  return async ({ node, partition }, from) => {
    const reply = await session.admin(node, 'log', 'read', { partition, from });
    return reply['items'] as readonly LogEntrySummary[];
  };
}

const APPLYING = {
  node,
  iAcceptLoss: booleanFlag('confirm that acknowledged commands may be lost'),
};

/**
 * Implements `metactl recover apply`, which creates a backup from the replicas on the surviving
 * nodes. The operator then recreates the cluster from that backup with `metad restore`.
 */
export const applyRecoveryPlan = subcommandWithClusterConnection(
  APPLYING,
  async (session, { iAcceptLoss, ...values }, file = '', place = '') => {
    const wanted = planIn(file);
    if (iAcceptLoss !== true) {
      throw new UsageError(
        'recovery may lose acknowledged commands: pass --i-accept-loss to continue',
      );
    }
    await mustBeNew(place);
    const { plan: now, reports } = await planFor(session, wanted.dead, values.node);
    if (!coversPlan(now, wanted))
      throw new UsageError(`${CLUSTER_CHANGED}: run metactl recover plan again`);
    const read = createSummaryReader(session);
    const written = await findWrittenPartitions(wanted, reports, read);
    if (written.length > 0) {
      throw new UsageError(
        `${CLUSTER_CHANGED}: clients have written to partitions ${written.join(', ')}. ${STOP_WRITES} Then run metactl recover plan again.`,
      );
    }
    const { printer } = session;
    const survivors = new Map(now.partitions.map(({ partition, node }) => [partition, node]));
    const commitIndexes = new Map(now.partitions.map((one) => [one.partition, one.commitIndex]));
    const settings = { ...values, survivors, commitIndexes };
    const { manifest } = await backUpWithProgress(session, place, settings);
    const writtenDuringCopy = await findWrittenPartitions(
      now,
      await survey(session, values.node),
      read,
      (partition) => findBackedUpLogRange(manifest, partition).last,
    );
    if (writtenDuringCopy.length > 0) {
      throw new UsageError(
        `${CLUSTER_CHANGED}: ${place} may lack the latest commands of partitions ${writtenDuringCopy.join(', ')}. ` +
          `${STOP_WRITES} Then run metactl recover plan again, and apply the plan to an empty directory.`,
      );
    }
    const partial = [...survivors.keys()].filter(
      (partition) => findBackedUpLogRange(manifest, partition).after > 0,
    );
    if (partial.length > 0) {
      printer.note(
        `No remaining node has the complete log of partitions ${partial.join(', ')}. Unless the retention ` +
          'policy has removed it, their earlier history exists only in PostgreSQL and in older backups, so keep both. The restored cluster preserves those rows.',
      );
    }
    const { directory } = resolveStagingDirectory(place, readBackupSecret().secret);
    for (const line of await describeRestoreLosses({ directory, manifest }, systemClock))
      printer.note(line);
    const [first = ''] = [...new Set(survivors.values())].sort();
    printer.text(
      `Backed up cluster ${now.cluster} from its remaining nodes to ${place}. Stop all nodes before you restore this backup.`,
    );
    printer.text(
      `Move the data directory of ${first} elsewhere and keep it. Then run on that machine:`,
    );
    printer.text(
      `  metad restore ${place} --node ${first} --members ${now.members.join()} --settings /etc/metad/${first}.env`,
    );
    printer.text('If the node has no such file, replace --settings with its --data-dir.');
    printer.text('The restore prints how long to wait for the holders of locks and leases.');
  },
);

function planIn(file: string): RecoveryPlan {
  let given: unknown;
  try {
    given = readJsonFile(file, FILE_BYTES_MAX.recoveryPlan);
  } catch (error) {
    throw new UsageError(`${file} is not a valid recovery plan: ${(error as Error).message}`);
  }
  const read = recoveryPlanSchema.safeParse(given);
  if (read.success) return read.data;
  const [issue] = read.error.issues;
  throw new UsageError(
    `${file} is not a valid recovery plan: ${issue?.path.join('.')}: ${issue?.message}`,
  );
}

/**
 * Throws if the location already contains a backup. A recovery must not extend an earlier backup,
 * which may contain log entries that the surviving nodes never received.
 */
async function mustBeNew(place: string): Promise<void> {
  try {
    await readManifest(place);
  } catch (error) {
    if (error instanceof BackupFault && error.code === 'NO_BACKUP') return;
    throw error;
  }
  throw new UsageError(`${place} already contains a backup: specify an empty directory`);
}
