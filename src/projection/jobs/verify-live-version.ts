import type { LogIndex, PartitionId } from '@metad/foundation';
import {
  sleepBeforeRetry,
  DatabaseWentBack,
  type JobGroupMember,
  type ProjectionJobThrottle,
  type ProjectionVersion,
  type PartitionRecordsAtLogIndex,
  verifyProjectionVersion,
  type VerificationReport,
} from '@metad/projection';
import { verifyErasures } from '../erasure/missed-erasures.js';
import type { Lineage } from '../history/former-layouts.js';
import { isMissingSchemaObjectError } from '../schema/read-model-schema.js';
import type { ProjectionJobDependencies } from './jobs-ports.js';

const pollIntervalMs = 500;
/**
 * Number of polls in a row without progress after which a verification fails. This node cannot see
 * that the writer of a partition has stopped the projection.
 */
const stalledPollsMax = 120;
/** Passing this attempt number to `sleepBeforeRetry` makes it wait for its maximum delay of 2 s. */
const longest = 6;

/**
 * Verifies a projection's live tables. First waits until they contain every log entry that the
 * replicas have applied, because otherwise tables that lack the newest entries would pass. If the
 * projection is stopped, its tables are verified at their current checkpoint. Throws
 * `DatabaseWentBack` if the database has lost rows that were written.
 */
export async function verifyLiveProjectionTables(
  ports: Lineage &
    Pick<
      ProjectionJobDependencies,
      'database' | 'source' | 'clock' | 'partitions' | 'processor' | 'present' | 'erasures'
    >,
  live: () => ProjectionVersion,
  throttle: ProjectionJobThrottle,
  member?: JobGroupMember,
): Promise<VerificationReport> {
  const { partitions, processor } = ports;
  const { source } = member ?? ports;
  await source.refresh?.(partitions());
  const heads = partitions().map((one): [PartitionId, LogIndex] => [one, source.head(one)]);
  const isMoving = (): boolean => live().fault === null;
  for (const [partition, head] of heads) {
    const watermark = processor.watermark(live().name);
    for (let stalledPolls = 0; isMoving();) {
      const index = watermark?.at(partition);
      if (await watermark?.wait(partition, head, pollIntervalMs)) break;
      await throttle.turn();
      const isStalled = processor.state === 'running' && watermark?.at(partition) === index;
      stalledPolls = isStalled ? stalledPolls + 1 : 0;
      if (stalledPolls < stalledPollsMax) continue;
      throw new Error(
        `cannot verify the projection: its tables stay at index ${index} of partition ${partition}, whose log has reached index ${head}; metactl projection list shows which node has stopped writing them`,
      );
    }
  }
  const { database, clock } = ports;
  const version = live();
  // Another node that shares the tables may have written rows for log entries that this node
  // cannot read yet. Wait until those entries are readable.
  const recordsAt = async (
    partition: PartitionId,
    index: LogIndex,
    turn: () => Promise<void>,
  ): Promise<PartitionRecordsAtLogIndex> => {
    await source.refresh?.([partition]);
    while (source.head(partition) < index) {
      // If the tables were built from a different Raft log, this node may never reach the log index
      // in their checkpoint, so stop waiting. The tables are rebuilt after this job ends.
      const { fault } = version;
      if (fault?.kind === 'foreign')
        throw new Error(`cannot verify the projection: ${fault.reason}`);
      await turn().then(() => sleepBeforeRetry(clock, 0));
      await source.refresh?.([partition]);
    }
    if (source.head(partition) === index) {
      const present = await ports.present(partition, live().definition.handler.kind ?? null);
      if (present.index === index) return present;
      present.close?.();
    }
    return source.recordsAt(partition, index);
  };
  const scan = (turn: () => Promise<void>): Promise<VerificationReport> => {
    const known = {
      recordsAt: (partition: PartitionId, index: LogIndex) => recordsAt(partition, index, turn),
      read: source.read.bind(source),
      lowestCursor: source.lowestCursor.bind(source),
    };
    const scanPorts = { database, source: known, clock, turn };
    return (
      member?.verify({ ports: scanPorts, version }) ?? verifyProjectionVersion(scanPorts, version)
    );
  };
  let report: VerificationReport;
  try {
    report = await throttle.runScan(scan);
    report = await verifyErasures(ports, version, report, throttle);
  } catch (error) {
    if (!isMissingSchemaObjectError(error)) throw error;
    // Another node may have replaced and dropped these tables. Wait for this node to open the new
    // tables, and then verify those.
    await sleepBeforeRetry(clock, longest);
    if (live() === version) throw error;
    return verifyLiveProjectionTables(ports, live, throttle, member);
  }
  for (const [partition, head] of isMoving() ? heads : []) {
    const held = report.partitions.find((found) => found.partition === partition)?.index ?? 0;
    if (held >= head) continue;
    const tables = `the tables of ${report.projection} have reached only log index ${held}`;
    throw new DatabaseWentBack(
      `${tables} of partition ${partition}, although rows up to index ${head} were written`,
    );
  }
  return report;
}
