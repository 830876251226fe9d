import { MetadError } from '@metad/contract';
import type { AppliedEntry } from '@metad/eventsourcing';
import { asLogIndex, asRaftTerm, type PartitionId } from '@metad/foundation';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import type { Entry } from '@metad/raft';
import { PartitionStateMachine } from '@metad/state-machine';
import { EMPTY_RAFT_CONFIG } from '@metad/state-machine/testing';
import type { World } from './world.js';

export const NODES = [0, 1, 2];

export const createMachine = (partition: PartitionId, applied?: AppliedEntry[]) =>
  new PartitionStateMachine({
    partition,
    registry: BUILT_IN_KINDS,
    sink: (entry) => applied?.push(entry),
  });

interface Proposal {
  /** Null for a read, which needs a majority like a write. */
  readonly data: Uint8Array | null;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: MetadError) => void;
}

/**
 * Provides what Raft guarantees to the state machines of one partition, and no more. Raft itself has
 * its own simulation.
 */
export class SimulatedPartition {
  readonly log: Entry[] = [];
  readonly applied: AppliedEntry[] = [];
  /** Applies each entry at the instant of its commit, and never loads a snapshot. */
  readonly committed;
  /** A node's replica falls behind while the node is not the leader. */
  readonly replicas;
  term = asRaftTerm(1);
  leader;
  hasMajority = true;
  onCommit?: (entry: Entry, result: unknown) => void;
  /** The former leaders that have not noticed their replacement. */
  private readonly deposed = new Set<number>();
  private readonly pending: Proposal[] = [];

  constructor(
    private readonly world: World,
    readonly id: PartitionId,
  ) {
    this.committed = createMachine(id, this.applied);
    this.replicas = NODES.map(() => createMachine(id));
    this.leader = world.pick(NODES);
  }

  seemsLedBy(node: number) {
    return node === this.leader || this.deposed.has(node);
  }

  async propose(node: number, data: Uint8Array | null): Promise<unknown> {
    if (!this.seemsLedBy(node)) throw new MetadError('NOT_LEADER', 'not the leader');
    if (node !== this.leader) {
      await this.world.pause(100);
      throw new MetadError('OUTCOME_UNKNOWN', 'deposed');
    }
    this.world.spawn(this.world.pause(10).then(() => this.commitPending(1)));
    return new Promise((resolve, reject) => this.pending.push({ data, resolve, reject }));
  }

  async readIndex() {
    const index = asLogIndex(this.log.length);
    await this.propose(this.leader, null);
    return index;
  }

  async loseMajority(msMax: number) {
    this.hasMajority = false;
    await this.world.pause(msMax);
    this.hasMajority = true;
    this.commitPending(Infinity);
  }

  /** Elects any node. Some of the entries in flight commit, and their proposer does not learn which. */
  async elect() {
    const { world, leader: former } = this;
    const pending = this.pending.splice(0);
    for (const { data } of pending.slice(0, world.below(pending.length + 1))) {
      if (data !== null) this.commit(data);
    }
    this.term = asRaftTerm(this.term + 1);
    this.commit(new Uint8Array(), 'noop');
    this.deposed.add(former);
    this.leader = -1;
    const next = world.pick(NODES);
    await this.catchUp(next);
    this.leader = next;
    await world.pause(300);
    this.deposed.delete(former);
    for (const { reject } of pending) reject(new MetadError('OUTCOME_UNKNOWN', 'deposed'));
  }

  /** Brings a replica up to date, from the log or from a snapshot. No simulated time passes. */
  async catchUp(node: number, usesSnapshot = this.world.chance(0.5)) {
    const replica = this.replicas[node]!;
    if (usesSnapshot) {
      if (this.committed.transactions.openPartCount > 0) this.world.count('snapshot with parts');
      const snapshot = this.committed.capture();
      const meta = { index: snapshot.index, term: this.term, conf: EMPTY_RAFT_CONFIG };
      await replica.restore(meta, snapshot.chunks());
      snapshot.release();
    }
    for (const entry of this.log.slice(replica.appliedIndex())) replica.apply(entry, undefined);
  }

  private commitPending(count: number) {
    if (!this.hasMajority) return;
    for (const { data, resolve } of this.pending.splice(0, count)) {
      resolve(data && this.replicas[this.leader]!.apply(this.commit(data), undefined));
    }
  }

  commit(data: Uint8Array, kind: Entry['kind'] = 'command') {
    const entry = {
      index: asLogIndex(this.log.length + 1),
      term: this.term,
      change: null,
      kind,
      data,
    };
    this.log.push(entry);
    const result = this.committed.apply(entry, undefined);
    this.onCommit?.(entry, result);
    return entry;
  }
}
