import { asNodeName, type Clock, type NodeName } from '@metad/foundation';
import {
  createReplica,
  type ConfState,
  type Message,
  type ReplicaOptions,
} from '../../../core/index.js';
import type { JoinHandshake } from '../../../node/joining/join.js';
import { MemoryNetwork } from '../../memory/memory-network.js';
import { createConfState } from '../../replica-group.js';
import type { RetentionPlan, SimulationPlan } from '../faults/plan.js';
import { injectPlantedBug, type PlantedBug } from '../faults/planted-bugs.js';
import type {
  SimulatedMemberRegistry,
  VersionedMemberList,
} from '../members/simulated-member-registry.js';
import type { SimulatedClusterMembership } from '../members/simulated-membership-reconciler.js';
import type { Oracle } from '../oracle/oracle.js';
import type { Violation } from '../oracle/violation.js';
import type { SharedPlacement } from '../placement/simulated-placement.js';
import { NO_STATE_MACHINE_BUGS } from '../workload/kv-state-machine.js';
import { SimulatedHost } from '../world/simulated-host.js';
import type { SimulatedNetwork } from '../world/simulated-network.js';
import type { World } from '../world/world.js';
import { CoreNode } from './core-node.js';
import type { SimulatedNode } from './sim-node.js';
import { FullNode } from './full-node.js';

/** The shared objects from which the nodes of a simulation run are created. */
interface SimulationContext {
  readonly plan: SimulationPlan;
  readonly world: World;
  readonly network: SimulatedNetwork;
  readonly oracle: Oracle;
  readonly sabotage: PlantedBug | null;
  /**
   * The simulated cluster's member list, or null if the run does not simulate an operator who adds
   * and removes nodes.
   */
  readonly records: SimulatedMemberRegistry | null;
  /** The retention settings, or null if the run has no horizons. */
  readonly retention: RetentionPlan | null;
  /** Null if every member holds a replica. */
  readonly placement: SharedPlacement | null;
}

const tickMs = 20;
const electionTicks = 10;

export const namesOf = ({ voters, spares }: SimulationPlan): readonly NodeName[] =>
  Array.from({ length: voters + spares }, (_, at) => asNodeName(`n${at + 1}`));

function hostOf({ plan, world }: SimulationContext, name: NodeName): SimulatedHost {
  const rate = 1 + (world.random.fraction() * 2 - 1) * plan.drift;
  return new SimulatedHost(name, world, rate, world.random.below(5_000));
}

export function createCoreNodes(cast: SimulationContext): readonly SimulatedNode[] {
  const { plan, network, oracle, sabotage } = cast;
  const nodes = new Map<NodeName, CoreNode>();
  const names = namesOf(plan);
  const group = {
    oracle,
    bootstrap: createConfState(names.slice(0, plan.voters)),
    tickMs,
    makesUpTicks: plan.makesUpTicks,
    options: {
      electionTimeoutTicks: electionTicks,
      appendBytesMax: plan.appendBytesMax,
      inflightAppendsMax: plan.inflightAppendsMax,
    },
    snapshotEntries: plan.snapshotEntries,
    bugs: sabotage?.machine ?? NO_STATE_MACHINE_BUGS,
    createReplica: (options: ReplicaOptions) => injectPlantedBug(sabotage, createReplica(options)),
    send: (message: Message, image: Uint8Array | null): void => {
      network.send(message.from, message.to, () => nodes.get(message.to)?.receive(message, image));
    },
  };
  for (const name of names) nodes.set(name, new CoreNode(hostOf(cast, name), group));
  return [...nodes.values()];
}

export function createFullNodes(cast: SimulationContext): readonly FullNode[] {
  const { plan, world, network, oracle, sabotage } = cast;
  const names = namesOf(plan);
  const trueClock: Clock = {
    now: () => world.now,
    monotonic: () => world.now,
    after: (delayMs, callback) => world.after(delayMs, callback),
  };
  const memoryNetwork = new MemoryNetwork(trueClock, { frameBytesMax: 64 * 1024 });
  memoryNetwork.route = (from, to) => network.route(from, to);
  const nodes = new Map<NodeName, FullNode>();
  const ask = (from: NodeName, to: NodeName): Promise<JoinHandshake | null> =>
    new Promise((resolve) => {
      world.after(1_000, () => resolve(null));
      network.send(from, to, () => {
        const hello = nodes.get(to)?.hello() ?? null;
        // If the target node is down, reply with null instead of timing out. This mimics the "no
        // responders" reply of NATS.
        network.send(to, from, () => resolve(hello));
      });
    });
  const group = {
    oracle,
    bootstrap: createConfState(names.slice(0, plan.voters)),
    sabotage,
    hub: memoryNetwork,
    trueClock,
    members: cast.records === null || cast.placement !== null ? names : names.slice(0, plan.voters),
    changing: createSharedMembership(cast, nodes),
    ask,
    retention: cast.retention,
    placement: cast.placement,
    limits: {
      trimIntervalMs: plan.retention.trimIntervalMs,
      heartbeatMs: 2 * tickMs,
      electionMs: electionTicks * tickMs,
      proposalTimeoutMs: 1_500,
      quietAfterTicks: 5,
      spreadMs: 700,
      keepMarksMs: 200,
      // A move needs a leader for several round trips, so step-downs are rarer with a placement.
      slowMs: cast.placement === null ? 2 * tickMs : 200,
      slowReturnMs: 300,
      slowLeaderMs: 300,
      unwrittenBytesMax: 32 * 1024,
      snapshotEntries: plan.snapshotEntries,
      lateEntriesMax: 5,
      trailingEntries: world.random.below(20),
      snapshotChunkBytes: 1_024,
      appendBytesMax: plan.appendBytesMax,
      inflightAppendsMax: plan.inflightAppendsMax,
    },
  };
  for (const name of names) {
    nodes.set(name, new FullNode(hostOf(cast, name), group, world.random.below(1 << 30)));
  }
  return [...nodes.values()];
}

function createSharedMembership(
  { world, oracle, records, sabotage, placement }: SimulationContext,
  nodes: ReadonlyMap<NodeName, FullNode>,
): SimulatedClusterMembership | null {
  if (records === null) return null;
  // Reads of the member list bypass the simulated network and its faults. In production the list is
  // stored in a separate Raft group (partition 0). A node may still reach that group while it is
  // cut off from the Raft group under test.
  const consult = (from: NodeName): Promise<VersionedMemberList | null> =>
    new Promise((resolve) => {
      const host = nodes.get(from)?.host;
      const delay = (): number => world.random.fraction() * 20;
      host?.later(delay(), () => {
        const { latest } = records;
        // A leader's view is stale less often, because the leader makes no move while it waits.
        const odds = nodes.get(from)?.status()?.role === 'leader' ? 20 : 1;
        const isStale = placement && world.random.fraction() * odds < placement.plan.staleViewRate;
        host.later(delay() * (isStale === true ? 100 : 1), () => resolve(latest));
      });
    });
  const onProposed = (by: NodeName, conf: ConfState): void => {
    oracle.onProposed(
      by,
      conf,
      [...nodes.values()].flatMap(({ lastSeen }) => lastSeen ?? []),
      world.now,
    );
  };
  const onViolation = (fault: Violation): void => world.fail(fault);
  return { records, rushes: sabotage?.rushes === true, consult, onProposed, onViolation };
}
