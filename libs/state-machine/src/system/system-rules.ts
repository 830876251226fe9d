import { stateAfter } from '@metad/kinds/rules';
import { agreedFrom } from './agreed-rules.js';
import { becomes, refuse, type CommandOf, type SystemDecision } from './decision.js';
import { beginIncarnation } from './incarnation-rules.js';
import {
  admitDisk,
  dismissMember,
  expectMember,
  forgetDisk,
  pinVoters,
  tellAbout,
} from './member-rules.js';
import { setQuota } from './quota-rules.js';
import type { Member, SystemCommand, SystemState } from './system-state.js';

/** Returns the system state after a command, or a rejection. Has no side effects. */
export function decideSystem(state: SystemState | null, command: SystemCommand): SystemDecision {
  if (command.type === 'InitCluster') return initCluster(state, command);
  if (state === null) return refuse('cluster-exists', 'the cluster has not been bootstrapped yet');
  switch (command.type) {
    case 'ExpectMember':
      return expectMember(state, command);
    case 'AdmitDisk':
      return admitDisk(state, command);
    case 'DismissMember':
      return dismissMember(state, command);
    case 'ForgetDisk':
      return forgetDisk(state, command);
    case 'PinVoters':
      return pinVoters(state, command);
    case 'RaiseFeatureLevel':
      return raiseLevel(state, command);
    case 'SetRules':
      return tellAbout(state, command);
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

/** Applies a change to the kinds only at the expected generation, so one of two rivals fails. */
function changeKinds(state: SystemState, command: CommandOf<'ChangeKinds'>): SystemDecision {
  const { from, step } = command;
  const { generation } = state.kinds;
  if (generation === from) return becomes({ ...state, kinds: stateAfter(state.kinds, step) });
  return refuse('kinds-move-on', `the kinds were changed concurrently (generation ${generation}, expected ${from}); try again`);
}

function initCluster(state: SystemState | null, command: CommandOf<'InitCluster'>): SystemDecision {
  if (state !== null) return refuse('cluster-begins-once', 'the cluster has already been bootstrapped');
  const { clusterId, incarnation, began, featureLevel = 1, rules } = command;
  const members = Object.keys(began.disks)
    .sort()
    .map((node): Member => ({ node, disk: began.disks[node] as string }));
  const kinds = { generation: 0, applied: [] };
  const begun = { clusterId, incarnation, featureLevel, began, members, kinds };
  return becomes({ ...begun, ...agreedFrom(rules) });
}

function raiseLevel(
  state: SystemState,
  { level, knownBy }: CommandOf<'RaiseFeatureLevel'>,
): SystemDecision {
  if (level < state.featureLevel) {
    return refuse('level-never-falls', `cannot lower the feature level: the cluster is already at level ${state.featureLevel}`);
  }
  if (level === state.featureLevel) return becomes(state);
  return becomes({ ...state, featureLevel: level, levelKnownBy: knownBy });
}

/** First feature level at which partition 0 records backups. */
export const BACKUPS_LEVEL = 2;

/**
 * Returns the time up to which the newest backup is complete, 0 if there is no backup, or null if
 * the feature level does not record backups.
 */
export const newestBackup = (
  state: Pick<SystemState, 'featureLevel' | 'backedUpUntil'> | null,
): number | null =>
  state === null || state.featureLevel < BACKUPS_LEVEL ? null : (state.backedUpUntil ?? 0);

function noteBackup(state: SystemState, { until }: CommandOf<'NoteBackup'>): SystemDecision {
  const newest = newestBackup(state);
  if (newest === null) {
    return refuse('level-knows-backups', `recording a backup requires feature level ${BACKUPS_LEVEL}`);
  }
  return becomes(until <= newest ? state : { ...state, backedUpUntil: until });
}
