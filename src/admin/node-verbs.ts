import { z } from 'zod';
import type { Hello, RaftNode } from '@metad/raft';
import type { NodeFacts } from '../common/node-facts.js';
import type { LevelRaises } from '../consensus/membership/level-raises.js';
import type { ToldRules } from '../consensus/membership/rules-agreement.js';
import type { Asker } from '../consensus/membership/membership.js';
import type { PartitionDirectory } from '../consensus/partition-directory.js';
import { changes, NOTHING, reads, type AdminRouter } from './admin-router.js';
import type { SystemLeader } from './system-leader.js';

export interface NodeVerbSources {
  readonly facts: NodeFacts;
  readonly levels: LevelRaises;
  readonly hello: () => Hello;
  readonly onHello: (asker: Asker) => void;
  /** Wall clock of this node. */
  readonly now: () => number;
  /** Another node says which rules its program has. */
  readonly onRules: (told: ToldRules) => Promise<void>;
}

const name = z.string().regex(/^[A-Za-z0-9_-]{1,64}$/);
const toldRules = z.strictObject({
  node: name,
  zone: name.nullable(),
  rules: z.record(z.string(), z.string()),
});

/** What a node says of itself when it asks; one with an empty disk may become a member by it. */
const greeting = z.looseObject({
  node: name,
  identity: z.string().regex(/^[0-9a-f]{24}$/),
  hasLog: z.boolean(),
  former: z.array(z.string()).max(64).default([]),
});

/** Who this node is and what it knows. */
export function registerNodeVerbs(
  router: AdminRouter,
  { facts, levels, hello, onHello, now, onRules }: NodeVerbSources,
): void {
  router.register('node', {
    hello: reads(greeting, (asker) => {
      onHello(asker);
      return hello();
    }),
    describe: reads(NOTHING, () => ({ ...facts, ...levels.own() })),
    clock: reads(NOTHING, () => ({ now: now() })),
    rules: changes(toldRules, async (told) => {
      await onRules(told);
      return {};
    }),
  });
}

/** What can be drained: the lifecycle of this node. */
export interface Drainable {
  readonly state: string;
  drain(): Promise<void>;
  undrain(): void;
}

export function registerDrainVerbs(router: AdminRouter, node: Drainable): void {
  router.register('node', {
    drain: changes(NOTHING, async () => {
      await node.drain();
      return { state: node.state };
    }),
    undrain: changes(NOTHING, () => {
      node.undrain();
      return { state: node.state };
    }),
  });
}

const raise = z.strictObject({ dryRun: z.boolean().default(false) });
/** Until the leader has asked all members and committed the new level. */
const raiseMs = 5_000;

/**
 * `cluster.map`: where keys live; what a client routes by. `cluster.raise`: the feature level;
 * `raise-here` is what the leader of partition 0 does for it.
 */
export function registerClusterVerbs(
  router: AdminRouter,
  directory: PartitionDirectory,
  node: RaftNode,
  leader: SystemLeader,
  levels: LevelRaises,
): void {
  const map = reads(NOTHING, () => {
    const { clusterId, incarnation, featureLevel } = directory.cluster();
    const map = directory.map();
    const leaders = map.partitions().map((partition) => node.leaderOf(partition));
    return { clusterId, incarnation, featureLevel, map: map.data, leaders };
  });
  router.register('cluster', {
    map,
    raise: changes(raise, (body) =>
      leader.do(['cluster', 'raise-here', body], raiseMs, () => levels.raise(body.dryRun)),
    ),
    'raise-here': changes(raise, (body) => leader.here(() => levels.raise(body.dryRun))),
  });
}
