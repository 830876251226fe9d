import { hasSameJsonContent } from '@metad/eventsourcing';
import type { SystemState } from './system-state.js';

/**
 * Identifies the custom business logic in a node's binary. Maps the name of each kind that differs
 * from stock metad to a fingerprint of its declaration and code version.
 */
export type RulesFingerprint = Readonly<Record<string, string>>;

/**
 * The fingerprint of the custom business logic that the cluster has agreed to run, and the
 * fingerprints of the members whose binaries differ from it.
 */
export interface ClusterRulesFingerprints {
  readonly agreed: RulesFingerprint;
  /**
   * Fingerprints of the members whose custom business logic differs from the cluster's, by node
   * name. These members must not execute commands.
   */
  readonly others: Readonly<Record<string, RulesFingerprint>>;
}

/**
 * The agreed business logic of a cluster in which every member runs stock metad, without custom
 * kinds.
 */
export const DEFAULT_RULES_FINGERPRINTS: ClusterRulesFingerprints = { agreed: {}, others: {} };

/**
 * Returns the `rules` property of a new cluster's state, which records the fingerprint of the
 * binary's custom kinds. Returns an empty object if the binary is stock metad.
 */
export const initialRulesFingerprints = (own: RulesFingerprint = {}): Pick<SystemState, 'rules'> =>
  Object.keys(own).length === 0 ? {} : { rules: { agreed: own, others: {} } };

/**
 * Records the fingerprint of the custom business logic in the binary of `node`. The cluster adopts
 * a fingerprint once more than half of the members have reported it, and keeps the previous
 * fingerprint until then.
 */
export function recordNodeRulesFingerprint(
  { members, rules = DEFAULT_RULES_FINGERPRINTS }: Pick<SystemState, 'members' | 'rules'>,
  node: string,
  own: RulesFingerprint,
): ClusterRulesFingerprints {
  const has = (member: string): RulesFingerprint =>
    member === node ? own : (rules.others[member] ?? rules.agreed);
  const names = members.map((member): string => member.node);
  const alike = names.filter((name) => hasSameJsonContent(has(name), own)).length;
  const agreed = alike * 2 > names.length ? own : rules.agreed;
  const others = names.filter((name) => !hasSameJsonContent(has(name), agreed));
  return { agreed, others: Object.fromEntries(others.map((name) => [name, has(name)])) };
}
