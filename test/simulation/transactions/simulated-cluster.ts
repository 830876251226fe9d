import {
  getPrefixPartitionKey,
  MetadError,
  PartitionMap,
  type CommandRequest,
} from '@metad/contract';
import { asPartitionId, delay, type PartitionId } from '@metad/foundation';
import { keyFieldsOf, partitionKeyOf } from '@metad/kinds';
import {
  ActiveKinds,
  BUILT_IN_KINDS,
  diffAppliedKinds,
  validateCommand,
  type AppliedKind,
} from '@metad/kinds/rules';
import {
  decideKindCommand,
  encodeJsonLogEntry,
  KindChangeJob,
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
export const partitionOf = ({ key }: { key: string }) => MAP.ownerOf(getPrefixPartitionKey(key));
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

  /** Sends a table writer's request to all nodes. It may be late, or lost. */
  setHold(isHeld: boolean) {
    for (const { hold } of this.drivers.filter(() => !this.isFault(3))) {
      this.world.spawn(this.world.pause(3).then(() => (isHeld ? hold.begin() : hold.release())));
    }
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
    const kind = command.type === 'ApplyKind' ? String(command.written['kind']) : command.kind;
    this.decide(command);
    const pending = this.kinds.find(kind);
    const found = await Promise.all(
      this.partitions.map(async (partition) => {
        await this.propagateKinds(partition);
        return pending?.next === undefined ? [] : this.runJob(partition, pending);
      }),
    );
    if (pending?.next === undefined) return;
    const records = found.flat();
    const refused =
      records.length === 0 ? null : { reason: 'records-fit', records, count: records.length };
    if (refused === null) this.world.count(`settled ${command.type}`);
    await this.changeKind({ type: 'SettleKind', kind, generation: pending.generation, refused });
  }

  /** The running `changeKind` performs the last step, if the cancelled change needs one. */
  cancelChange(kind: string) {
    const { generation } = this.kinds.find(kind)!;
    const refused = { reason: 'cancelled', records: [], count: 0 };
    this.decide({ type: 'SettleKind', kind, generation, refused });
  }

  private decide(command: KindDeclarationCommand) {
    this.kinds = this.kinds.following(decideKindCommand(this.kinds, command, this.world.level));
  }

  private async propagateKinds(partition: SimulatedPartition) {
    const { committed } = partition;
    // A partition that lags behind leaves time to delete a target under older kinds.
    if (this.world.hasReferences && this.world.chance(0.3)) await this.world.pause(600);
    while (committed.kinds.generation < this.kinds.generation) {
      await this.world.pause(10);
      // The partition may apply another entry first, so the difference is valid for any generation.
      const removed = this.kinds.find('note') === null ? ['note'] : [];
      const diff = { ...diffAppliedKinds(committed.kinds, this.kinds), removed };
      const entry = encodeJsonLogEntry('kinds', this.world.stamp(), diff);
      await partition.propose(partition.leader, entry).catch(ignoreFault);
    }
  }

  /** Runs one step of a change, anew in each term. Returns the records that block the change. */
  private async runJob(partition: SimulatedPartition, { kind, generation }: AppliedKind) {
    const { id, committed: machine } = partition;
    const ports = this.world.jobPorts({
      execute: (driven) => this.driverOf(id).execute(driven),
      findMissingTargets: (...args) => this.driverOf(id).findMissingTargets(...args),
    });
    const isPending = () => this.kinds.find(kind)?.generation === generation;
    // A late job leaves time for writes to records that it has not visited.
    if (kind === 'user' && this.world.chance(0.3)) await this.world.pause(600);
    while (isPending()) {
      const { term } = partition;
      const job = new KindChangeJob(ports, { partition: id, machine, kind, generation });
      while (partition.term === term && isPending()) {
        if ((await job.advance()) === 'finished') return job.blocking.records;
        await this.world.pause(30);
      }
      await job.close();
    }
    return [];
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
      partitions: () => MAP.partitions(),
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
        probe: (id, probe) => call(id, (peer) => peer.probe(id, throughJson(probe))),
        awaitOutcomes: (id, request) =>
          call(id, (peer) => peer.awaitOutcomes(id, throughJson(request))),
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
