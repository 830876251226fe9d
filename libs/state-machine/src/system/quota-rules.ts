import { DEFAULT_QUOTA, type NamespaceQuota } from '../checks/namespace-quota.js';
import { QUOTAS_LEVEL } from '../feature-level.js';
import { becomes, refuse, type CommandOf, type SystemDecision } from './decision.js';
import type { SystemState } from './system-state.js';

/** Of which something is stated, the entry for all of them included. */
const namespacesMax = 1_000;

/** Instead of a namespace: what holds for each that has nothing of its own. */
export const EVERY_NAMESPACE = '*';

/** What an operator has said, by namespace; what it leaves out is as for every namespace. */
export type StatedQuotas = Readonly<Record<string, Partial<NamespaceQuota>>>;

/** Fields that are left out stay as they are; null takes back all that was stated. */
export function setQuota(state: SystemState, command: CommandOf<'SetQuota'>): SystemDecision {
  const { namespace, quota } = command;
  if (state.featureLevel < QUOTAS_LEVEL) {
    const message = `quotas can be set from feature level ${QUOTAS_LEVEL} on`;
    return refuse('level-knows-quotas', `${message}: metactl cluster level --raise`);
  }
  const { quotas = {}, ...others } = state;
  const stated = new Map(Object.entries(quotas));
  if (quota === null) stated.delete(namespace);
  else stated.set(namespace, { ...stated.get(namespace), ...quota });
  if (stated.size > namespacesMax) {
    const message = `${namespacesMax} namespaces have a quota of their own: take one back first`;
    return refuse('few-quotas', message);
  }
  return becomes({ ...others, ...(stated.size > 0 && { quotas: Object.fromEntries(stated) }) });
}

/** What holds for every namespace, and for each with something of its own. */
export function quotasIn({ quotas = {} }: Pick<SystemState, 'quotas'>): {
  readonly usual: NamespaceQuota;
  readonly own: ReadonlyMap<string, NamespaceQuota>;
} {
  const stated = new Map(Object.entries(quotas));
  const usual = { ...DEFAULT_QUOTA, ...stated.get(EVERY_NAMESPACE) };
  stated.delete(EVERY_NAMESPACE);
  const own = [...stated].map(([name, quota]) => [name, { ...usual, ...quota }] as const);
  return { usual, own: new Map(own) };
}
