import { asLogIndex, asRaftTerm, type PartitionId } from '@metad/foundation';
import { realFileSystem } from '../../disk/real-file-system.js';
import { LockedError } from '../../file-system-port.js';
import { LOST_LOG_RECORDS_DAMAGE_REASON } from '../../log-port.js';
import { inspectDirectory } from './inspected-directory.js';
import type { InspectDirectoryOptions } from './inspected-directory.js';
import { verifyArchive, verifySnapshots } from './verify-files.js';
import type { VerifiedArchiveFile, VerifiedSnapshot } from './verify-files.js';
import { verifyLog } from './verify-log.js';
import type { LogVerificationResult, VerifiedPartition } from './verify-log.js';

/**
 * The result of verifying a data directory: its contents, the actions that a node would take at
 * startup, and advice for the operator.
 */
export interface DirectoryVerificationResult extends LogVerificationResult {
  readonly snapshots: readonly VerifiedSnapshot[];
  readonly archive: readonly VerifiedArchiveFile[];
  /**
   * Describes the live process that has locked the directory, or null if there is none. If it is
   * set, files may have changed during verification.
   */
  readonly heldBy: string | null;
  /** Recommended steps for the operator, in order. */
  readonly advice: readonly string[];
}

/**
 * Verifies all files of a data directory without modifying them. Throws `DirectoryError` or
 * `UnknownLogFormat` in the same cases as node startup. If a node is running on the directory, its
 * writes make the result unreliable, and `heldBy` in the result names its process.
 */
export async function verifyDirectory(
  options: InspectDirectoryOptions,
): Promise<DirectoryVerificationResult> {
  const fileSystem = options.fileSystem ?? realFileSystem;
  const holder = (): string | null => fileSystem.holder(options.directory);
  const before = holder();
  try {
    const verdict = await verifyContents(options);
    const heldBy = before ?? holder();
    return heldBy === null ? verdict : markAsInUse(verdict, heldBy, options.directory);
  } catch (fault) {
    const heldBy = before ?? holder();
    if (heldBy === null || !isAbsent(fault)) throw fault;
    const what = `${options.directory} changed while it was read: it is in use by ${heldBy}`;
    throw new LockedError(`${what}. ${STOP_FIRST}`, { cause: fault });
  }
}

const STOP_FIRST = 'Stop the node, then verify again';

const isAbsent = (fault: unknown): boolean =>
  (fault as NodeJS.ErrnoException | undefined)?.code === 'ENOENT';

/**
 * Marks a verification result as unreliable because a node is running on the directory. Apparent
 * damage may be a write in progress, so the only advice is to stop the node.
 */
const markAsInUse = (
  verdict: DirectoryVerificationResult,
  heldBy: string,
  directory: string,
): DirectoryVerificationResult => ({
  ...verdict,
  heldBy,
  findings: [
    `${heldBy} runs on ${directory} and writes there: this is a verdict on a moving target`,
    ...verdict.findings,
  ],
  advice: [`${STOP_FIRST.toLowerCase()}: what is damaged here may only have been half written`],
});

async function verifyContents(
  options: InspectDirectoryOptions,
): Promise<DirectoryVerificationResult> {
  const { fileSystem, stampNeedsRepair } = inspectDirectory(options);
  const { directory } = options;
  const log = verifyLog(options);
  // A node never reads the files that remain of a deleted partition.
  const isInUse = ({ partition }: { partition: PartitionId }): boolean =>
    !log.deletedPartitions.includes(partition);
  const snapshots = verifySnapshots(fileSystem, directory).filter(isInUse);
  const archive = (await verifyArchive(fileSystem, directory)).filter(isInUse);
  const findings = [...log.findings];
  const actions = [...log.actions];
  if (stampNeedsRepair) {
    findings.push('a copy of the stamp is missing or damaged');
    actions.push('write the stamp again');
  }
  for (const folder of ['log', 'snapshots', 'archive']) {
    for (const name of fileSystem.list(`${directory}/${folder}`)) {
      if (name.endsWith('.tmp')) actions.push(`remove ${folder}/${name}, which was being made`);
    }
  }
  for (const { fault } of [...snapshots, ...archive]) if (fault !== null) findings.push(fault);
  const partitions = [...log.partitions, ...partitionsWithoutLog(log, snapshots, actions)]
    .sort((a, b) => a.partition - b.partition)
    .map((found) => checkSnapshotReachesLog(found, snapshots, actions));
  const sound =
    log.sound &&
    partitions.every(({ state }) => state === 'sound') &&
    [...snapshots, ...archive].every(({ fault }) => fault === null);
  const found = { ...log, sound, partitions, findings, actions, snapshots, archive };
  const verdict = { ...found, heldBy: null };
  return { ...verdict, advice: adviceFor(verdict) };
}

/**
 * Finds the partitions that have snapshot files but no record in the log, and reports them as
 * corrupt.
 */
function partitionsWithoutLog(
  { partitions }: LogVerificationResult,
  snapshots: readonly VerifiedSnapshot[],
  actions: string[],
): VerifiedPartition[] {
  const known = new Set(partitions.map(({ partition }) => partition));
  const left = new Set(snapshots.map(({ partition }) => partition).filter((id) => !known.has(id)));
  return [...left].map((partition) => {
    actions.push(`refuse partition ${partition} until refilled: ${LOST_LOG_RECORDS_DAMAGE_REASON}`);
    const readable = snapshots.findLast((one) => one.partition === partition && one.fault === null);
    const index = readable?.index ?? asLogIndex(0);
    return {
      partition,
      state: 'corrupt',
      reason: LOST_LOG_RECORDS_DAMAGE_REASON,
      firstIndex: asLogIndex(index + 1),
      lastIndex: index,
      snapshotIndex: index,
      hardState: { term: asRaftTerm(0), vote: null, commit: index },
    };
  });
}

/**
 * Checks that there is no gap between a partition's newest readable snapshot and the first entry of
 * its log. Node startup performs the same check. If there is a gap, the returned partition is
 * marked as corrupt.
 */
function checkSnapshotReachesLog(
  found: VerifiedPartition,
  snapshots: readonly VerifiedSnapshot[],
  actions: string[],
): VerifiedPartition {
  const { partition, firstIndex, snapshotIndex } = found;
  const own = snapshots.filter((snapshot) => snapshot.partition === partition);
  const newest = own.findLast(({ fault }) => fault === null);
  for (const { file, fault } of own) {
    if (fault !== null) actions.push(`pass over snapshots/${file}, which is damaged`);
  }
  if (firstIndex <= (newest?.index ?? 0) + 1) return found;
  const begins = `its log begins at ${firstIndex}`;
  const reason = `the snapshot at index ${snapshotIndex} is missing or damaged, and ${begins}`;
  actions.push(`refuse partition ${partition} until refilled: ${reason}`);
  return { ...found, state: 'corrupt', reason };
}

type ResultWithoutAdvice = Omit<DirectoryVerificationResult, 'advice'>;

const formatPartitionIds = (partitions: readonly { partition: number }[]): string =>
  [...new Set(partitions.map(({ partition }) => partition))].join(', ');

function adviceFor({
  sound,
  partitions,
  unattributed,
  snapshots,
  archive,
}: ResultWithoutAdvice): string[] {
  if (sound) return ['start the node: nothing that was acknowledged is missing'];
  const advice: string[] = [];
  const corrupt = partitions.filter(({ state }) => state === 'corrupt');
  if (corrupt.length > 0 || unattributed) {
    const of = corrupt.length > 0 ? `partitions ${formatPartitionIds(corrupt)}` : 'what is missing';
    advice.push(
      'see to the disk: it lost or changed what was acknowledged. Files that were moved away can ' +
        'be put back before the start',
      `start the node while the other voters of ${of} run: it neither votes nor leads there ` +
        'before they have refilled it',
    );
  }
  if (advice.length === 0 && snapshots.some(({ fault }) => fault !== null)) {
    advice.push('start the node: an older snapshot and the log make up for the damaged one');
  }
  const lost = archive.filter(({ fault }) => fault !== null);
  for (const { partition, first, last } of lost) {
    advice.push(
      `a rebuild of partition ${partition} from the very beginning needs entries ${first} … ` +
        `${last}: run it on a node whose archive is whole; nothing else depends on that file`,
    );
  }
  return advice;
}
