import { setTimeout as sleep } from 'node:timers/promises';
import { MetadError, type KindOutcome, type KindStatus } from '@metad/contract';
import { isObject } from '@metad/foundation';
import { isTransientError } from '../../errors.js';
import type { MetactlSession } from '../session/metactl-session.js';

const pollMs = 500;

const affectsManagedFields = ({ field, before, after }: KindOutcome['changes'][number]): boolean =>
  /^(reconciled|finalizers|fields\.\w+\.(remainderOf|consumes))$/.test(field) ||
  [before, after].some((each) => isObject(each) && ('remainderOf' in each || 'consumes' in each));

/**
 * Waits for a change of managed fields that outlasts the server's reply, because later declarations
 * and records may depend on them. Throws if the records reject the change.
 */
export async function awaitRewrite(
  session: MetactlSession,
  applied: KindOutcome,
): Promise<KindOutcome> {
  const { kind, outcome, changes, generation = 0 } = applied;
  if (outcome !== 'changing' || !changes.some(affectsManagedFields)) return applied;
  session.printer.note(`waiting for the records of ${kind}; the change continues after Ctrl-C`);
  for (; ; await sleep(pollMs)) {
    const list = await session.admin('_any', 'kind', 'list').catch((error: unknown) => {
      if (isTransientError(error)) return null;
      throw error;
    });
    // A node that lags may not know of the change yet.
    if (list === null || list.generation < generation) continue;
    const status: Partial<KindStatus> = list.items.find((each) => each.kind === kind) ?? {};
    if (status.state === 'changing') continue;
    if (status.refused === undefined) return { ...applied, outcome: 'changed' };
    const { reason, ...details } = status.refused;
    const message = `kind ${kind} was not changed: ${reason}`;
    throw new MetadError('RULE_VIOLATED', message, { rule: 'records-fit', kind, ...details });
  }
}
