import { asLogIndex, asPartitionId, type LogTime, type PartitionId } from '@metad/foundation';
import { hasSameJsonContent, type StoredRecord } from '@metad/eventsourcing';
import { PartitionStateMachine, SystemStateMachine, type SystemState } from '@metad/state-machine';
import type { KindRegistry } from '@metad/kinds/rules';
import type { DiskIdsByNode, SnapshotMeta, StateMachine } from '@metad/raft';
import { BackupFault, type BackupManifest } from '../manifest.js';
import { findBackedUpLogRange, type BackedUpLogRange } from '../read/history.js';
import type { LogAndSnapshotStores } from '../read/stores.js';
import {
  writeRestoreMarkerAndSnapshot,
  RestoreMarkerEntryEncoder,
  buildBeginIncarnationCommand,
} from './begin-incarnation.js';
import { createIncarnationId, incarnationStartTime } from './incarnation-id.js';
import { latestRestorableTime, RestoreRefused } from './restore-time.js';
import { replayPartition, type LastLogEntryPosition } from './replayed-partition.js';
import { RestoredKindsResolver } from './restored-kinds-resolver.js';

const SYSTEM = asPartitionId(0);

export interface ClusterRestorerOptions {
  /** Time to restore to, or null to restore everything in the backup. */
  readonly moment: LogTime | null;
  /** Highest generation of the dynamic kinds to restore. Only `retryUntilKindsAgree` sets it. */
  readonly generationMax?: number | null;
  /**
   * Name of the restored cluster, or null to keep the original name. A different name creates a
   * copy of the cluster.
   */
  readonly cluster: string | null;
  /**
   * True if the backup holds every entry that the stopped cluster ever acknowledged. No version or
   * fence can then have been used without being in the backup, so the restore changes neither.
   */
  readonly isLossless?: boolean;
  /** Nodes that will join the restored cluster with empty data directories. */
  readonly expected: readonly string[];
  /**
   * The record kinds that this binary supports, and hashes of the kinds that the application
   * defines in code.
   */
  readonly program: {
    readonly registry: KindRegistry;
    readonly fingerprint: Readonly<Record<string, string>>;
  };
  /**
   * Reports the progress of the restore. Each log entry adds two to `total`, because it is first
   * copied and then applied.
   */
  readonly onReplayed: (done: number, total: number) => void;
}

/**
 * Restores all partitions to a point in time. They are processed in turn, so only one partition's
 * records are in memory.
 */
export class ClusterRestorer {
  /**
   * For each restored partition, the snapshot that the restore wrote. The partition's new log
   * starts directly after this snapshot.
   */
  readonly begun = new Map<PartitionId, SnapshotMeta>();
  readonly moment: LogTime;
  records = 0;
  /** The longest time to live of a lock or an owner's lease in the replayed entries and records. */
  longestLeaseMs = 0;
  notes: readonly string[] = [];
  private readonly startedAt: number;
  private readonly first: RestoreMarkerEntryEncoder;
  private readonly histories: ReadonlyMap<PartitionId, BackedUpLogRange>;
  private readonly stepsMax: number;
  private steps = 0;

  constructor(
    private readonly manifest: BackupManifest,
    private readonly stores: Readonly<Record<'from' | 'to', LogAndSnapshotStores>>,
    private readonly disks: DiskIdsByNode,
    private readonly options: ClusterRestorerOptions,
    now: LogTime,
  ) {
    this.moment = options.moment ?? latestRestorableTime(manifest);
    this.startedAt = incarnationStartTime(manifest, now);
    this.first = new RestoreMarkerEntryEncoder(this.moment, now, this.startedAt);
    const ids = manifest.partitions.map(({ partition }) => asPartitionId(partition));
    this.histories = new Map(
      ids.map((id) => [id, findBackedUpLogRange(manifest, id, options.moment)]),
    );
    this.stepsMax = [...this.histories.values()].reduce((sum, one) => sum + stepsOf(one), 0);
  }

  /** Restores all partitions and returns the resulting state of the system partition. */
  async run(): Promise<SystemState> {
    const { options, disks, manifest } = this;
    const system = new SystemStateMachine(() => undefined);
    const end = await this.replay(system, SYSTEM);
    const state = system.state();
    if (state === null)
      throw new RestoreRefused('the cluster had not been initialized at the requested time');
    const { expected, program } = options;
    checkCluster(state, manifest, program.fingerprint);
    const { snapshots } = this.stores.to;
    const resolver = new RestoredKindsResolver(state.kinds, program.registry, snapshots);
    for (const partition of this.histories.keys()) {
      if (partition !== SYSTEM) resolver.add(partition, await this.restoreUsers(partition));
    }
    const kinds = await resolver.resolve();
    this.notes = resolver.notes;
    const clusterId = options.cluster ?? manifest.clusterId;
    const incarnation = createIncarnationId(manifest, state, clusterId, this.startedAt);
    const after = { incarnation, clusterId, disks, expected, kinds, rules: program.fingerprint };
    const lastIndexes = [end.index, ...[...this.begun.values()].map(({ index }) => index - 1)];
    // A lossless restore migrates release 0.1, which has no event delivery to continue.
    const command = {
      ...buildBeginIncarnationCommand(state, after),
      ...(!options.isLossless && { lastIndexes }),
    };
    await this.begin(system, SYSTEM, end, this.first.ofSystem(command));
    return system.state() ?? state;
  }

  private async restoreUsers(partition: PartitionId): Promise<PartitionStateMachine> {
    const { registry } = this.options.program;
    const machine = new PartitionStateMachine({
      partition,
      registry,
      sink: ({ changes }) => changes.forEach(({ before }) => this.recordLease(before)),
    });
    const end = await this.replay(machine, partition);
    await this.copyBase(partition, machine.horizon().index);
    await this.begin(machine, partition, end, this.first.ofUsers(this.options.isLossless));
    this.records += machine.records.size;
    for (const record of machine.records.records()) this.recordLease(record);
    return machine;
  }

  private recordLease(record: StoredRecord | null): void {
    const ownerMs = record?.ownership?.lease?.ttlMs;
    this.longestLeaseMs = Math.max(this.longestLeaseMs, ownerMs ?? 0);
  }

  /**
   * Copies the snapshot from which the restored node can replay a partition's retained history: the
   * newest one at or before the horizon, or the first one if the backup begins after the horizon.
   */
  private async copyBase(partition: PartitionId, horizon: number): Promise<void> {
    const { from, to } = this.stores;
    const { after } = this.histories.get(partition) ?? NO_HISTORY;
    const meta = from.snapshots.newestUpTo(partition, asLogIndex(Math.max(horizon, after)))?.meta;
    if (meta === undefined) return;
    await to.snapshots.write(partition, meta, from.snapshots.read(partition, meta.index));
  }

  private async replay(
    machine: StateMachine,
    partition: PartitionId,
  ): Promise<LastLogEntryPosition> {
    const { stores, steps, stepsMax } = this;
    const { onReplayed, moment, generationMax = null } = this.options;
    const history = this.histories.get(partition) ?? NO_HISTORY;
    const onProgress = (done: number): void => onReplayed((this.steps += done), stepsMax);
    const options = { partition, history, moment, generationMax, ...stores, onProgress };
    const end = await replayPartition(machine, options).catch((fault: unknown) => {
      throw faultOf(partition, fault);
    });
    // Advance the progress count to the end of this partition. Some entries were never counted,
    // because a snapshot covers them or they are later than the restore time.
    this.steps = steps + stepsOf(history);
    return end;
  }

  private async begin(
    machine: StateMachine,
    partition: PartitionId,
    end: LastLogEntryPosition,
    data: Uint8Array,
  ): Promise<void> {
    const { disks } = this;
    const { to } = this.stores;
    this.begun.set(
      partition,
      await writeRestoreMarkerAndSnapshot(machine, data, { partition, end, disks, to }),
    );
  }
}

const NO_HISTORY: BackedUpLogRange = { after: 0, last: 0, snapshots: [] };

const stepsOf = ({ after, last }: BackedUpLogRange): number => 2 * (last - after);

/**
 * Wraps an error that occurred while restoring a partition in a `BackupFault`, which reports the
 * backup as damaged. I/O errors are returned unchanged.
 */
function faultOf(partition: PartitionId, fault: unknown): unknown {
  if ((fault as NodeJS.ErrnoException).errno !== undefined) return fault;
  const message = `partition ${partition} cannot be restored: ${(fault as Error).message}`;
  return new BackupFault(message, { cause: fault });
}

/**
 * Throws unless the backup contains every partition, and this binary defines the same
 * application-specific record kinds as the backed-up cluster.
 */
function checkCluster(
  { began, rules }: SystemState,
  { partitions }: BackupManifest,
  own: Readonly<Record<string, string>>,
): void {
  const isWhole = partitions.every(({ partition }, at) => partition === at);
  if (!isWhole || partitions.length !== began.partitions + 1) {
    const what = `${partitions.length - 1} of ${began.partitions} partitions`;
    throw new BackupFault(
      `the backup contains only ${what}, so the cluster cannot be restored from it`,
    );
  }
  if (hasSameJsonContent(rules?.agreed ?? {}, own)) return;
  const message = 'the backed-up cluster and this binary have different application-defined kinds';
  throw new RestoreRefused(`${message}: restore with the binary that the cluster was running`);
}
