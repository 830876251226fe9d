import {
  getPrefixPartitionKey,
  MetadError,
  PartitionMap,
  type CommandRequest,
} from '@metad/contract';
import { asPartitionId, delay, type PartitionId } from '@metad/foundation';
import { keyFieldsOf, partitionKeyOf } from '@metad/kinds';
import { ActiveKinds, BUILT_IN_KINDS, diffDynamicKinds, validateCommand } from '@metad/kinds/rules';
import {
  decideKindCommand,
  encodeJsonLogEntry,
  findBlockingRecords,
  partsDelayingKindCheck,
  TransactionDriver,
  type KindDeclarationCommand,
  type OpenPart,
  type PartOperations,
  type TransactionsView,
} from '@metad/state-machine';
import { NAMESPACE } from './model.js';
import { NODES, SimulatedPartition } from './simulated-partition.js';
import { ignoreFault, type World } from './world.js';

const MAP = PartitionMap.withEqualRanges(3);
const partitionOf = ({ key }: { key: string }) => MAP.ownerOf(getPrefixPartitionKey(key));
const throughJson = <Value>(value: Value): Value => JSON.parse(JSON.stringify(value));
const noReply = () => new MetadError('NO_LEADER', 'no reply');

export const allResolved = (view: TransactionsView, parts: readonly OpenPart[]) =>
  Promise.all(
    parts.map(({ index }) => new Promise<void>((done) => view.whenResolved(index, done))),
  );

/** Three nodes with real drivers and state machines, on a network that loses and repeats calls. */
export class SimulatedCluster {
  readonly partitions;
  /** The kinds as partition 0 would hold them. */
  kinds = ActiveKinds.only(BUILT_IN_KINDS);
  private readonly drivers: TransactionDriver[];
  private readonly faultRate;

  constructor(private readonly world: World) {
    this.partitions = MAP.partitions().map((id) => new SimulatedPartition(world, id));
    this.drivers = NODES.map((node) => this.createDriver(node));
    this.faultRate = world.pick([0.01, 0.03, 0.1]);
  }

  partition(id: number) {
    return this.partitions[id - 1]!;
  }

  partitionOfRecord(kind: string, id: string) {
    const { declaration } = this.kinds.registry.kind(kind)!;
    const key = partitionKeyOf(declaration, NAMESPACE, keyFieldsOf(declaration, id)!)!;
    return this.partition(partitionOf({ key }));
  }

  async send(command: string, request: CommandRequest) {
    const { partition, parts } = validateCommand(
      this.kinds.registry,
      NAMESPACE,
      command,
      request,
      partitionOf,
    );
    const driven = {
      namespace: NAMESPACE,
      command,
      request,
      parts,
      partition: asPartitionId(partition),
    };
    const driver = this.driverOf(driven.partition);
    return request.dryRun ? driver.dryRun(driven) : driver.execute(driven);
  }

  sweep() {
    for (const driver of this.drivers) this.world.spawn(driver.sweep(MAP.partitions()));
  }

  async expireLeases(partition: SimulatedPartition) {
    const { leader, term, replicas } = partition;
    const machine = replicas[leader]!;
    const due = machine.takeDueExpiries(term, this.world.clock.monotonic(), 10, 100);
    if (due.length === 0 && machine.isLeaseClockStarted(term)) return;
    const records = due.map(({ kind, namespace, key, version }) => ({
      kind,
      namespace,
      key,
      version,
    }));
    await partition.propose(
      leader,
      encodeJsonLogEntry('expiry', this.world.stamp(), { term, records }),
    );
  }

  /** Restarts a node, which forgets the transactions that it was driving. */
  async crash(node: number) {
    this.drivers[node]!.stop();
    this.drivers[node] = this.createDriver(node);
    await Promise.all(
      this.partitions.filter(({ leader }) => leader === node).map((one) => one.elect()),
    );
  }

  /** Changes a kind in every partition. A stricter kind takes effect unless a record violates it. */
  async changeKind(command: KindDeclarationCommand) {
    const next = decideKindCommand(this.kinds, command);
    const diff = diffDynamicKinds(this.kinds, next);
    this.kinds = this.kinds.following(next);
    const pending = this.kinds.applied.find(({ next }) => next !== undefined);
    const found = await Promise.all(
      this.partitions.map(async (partition) => {
        const { committed } = partition;
        while (committed.kinds.generation < diff.generation) {
          await this.world.pause(10);
          const entry = encodeJsonLogEntry('kinds', this.world.stamp(), diff);
          await partition.propose(partition.leader, entry).catch(ignoreFault);
        }
        if (pending === undefined) return [];
        const view = committed.transactions;
        await allResolved(view, partsDelayingKindCheck(view, pending.generation));
        return [...findBlockingRecords(committed, committed.kinds.registry.kind(pending.kind)!)];
      }),
    );
    if (pending === undefined) return;
    const records = found.flat().filter((record) => record !== null);
    const refused =
      records.length === 0 ? null : { reason: 'records-fit', records, count: records.length };
    if (refused === null) this.world.count(`settled ${command.type}`);
    await this.changeKind({
      type: 'SettleKind',
      kind: pending.kind,
      generation: pending.generation,
      refused,
    });
  }

  private driverOf(id: PartitionId) {
    return this.drivers[
      this.world.pick(NODES.filter((node) => this.partition(id).seemsLedBy(node)))
    ]!;
  }

  private createDriver(node: number) {
    const isAlive = () => this.drivers[node] === driver;
    const ifAlive = <Result>(action: () => Promise<Result>) =>
      isAlive() ? action() : Promise.reject(noReply());
    const call = <Result>(id: PartitionId, operation: (peer: PartOperations) => Promise<Result>) =>
      ifAlive(() => this.call(() => operation(this.driverOf(id).partLeader)));
    const driver: TransactionDriver = new TransactionDriver({
      clock: this.world.clock,
      stamp: this.world.stamp,
      partitionOf,
      leads: (id) => isAlive() && this.partition(id).seemsLedBy(node),
      machine: (id) => this.partition(id).replicas[node]!,
      propose: (id, entry) => ifAlive(() => this.partition(id).propose(node, entry)),
      linearize: (id) => this.partition(id).propose(node, null),
      readIndex: (id) => this.partition(id).readIndex(),
      admit: () => {
        if (this.isFault(0.2)) throw new MetadError('QUOTA_EXCEEDED', 'not admitted');
        return null;
      },
      peers: {
        prepare: (id, payload) => call(id, (peer) => peer.prepare(id, throughJson(payload))),
        resolve: (id, payload) => call(id, (peer) => peer.resolve(id, throughJson(payload))),
        status: (id, request) => call(id, (peer) => peer.status(id, throughJson(request))),
        dryRun: (id, payload) => call(id, (peer) => peer.dryRun(id, throughJson(payload))),
      },
    });
    return driver;
  }

  /** Delivers a call once, twice or never, and may lose its reply. */
  private async call<Result>(deliver: () => Promise<Result>): Promise<Result> {
    const { world } = this;
    const travel = async () => {
      if (!this.isFault(0.5)) return world.pause(this.isFault(1) ? 400 : 5);
      await delay(world.clock, 600);
      throw noReply();
    };
    if (this.isFault(3)) world.spawn(world.pause(600).then(deliver));
    await travel();
    return throughJson(await deliver().finally(travel));
  }

  private isFault(weight: number) {
    return this.world.isActive && this.world.chance(this.faultRate * weight);
  }
}
