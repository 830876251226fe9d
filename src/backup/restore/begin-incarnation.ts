import { randomBytes } from 'node:crypto';
import { logIndex, term, type LogTime, type PartitionId } from '@metad/foundation';
import {
  encodeEntry,
  FEATURE_LEVELS,
  bootstrapReplicas,
  type SystemCommand,
  type SystemState,
} from '@metad/state-machine';
import type { KindsState } from '@metad/kinds/rules';
import type { DiskIdsByNode, Entry, NodeLog, SnapshotMeta, StateMachine } from '@metad/raft';
import type { PartitionStores } from '../read/stores.js';
import type { LogEnd } from './replayed-partition.js';

/**
 * Upper bound on the record versions that a partition uses per millisecond: thousands of commands
 * per second, each a batch of up to 100.
 */
const versionsPerMsMax = 1_000;
/** Allowance for clock error when estimating the duration of the lost history. */
const clocksOffMs = 86_400_000;

/** Parameters of the incarnation that a restore starts. */
interface NewIncarnation {
  readonly clusterId: string;
  readonly disks: DiskIdsByNode;
  readonly expected: readonly string[];
  /** The latest kind declarations that any partition has adopted. */
  readonly kinds: KindsState;
  /** Fingerprints of the application's custom kinds. */
  readonly rules: Readonly<Record<string, string>>;
}

type IncarnationCommand = Extract<SystemCommand, { type: 'BeginIncarnation' }>;

/** Builds the `BeginIncarnation` command for partition 0. */
export function incarnationCommand(state: SystemState, after: NewIncarnation): IncarnationCommand {
  const { clusterId, disks, expected, kinds, rules } = after;
  const isNewer = kinds.generation > state.kinds.generation;
  return {
    type: 'BeginIncarnation',
    from: state.incarnation,
    incarnation: randomBytes(6).toString('hex'),
    clusterId,
    disks,
    expected,
    featureLevel: FEATURE_LEVELS.length,
    ...(isNewer && { kinds: { generation: kinds.generation, applied: kinds.applied } }),
    rules,
  };
}

/**
 * Encodes the first log entries of a new incarnation, which may have lost everything after
 * `lostSince`.
 */
export class IncarnationEntryEncoder {
  constructor(
    private readonly lostSince: LogTime,
    private readonly now: LogTime,
  ) {}

  ofSystem(command: SystemCommand): Uint8Array {
    return encodeEntry('system', this.stamp, command);
  }

  ofUsers(): Uint8Array {
    const lostMs = Math.max(0, this.now - this.lostSince) + clocksOffMs;
    return encodeEntry('incarnation', this.stamp, { versionsSkipped: lostMs * versionsPerMsMax });
  }

  /**
   * Timestamp of the first entries. The monotonic time is 0 because no process leads their term.
   */
  private get stamp() {
    return { time: this.now, monotonic: 0, level: FEATURE_LEVELS.length };
  }
}

interface IncarnationTarget {
  readonly partition: PartitionId;
  readonly end: LogEnd;
  /** Disk identities of the nodes that may vote in the new incarnation. */
  readonly disks: DiskIdsByNode;
  readonly to: PartitionStores;
}

/**
 * Appends the first entry of the new incarnation to a partition, in a new term, and writes a
 * snapshot after it. A node that receives this snapshot never takes part in the old incarnation.
 * Returns the metadata of the snapshot, from which the log continues.
 */
export async function beginPartitionIncarnation(
  machine: StateMachine,
  data: Uint8Array,
  { partition, end, disks, to }: IncarnationTarget,
): Promise<SnapshotMeta> {
  const place = { index: logIndex(end.index + 1), term: term(end.term + 1) };
  const entry: Entry = { ...place, kind: 'command', data, change: null };
  await to.archive.write(partition, only([entry]));
  machine.apply(entry, undefined);
  const conf = { votersOutgoing: [], learnersNext: [], autoLeave: false };
  const meta = { ...place, conf: { ...bootstrapReplicas({ disks }, partition), ...conf } };
  const image = machine.capture();
  await to.snapshots.write(partition, meta, image.chunks());
  image.release();
  return meta;
}

async function* only<T>(item: T): AsyncGenerator<T> {
  yield item;
}

/** Initializes each partition of a new log to continue after its snapshot. */
export async function initializeRestoredLogs(
  log: NodeLog,
  begun: ReadonlyMap<PartitionId, SnapshotMeta>,
): Promise<void> {
  const writes = [...begun].map(([partition, meta]) => {
    log.create(partition, meta);
    const hardState = { term: meta.term, vote: null, commit: meta.index };
    return { partition, hardState, snapshot: null, entries: [] };
  });
  await log.append(writes, true);
}
