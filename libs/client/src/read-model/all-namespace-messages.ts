/** Turns the watches of a model that reads all namespaces into the messages that its scratch tables need. */
import type { FollowedMessage } from '../cqrs/batch-handler.js';
import { hasReached } from '../cqrs/checkpoint.js';
import type { ChangeMessage, SnapshotEndMessage } from '../watch/watch-types.js';
import type { MessageSource } from './feed-messages.js';
import type { ErasureSearch, ModelLog } from './model-log.js';
import type { FeedRow } from './model-state.js';
import type { ReadModelOptions } from './read-model.decorator.js';

/** The end of a base from which the events of the namespaces that were erased up to a position are omitted. */
export type OmittingBaseEnd = SnapshotEndMessage & Pick<FeedRow, 'omitsErasedThrough'>;

/** A model with `over` handles the erasure of a namespace itself, so its replay omits nothing. */
export class CompleteMessages implements MessageSource {
  constructor(
    private readonly log: ModelLog,
    private readonly needs: ReadModelOptions['needs'],
  ) {}

  async *watch(from: string, signal: AbortSignal): AsyncGenerator<FollowedMessage> {
    const beginning = this.needs === 'history' ? 'base' : 'snapshot';
    let next: string | null = from === 'snapshot' ? beginning : from;
    while (next !== null) {
      const messages: AsyncIterable<FollowedMessage> = this.log.watch(next, signal);
      next = null;
      for await (const message of messages) {
        yield message;
        if (message.event !== 'restart') continue;
        next = beginning;
        break;
      }
    }
  }
}

/**
 * A `history` model without `over` cannot remove the rows of one namespace. Its replay therefore first
 * searches the log for the erased namespaces, and omits whatever precedes their erasures. An erasure after
 * the end of that search makes the tables begin again.
 */
export class OmittingMessages implements MessageSource {
  private search: ErasureSearch | null = null;

  constructor(
    private readonly log: ModelLog,
    private readonly readRow: () => FeedRow | null,
  ) {}

  async *watch(from: string, signal: AbortSignal): AsyncGenerator<FollowedMessage> {
    let restartReason = yield* from === 'snapshot' ? this.begin(signal) : this.resume(from, signal);
    while (restartReason !== null) {
      yield { event: 'restart', reason: restartReason };
      restartReason = yield* this.begin(signal);
    }
  }

  private async *begin(signal: AbortSignal): AsyncGenerator<FollowedMessage, string | null> {
    this.search = await this.log.searchErasures(signal);
    return yield* this.replay('base', this.search, signal);
  }

  /** The tables may be another instance's, and must go on omitting exactly the same events. */
  private async *resume(
    from: string,
    signal: AbortSignal,
  ): AsyncGenerator<FollowedMessage, string | null> {
    const { omitsErasedThrough: end, received, checkpoint } = this.readRow() ?? {};
    // An instance of 0.9 omits other events, and moves the checkpoint without `received`.
    if (end === undefined || received?.checkpoint !== checkpoint) return 'ERASED';
    if (this.search?.end !== end) this.search = await this.log.searchErasures(signal, end);
    return yield* this.replay(from, this.search, signal);
  }

  /** Returns the reason why the tables must begin again, or null if the watch was closed. */
  private async *replay(
    from: string,
    { erasures, end }: ErasureSearch,
    signal: AbortSignal,
  ): AsyncGenerator<FollowedMessage, string | null> {
    const isOmitted = (namespace: string, position: string): boolean =>
      hasReached(erasures.get(namespace) ?? null, position);
    /** An entry can have changes of several namespaces, so a change waits until it is known to be the last. */
    let held: ChangeMessage | null = null;
    for await (const message of this.log.watch(from, signal)) {
      switch (message.event) {
        case 'restart':
          return message.reason;
        case 'snapshot':
          if (!isOmitted(message.record.namespace, message.position)) yield message;
          break;
        case 'snapshot-end':
          yield { ...message, omitsErasedThrough: end } as OmittingBaseEnd;
          break;
        case 'erasure':
          if (isOmitted(message.namespace, message.position)) break;
          if (message.kind === null) return 'ERASED';
          yield message;
          break;
        case 'change':
          if (!isOmitted(message.namespace, message.position)) {
            if (held !== null) yield held;
            held = message;
          }
          if (held === null || message.more === true) break;
          yield asLastOfEntry(held);
          held = null;
          break;
        case 'progress':
          yield message;
      }
    }
    return null;
  }
}

const asLastOfEntry = ({ more: _more, ...change }: ChangeMessage): ChangeMessage => change;
