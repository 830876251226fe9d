import type { NodeName } from '@metad/foundation';
import type { ConfChange, ConfState, SingleNodeConfChange } from '../entry.js';

// Membership changes as pure functions on ConfState (thesis §4). A change takes effect when it is
// appended, not when it is committed. A restarted replica therefore knows its voters without
// knowing the commit index, and the quorums of two configurations in use at the same time always
// overlap.

export const isJointConfiguration = (conf: ConfState): boolean => conf.votersOutgoing.length > 0;

export const isVoter = (conf: ConfState, node: NodeName): boolean =>
  conf.voters.includes(node) || conf.votersOutgoing.includes(node);

/** Returns true if `node` is a voter or a learner of the configuration. */
export const namesNode = (conf: ConfState, node: NodeName): boolean =>
  isVoter(conf, node) || conf.learners.includes(node);

const sorted = (nodes: Iterable<NodeName>): readonly NodeName[] => [...new Set(nodes)].sort();

/** Returns all voters and learners of a configuration, sorted. */
export const membersOf = (conf: ConfState): readonly NodeName[] =>
  sorted([...conf.voters, ...conf.votersOutgoing, ...conf.learners]);

/** Returns all voters, sorted, including the outgoing voters of a joint configuration. */
export const votersOf = (conf: ConfState): readonly NodeName[] =>
  isJointConfiguration(conf) ? sorted([...conf.voters, ...conf.votersOutgoing]) : conf.voters;

const without = (nodes: readonly NodeName[], node: NodeName): readonly NodeName[] =>
  nodes.filter((other) => other !== node);

function applyStep(conf: ConfState, step: SingleNodeConfChange): ConfState {
  const { action, node } = step;
  const voters = without(conf.voters, node);
  const learners = without(conf.learners, node);
  const learnersNext = without(conf.learnersNext, node);
  if (action === 'addVoter') {
    return { ...conf, voters: sorted([...voters, node]), learners, learnersNext };
  }
  if (action === 'remove') return { ...conf, voters, learners, learnersNext };
  // An outgoing voter becomes a learner only when the joint configuration ends.
  return conf.votersOutgoing.includes(node)
    ? { ...conf, voters, learners, learnersNext: sorted([...learnersNext, node]) }
    : { ...conf, voters, learners: sorted([...learners, node]), learnersNext };
}

const leaveJoint = (conf: ConfState): ConfState => ({
  voters: conf.voters,
  votersOutgoing: [],
  learners: sorted([...conf.learners, ...conf.learnersNext]),
  learnersNext: [],
  autoLeave: false,
});

/** Returns the configuration after a membership change, or null if the change is invalid. */
export function applyConfChange(conf: ConfState, change: ConfChange): ConfState | null {
  if (change.steps.length === 0) return isJointConfiguration(conf) ? leaveJoint(conf) : null;
  if (isJointConfiguration(conf)) return null;
  const joint = change.steps.length > 1;
  const start = joint
    ? { ...conf, votersOutgoing: conf.voters, autoLeave: change.autoLeave }
    : conf;
  const result = change.steps.reduce(applyStep, start);
  return result.voters.length === 0 ? null : result;
}
