import {
  acceptWithState,
  rejectSystemCommand,
  type SystemCommandOfType,
  type SystemDecision,
} from './decision.js';
import { initialActiveRules } from './active-rules.js';
import type { Member, SystemState } from './system-state.js';

/** Number of former incarnations kept. A disk from an older one does not recognise the cluster. */
const formerMax = 64;

/**
 * Starts a new incarnation of the cluster after a restore or a forced recovery from a lost
 * majority. Only the disks listed in the command, which hold all the data, remain members. Every
 * other disk is retired, and its node may rejoin with an empty disk.
 */
export function beginIncarnation(
  state: SystemState,
  command: SystemCommandOfType<'BeginIncarnation'>,
): SystemDecision {
  const { from, clusterId, incarnation, disks, expected, featureLevel, kinds } = command;
  if (state.incarnation === incarnation) return acceptWithState(state);
  if (state.incarnation !== from) {
    return rejectSystemCommand(
      'incarnation-follows',
      `cannot start a new incarnation: the current one is ${state.incarnation}, not ${from}`,
    );
  }
  if (featureLevel < state.featureLevel) {
    return rejectSystemCommand(
      'level-never-falls',
      `cannot lower the feature level: the cluster is already at level ${state.featureLevel}`,
    );
  }
  const names = [...new Set([...Object.keys(disks), ...expected])].sort();
  // A new cluster id makes this cluster a copy, which must not claim the original's history or its
  // projection tables.
  const isCopy = clusterId !== state.clusterId;
  const former = [...(state.former ?? []), from].slice(-formerMax);
  return acceptWithState({
    clusterId,
    incarnation,
    featureLevel,
    ...(!isCopy && { former }),
    began: { ...state.began, disks },
    members: names.map((node): Member => ({ node, disk: disks[node] ?? null })),
    forgotten: forgottenBy(state, Object.values(disks)),
    kinds: kinds ?? state.kinds,
    ...(state.quotas && { quotas: state.quotas }),
    ...initialActiveRules(command.rules),
  });
}

/** Returns the retired disks by node name: each node's last disk, unless it is in `staying`. */
function forgottenBy(
  { members, forgotten }: SystemState,
  staying: readonly string[],
): Readonly<Record<string, string>> {
  const had = members.flatMap(({ node, disk }) => (disk === null ? [] : [[node, disk] as const]));
  const all = [...Object.entries(forgotten ?? {}), ...had];
  return Object.fromEntries(all.filter(([, disk]) => !staying.includes(disk)));
}
