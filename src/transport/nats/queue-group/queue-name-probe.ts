import type { NatsSubjectBuilders } from '@metad/contract';
import type { Configuration } from '@metad/settings/configuration.js';
import { PROBE_TOKEN } from '../denied-subscriptions.js';
import type { NatsConnectionMonitor } from '../nats-connection-monitor.js';
import { QUEUE, queueNameOf } from './group-status.js';

/**
 * Returns false if the broker's permissions name the queue, so that this node may subscribe to a
 * subject in the plain group but not in a numbered one. Throws if the connection is lost meanwhile.
 */
export async function mayUseNumberedGroups(
  monitor: Pick<NatsConnectionMonitor, 'findDeniedSubjects'>,
  subjects: NatsSubjectBuilders,
  { servesKindWatches, fieldKeysFile }: Pick<Configuration, 'servesKindWatches' | 'fieldKeysFile'>,
): Promise<boolean> {
  const any = PROBE_TOKEN;
  const samples = [
    subjects.command(any, any),
    subjects.commandBy(any, any, any),
    subjects.query(any, any),
    ...(fieldKeysFile === null ? [] : [subjects.reveal(any, any)]),
    subjects.watch(any),
    ...(servesKindWatches ? [subjects.kindWatch(any, any)] : []),
    subjects.admin('_any', any, any),
    ...['cmd', `cmd.by.${any}`, 'query'].map((rest) => `${subjects.prefix}.p.${any}.${rest}`),
  ];
  const denied = await monitor.findDeniedSubjects(samples, queueNameOf(QUEUE, 1));
  return (await monitor.findDeniedSubjects(denied, QUEUE)).length === denied.length;
}
