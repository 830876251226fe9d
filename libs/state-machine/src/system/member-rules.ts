import { LEVEL_OF } from '@metad/contract';
import { recordNodeBusinessRulesFingerprint } from './active-rules.js';
import {
  acceptSystemCommand,
  rejectSystemCommand,
  type SystemCommandOfType,
  type SystemCommandDecision,
} from './decision.js';
import { holdsPlacedReplicas } from './placement-state.js';
import type { ClusterMember, SystemState } from './system-state.js';

// Nodes join and leave the cluster in several steps. Each step is idempotent, because a new leader
// may propose it again. A node name is bound to one disk id at a time, and the disk id of a removed
// member is never accepted again.

/** Returns true if the member has joined and is not leaving, so that it should hold replicas. */
export const isActiveMember = ({ disk, leaving }: ClusterMember): boolean =>
  disk !== null && leaving === undefined;

const membersMax = 15;

export function allowMemberToJoin(
  state: SystemState,
  { node }: SystemCommandOfType<'ExpectMember'>,
): SystemCommandDecision {
  const known = find(state, node);
  if (known?.disk === null) return acceptSystemCommand(state);
  if (known !== undefined)
    return rejectSystemCommand('member-known', `node ${node} is already a member of the cluster`);
  if (state.members.length === membersMax) {
    return rejectSystemCommand('members-max', `a cluster can have at most ${membersMax} members`);
  }
  return acceptSystemCommand(withMember(state, { node, disk: null }));
}

export function admitJoiningNode(
  state: SystemState,
  { node, disk, zone }: SystemCommandOfType<'AdmitDisk'>,
): SystemCommandDecision {
  const known = find(state, node);
  if (known?.disk === disk) return acceptSystemCommand(state);
  if (known?.disk !== null)
    return rejectSystemCommand(
      'member-expected',
      `the cluster is not expecting node ${node} to join`,
    );
  if (state.featureLevel >= LEVEL_OF.removedDiskCheck && state.forgotten?.[node] === disk) {
    return rejectSystemCommand(
      'disk-removed',
      `disk ${disk} of node ${node} was removed from the cluster and cannot join again`,
    );
  }
  if (state.placement === undefined) {
    return acceptSystemCommand(withMember(state, { ...known, disk }));
  }
  // Replicas start to move to a new member at once, so its zone must be known from the start.
  return acceptSystemCommand(
    withMember(state, { node, disk, ...(zone !== undefined && { zone }) }),
  );
}

export function startMemberRemoval(
  state: SystemState,
  { node, returns }: SystemCommandOfType<'DismissMember'>,
): SystemCommandDecision {
  const known = find(state, node);
  if (known === undefined)
    return rejectSystemCommand('member-exists', `node ${node} is not a member of the cluster`);
  if (known.disk === null) return acceptSystemCommand(returns ? state : withoutMember(state, node));
  if (!state.members.some((member) => member.node !== node && isActiveMember(member))) {
    return rejectSystemCommand(
      'cluster-keeps-a-member',
      `cannot remove node ${node}: it is the last member of the cluster`,
    );
  }
  const leaving = returns ? 'toReturn' : 'forGood';
  return acceptSystemCommand(withMember(unpinned(state, node), { ...known, leaving }));
}

export function finishMemberRemoval(
  state: SystemState,
  { node, disk }: SystemCommandOfType<'ForgetDisk'>,
): SystemCommandDecision {
  const known = find(state, node);
  if (known?.disk !== disk || known.leaving === undefined) return acceptSystemCommand(state);
  if (holdsPlacedReplicas(state, node)) {
    return rejectSystemCommand(
      'member-holds-replicas',
      `cannot finish removing node ${node}: some of its replicas have not moved yet`,
    );
  }
  const next = { ...state, forgotten: { ...state.forgotten, [node]: disk } };
  if (known.leaving === 'forGood') return acceptSystemCommand(withoutMember(next, node));
  // Replicas that are reserved for the replacement still count towards the node's zone.
  const zone = state.placement === undefined ? undefined : known.zone;
  return acceptSystemCommand(
    withMember(next, { node, disk: null, ...(zone !== undefined && { zone }) }),
  );
}

export function pinPartitionVoters(
  state: SystemState,
  command: SystemCommandOfType<'PinVoters'>,
): SystemCommandDecision {
  const { partition, voters } = command;
  const { [partition]: _before, ...others } = state.pinned ?? {};
  if (voters === null) return acceptSystemCommand({ ...state, pinned: others });
  if (partition > state.began.partitions) {
    return rejectSystemCommand('partition-exists', `there is no partition ${partition}`);
  }
  const names = [...new Set(voters)].sort();
  const absent = names.find((name) => !state.members.some((one) => isNamed(one, name)));
  if (absent !== undefined)
    return rejectSystemCommand(
      'member-exists',
      `node ${absent} is not a member of the cluster, has not joined yet, or is leaving`,
    );
  if (names.length > 5 || names.length % 2 === 0) {
    return rejectSystemCommand(
      'voters-are-odd',
      `a partition must have 1, 3 or 5 voters, not ${names.length}`,
    );
  }
  return acceptSystemCommand({ ...state, pinned: { ...others, [partition]: names } });
}

export function setMemberFingerprintAndZone(
  state: SystemState,
  { node, rules, zone }: SystemCommandOfType<'SetRules'>,
): SystemCommandDecision {
  const isUsual = state.rules === undefined && Object.keys(rules).length === 0;
  const next = isUsual
    ? state
    : { ...state, rules: recordNodeBusinessRulesFingerprint(state, node, rules) };
  const known = find(state, node);
  if (known === undefined || known.zone === zone) return acceptSystemCommand(next);
  const { zone: _before, ...rest } = known;
  return acceptSystemCommand(withMember(next, zone === undefined ? rest : { ...rest, zone }));
}

const isNamed = (member: ClusterMember, name: string): boolean =>
  member.node === name && isActiveMember(member);

const find = ({ members }: SystemState, node: string): ClusterMember | undefined =>
  members.find((member) => member.node === node);

const withoutMember = (state: SystemState, node: string): SystemState => ({
  ...state,
  members: state.members.filter((member) => member.node !== node),
});

function withMember(state: SystemState, member: ClusterMember): SystemState {
  const { members } = withoutMember(state, member.node);
  return { ...state, members: [...members, member].sort((a, b) => (a.node < b.node ? -1 : 1)) };
}

/**
 * Removes every operator-chosen voter list that includes the node, because a node that is leaving
 * the cluster cannot remain a voter.
 */
function unpinned(state: SystemState, node: string): SystemState {
  const { pinned } = state;
  if (pinned === undefined) return state;
  const kept = Object.entries(pinned).filter(([, voters]) => !voters.includes(node));
  return { ...state, pinned: Object.fromEntries(kept) };
}
