import { MetadError } from '@metad/contract';
import { delay, nodeName, type Clock, type NodeName, type PartitionId } from '@metad/foundation';
import { disksOf, firstReplicas } from '@metad/state-machine';
import { joinCluster, type Beginning, type ConfState, type Hello } from '@metad/raft';
import type { Configuration } from '../config/configuration.js';
import type { Logger } from '../common/logger.js';
import type { LiveEventSource } from '../events/live-event-source.js';
import type { ClusterBirth } from './membership/cluster-birth.js';
import type { ClockWatch } from './comparison/clock-watch.js';
import type { StateComparison } from './comparison/state-comparison.js';
import type { Consensus } from './consensus.js';
import type { KindChanges } from './kinds/kind-changes.js';
import type { KindCheck } from './kinds/kind-check.js';
import type { KindsUptake } from './kinds/kinds-uptake.js';
import type { KnownKinds } from './known-kinds.js';
import type { LeaseExpiry } from './log/lease-expiry.js';
import type { OpenedRaft } from './opened-raft.js';
import type { PartitionDirectory } from './partition-directory.js';
import { SYSTEM_PARTITION, type PartitionMachines } from './partition-machines.js';
import type { Membership } from './membership/membership.js';
import type { PeerAdmin } from './membership/peer-admin.js';
import type { LevelRaises } from './membership/level-raises.js';
import type { RulesAgreement } from './membership/rules-agreement.js';

const pollMs = 50;
const helloTimeoutMs = 1_000;
const catchUpTimeoutMs = 1_000;
/** Partitions that are asked about at once: thousands would only keep one another waiting. */
const catchUpsMax = 64;

/** The parts of the stage, made by its module. */
export interface ConsensusParts {
  readonly raft: OpenedRaft;
  readonly events: LiveEventSource;
  readonly consensus: Consensus;
  readonly directory: PartitionDirectory;
  readonly kinds: KnownKinds;
  readonly uptake: KindsUptake;
  readonly check: KindCheck;
  readonly changes: KindChanges;
  readonly machines: PartitionMachines;
  readonly birth: ClusterBirth;
  readonly leases: LeaseExpiry;
  readonly members: Membership;
  readonly peers: PeerAdmin;
  readonly clocks: ClockWatch;
  readonly states: StateComparison;
  readonly rules: RulesAgreement;
  readonly levels: LevelRaises;
}

/** Brings this node into its cluster and keeps its replicas open as partition 0 says. */
export class ConsensusStage {
  private opening: Promise<void> = Promise.resolve();
  private isStopped = false;

  constructor(
    private readonly configuration: Configuration,
    readonly parts: ConsensusParts,
    private readonly clock: Clock,
    private readonly logger: Logger,
  ) {}

  get directory(): PartitionDirectory {
    return this.parts.directory;
  }

  /** What this node answers to a peer that wants to know whether the cluster exists. */
  hello(): Hello {
    const { node, cluster, members, partitions } = this.configuration;
    const { machines } = this.parts;
    const { disk, log, node: raft } = this.parts.raft;
    const found = log.recovered();
    const system = found.find(({ partition }) => partition === SYSTEM_PARTITION);
    const commit = raft.status(SYSTEM_PARTITION)?.commit ?? system?.hardState.commit ?? 0;
    // Before anything is committed the history has just begun, with the disks remembered here.
    const disks = commit === 0 ? disk.members?.disks : undefined;
    return {
      node,
      cluster,
      members,
      partitions,
      ...(machines.members ?? { disks: null, asOf: 0 }),
      identity: disk.own,
      hasLog: found.length > 0 || raft.partitions().length > 0,
      forgotten: [...disk.forgotten],
      began: machines.system.state()?.began ?? (disks ? { disks, partitions } : null),
    };
  }

  /** What all that belong to the cluster, shall, or did answer to that, as far as they do. */
  async greet(): Promise<readonly Hello[]> {
    const { system, members } = this.parts.machines;
    const { members: expected = [], forgotten } = system.state() ?? {};
    const known = [...expected.map(({ node }) => node), ...Object.keys(forgotten ?? {})];
    const names = [...new Set([...Object.keys(members?.disks ?? {}), ...known])].map(nodeName);
    const others = names.filter((name) => name !== this.configuration.node);
    const answers = await Promise.all(others.map((peer) => this.ask(peer)));
    return answers.filter((answer): answer is Hello => answer !== null);
  }

  onServing(listener: (partition: PartitionId, serving: boolean) => void): void {
    this.parts.raft.node.onLeaderChange(({ partition, serving }) => {
      if (partition !== SYSTEM_PARTITION) listener(partition, serving);
    });
  }

  async start(): Promise<void> {
    const { raft, directory, birth, leases, clocks, states, changes, rules } = this.parts;
    const { members, levels } = this.parts;
    raft.node.onLeaderChange(({ partition, term, leader, serving }) =>
      this.logger.debug({ partition, term, leader, serving }, 'leadership changed'),
    );
    const { members: list, began } = await joinCluster({
      hello: this.hello(),
      identity: raft.disk,
      ask: (peer) => this.ask(peer),
      clock: this.clock,
      onWaiting: (reason) => this.logger.warn({ reason }, 'waiting to take part'),
    });
    this.parts.machines.hear(list);
    await raft.node.start();
    directory.onChange(({ incarnation, former = [], forgotten = {}, ...state }) => {
      const asOf = this.parts.machines.system.appliedIndex();
      const list = { disks: disksOf(state), asOf, incarnation, former };
      this.opening = this.opening.then(async () => {
        await raft.disk.remember(list, Object.values(forgotten));
        await this.openPartitions();
      });
    });
    await this.open(SYSTEM_PARTITION, began ?? list);
    // Only now: a newcomer without a log must ask again who it is.
    if (raft.disk.members === null) await raft.disk.remember(list);
    birth.rounds.start(0);
    rules.start(() => {
      this.opening = this.opening.then(() => this.openPartitions());
    });
    leases.rounds.start();
    if (this.configuration.levelRaise === 'auto') levels.rounds.start();
    changes.rounds.start();
    members.rounds.start();
    clocks.start();
    states.start();
  }

  /**
   * Resolves once the map is known and every replica of this node is open, has a leader, and has
   * applied what was acknowledged before: whoever restarts nodes one by one waits for this, else
   * the next one that stops would leave commands waiting for this one to catch up.
   */
  async untilServing(): Promise<void> {
    const { directory, raft } = this.parts;
    while (!this.isStopped) {
      await this.opening;
      if (directory.known) {
        const partitions = directory.map().partitions();
        if (partitions.every((partition) => raft.node.leaderOf(partition) !== null)) {
          // Partition 0 too: a kind that was applied while this node was away.
          const waiting = [SYSTEM_PARTITION, ...partitions].values();
          const catchUp = async (): Promise<void> => {
            for (const partition of waiting) await this.caughtUp(partition);
          };
          await Promise.all(Array.from({ length: catchUpsMax }, catchUp));
          return;
        }
      }
      await delay(this.clock, pollMs);
    }
  }

  /** A replica that cannot be read is for readiness to report, not to be waited for. */
  private async caughtUp(partition: PartitionId): Promise<void> {
    const { raft, consensus } = this.parts;
    while (!this.isStopped) {
      const state = raft.node.status(partition)?.state;
      if (state === undefined || state === 'corrupt' || state === 'stopped') return;
      try {
        await consensus.linearize(partition, catchUpTimeoutMs);
        return;
      } catch (error) {
        if (!(error instanceof MetadError)) throw error;
        await delay(this.clock, pollMs);
      }
    }
  }

  /** Gives all leadership away, as far as others can take it; see `undrain`. */
  drain(timeoutMs: number): Promise<void> {
    return this.parts.raft.node.drain(timeoutMs);
  }

  undrain(): void {
    this.parts.raft.node.undrain();
  }

  /** Partitions that this node leads. */
  leads(): number {
    return this.parts.raft.node.stats().leaders;
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    const { birth, leases, clocks, states, changes, rules, members, levels, raft } = this.parts;
    const rounds = [birth, leases, changes, rules, members, levels].map((part) => part.rounds);
    const working = [...rounds, clocks, states];
    for (const part of working) void part.stop();
    await raft.close();
  }

  private async ask(peer: NodeName): Promise<Hello | null> {
    const { peers, machines } = this.parts;
    const about = this.hello();
    const heard = await peers.askOrNull<Hello>(peer, 'node', 'hello', about, helloTimeoutMs);
    if (heard !== null && heard.disks !== null) machines.hear(heard);
    return heard;
  }

  private async openPartitions(): Promise<void> {
    const { directory, rules } = this.parts;
    if (!rules.mayDecide) return;
    const { began } = directory.cluster();
    for (const partition of directory.map().partitions()) {
      if (!this.isStopped) await this.open(partition, began);
    }
  }

  /** A disk that was not there in the beginning takes in what the others have before it votes. */
  private open(partition: PartitionId, began: Pick<Beginning, 'disks'>): Promise<void> {
    const { node, disk } = this.parts.raft;
    const conf: ConfState = {
      ...firstReplicas(began, partition),
      votersOutgoing: [],
      learnersNext: [],
      autoLeave: false,
    };
    return node.openPartition(partition, conf, began.disks[node.self] !== disk.own);
  }
}
