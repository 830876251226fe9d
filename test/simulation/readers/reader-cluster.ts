// Nodes with the real watch service and `NamedReaders`, in virtual time. Consensus is replaced by one
// list of committed entries, which each node applies at its own pace.
import { MetadClient } from '@metad/client';
import { ManualClock, MemoryBroker } from '@metad/client/testing';
import {
  createNatsSubjectBuilders,
  formatMultiPartitionPosition,
  MetadError,
} from '@metad/contract';
import { delay, PeriodicTask } from '@metad/foundation';
import {
  FEATURE_LEVELS,
  NamedReaders,
  READER_SWEEP_MS,
  RegisteredModels,
} from '@metad/state-machine';
import { ReaderTable } from '../../../libs/state-machine/src/readers/reader-table.js';
import { TestRequest } from '../../../src/transport/testing/test-request.js';
import type { WatchService } from '@metad/reads';
import { FakeWatchLog } from '../../../src/watch/testing/fake-watch-log.js';
import { WatchTestNode } from '../../../src/watch/testing/watched-node.js';

const subjects = createNatsSubjectBuilders('metad.v1');
const noLeader = () => new MetadError('NO_LEADER', 'no leader answers');

class SimulatedNode {
  /** A lagging node applies entries only when a barrier needs them. */
  lags = false;
  /** A cut-off node serves its clients, but reaches no other node. */
  isCutOff = false;
  /** The requests of clients that wait for this node while it is frozen. Otherwise null. */
  backlog: (() => void)[] | null = null;
  /** The delay of this node's registrations. */
  registrationDelayMs = 1;
  readonly readers: NamedReaders;
  readonly models: RegisteredModels;
  readonly service: WatchService;
  readonly connection;
  private readonly log: FakeWatchLog;
  private readonly sweeps: PeriodicTask;
  private applied = 0;

  constructor(
    readonly name: string,
    private readonly cluster: ReaderCluster,
  ) {
    const { clock } = cluster;
    this.log = new FakeWatchLog(cluster.partitions.length);
    const watches = new WatchTestNode(this.log);
    Object.defineProperty(watches, 'now', { get: () => clock.monotonic() });
    const { sessions } = watches;
    this.connection = cluster.broker.connect();
    const ports = this.ports(sessions);
    this.readers = new NamedReaders(ports);
    this.models = new RegisteredModels(ports, this.readers);
    this.service = watches.createService(
      { node: name, clock, snapshotBarrier: { wait: () => this.barrier() } },
      watches.createDelivery(this.connection),
      this.readers,
      this.models,
    );
    this.sweeps = new PeriodicTask(clock, READER_SWEEP_MS, async () => {
      await Promise.all([this.readers.sweep(), this.models.sweep()]);
    });
    this.service.start();
    this.sweeps.start();
  }

  get handlers() {
    return { ...this.readers.handlers, ...this.models.handlers };
  }

  apply(count = this.cluster.entries.length) {
    for (; this.applied < count; this.applied += 1) {
      const { partition, changes } = this.cluster.entries[this.applied];
      this.log.append(partition, ...changes);
    }
  }

  /** Stops the node's sweeps and requests. It also misses the closing of its watches. */
  freeze() {
    this.isCutOff = true;
    this.backlog = [];
    this.connection.cut();
    void this.sweeps.stop();
  }

  thaw() {
    const { backlog } = this;
    Object.assign(this, { isCutOff: false, backlog: null });
    this.connection.restore();
    this.sweeps.start();
    for (const resume of backlog) resume();
  }

  kill() {
    this.isCutOff = true;
    this.connection.cut();
    this.service.stop();
    void this.sweeps.stop();
  }

  private async barrier() {
    const [{ length }, heads] = [this.cluster.entries, new Map(this.cluster.heads)];
    await this.cross();
    this.apply(length);
    return heads;
  }

  private async cross(delayMs = 1) {
    await delay(this.cluster.clock, delayMs);
    if (this.isCutOff) throw noLeader();
  }

  private ports(sessions) {
    const { cluster } = this;
    const asLeader = async (act) => {
      await this.cross();
      if (cluster.leader !== this) throw noLeader();
      return act();
    };
    const askMember = async (name, call, request) => {
      const node = cluster.nodes.find((one) => one.name === name);
      return node.isCutOff || this.isCutOff ? null : node.handlers[call](request);
    };
    return {
      clock: cluster.clock,
      partitions: () => cluster.partitions,
      partitionOf: () => 1,
      ledTables: () => new Map(cluster.leader === this ? [[1, cluster.table]] : []),
      readTable: () => asLeader(() => cluster.table),
      commit: (payload) =>
        asLeader(() => cluster.table.apply(payload, cluster.append(1), 0, cluster.level)),
      registeringMs: () => cluster.clock.monotonic() - cluster.registeringSince,
      readPosition: async () => formatMultiPartitionPosition('aa', await this.barrier()),
      countWatches: ({ namespace, kind }) => sessions.countOfKind(namespace, kind),
      bucketsOf: () => [],
      askLeader: async (call, request) => {
        await this.cross(call === 'register' ? this.registrationDelayMs : 1);
        return cluster.leader.handlers[call](request);
      },
      askMember,
      askMembers: async (call, request) => {
        const ask = async ({ name }) => [name, await askMember(name, call, request)];
        return new Map(await Promise.all(cluster.nodes.map(ask)));
      },
    };
  }
}

export class ReaderCluster {
  readonly clock = new ManualClock();
  readonly broker = new MemoryBroker(false);
  readonly table = new ReaderTable();
  readonly entries = [];
  readonly heads: Map<number, number>;
  readonly nodes: SimulatedNode[];
  leader: SimulatedNode;
  readonly level = FEATURE_LEVELS.length;
  registeringSince = -Infinity;

  /** With one partition, the registrations share the log of the records, as in a gathered namespace. */
  constructor(
    readonly partitions: number[],
    private readonly random,
  ) {
    this.heads = new Map(partitions.map((partition) => [partition, 0]));
    this.nodes = ['n1', 'n2', 'n3'].map((name) => new SimulatedNode(name, this));
    [this.leader] = this.nodes;
    this.broker.connect().subscribe(subjects.watches, {
      callback: (_error, message) => void this.serve(message),
    });
  }

  append(partition, ...changes) {
    this.entries.push({ partition, changes });
    this.heads.set(partition, this.heads.get(partition) + 1);
    for (const node of this.nodes) if (!node.lags && !node.isCutOff) node.apply();
    return this.heads.get(partition);
  }

  /** Gives the partition's only tenant a higher epoch. */
  write(partition = 1) {
    const [key, epoch] = [`t${partition}`, this.entries.length + 1];
    const index = this.append(partition, { kind: 'tenant', key, value: { tenantId: key, epoch } });
    return { key, epoch, position: `m1.aa.${partition}.${index}` };
  }

  restart(node) {
    node.kill();
    const started = new SimulatedNode(node.name, this);
    this.nodes[this.nodes.indexOf(node)] = started;
    if (this.leader === node) this.leader = started;
  }

  /** Returns a client in a process of its own. While that is paused, only its clock advances. */
  async connect(options = {}) {
    const { clock, random } = this;
    let held = null;
    const run = (task) => (held === null ? task() : held.push(task));
    const connection = this.broker.connect();
    const subscribe = connection.subscribe.bind(connection);
    connection.subscribe = (subject, { callback }) =>
      subscribe(subject, { callback: (...message) => run(() => callback(...message)) });
    const client = await MetadClient.over(connection, {
      namespace: 'prod',
      random,
      onWarning: () => undefined,
      clock: {
        now: () => clock.now(),
        monotonic: () => clock.monotonic(),
        after: (ms, callback) => {
          let isCancelled = false;
          const cancel = clock.after(ms, () => run(() => isCancelled || callback()));
          return () => {
            isCancelled = true;
            cancel();
          };
        },
      },
      ...options,
    });
    const resume = () => {
      const tasks = held ?? [];
      held = null;
      for (const task of tasks) task();
    };
    return { client, connection, pause: () => void (held ??= []), resume };
  }

  private async serve({ data, reply }) {
    const { node: name, ping } = JSON.parse(Buffer.from(data).toString());
    const node = this.nodes.find((one) => one.name === name) ?? this.nodes[this.random.below(3)];
    if (node.backlog) await new Promise((resolve) => node.backlog.push(resolve));
    // A node would delay its reply to a ping by an unseeded time.
    const body = ping
      ? { node: node.name }
      : await node.service.openOrClose(new TestRequest(['prod'], data)).catch((e) => e.toBody());
    node.connection.publish(reply, JSON.stringify(body));
  }
}
