import type { ErasureMessage, ProgressMessage, WatchMessage } from '../watch/watch-types.js';

/** A message that a subscription may receive. Only the watch of a read model has erasures. */
export type FollowedMessage = WatchMessage | ErasureMessage;
export type BatchMessage = Exclude<FollowedMessage, ProgressMessage>;

/**
 * Takes the place of a subscription's listeners in a read model. It receives every message, also
 * those of a snapshot, in batches. A `restart` precedes every snapshot. A batch that fails is repeated
 * entry by entry.
 */
export interface BatchHandler {
  /** Names the subscription in messages, for example `read model billing`. */
  readonly title: string;
  /** Time for which a batch waits for further entries. */
  readonly lingerMs: number;
  /** Time for which the checkpoint must stand still before this instance competes for it again. */
  readonly standbyMs: number;
  /** Runs in the checkpoint's transaction. With `isRepeated`, the messages are one entry or record. */
  handle(messages: readonly BatchMessage[], isRepeated: boolean): Promise<void>;
}
