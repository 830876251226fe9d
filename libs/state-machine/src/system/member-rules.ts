import { recordNodeRulesFingerprint } from './active-rules.js';
import {
  acceptWithState,
  rejectSystemCommand,
  type SystemCommandOfType,
  type SystemDecision,
} from './decision.js';
import type { Member, SystemState } from './system-state.js';

// Nodes join and leave the cluster in several steps. Each step is idempotent, because a new leader
// may propose it again. A node name is bound to one disk id at a time, and the disk id of a removed
// member is never accepted again.

/** Returns true if the member has joined and is not leaving, so that it should hold replicas. */
export const isActiveMember = ({ disk, leaving }: Member): boolean =>
  disk !== null && leaving === undefined;

const membersMax = 15;

export function allowMemberToJoin(
  state: SystemState,
  { node }: SystemCommandOfType<'ExpectMember'>,
): SystemDecision {
  const known = find(state, node);
  if (known?.disk === null) return acceptWithState(state);
  if (known !== undefined)
    return rejectSystemCommand('member-known', `node ${node} is already a member of the cluster`);
  if (state.members.length === membersMax) {
    return rejectSystemCommand('members-max', `a cluster can have at most ${membersMax} members`);
  }
  return acceptWithState(withMember(state, { node, disk: null }));
}

export function admitJoiningNode(
  state: SystemState,
  { node, disk }: SystemCommandOfType<'AdmitDisk'>,
): SystemDecision {
  const known = find(state, node);
  if (known?.disk === disk) return acceptWithState(state);
  if (known?.disk !== null)
    return rejectSystemCommand(
      'member-expected',
      `the cluster is not expecting node ${node} to join`,
    );
  return acceptWithState(withMember(state, { ...known, disk }));
}

export function startMemberRemoval(
  state: SystemState,
  { node, returns }: SystemCommandOfType<'DismissMember'>,
): SystemDecision {
  const known = find(state, node);
  if (known === undefined)
    return rejectSystemCommand('member-exists', `node ${node} is not a member of the cluster`);
  if (known.disk === null) return acceptWithState(returns ? state : withoutMember(state, node));
  if (!state.members.some((member) => member.node !== node && isActiveMember(member))) {
    return rejectSystemCommand(
      'cluster-keeps-a-member',
      `cannot remove node ${node}: it is the last member of the cluster`,
    );
  }
  const leaving = returns ? 'toReturn' : 'forGood';
  return acceptWithState(withMember(unpinned(state, node), { ...known, leaving }));
}

export function finishMemberRemoval(
  state: SystemState,
  { node, disk }: SystemCommandOfType<'ForgetDisk'>,
): SystemDecision {
  const known = find(state, node);
  if (known?.disk !== disk || known.leaving === undefined) return acceptWithState(state);
  const next = { ...state, forgotten: { ...state.forgotten, [node]: disk } };
  if (known.leaving === 'forGood') return acceptWithState(withoutMember(next, node));
  return acceptWithState(withMember(next, { node, disk: null }));
}

export function pinVoters(
  state: SystemState,
  command: SystemCommandOfType<'PinVoters'>,
): SystemDecision {
  const { partition, voters } = command;
  const { [partition]: _before, ...others } = state.pinned ?? {};
  if (voters === null) return acceptWithState({ ...state, pinned: others });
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
  return acceptWithState({ ...state, pinned: { ...others, [partition]: names } });
}

export function setMemberRulesAndZone(
  state: SystemState,
  { node, rules, zone }: SystemCommandOfType<'SetRules'>,
): SystemDecision {
  const isUsual = state.rules === undefined && Object.keys(rules).length === 0;
  const next = isUsual
    ? state
    : { ...state, rules: recordNodeRulesFingerprint(state, node, rules) };
  const known = find(state, node);
  if (known === undefined || known.zone === zone) return acceptWithState(next);
  const { zone: _before, ...rest } = known;
  return acceptWithState(withMember(next, zone === undefined ? rest : { ...rest, zone }));
}

const isNamed = (member: Member, name: string): boolean =>
  member.node === name && isActiveMember(member);

const find = ({ members }: SystemState, node: string): Member | undefined =>
  members.find((member) => member.node === node);

const withoutMember = (state: SystemState, node: string): SystemState => ({
  ...state,
  members: state.members.filter((member) => member.node !== node),
});

function withMember(state: SystemState, member: Member): SystemState {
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
