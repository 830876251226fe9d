import { LEVEL_OF } from '@metad/contract';
import { DEFAULT_NAMESPACE_QUOTA, type NamespaceQuota } from '../checks/namespace-quota.js';
import {
  acceptSystemCommand,
  rejectSystemCommand,
  type SystemCommandOfType,
  type SystemCommandDecision,
} from './decision.js';
import type { SystemState } from './system-state.js';

/** Maximum number of namespaces with a quota override, including the `*` entry. */
const namespacesMax = 1_000;

/** Wildcard namespace whose quota is the default for every namespace. */
export const WILDCARD_NAMESPACE = '*';

/** Quota overrides set by operators, by namespace. Omitted fields use the default quota. */
export type QuotaOverrides = Readonly<Record<string, Partial<NamespaceQuota>>>;

/** Updates a namespace's quota override. Omitted fields are kept; null removes the override. */
export function setQuota(
  state: SystemState,
  command: SystemCommandOfType<'SetQuota'>,
): SystemCommandDecision {
  const { namespace, quota } = command;
  if (state.featureLevel < LEVEL_OF.quotas) {
    const message = `setting quotas requires feature level ${LEVEL_OF.quotas}`;
    return rejectSystemCommand(
      'level-knows-quotas',
      `${message}; run metactl cluster level --raise`,
    );
  }
  const { quotas = {}, ...others } = state;
  const stated = new Map(Object.entries(quotas));
  if (quota === null) stated.delete(namespace);
  else stated.set(namespace, { ...stated.get(namespace), ...quota });
  if (stated.size > namespacesMax) {
    const message = `at most ${namespacesMax} namespaces can have their own quota; reset one first`;
    return rejectSystemCommand('few-quotas', message);
  }
  return acceptSystemCommand({
    ...others,
    ...(stated.size > 0 && { quotas: Object.fromEntries(stated) }),
  });
}

/** Returns the default quota and the effective quota of each namespace that has an override. */
export function effectiveQuotas({ quotas = {} }: Pick<SystemState, 'quotas'>): {
  readonly usual: NamespaceQuota;
  readonly own: ReadonlyMap<string, NamespaceQuota>;
} {
  const stated = new Map(Object.entries(quotas));
  const usual = { ...DEFAULT_NAMESPACE_QUOTA, ...stated.get(WILDCARD_NAMESPACE) };
  stated.delete(WILDCARD_NAMESPACE);
  const own = [...stated].map(([name, quota]) => [name, { ...usual, ...quota }] as const);
  return { usual, own: new Map(own) };
}
