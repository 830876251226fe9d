import { kindsStateAfter } from '@metad/kinds/rules';
import { initialRulesFingerprints } from './active-rules.js';
import {
  acceptWithState,
  rejectSystemCommand,
  type SystemCommandOfType,
  type SystemDecision,
} from './decision.js';
import { beginIncarnation } from './incarnation-rules.js';
import {
  admitJoiningNode,
  startMemberRemoval,
  allowMemberToJoin,
  finishMemberRemoval,
  pinVoters,
  setMemberRulesAndZone,
} from './member-rules.js';
import { setQuota } from './quota-rules.js';
import type { Member, SystemCommand, SystemState } from './system-state.js';

/** Returns the system state after a command, or a rejection. Has no side effects. */
export function decideSystemCommand(
  state: SystemState | null,
  command: SystemCommand,
): SystemDecision {
  if (command.type === 'InitCluster') return initCluster(state, command);
  if (state === null)
    return rejectSystemCommand('cluster-exists', 'the cluster has not been bootstrapped yet');
  switch (command.type) {
    case 'ExpectMember':
      return allowMemberToJoin(state, command);
    case 'AdmitDisk':
      return admitJoiningNode(state, command);
    case 'DismissMember':
      return startMemberRemoval(state, command);
    case 'ForgetDisk':
      return finishMemberRemoval(state, command);
    case 'PinVoters':
      return pinVoters(state, command);
    case 'RaiseFeatureLevel':
      return raiseLevel(state, command);
    case 'SetRules':
      return setMemberRulesAndZone(state, command);
    case 'NoteBackup':
      return noteBackup(state, command);
    case 'SetQuota':
      return setQuota(state, command);
    case 'BeginIncarnation':
      return beginIncarnation(state, command);
    case 'ChangeKinds':
      return changeKinds(state, command);
  }
}

/**
 * Applies a change to the dynamic kinds only if they have not changed since it was prepared. If two
 * changes are submitted concurrently, the second one is rejected.
 */
function changeKinds(
  state: SystemState,
  command: SystemCommandOfType<'ChangeKinds'>,
): SystemDecision {
  const { from, step } = command;
  const { generation } = state.kinds;
  if (generation === from)
    return acceptWithState({ ...state, kinds: kindsStateAfter(state.kinds, step) });
  return rejectSystemCommand(
    'kinds-move-on',
    `the kinds were changed concurrently (generation ${generation}, expected ${from}); try again`,
  );
}

function initCluster(
  state: SystemState | null,
  command: SystemCommandOfType<'InitCluster'>,
): SystemDecision {
  if (state !== null)
    return rejectSystemCommand('cluster-begins-once', 'the cluster has already been bootstrapped');
  const { clusterId, incarnation, began, featureLevel = 1, rules } = command;
  const members = Object.keys(began.disks)
    .sort()
    .map((node): Member => ({ node, disk: began.disks[node] as string }));
  const kinds = { generation: 0, applied: [] };
  const begun = { clusterId, incarnation, featureLevel, began, members, kinds };
  return acceptWithState({ ...begun, ...initialRulesFingerprints(rules) });
}

function raiseLevel(
  state: SystemState,
  { level, knownBy }: SystemCommandOfType<'RaiseFeatureLevel'>,
): SystemDecision {
  if (level < state.featureLevel) {
    return rejectSystemCommand(
      'level-never-falls',
      `cannot lower the feature level: the cluster is already at level ${state.featureLevel}`,
    );
  }
  if (level === state.featureLevel) return acceptWithState(state);
  return acceptWithState({ ...state, featureLevel: level, levelKnownBy: knownBy });
}

/** First feature level at which partition 0 records backups. */
export const BACKUP_TRACKING_FEATURE_LEVEL = 2;

/**
 * Returns the time up to which the newest backup contains every commit. Returns 0 if there is no
 * backup, and null if the cluster's feature level is too low to track backups.
 */
export const newestBackupTime = (
  state: Pick<SystemState, 'featureLevel' | 'backedUpUntil'> | null,
): number | null =>
  state === null || state.featureLevel < BACKUP_TRACKING_FEATURE_LEVEL
    ? null
    : (state.backedUpUntil ?? 0);

function noteBackup(
  state: SystemState,
  { until }: SystemCommandOfType<'NoteBackup'>,
): SystemDecision {
  const newest = newestBackupTime(state);
  if (newest === null) {
    return rejectSystemCommand(
      'level-knows-backups',
      `recording a backup requires feature level ${BACKUP_TRACKING_FEATURE_LEVEL}`,
    );
  }
  return acceptWithState(until <= newest ? state : { ...state, backedUpUntil: until });
}
