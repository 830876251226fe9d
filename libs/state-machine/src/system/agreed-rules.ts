import { sameContent } from '@metad/eventsourcing';
import type { SystemState } from './system-state.js';

/** What a node's program has otherwise than `metad` itself, by kind; see `ProgramKinds`. */
export type RulesFingerprint = Readonly<Record<string, string>>;

/** By which rules the cluster decides. */
export interface AgreedRules {
  readonly agreed: RulesFingerprint;
  /** Members whose programs have others, by name: they decide nothing. */
  readonly others: Readonly<Record<string, RulesFingerprint>>;
}

/** A cluster begins with the built-in kinds alone. */
export const BUILT_IN_RULES: AgreedRules = { agreed: {}, others: {} };

/** Of a cluster whose first program has these; nothing where they are the usual ones. */
export const agreedFrom = (own: RulesFingerprint = {}): Pick<SystemState, 'rules'> =>
  Object.keys(own).length === 0 ? {} : { rules: { agreed: own, others: {} } };

/**
 * What the cluster agrees on once `node` has said which rules it has: those that more than half of
 * its members have, and until there are such, those from before.
 */
export function agreeOnRules(
  { members, rules = BUILT_IN_RULES }: Pick<SystemState, 'members' | 'rules'>,
  node: string,
  own: RulesFingerprint,
): AgreedRules {
  const has = (member: string): RulesFingerprint =>
    member === node ? own : (rules.others[member] ?? rules.agreed);
  const names = members.map((member): string => member.node);
  const alike = names.filter((name) => sameContent(has(name), own)).length;
  const agreed = alike * 2 > names.length ? own : rules.agreed;
  const others = names.filter((name) => !sameContent(has(name), agreed));
  return { agreed, others: Object.fromEntries(others.map((name) => [name, has(name)])) };
}
