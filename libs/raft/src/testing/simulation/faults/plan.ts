import { seededRandom } from '@metad/foundation';
import type { Random } from '@metad/foundation';
import type { LinkFaults } from '../world/simulated-network.js';

/**
 * The behaviour of disks in a simulation run. Times are in milliseconds, probabilities in [0, 1].
 */
export interface DiskFaults {
  readonly syncMs: number;
  /** Factor by which one node's disk is slower than the others. */
  readonly laggardFactor: number;
  /** Probability that a sync stalls for up to `stallMs`. */
  readonly stalling: number;
  readonly stallMs: number;
}

/** The kinds of faults enabled in a simulation run. Each seed selects its own combination. */
export interface EnabledFaults {
  readonly splits: boolean;
  readonly oneWay: boolean;
  readonly flapping: boolean;
  readonly crashes: boolean;
  readonly pauses: boolean;
  readonly transfers: boolean;
  readonly membership: boolean;
  readonly deadLeaderSignals: boolean;
  readonly duels: boolean;
  readonly slowDisks: boolean;
  /**
   * Enables crashing or isolating a node just after it wins an election or advances the commit
   * index.
   */
  readonly ambushes: boolean;
  readonly fullDisks: boolean;
  readonly failingSyncs: boolean;
  /** Enables the fault in which all nodes lose power at once. */
  readonly blackouts: boolean;
  /**
   * Enables the fault that damages one node's log and restarts the node. The fault is skipped in
   * runs that also inject random membership changes.
   */
  readonly bitRot: boolean;
  /**
   * Enables the fault that restarts a node with an empty disk. The node may get its original disk
   * back later.
   */
  readonly lostDisks: boolean;
  /** Enables restarting a node with an earlier copy of its disk. */
  readonly disksPutBack: boolean;
}

/** The parameters that only runs at level `retention` use. */
export interface RetentionPlan {
  /** If true, a simulated operator adds, removes and replaces nodes. */
  readonly changesMembers: boolean;
  /** Whether compacted entries are archived for ever, for a limited time, or not at all. */
  readonly archive: 'keep' | 'expiring' | 'off';
  /** Mean time between two `retain` commands, in milliseconds. */
  readonly retainEveryMs: number;
  /** Number of `retain` commands by which the horizon normally trails the log. */
  readonly periods: number;
  readonly trimIntervalMs: number;
  /** Probability that the power fails during a step of trimming. */
  readonly powerFailureRate: number;
}

/** The parameters that only runs at level `placement` use. */
export interface PlacementPlan {
  /** Number of initial members. The partition starts with replicas on three of them. */
  readonly nodes: number;
  /** Mean time between two chances to change the partition's target, in milliseconds. */
  readonly moveEveryMs: number;
  /** If true, the simulated operator also adds, removes and replaces nodes. */
  readonly changesMembers: boolean;
  /** If true, horizons move as at level `retention`. */
  readonly trims: boolean;
  /** Probability that a follower acts on a copy of the placement that is up to 2 seconds old. */
  readonly staleViewRate: number;
  /** Probability that the power fails during a step of a move. */
  readonly powerFailureRate: number;
}

/** The parameters of a simulation run, all derived from its seed before the run begins. */
export interface SimulationPlan {
  readonly seed: number;
  readonly voters: number;
  /** Number of extra nodes that are not initially members of the Raft group. */
  readonly spares: number;
  readonly links: LinkFaults;
  readonly disk: DiskFaults;
  readonly mischief: EnabledFaults;
  /** Mean time between two injected faults, in milliseconds. */
  readonly mischiefEveryMs: number;
  /**
   * Probability of injecting a fault just after a node changes role or term, or commits as leader.
   */
  readonly ambushRate: number;
  /** The nodes start at random times within this many milliseconds. */
  readonly staggerMs: number;
  /** Mean time between the simulated operator's membership changes, in milliseconds. */
  readonly ordersEveryMs: number;
  /** Probability that a fault targets the leader instead of a random node. */
  readonly leaderHunt: number;
  /** Maximum clock drift: each node's clock rate is in [1 − drift, 1 + drift]. */
  readonly drift: number;
  readonly snapshotEntries: number;
  /**
   * Controls how a simulated Raft core resumes after a process pause. If true, it receives every
   * clock tick that it missed. If false, it receives a single tick.
   */
  readonly makesUpTicks: boolean;
  readonly appendBytesMax: number;
  readonly inflightAppendsMax: number;
  readonly clients: number;
  readonly keys: number;
  /** Mean time that a client waits between two operations, in milliseconds. */
  readonly thinkMs: number;
  /** Duration of the fault injection phase, in milliseconds. */
  readonly faultsMs: number;
  /** Time within which the cluster must recover after the faults stop, in milliseconds. */
  readonly recoveryMs: number;
  readonly retention: RetentionPlan;
  readonly placement: PlacementPlan;
}

const withProbability = (random: Random, chance: number): boolean => random.fraction() < chance;

const drawLinks = (random: Random): LinkFaults => ({
  loss: withProbability(random, 0.5) ? random.fraction() * 0.15 : 0,
  duplication: withProbability(random, 0.5) ? random.fraction() * 0.2 : 0,
  delayMs: withProbability(random, 0.5) ? 1 + random.below(40) : 1,
  straggling: withProbability(random, 0.4) ? random.fraction() * 0.05 : 0,
});

const drawDisk = (random: Random): DiskFaults => ({
  syncMs: withProbability(random, 0.4) ? 1 + random.below(60) : 1,
  laggardFactor: withProbability(random, 0.4) ? 1 + random.below(30) : 1,
  stalling: withProbability(random, 0.3) ? random.fraction() * 0.003 : 0,
  stallMs: 200 + random.below(2_000),
});

const drawEnabledFaults = (random: Random, ofDisks: Random): EnabledFaults => ({
  splits: withProbability(random, 0.5),
  oneWay: withProbability(random, 0.4),
  flapping: withProbability(random, 0.3),
  crashes: withProbability(random, 0.6),
  pauses: withProbability(random, 0.4),
  transfers: withProbability(random, 0.5),
  membership: withProbability(random, 0.5),
  deadLeaderSignals: withProbability(random, 0.4),
  duels: withProbability(random, 0.4),
  slowDisks: withProbability(random, 0.4),
  ambushes: withProbability(random, 0.4),
  fullDisks: withProbability(random, 0.15),
  failingSyncs: withProbability(random, 0.2),
  bitRot: withProbability(random, 0.15),
  blackouts: withProbability(random, 0.2),
  lostDisks: withProbability(ofDisks, 0.2),
  disksPutBack: withProbability(ofDisks, 0.2),
});

const drawRetention = (random: Random): RetentionPlan => ({
  changesMembers: withProbability(random, 0.25),
  archive: withProbability(random, 0.6)
    ? 'keep'
    : withProbability(random, 0.5)
      ? 'expiring'
      : 'off',
  retainEveryMs: 50 * 2 ** (random.fraction() * 4),
  periods: 1 + random.below(8),
  trimIntervalMs: 20 + random.below(200),
  powerFailureRate: withProbability(random, 0.8) ? random.fraction() * 0.15 : 0,
});

const drawPlacement = (random: Random): PlacementPlan => ({
  nodes: 4 + random.below(3),
  moveEveryMs: 60 * 2 ** (random.fraction() * 3),
  changesMembers: withProbability(random, 0.25),
  trims: withProbability(random, 0.4),
  staleViewRate: withProbability(random, 0.6) ? random.fraction() * 0.3 : 0,
  powerFailureRate: withProbability(random, 0.7) ? random.fraction() * 0.3 : 0,
});

export function generateSimulationPlan(seed: number, faultsMs = 6_000): SimulationPlan {
  const random = seededRandom(seed ^ 0x5eed);
  const drift = withProbability(random, 0.3) ? random.fraction() * 0.3 : 0;
  return {
    seed,
    // Use three voters in most runs. With three voters, one replica's mistake is enough to break
    // the guarantees of a quorum, so bugs appear sooner.
    voters: 3 + Math.max(0, random.below(5) - 2),
    spares: random.below(3),
    links: drawLinks(random),
    disk: drawDisk(random),
    mischief: drawEnabledFaults(random, seededRandom(seed ^ 0xd15c)),
    // The mean interval between faults is log-uniform from 50 ms to 3.2 s.
    mischiefEveryMs: 50 * 2 ** (random.fraction() * 6),
    ambushRate: 0.003 * 2 ** (random.fraction() * 5),
    staggerMs: seed % 2 === 0 ? 1_000 : 0,
    ordersEveryMs: 200 * 2 ** (seededRandom(seed ^ 0x09e4).fraction() * 4),
    leaderHunt: random.fraction(),
    drift,
    snapshotEntries: withProbability(random, 0.7) ? 10 + random.below(150) : 1_000_000,
    makesUpTicks: withProbability(random, 0.2),
    appendBytesMax: withProbability(random, 0.5) ? 60 + random.below(400) : 1 << 20,
    inflightAppendsMax: withProbability(random, 0.5) ? 1 + random.below(4) : 64,
    clients: 3 + random.below(6),
    keys: 1 + random.below(3),
    thinkMs: 2 ** (1 + random.below(6)),
    faultsMs,
    recoveryMs: 30_000,
    retention: drawRetention(seededRandom(seed ^ 0x7e7a)),
    placement: drawPlacement(seededRandom(seed ^ 0x91ac)),
  };
}

/**
 * Adapts a plan to level `placement`. The partition starts with three voters, and the other nodes
 * are members without a replica. A move needs a leader for several round trips, so faults are
 * rarer and disks are faster than at the other levels, and the run is longer.
 */
export const adaptToPlacement = (plan: SimulationPlan): SimulationPlan => ({
  ...plan,
  voters: 3,
  spares: plan.placement.nodes - 3,
  mischiefEveryMs: plan.mischiefEveryMs + 300,
  disk: { ...plan.disk, syncMs: Math.ceil(plan.disk.syncMs / 4) },
  faultsMs: plan.faultsMs * 1.5,
});

const NO_FAULTS: EnabledFaults = {
  splits: false,
  oneWay: false,
  flapping: false,
  crashes: false,
  pauses: false,
  transfers: false,
  membership: false,
  deadLeaderSignals: false,
  duels: false,
  slowDisks: false,
  ambushes: false,
  fullDisks: false,
  failingSyncs: false,
  bitRot: false,
  blackouts: false,
  lostDisks: false,
  disksPutBack: false,
};

/** Restricts a simulation plan to the listed kinds of faults and overrides some of its settings. */
export interface SimulationPlanOverrides {
  readonly mischief: readonly (keyof EnabledFaults)[];
  readonly settings?: Partial<SimulationPlan>;
}

export function restrictSimulationPlan(
  plan: SimulationPlan,
  { mischief, settings }: SimulationPlanOverrides,
): SimulationPlan {
  const only = Object.fromEntries(mischief.map((kind) => [kind, true]));
  return { ...plan, ...settings, mischief: { ...NO_FAULTS, ...only } };
}
