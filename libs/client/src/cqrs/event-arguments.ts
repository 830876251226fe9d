import { addRecordGetters } from '../compat/record-getters.js';
import type { ChangeMessage, RestartMessage, SnapshotMessage } from '../watch/watch-types.js';

export type SubscribedWatchMessage = ChangeMessage | SnapshotMessage | RestartMessage;

/**
 * Returns the arguments for the constructor of a message's event class. They are copies, because
 * the subscription, other handlers and retries still need the original message.
 */
export function eventArgumentsOf(
  original: SubscribedWatchMessage,
  isReplay: boolean,
): readonly unknown[] {
  if (original.event === 'restart') return [original.reason];
  // In Jest, `structuredClone` returns objects of another realm, which fail strict comparisons.
  const message = JSON.parse(JSON.stringify(original)) as typeof original;
  addRecordGetters(message.record);
  if (message.event === 'snapshot') return [message.record];
  addRecordGetters(message.before);
  return [message.data, message, isReplay];
}
