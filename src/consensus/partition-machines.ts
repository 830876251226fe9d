import { randomInt } from 'node:crypto';
import { Inject, Injectable, Optional } from '@nestjs/common';
import type { AppliedEntry } from '@metad/eventsourcing';
import { invariant, type LogIndex, type PartitionId } from '@metad/foundation';
import {
  newest,
  type Entry,
  type SnapshotMeta,
  type StateMachine,
  type ToldMembers,
} from '@metad/raft';
import { BUILT_IN, type ProgramKinds } from '@metad/kinds/custom';
import type { KindRegistry, KindsState } from '@metad/kinds/rules';
import {
  disksOf,
  FEATURE_LEVELS,
  PartitionMachine,
  SystemMachine,
  type ComparedMachine,
  type FeatureLevels,
  type SystemState,
} from '@metad/state-machine';
import { PROGRAM_KINDS } from '../common/tokens.js';
import type { CommandTrace } from '../telemetry/tracing/command-trace.js';
import { SYSTEM_PARTITION } from './system-partition.js';

/** Where machines report what they did. */
export interface MachineListener {
  /** `bytes`: about what it costs to keep the entry. */
  applied(entry: AppliedEntry, bytes: number): void;
  /** A snapshot took the place of the state. */
  restored(partition: PartitionId, index: LogIndex): void;
  clusterChanged(state: SystemState): void;
  /** Partition 0 of this node may not have told of them yet, and their events come next. */
  kindsTakenUp(kinds: KindsState): void;
}

/** The state machines of this node's replicas, one a partition; partition 0 has its own kind. */
@Injectable()
export class PartitionMachines {
  private readonly users = new Map<PartitionId, PartitionMachine>();
  readonly system: SystemMachine;
  /** The members, as partition 0 says here. */
  private own: ToldMembers | null = null;
  private heard: ToldMembers | null = null;
  private listener: MachineListener | null = null;

  constructor(
    /** The kinds that are compiled into the application. */
    @Inject(PROGRAM_KINDS) readonly program: ProgramKinds = BUILT_IN,
    /** The feature levels that this binary supports. */
    @Optional() readonly levels: FeatureLevels = FEATURE_LEVELS,
  ) {
    this.system = new SystemMachine((state) => {
      const { incarnation, former = [] } = state;
      this.own = { disks: disksOf(state), asOf: this.system.appliedIndex(), incarnation, former };
      this.subscriber().clusterChanged(state);
    }, levels);
  }

  /** Sets the only listener. `create` fails until it is set, so it cannot miss a notification. */
  subscribe(listener: MachineListener): void {
    invariant(this.listener === null, 'the state machines have only one listener');
    this.listener = listener;
  }

  /**
   * Whose votes and frames count, by the newest word on partition 0; null until there is one. A
   * peer's may be newer: partition 0 may be led by a node that came while this one was away.
   */
  get members(): ToldMembers | null {
    const { own, heard } = this;
    if (heard === null || own === null) return own ?? heard;
    const isOfNow = (heard.incarnation ?? own.incarnation) === own.incarnation;
    const isOutrun = isOfNow && heard.asOf <= this.system.appliedIndex();
    return isOutrun ? own : newest([own, heard]);
  }

  /** A peer, or this node's own disk, has told which disks belong to the cluster. */
  hear({ disks, asOf, incarnation = null, former = [] }: ToldMembers): void {
    const told = { disks, asOf, incarnation, former };
    this.heard = this.heard === null ? told : newest([this.heard, told]);
  }

  /** For the Raft node: the machine of a partition that it opens. */
  create(partition: PartitionId): StateMachine {
    const listener = this.subscriber();
    if (partition === SYSTEM_PARTITION) return this.system;
    const machine = new ListenedMachine(partition, listener, this.program.registry, this.levels);
    this.users.set(partition, machine);
    return machine;
  }

  has(partition: PartitionId): boolean {
    return this.users.has(partition);
  }

  user(partition: PartitionId): PartitionMachine {
    const machine = this.users.get(partition);
    invariant(machine !== undefined, 'a partition in the map has its machine on this node');
    return machine;
  }

  /** Of any partition that this node has a replica of. */
  compared(partition: PartitionId): ComparedMachine {
    return partition === SYSTEM_PARTITION ? this.system : this.user(partition);
  }

  /** User partitions opened here, ascending. */
  partitions(): PartitionId[] {
    return [...this.users.keys()].sort((a, b) => a - b);
  }

  private subscriber(): MachineListener {
    invariant(this.listener !== null, 'a listener subscribes before a partition is opened');
    return this.listener;
  }
}

/** What a proposer on this node may send along with its entry. */
interface Traced {
  readonly trace?: CommandTrace | null;
}

/** What an applied entry costs in memory besides what it says. */
const ENTRY_BYTES = 1_024;

/** Tells its listener also when its state was replaced, and a traced command where it is. */
class ListenedMachine extends PartitionMachine {
  /** Of the entry that is being applied. */
  private entryBytes = 0;
  private droppedBefore = 0;

  constructor(
    private readonly id: PartitionId,
    private readonly listener: MachineListener,
    registry: KindRegistry,
    levels: FeatureLevels,
  ) {
    const hashSeed = randomInt(0x7fff_ffff);
    // It holds what its command says, and records as they were before.
    const sink = (entry: AppliedEntry): void =>
      listener.applied(entry, this.entryBytes + this.records.dropped - this.droppedBefore);
    super({ partition: id, registry, levels, sink, hashSeed });
  }

  override apply(entry: Entry, attachment: unknown): ReturnType<PartitionMachine['apply']> {
    const trace = (attachment as Traced | undefined)?.trace ?? null;
    const { kinds } = this;
    trace?.committed(entry.index);
    this.entryBytes = ENTRY_BYTES + entry.data.length;
    this.droppedBefore = this.records.dropped;
    const result = super.apply(entry, attachment);
    trace?.applied();
    if (this.kinds !== kinds) this.listener.kindsTakenUp(this.kinds);
    return result;
  }

  override async restore(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    await super.restore(meta, chunks);
    this.listener.kindsTakenUp(this.kinds);
    this.listener.restored(this.id, meta.index);
  }
}
