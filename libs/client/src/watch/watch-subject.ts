import { NAME_PATTERN } from '@metad/contract';
import type { RequestOutcome } from '@metad/wire';
import type { ClientCore } from '../client-core.js';
import type { RecordFilter } from './watch-types.js';

/**
 * Returns the subject for all requests of a watch. A kind that cannot be a subject token goes to the
 * namespace's subject, where a node rejects it.
 */
export function watchSubjectOf(core: ClientCore, namespace: string, filter: RecordFilter): string {
  const kind: unknown = filter['kind'];
  return core.options.watchKinds === true && typeof kind === 'string' && NAME_PATTERN.test(kind)
    ? core.subjects.kindWatch(namespace, kind)
    : core.subjects.watch(namespace);
}

/**
 * Warns if no node listens on a kind's subject. The watch keeps retrying, because a node without the
 * setting cannot be told from one that is down.
 */
export function warnIfKindIsNotServed(
  core: ClientCore,
  namespace: string,
  subject: string,
  outcome: RequestOutcome,
): void {
  if (outcome.kind !== 'noResponders' || outcome.reason !== 'nobody') return;
  if (subject === core.subjects.watch(namespace)) return;
  core.warnOnce({
    code: 'KIND_WATCH_NOT_SERVED',
    message: `no node serves ${subject}; the option watchKinds needs running nodes with METAD_WATCH_KINDS=on`,
  });
}
