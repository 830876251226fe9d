import { deflateRawSync, inflateRawSync } from 'node:zlib';
import type { LogIndex, PartitionId, Random } from '@metad/foundation';
import type { RetentionOptions } from '../../../node/node-options.js';
import type { RaftNode } from '../../../node/raft-node-port.js';
import type { LogEntryArchive } from '../../../storage/archive-port.js';
import type { ArchiveCodec } from '../../../storage/archive/archive-file.js';
import { openArchive } from '../../../storage/archive/file-archive.js';
import type { FileSystem } from '../../../storage/file-system-port.js';
import type { SimulatedDisk } from '../../simulated-disk.js';
import type { RetentionPlan } from '../faults/plan.js';
import { SIMULATED_DATA_DIRECTORY } from '../nodes/swappable-disks.js';
import type { Oracle } from '../oracle/oracle.js';
import { assertInvariant, Violation } from '../oracle/violation.js';
import type { KvStateMachine } from '../workload/kv-state-machine.js';
import type { SimulatedHost } from '../world/simulated-host.js';
import { HistoryChecker, type NodeStores } from './history-checker.js';

/** Age in milliseconds at which archive files expire, in runs whose archive has a retention period. */
const ARCHIVE_MS = 800;

/** The thread pool finishes its work in real time, which would make a run nondeterministic. */
const SYNCHRONOUS_CODEC: ArchiveCodec = {
  deflate: async (bytes, options) => deflateRawSync(bytes, options),
  inflate: async (bytes, options) => inflateRawSync(bytes, options),
};

/** For each step of trimming, the number of disk operations among which a power failure is aimed. */
const STEP_OPERATIONS = { snapshot: 12, removeSnapshots: 4, cutArchive: 10, purge: 30 };

/**
 * The retention part of one simulated node. It observes the stores of the node's process, aims
 * power failures at each step of trimming, and checks the node's files around each step.
 */
export class SimulatedRetention {
  private injectsFaults = false;
  private readonly checker: HistoryChecker;
  private stores: NodeStores | null = null;
  /** The run number (`SimulatedHost.life`) of the last process whose disk was full. */
  private fullIn: number | null = null;

  constructor(
    private readonly host: SimulatedHost,
    private readonly partition: PartitionId,
    private readonly plan: RetentionPlan,
    private readonly oracle: Oracle,
    private readonly random: Random,
    private readonly count: (kind: string) => void,
  ) {
    this.checker = new HistoryChecker(host.name, partition, oracle, plan.archive === 'keep');
  }

  /** Starts or stops injecting power failures. Stopping also cancels a failure that is pending. */
  aimPowerFailures(isEnabled: boolean): void {
    this.injectsFaults = isEnabled;
    this.stores?.disk.cutPowerAfter(Infinity);
  }

  openArchive(fileSystem: FileSystem): LogEntryArchive | null {
    if (this.plan.archive === 'off') return null;
    const { clock } = this.host;
    return openArchive({
      directory: SIMULATED_DATA_DIRECTORY,
      clock,
      retention: 'keep',
      fileSystem,
      codec: SYNCHRONOUS_CODEC,
    });
  }

  /** Observes the stores of a starting process, and returns the options of its base keeper. */
  attach(stores: NodeStores, replayMachine: () => KvStateMachine): RetentionOptions {
    const { life } = this.host;
    this.stores = stores;
    this.observeSteps(stores, life);
    this.observeGaps(stores);
    const recovered = stores.log.recovered().find(({ partition }) => partition === this.partition);
    if (recovered?.state === 'sound') this.check(life, () => this.checker.checkHistory(stores));
    else this.checker.allowGap(stores.disk);
    return {
      archive: stores.archive,
      ...(this.plan.archive === 'expiring' && { archiveMs: ARCHIVE_MS }),
      replayMachine: () => {
        this.count('baseReplays');
        return replayMachine();
      },
      onError: (_partition, error) => {
        const isBug = error instanceof Violation || (error as Error).name === 'InvariantViolation';
        if (isBug && this.host.life === life) this.host.world.fail(error as Error);
      },
    };
  }

  /** Notes that the log on `disk` was damaged, so that the replica may lose part of its history. */
  onDamaged(disk: SimulatedDisk): void {
    this.checker.allowGap(disk);
  }

  /** Notes that an empty replica is being created on `disk`. */
  onCreated(disk: SimulatedDisk): void {
    this.checker.allowGap(disk);
  }

  /** Notes that the disk is full. The running process may then give up its base to free space. */
  onFull(disk: SimulatedDisk): void {
    this.fullIn = this.host.life;
    this.checker.allowGap(disk);
  }

  /** Checks a node that has finished trimming: old history is gone, and a replay is correct. */
  async checkAtEnd(node: RaftNode, applied: LogIndex): Promise<void> {
    const { stores } = this;
    assertInvariant(stores !== null, () => `${this.host.name} has not opened its stores`);
    const { base, horizon } = node.retentionStatus(this.partition);
    this.checker.checkHistory(stores);
    this.checker.checkRemoved(stores, horizon);
    const isReplayed = base >= horizon && (await this.checker.checkReplay(stores, base, applied));
    this.count(isReplayed ? 'replaysFromBase' : 'historiesWithGaps');
  }

  private observeSteps(stores: NodeStores, life: number): void {
    const { log, snapshots, archive, disk } = stores;
    const write = snapshots.write.bind(snapshots);
    snapshots.write = (partition, meta, chunks) => {
      if (meta.index <= this.oracle.horizon) this.aimPowerFailure(disk, life, 'snapshot');
      return write(partition, meta, chunks);
    };
    const observe =
      (
        step: keyof typeof STEP_OPERATIONS,
        remove: (partition: PartitionId, through: LogIndex) => Promise<void>,
      ) =>
      async (partition: PartitionId, through: LogIndex): Promise<void> => {
        this.check(life, () => this.checker.checkRemoval(stores, through));
        this.aimPowerFailure(disk, life, step);
        await remove(partition, through);
        this.check(life, () => this.checker.checkHistory(stores));
      };
    snapshots.removeBefore = observe('removeSnapshots', snapshots.removeBefore.bind(snapshots));
    log.purge = observe('purge', log.purge.bind(log));
    if (archive) archive.removeThrough = observe('cutArchive', archive.removeThrough.bind(archive));
  }

  /** Allows a gap in the history whenever a snapshot replaces the replica's log. */
  private observeGaps({ log, disk }: NodeStores): void {
    const append = log.append.bind(log);
    log.append = (writes, sync) => {
      if (writes.some(({ snapshot }) => snapshot !== null)) this.checker.allowGap(disk);
      return append(writes, sync);
    };
    const markCorrupt = log.markCorrupt.bind(log);
    log.markCorrupt = (partition, base, reason) => {
      if (base !== null) this.checker.allowGap(disk);
      return markCorrupt(partition, base, reason);
    };
  }

  private aimPowerFailure(
    disk: SimulatedDisk,
    life: number,
    step: keyof typeof STEP_OPERATIONS,
  ): void {
    if (!this.injectsFaults || this.host.life !== life) return;
    if (this.random.fraction() >= this.plan.powerFailureRate) return;
    this.count(`${step}PowerFailures`);
    disk.cutPowerAfter(this.random.below(STEP_OPERATIONS[step]));
  }

  /** Runs a check for a live process. A violation ends the run, even if the node would catch it. */
  private check(life: number, check: () => void): void {
    const disk = this.stores?.disk;
    if (this.host.life !== life || disk === undefined) return;
    // The deletion of a replica removes all of its history.
    if (this.stores?.log.partitions().includes(this.partition) !== true) return;
    const mayGiveUpBase = this.fullIn === life || disk.capacityBytes === 0;
    if (mayGiveUpBase) this.onFull(disk);
    try {
      check();
    } catch (error) {
      this.host.world.fail(error as Error);
    }
    if (mayGiveUpBase) this.checker.allowGap(disk);
  }
}
