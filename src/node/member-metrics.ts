import { asNodeName } from '@metad/foundation';
import type { RaftNode } from '@metad/raft';
import type { PartitionStateMachines } from '../consensus/state/partition-state-machines.js';
import type { MetricDefinitions } from '../telemetry/metrics-registry.js';

/**
 * Reports the other members, so that a member is missed even if Prometheus has no target for it.
 * `isInContact` is false while this node is starting or lacks its broker. Such a node may reach
 * nobody and have an outdated list of members, so it reports none.
 */
export const memberMetrics = (
  machines: Pick<PartitionStateMachines, 'system'>,
  node: Pick<RaftNode, 'self' | 'isPeerAlive'>,
  isInContact: () => boolean,
): MetricDefinitions => ({
  'metad_member_reachable{member}': [
    '1 for each other member that answers this node, and 0 for one that does not. Members that are being removed are omitted. It is absent while this node is starting or has lost its broker.',
    () =>
      (isInContact() ? (machines.system.state()?.members ?? []) : [])
        .filter((member) => member.node !== node.self && member.leaving !== 'forGood')
        .map((member) => [member.node, Number(node.isPeerAlive(asNodeName(member.node)))] as const),
  ],
});
