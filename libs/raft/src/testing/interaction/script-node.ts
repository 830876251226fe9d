import { asLogIndex, asRaftTerm, type LogIndex, type NodeName, type Term } from '@metad/foundation';
import {
  createReplica,
  type Entry,
  type HardState,
  type LogPosition,
  type Message,
  type Ready,
  type Replica,
  type ReplicaOptions,
} from '../../core/index.js';
import type { MemoryLog } from '../memory-log.js';
import { testReplicaOptions } from '../replica-group.js';
import { getInternalRaftState } from '../simulation/nodes/raft-internals.js';

const FRESH: HardState = { term: asRaftTerm(0), vote: null, commit: asLogIndex(0) };

/**
 * One node in a scripted Raft test. It holds the durable state, the pending disk writes and, while
 * the node is running, the Raft replica. Disk writes complete immediately unless the script has
 * suspended them with `hold-writes`.
 */
export class ScriptNode {
  replica: Replica | null = null;
  writesHeld = false;
  applied: Entry[] = [];
  private hardState = FRESH;
  private writes: Ready[] = [];

  constructor(
    readonly name: NodeName,
    readonly log: MemoryLog,
    private readonly overrides: Partial<ReplicaOptions>,
    private readonly tell: (line: string) => void,
  ) {}

  start(): void {
    const { hardState } = this;
    const { index, conf } = this.log.snapshot();
    const overrides = { ...this.overrides, hardState, conf, applied: index };
    this.applied = [];
    this.replica = createReplica(testReplicaOptions(this.name, this.log, overrides));
  }

  /**
   * Simulates a restart after log damage. The node loses its vote and all entries after index
   * `last`. It restarts in the term given by `from`, which must be higher than every term in which
   * the node may have voted. Afterwards the node votes only for candidates whose log is at least as
   * up to date as the log position `floor`.
   */
  refill(last: LogIndex, from: Term, floor: LogPosition): void {
    this.crash();
    this.log.cut(last);
    this.hardState = { term: from, vote: null, commit: this.log.snapshot().index };
    this.start();
    this.replica?.restrain(floor);
  }

  /** Stops the replica and discards all state that is not durable. */
  crash(): void {
    this.replica = null;
    this.writes = [];
    this.writesHeld = false;
  }

  /** Processes every pending `Ready` of the replica and returns the messages to send. */
  work(): readonly Message[] {
    const sent: Message[] = [];
    while (this.replica?.hasReady() === true) {
      const ready = this.replica.takeReady();
      this.report(ready);
      sent.push(...ready.messages);
      this.writes.push(ready);
      if (!this.writesHeld) sent.push(...this.finishWrites(this.writes.length));
      this.apply(ready.committed);
    }
    return sent;
  }

  /** Completes the oldest `count` pending writes and returns the messages that waited for them. */
  finishWrites(count: number): readonly Message[] {
    return this.writes.splice(0, count).flatMap((ready) => this.write(ready));
  }

  /**
   * Returns the term of the log entry at `index`. Returns null if the term is not available, as
   * when only a snapshot that is still being written covers the index.
   */
  termAt(index: LogIndex): Term | null {
    const pending = this.replica && getInternalRaftState(this.replica).log.lastPending();
    return pending?.index === index ? pending.term : this.log.termAt(index);
  }

  private write(ready: Ready): readonly Message[] {
    this.log.write(ready.entries, ready.snapshot);
    if (ready.hardState !== null) this.hardState = ready.hardState;
    const last = ready.entries[ready.entries.length - 1];
    const snapshotIndex = ready.snapshot?.index ?? asLogIndex(0);
    if (ready.awaitsPersist) {
      this.replica?.persisted(
        last?.index ?? asLogIndex(0),
        last?.term ?? asRaftTerm(0),
        snapshotIndex,
      );
    }
    if (ready.snapshot !== null) {
      this.tell(`${this.name} restores snapshot ${ready.snapshot.index}@${ready.snapshot.term}`);
      this.replica?.applied(ready.snapshot.index);
    }
    return ready.messagesAfterPersist;
  }

  private apply(committed: readonly Entry[]): void {
    this.applied.push(...committed);
    const last = committed[committed.length - 1];
    if (last !== undefined) this.replica?.applied(last.index);
  }

  private report(ready: Ready): void {
    const { softState, readStates } = ready;
    if (softState !== null) {
      const at = this.replica?.status().term;
      const follows = softState.leader === null ? 'nobody' : `${softState.leader}`;
      const what = softState.role === 'follower' ? `follows ${follows}` : `is ${softState.role}`;
      this.tell(`${this.name} ${what} in term ${at}`);
    }
    for (const { context, index } of readStates) {
      this.tell(`${this.name} read ${context} ${index === 0 ? 'refused' : `at ${index}`}`);
    }
  }
}
