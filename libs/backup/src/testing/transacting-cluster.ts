import { randomUUID } from 'node:crypto';
import { getPrefixPartitionKey, PartitionMap } from '@metad/contract';
import { asLogIndex, asLogTime, asPartitionId, asRaftTerm } from '@metad/foundation';
import type { Clock, PartitionId } from '@metad/foundation';
import {
  ActiveKinds,
  BUILT_IN_KINDS,
  diffAppliedKinds,
  type RequestStep,
} from '@metad/kinds/rules';
import type { Entry } from '@metad/raft';
import { MemorySnapshotStore } from '@metad/raft/testing';
import {
  commitPart,
  decideKindCommand,
  decideToCommit,
  encodeJsonLogEntry,
  hashRequest,
  highestNeeds,
  PartitionStateMachine,
  sumClaimChanges,
  SystemStateMachine,
  type EntryReference,
  type PreparedResult,
  type ResolveResult,
} from '@metad/state-machine';
import { EMPTY_RAFT_CONFIG } from '@metad/state-machine/testing';
import type { BackupSource } from '../create/backup-source.js';

const NOTE = {
  kind: 'note',
  about: 'A record with an optional unique value',
  key: ['name'],
  fields: { email: { type: 'text', optional: true } },
  uniqueInNamespace: ['email'],
};

class PartitionLog {
  readonly entries: Entry[] = [];
  readonly machine: PartitionStateMachine | SystemStateMachine;
  term = 1;
  /** The error of the leader's wall clock. */
  skewMs = 0;
  /** The entries up to this index have been trimmed. */
  horizon = 0;

  constructor(partition: PartitionId) {
    const sink = (): void => undefined;
    this.machine =
      partition === 0
        ? new SystemStateMachine(sink)
        : new PartitionStateMachine({ partition, registry: BUILT_IN_KINDS, sink });
  }
}

/** A backup source with three user partitions, whose transactions advance one entry at a time. */
export class TransactingCluster implements BackupSource {
  readonly logs = [0, 1, 2, 3].map((partition) => new PartitionLog(asPartitionId(partition)));
  now = 1_000_000;
  readonly clock: Clock = { now: () => this.now, monotonic: () => 0, after: () => () => undefined };
  onMark: (partition: number) => void | Promise<void> = () => undefined;
  private readonly snapshots = new MemorySnapshotStore();
  private readonly identity: { clusterId: string; incarnation: string; featureLevel: number };

  constructor(featureLevel = 4) {
    this.identity = { clusterId: 'c1', incarnation: 'i1', featureLevel };
    const began = { partitions: 3, disks: { n1: 'd1' } };
    this.append(0, 'system', { type: 'InitCluster', ...this.identity, began });
    const before = ActiveKinds.only(BUILT_IN_KINDS);
    const step = diffAppliedKinds(
      before,
      decideKindCommand(before, { type: 'ApplyKind', written: NOTE }),
    );
    this.append(0, 'system', { type: 'ChangeKinds', from: 0, step });
    for (const partition of [1, 2, 3]) this.append(partition, 'kinds', step);
    this.now += 1_000;
  }

  log(partition: number): PartitionLog {
    return this.logs[partition] as PartitionLog;
  }

  /** Appends an entry 10 ms after the previous one, and returns its result. */
  append(
    partition: number,
    type: Parameters<typeof encodeJsonLogEntry>[0],
    payload: object,
  ): unknown {
    this.now += 10;
    return this.commit(
      partition,
      encodeJsonLogEntry(type, this.stamp(partition), payload as never),
    );
  }

  stamp(partition: number): Parameters<typeof encodeJsonLogEntry>[1] {
    const time = asLogTime(this.now + this.log(partition).skewMs);
    return { time, monotonic: this.now, level: this.identity.featureLevel };
  }

  commit(partition: number, data: Uint8Array): unknown {
    const { entries, machine, term } = this.log(partition);
    const position = { index: asLogIndex(entries.length + 1), term: asRaftTerm(term) };
    const entry: Entry = { ...position, kind: 'command', data, change: null };
    entries.push(entry);
    return machine.apply(entry, undefined);
  }

  /** Runs a transaction with one step in each given partition, and pauses after every entry. */
  *transact(steps: Record<number, RequestStep>, commandId: string = randomUUID()): Generator<void> {
    const envelope = { namespace: 'prod', command: 'Transaction', commandId };
    const requestHash = hashRequest({ ...envelope, request: { commandId, data: {} } });
    const prepared: PreparedResult[] = [];
    const prepare = (partition: number, content: object): void => {
      const home = prepared[0]?.part ?? null;
      const payload = { ...envelope, ...content, home, ...(home === null && { requestHash }) };
      const result = this.append(partition, 'prepare', payload) as PreparedResult;
      if (result.status !== 'prepared') throw new Error(JSON.stringify(result));
      prepared.push(result);
    };
    for (const [partition, step] of Object.entries(steps))
      yield prepare(Number(partition), { commands: [step], positions: [prepared.length] });
    for (const claim of sumClaimChanges(prepared.flatMap(({ claims }) => claims))) {
      const owner = PartitionMap.withEqualRanges(3).ownerOf(getPrefixPartitionKey(claim.id));
      yield prepare(owner, { claims: [claim] });
    }

    const resolve = (partition: number, payload: object): EntryReference =>
      (this.append(partition, 'resolve', payload) as ResolveResult).entry;
    const { part: home, outcome } = prepared[0] as PreparedResult;
    const others = prepared.slice(1).map(({ part }) => part);
    const decision = resolve(home.partition, decideToCommit(home.index, others, outcome));
    yield;
    const commits: EntryReference[] = [];
    for (const { partition, index } of others) {
      commits.push(resolve(partition, commitPart(index, decision)));
      yield;
    }
    this.append(home.partition, 'forget', { parts: [home.index], needs: highestNeeds(commits) });
  }

  /** Replaces a partition's log with a snapshot. */
  async trim(partition: number): Promise<void> {
    await this.requestSnapshot(asPartitionId(partition));
    this.log(partition).horizon = this.log(partition).entries.length;
  }

  async requestSnapshot(partition: PartitionId): Promise<boolean> {
    const { machine, term } = this.log(partition);
    const snapshot = machine.capture();
    const meta = { index: snapshot.index, term: asRaftTerm(term), conf: EMPTY_RAFT_CONFIG };
    await this.snapshots.write(partition, meta, snapshot.chunks());
    snapshot.release();
    return true;
  }

  async cluster() {
    const partitions = this.logs.map(({ entries }, partition) => ({
      partition: asPartitionId(partition),
      last: asLogIndex(entries.length),
    }));
    return { cluster: 'metad', program: '0.4.0', ...this.identity, partitions };
  }

  async mark(partition: PartitionId) {
    await this.onMark(partition);
    const { entries, horizon } = this.log(partition);
    return {
      index: asLogIndex(entries.length),
      time: this.now,
      snapshot: this.snapshots.latest(partition),
      base: this.snapshots.newestUpTo(partition, asLogIndex(horizon)),
      horizon,
      ...(partition > 0 && { age: this.now - 1_000_050 }),
    };
  }

  async chunks(partition: PartitionId, index: number, first: number): Promise<Uint8Array[]> {
    const chunk = await this.snapshots.readChunk(partition, asLogIndex(index), first);
    return chunk === null ? [] : [chunk];
  }

  async entries(partition: PartitionId, from: number): Promise<readonly Entry[]> {
    const { entries, horizon } = this.log(partition);
    return from <= horizon ? [] : entries.slice(from - 1, from + 2);
  }

  async note(): Promise<void> {}
}
