import { hasSameContent } from '@metad/eventsourcing';
import type { SystemState } from './system-state.js';

/** Fingerprints, by kind name, of the kinds in which a node's binary differs from stock metad. */
export type RulesFingerprint = Readonly<Record<string, string>>;

/** The rules that the cluster uses to decide commands, and the members whose rules differ. */
export interface ActiveRules {
  readonly agreed: RulesFingerprint;
  /** Fingerprints of the members whose rules differ, by node name. These members decide nothing. */
  readonly others: Readonly<Record<string, RulesFingerprint>>;
}

/** The default active rules: only the built-in kinds, on every member. */
export const BUILT_IN_RULES: ActiveRules = { agreed: {}, others: {} };

/**
 * Returns a new cluster's `rules` field for a binary's fingerprint, or no field for stock metad.
 */
export const initialActiveRules = (own: RulesFingerprint = {}): Pick<SystemState, 'rules'> =>
  Object.keys(own).length === 0 ? {} : { rules: { agreed: own, others: {} } };

/**
 * Returns the active rules after `node` has reported its fingerprint. The reported rules become
 * active once more than half of the members have them. Until then, the previous rules stay active.
 */
export function updateActiveRules(
  { members, rules = BUILT_IN_RULES }: Pick<SystemState, 'members' | 'rules'>,
  node: string,
  own: RulesFingerprint,
): ActiveRules {
  const has = (member: string): RulesFingerprint =>
    member === node ? own : (rules.others[member] ?? rules.agreed);
  const names = members.map((member): string => member.node);
  const alike = names.filter((name) => hasSameContent(has(name), own)).length;
  const agreed = alike * 2 > names.length ? own : rules.agreed;
  const others = names.filter((name) => !hasSameContent(has(name), agreed));
  return { agreed, others: Object.fromEntries(others.map((name) => [name, has(name)])) };
}
