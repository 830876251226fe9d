import { asLogIndex, delay, type PartitionId } from '@metad/foundation';
import {
  directCallProjectionEventBus,
  ProjectionProcessor,
  ProjectionVersion,
} from '@metad/projection';
import { indexRequiredByList, partsDelayingList } from '@metad/state-machine';
import { CheckpointDatabase, isWhole, rowsOf, type CheckpointRow } from './checkpoint-database.js';
import { danglingRecords, hasDuplicates, nameOf } from './model.js';
import { allResolved, type SimulatedCluster } from './simulated-cluster.js';
import { NODES } from './simulated-partition.js';
import { check, type World } from './world.js';

const PROJECTIONS = ['first', 'second'];
const PAUSED = { kind: 'paused', reason: 'paused' } as const;

/** The real table writers of three nodes. They read the cluster's logs, and share one schema. */
export class SimulatedTables {
  readonly database;
  /** A partition whose new entries do not reach the writers. */
  hiddenPartition: number | null = null;
  /** Selects partitions whose reads return nothing, as those of a slow replica do. */
  isUnreadable = (_partition: number) => false;
  private readonly writers;
  /** The node that each node takes for the sole writer. */
  private readonly soleWriters = NODES.map(() => 0);
  /** For each node, the time until which it knows of a request for a sole writer. */
  private readonly soleUntil = NODES.map(() => 0);
  /** Makes each node's replica of a partition apply what has been committed. */
  private readonly catchUps: (() => void)[] = [];
  private isStopped = false;

  constructor(
    private readonly world: World,
    private readonly cluster: SimulatedCluster,
  ) {
    this.database = new CheckpointDatabase(world, PROJECTIONS);
    this.writers = NODES.map((node) => this.createWriter(node));
    for (const writer of this.writers) writer.start();
    void this.replicate();
  }

  injectFaults() {
    const { world } = this;
    const faults = [
      world.repeat(3_000, () => {
        const next = world.pick(NODES);
        return this.onEveryNode((node) => (this.soleWriters[node] = next));
      }),
      world.repeat(4_000, () => this.pauseSecond(true).then(() => this.pauseSecond(false))),
      world.repeat(3_000, async () => this.database.loseCommits(1 + world.below(2))),
    ];
    for (const fault of faults) world.spawn(fault);
  }

  pauseSecond(isPaused: boolean) {
    return this.onEveryNode((node) => {
      const writer = this.writers[node]!;
      return writer.exclusive(
        async () => void (writer.versions[1]!.fault = isPaused ? PAUSED : null),
      );
    });
  }

  private onEveryNode(action: (node: number) => unknown) {
    return Promise.all(NODES.map((node) => this.world.pause(300).then(() => action(node))));
  }

  /** Waits for the tables to catch up, stops the writers, and checks every state that they wrote. */
  async checkAtRest() {
    const { world, database } = this;
    const isDone = () =>
      isWhole(database.rows) &&
      database.rows.every(({ partition, index }) => index === this.logOf(partition).length);
    for (let seconds = 0; !isDone(); seconds += 1) {
      check(seconds < 10, 'liveness: the tables do not become whole', database.rows);
      await world.advance(1_000);
    }
    this.isStopped = true;
    for (const writer of this.writers) world.spawn(writer.stop());
    await world.advance(100);
    const checked = new Set<string>();
    for (const rows of database.states.flatMap((all) =>
      PROJECTIONS.map((one) => rowsOf(all, one)),
    )) {
      const name = JSON.stringify([isWhole(rows), rows.map(({ index }) => index)]);
      if (!checked.has(name)) this.checkState(rows);
      checked.add(name);
    }
  }

  /** Judges a state by the records and command ids alone, without the links of the entries. */
  private checkState(rows: readonly CheckpointRow[]) {
    const shown = rows.flatMap(({ partition, index }) => this.logOf(partition).slice(0, index));
    const hidden = rows.flatMap(({ partition, index }) => this.logOf(partition).slice(index));
    const idsOf = (entries: typeof shown) =>
      entries.flatMap(({ commandId, changes }) => (changes.length > 0 ? (commandId ?? []) : []));
    const hiddenIds = new Set(idsOf(hidden));
    const partial = idsOf(shown).filter((id) => hiddenIds.has(id));
    if (!isWhole(rows)) {
      if (partial.length > 0) this.world.count('partial transaction without the mark');
      return;
    }
    const state = new Map();
    for (const change of shown.flatMap(({ changes }) => changes)) {
      if (change.after === null) state.delete(nameOf(change));
      else state.set(nameOf(change), change.after.value);
    }
    check(partial.length === 0, 'tables: a transaction is partial', { rows, partial });
    check(!hasDuplicates(state, 'email'), 'tables: a unique value occurs twice', rows);
    const dangling = danglingRecords(state, ['plan']);
    check(dangling.length === 0, 'tables: a reference dangles', { rows, dangling });
    this.world.count('whole state');
  }

  private logOf(partition: number) {
    return this.cluster.partition(partition).applied;
  }

  /** Each replica lags by its own random time. */
  private async replicate() {
    while (!this.isStopped) {
      await delay(this.world.clock, 10);
      for (const catchUp of this.catchUps) if (this.world.chance(0.4)) catchUp();
    }
  }

  private createSource() {
    const heads = new Map<PartitionId, number>();
    const listeners = new Set<(partition: PartitionId) => void>();
    for (const { id, applied } of this.cluster.partitions) {
      this.catchUps.push(() => {
        if (heads.get(id) === applied.length || id === this.hiddenPartition) return;
        heads.set(id, applied.length);
        for (const listener of listeners) listener(id);
      });
    }
    return {
      head: (id: PartitionId) => asLogIndex(heads.get(id) ?? 0),
      read: async (id: PartitionId, after: number, count: number) =>
        this.isUnreadable(id)
          ? []
          : this.logOf(id).slice(after, Math.min(after + count, heads.get(id) ?? 0)),
      onAdvance: (listener: (partition: PartitionId) => void) => {
        listeners.add(listener);
        return () => listeners.delete(listener);
      },
    };
  }

  private createWriter(node: number) {
    const { world, cluster } = this;
    const { clock } = world;
    const source = this.createSource();
    const hasSoleWriter = () => clock.monotonic() < this.soleUntil[node]!;
    const isSoleWriter = () => hasSoleWriter() && this.soleWriters[node] === node;
    const versions = PROJECTIONS.map((name) => {
      const handler = { handle: () => undefined };
      const events = new Set<string>();
      return new ProjectionVersion({ name, tables: [], events, handler }, 1);
    });
    const ports = {
      source,
      clock,
      database: this.database as never,
      eventBus: directCallProjectionEventBus,
      incarnation: 'abc',
      partitions: () => cluster.partitions.map(({ id }) => id),
      writes: (id: PartitionId) =>
        hasSoleWriter() ? isSoleWriter() : cluster.partition(id).seemsLedBy(node),
      onTrouble: (reason: string) => void world.count(reason.replace(/:.*/, '')),
      wholeReads: {
        source,
        isSoleWriter,
        isUnreachable: () => false,
        isEnabled: () => true,
        requestSoleWriter: () => this.requestSoleWriter(node),
        listIndex: (id: PartitionId) => this.listIndex(id),
        setHold: (isHeld: boolean) => {
          if (isHeld) world.count('hold');
          cluster.setHold(isHeld);
        },
      },
    };
    return new ProjectionProcessor(ports, versions, { readEntriesMax: world.pick([3, 512]) });
  }

  /** The request soon expires, so that the leaders often write their own partitions again. */
  private requestSoleWriter(requester: number) {
    const until = this.world.clock.monotonic() + 1_500;
    if (until - this.soleUntil[requester]! < 100) return;
    for (const node of NODES) {
      const learn = () => {
        const isNew = this.soleUntil[node]! <= this.world.clock.monotonic();
        this.soleUntil[node] = Math.max(until, this.soleUntil[node]!);
        if (isNew) this.writers[node]!.followWriters();
      };
      if (node === requester) learn();
      else void this.world.pause(50).then(learn);
    }
  }

  private async listIndex(id: PartitionId) {
    const partition = this.cluster.partition(id);
    const { committed } = partition;
    const view = committed.transactions;
    const readIndex = await partition.readIndex();
    await allResolved(
      view,
      partsDelayingList(view, readIndex, { namespace: null }, () => null),
    );
    return indexRequiredByList(view, readIndex, committed.appliedIndex());
  }
}
