import {
  asNodeName,
  asPartitionId,
  seededRandom,
  type NodeName,
  type PartitionId,
} from '@metad/foundation';
import {
  createRaftNode,
  type ConfState,
  type LeaderPlacement,
  type NodeLimits,
  type NodeWriteAheadLog,
  type RaftNode,
  type BackgroundLogReplayer,
  type RetentionOptions,
  type SnapshotStore,
  type StateMachine,
  type Transport,
} from '@metad/raft';
import { MemoryLogContent, MemoryNodeLog, MemorySnapshotStore } from '@metad/raft/testing';
import { ListMachine } from './list-machine.js';
import type { TestTime } from './test-time.js';

/** The outcome of one proposal. */
export type Outcome =
  | { readonly kind: 'applied'; readonly result: unknown; readonly index: number }
  | { readonly kind: 'dropped'; readonly reason: string }
  | { readonly kind: 'unknown'; readonly reason: string };

interface Member {
  readonly node: RaftNode;
  readonly log: NodeWriteAheadLog;
  readonly transport: Transport;
  readonly machines: Map<PartitionId, ListMachine>;
  readonly stopped: PartitionId[];
  readonly fatal: Error[];
}

export interface ClusterOptions {
  readonly names?: readonly string[];
  /** The voters of each partition's first configuration. The default is all nodes. */
  readonly founders?: readonly string[];
  /** Returns false if a node must not open a partition when it starts. */
  opens?(self: NodeName, partition: PartitionId): boolean;
  readonly partitions?: number;
  readonly limits?: Partial<NodeLimits>;
  readonly time: TestTime;
  /** Gives a node its own event loop. By default all nodes share the one in `time`. */
  loopOf?(self: NodeName): Pick<TestTime, 'clock' | 'turns'>;
  transport(self: NodeName): Promise<Transport>;
  /** Returns a node's CPU usage in cores. By default nodes report no usage. */
  coreUse?(self: NodeName): number;
  /** Returns the nodes that hold a partition. By default every node holds every partition. */
  votersOf?(partition: PartitionId): readonly NodeName[];
  readonly leaderPlacement?: () => LeaderPlacement | null;
  isStandby?(self: NodeName): boolean;
  isMemoryFull?(self: NodeName): boolean;
  readonly avoidsSlowNode?: boolean;
  readonly isStarting?: () => boolean;
  /** Creates a node's log. The default is an in-memory log. */
  log?(self: NodeName, content: MemoryLogContent): NodeWriteAheadLog | Promise<NodeWriteAheadLog>;
  snapshots?(self: NodeName): SnapshotStore;
  retention?(self: NodeName): RetentionOptions;
  replayer?(self: NodeName, log: NodeWriteAheadLog): BackgroundLogReplayer;
  onReplayed?(fault: unknown): void;
  /** Creates a replica's state machine. The default is a `ListMachine`. */
  machine?(self: NodeName, partition: PartitionId): StateMachine;
}

/** A cluster of Raft nodes that run in this process, with in-memory storage by default. */
export class RaftCluster {
  readonly names: readonly NodeName[];
  readonly partitions: readonly PartitionId[];
  readonly conf: ConfState;
  private readonly members = new Map<NodeName, Member>();
  private readonly logs = new Map<NodeName, MemoryLogContent>();
  private readonly snapshots = new Map<NodeName, SnapshotStore>();

  constructor(private readonly options: ClusterOptions) {
    this.names = (options.names ?? ['n1', 'n2', 'n3']).map(asNodeName);
    const count = options.partitions ?? 3;
    this.partitions = Array.from({ length: count }, (_, at) => asPartitionId(at + 1));
    const none = { votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
    this.conf = { voters: (options.founders ?? this.names).map(asNodeName).sort(), ...none };
  }

  async startAll(): Promise<void> {
    for (const name of this.names) await this.start(name);
  }

  /**
   * Starts a node from its stored state. Set `isNewcomer` for a node that was not an initial member
   * of the partitions.
   */
  async start(name: NodeName, isNewcomer = false): Promise<RaftNode> {
    const content = this.logs.get(name) ?? new MemoryLogContent();
    const log = (await this.options.log?.(name, content)) ?? new MemoryNodeLog(content);
    const snapshots =
      this.options.snapshots?.(name) ?? this.snapshots.get(name) ?? new MemorySnapshotStore();
    this.logs.set(name, content);
    this.snapshots.set(name, snapshots);
    const machines = new Map<PartitionId, ListMachine>();
    const transport = await this.options.transport(name);
    const stopped: PartitionId[] = [];
    const fatal: Error[] = [];
    const { clock, turns } = this.options.loopOf?.(name) ?? this.options.time;
    const { coreUse } = this.options;
    const node = createRaftNode({
      self: name,
      log,
      snapshots,
      transport,
      clock,
      random: seededRandom(name.charCodeAt(1)),
      turns,
      stateMachine: (partition) => {
        const given = this.options.machine?.(name, partition);
        if (given !== undefined) return given;
        const machine = new ListMachine();
        machines.set(partition, machine);
        return machine;
      },
      onFatal: (error) => fatal.push(error),
      onPartitionStopped: (partition) => stopped.push(partition),
      members: () => this.running,
      coreUse: coreUse && (() => coreUse(name)),
      isStandby: this.options.isStandby?.(name),
      isMemoryFull: () => this.options.isMemoryFull?.(name) ?? false,
      avoidsSlowNode: this.options.avoidsSlowNode,
      isStarting: this.options.isStarting,
      leaderPlacement: this.options.leaderPlacement,
      ...(this.options.replayer && { replayer: this.options.replayer(name, log) }),
      ...(this.options.retention && { retention: this.options.retention(name) }),
      onReplayed: (_partition, fault) => this.options.onReplayed?.(fault),
      limits: { spreadMs: 1e9, ...this.options.limits },
    });
    this.members.set(name, { node, log, transport, machines, stopped, fatal });
    await node.start();
    for (const partition of this.partitions) {
      if (this.options.opens?.(name, partition) === false) continue;
      const voters = this.options.votersOf?.(partition);
      if (voters?.includes(name) === false) continue;
      await node.openPartition(partition, { ...this.conf, ...(voters && { voters }) }, isNewcomer);
    }
    return node;
  }

  member(name: NodeName): Member {
    const member = this.members.get(name);
    if (member === undefined) throw new Error(`${name} does not run`);
    return member;
  }

  get running(): NodeName[] {
    return [...this.members.keys()].sort();
  }

  appliedOn(name: NodeName, partition: PartitionId): readonly string[] {
    return this.member(name).machines.get(partition)?.applied ?? [];
  }

  /** Stops a node without draining it. Its transport is closed and its stored state is kept. */
  async kill(name: NodeName): Promise<void> {
    const { node, log, transport } = this.member(name);
    this.members.delete(name);
    await transport.close();
    await node.stop();
    await log.close();
  }

  /** Discards the log and snapshots of a stopped node, as if its disk had been replaced. */
  loseDisk(name: NodeName): void {
    this.logs.delete(name);
    this.snapshots.delete(name);
  }

  async stopAll(): Promise<void> {
    for (const name of this.running) await this.kill(name);
  }

  /** Waits until all running nodes agree on the partition's leader, and returns that leader. */
  leader(partition: PartitionId): Promise<NodeName> {
    return this.eventually(() => {
      for (const name of this.running) {
        const status = this.member(name).node.status(partition);
        if (status?.role !== 'leader') continue;
        const agreed = this.running.every(
          (other) => this.member(other).node.leaderOf(partition) === name,
        );
        if (agreed) return name;
      }
      return null;
    });
  }

  propose(name: NodeName, partition: PartitionId, text: string): Promise<Outcome> {
    return this.until(this.proposeOnly(name, partition, text));
  }

  /** Proposes a command without advancing time. */
  proposeOnly(name: NodeName, partition: PartitionId, text: string): Promise<Outcome> {
    return new Promise((resolve) => {
      this.member(name).node.propose(partition, Buffer.from(text), {
        applied: (result, index) => resolve({ kind: 'applied', result, index }),
        dropped: (reason) => resolve({ kind: 'dropped', reason }),
        unknown: (reason) => resolve({ kind: 'unknown', reason }),
      });
    });
  }

  /**
   * Proposes a command on each node in turn until it is applied. Returns the node that accepted it.
   */
  write(partition: PartitionId, text: string): Promise<NodeName> {
    return this.eventually(async () => {
      for (const name of this.running) {
        const outcome = await this.propose(name, partition, text);
        if (outcome.kind === 'applied') return name;
        if (outcome.kind === 'unknown') throw new Error(outcome.reason);
      }
      return null;
    });
  }

  /** Waits until every running node has applied exactly these commands. */
  async agreed(partition: PartitionId, texts: readonly string[]): Promise<void> {
    const wanted = texts.join();
    await this.eventually(() =>
      this.running.every((name) => this.appliedOn(name, partition).join() === wanted) ? true : null,
    );
  }

  /** Advances time until the promise is settled. */
  async until<T>(promise: Promise<T>): Promise<T> {
    let settled = false;
    const mark = (): void => {
      settled = true;
    };
    promise.then(mark, mark);
    for (let tries = 0; !settled && tries < 60_000; tries += 1) await this.options.time.pass(1);
    if (!settled) throw new Error('a promise was not settled within a minute');
    return promise;
  }

  /** Advances time until `look` returns a value other than null. Throws after 30 seconds. */
  async eventually<T>(look: () => T | null | Promise<T | null>): Promise<T> {
    for (let tries = 0; tries < 3_000; tries += 1) {
      const found = await look();
      if (found !== null) return found;
      await this.options.time.pass(10);
    }
    throw new Error(`did not happen: ${look.toString()}`);
  }

  pass(ms: number): Promise<void> {
    return this.options.time.pass(ms);
  }

  /** Returns a running node that is a follower of the partition. */
  follower(partition: PartitionId): NodeName {
    const found = this.running.find(
      (name) => this.member(name).node.status(partition)?.role === 'follower',
    );
    if (found === undefined) throw new Error('everybody leads');
    return found;
  }
}
