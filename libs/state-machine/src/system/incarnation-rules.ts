import { becomes, refuse, type CommandOf, type SystemDecision } from './decision.js';
import { agreedFrom } from './agreed-rules.js';
import type { Member, SystemState } from './system-state.js';

/** A disk that has missed more restores than this no longer recognizes the cluster. */
const formerMax = 64;

/**
 * The history goes on from here in another way than it once did: a backup was restored, or the
 * majority was given up. The disks that hold all there is are the only ones that count; every other
 * one is forgotten, and its node may come back with an empty one.
 */
export function beginIncarnation(
  state: SystemState,
  command: CommandOf<'BeginIncarnation'>,
): SystemDecision {
  const { from, clusterId, incarnation, disks, expected, featureLevel, kinds } = command;
  if (state.incarnation === incarnation) return becomes(state);
  if (state.incarnation !== from) {
    return refuse('incarnation-follows', `the incarnation is ${state.incarnation}, not ${from}`);
  }
  if (featureLevel < state.featureLevel) {
    return refuse('level-never-falls', `the feature level is ${state.featureLevel} already`);
  }
  const names = [...new Set([...Object.keys(disks), ...expected])].sort();
  // Under another name it is a copy: what belongs to the original, its tables say, stays its own.
  const isCopy = clusterId !== state.clusterId;
  const former = [...(state.former ?? []), from].slice(-formerMax);
  return becomes({
    clusterId,
    incarnation,
    featureLevel,
    ...(!isCopy && { former }),
    began: { ...state.began, disks },
    members: names.map((node): Member => ({ node, disk: disks[node] ?? null })),
    forgotten: forgottenBy(state, Object.values(disks)),
    kinds: kinds ?? state.kinds,
    ...(state.quotas && { quotas: state.quotas }),
    ...agreedFrom(command.rules),
  });
}

/** By node, the disk that it had last, unless that one stays. */
function forgottenBy(
  { members, forgotten }: SystemState,
  staying: readonly string[],
): Readonly<Record<string, string>> {
  const had = members.flatMap(({ node, disk }) => (disk === null ? [] : [[node, disk] as const]));
  const all = [...Object.entries(forgotten ?? {}), ...had];
  return Object.fromEntries(all.filter(([, disk]) => !staying.includes(disk)));
}
