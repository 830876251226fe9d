/** Turns the watches of a read model into the messages that its live tables and its scratch tables need. */
import { formatMultiPartitionPosition, parseLogPosition } from '@metad/contract';
import type { BatchMessage, FollowedMessage } from '../cqrs/batch-handler.js';
import { hasReached, startOfLog } from '../cqrs/checkpoint.js';
import type { ErasureMessage, SnapshotEndMessage, SnapshotMessage } from '../watch/watch-types.js';
import type { ModelLog } from './model-log.js';
import { positionOf, type FeedRow } from './model-state.js';
import { clampPosition, furthestOf, isSameIncarnation } from './positions.js';
import type { ReadModelOptions } from './read-model.decorator.js';

export interface MessageSource {
  watch(from: string, signal: AbortSignal): AsyncIterable<FollowedMessage>;
}

/** Returns the message as far as it lies within `limit`, or null if its entry is after the limit. */
export function limitMessage(message: FollowedMessage, limit: string): FollowedMessage | null {
  if (message.event === 'progress') {
    return { event: 'progress', position: clampPosition(message.position, limit) };
  }
  if (message.event !== 'change' && message.event !== 'erasure') return message;
  return clampPosition(message.position, limit) === message.position ? message : null;
}

/** Returns the erasures that a model with `over` has missed within a gap. They leave the checkpoint as it is. */
export function missedErasuresOf(live: FeedRow): ErasureMessage[] {
  const { missedErasures = [], gap } = live;
  const reached = positionOf(live);
  if (missedErasures.length === 0 || reached === null || gap === undefined) return [];
  const { incarnation, indexes } = parseLogPosition(reached);
  const position = formatMultiPartitionPosition(incarnation, [...indexes].slice(0, 1));
  const place = { position, previous: position, time: gap.until };
  return missedErasures.map((namespace) => ({
    event: 'erasure',
    namespace,
    kind: null,
    id: null,
    ...place,
  }));
}

/**
 * Returns true for a missed erasure that another instance has applied since this one read the row. The
 * checkpoint cannot show that. An erasure from the log always differs from its `previous` position.
 */
export const isAppliedErasure = (
  message: BatchMessage,
  { missedErasures = [] }: FeedRow,
): boolean =>
  message.event === 'erasure' &&
  message.position === message.previous &&
  !missedErasures.includes(message.namespace);

/**
 * The live tables never load a snapshot, because readers would see them being filled. If their watch
 * cannot continue, it ends with a call of `onLost`.
 */
export class LiveMessages implements MessageSource {
  constructor(
    private readonly log: ModelLog,
    private readonly onLost: (reason: string, signal: AbortSignal) => Promise<void>,
  ) {}

  async *watch(from: string, signal: AbortSignal): AsyncGenerator<FollowedMessage> {
    let reason: string | null = null;
    for await (const message of this.log.watch(from, signal)) {
      if (message.event === 'restart') {
        ({ reason } = message);
        break;
      }
      yield message;
    }
    if (reason !== null) await this.onLost(reason, signal);
  }
}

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

const isOfTrimmedBase = (
  message: FollowedMessage,
): message is SnapshotMessage | SnapshotEndMessage =>
  message.event === 'snapshot'
    ? message.horizon !== undefined
    : message.event === 'snapshot-end' && (message.horizons ?? []).length > 0;

/**
 * The scratch tables begin with a snapshot or with the base of the log, and begin again whenever
 * their watch cannot continue. Each partition begins after its last erasure of the whole namespace.
 */
export class BuildMessages implements MessageSource {
  /** The position of each partition's last erasure of the namespace, as far as it is known. */
  private erasures: string | null = null;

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
        // Reaching the erasure would come too late, because a horizon can end the job.
        if (isOfTrimmedBase(message) && !this.hasSearched(message.position))
          this.erasures = await this.log.findNamespaceErasures(
            startOfLog(message.position),
            signal,
          );
        if (message.event === 'snapshot' && this.isErased(message.position)) continue;
        if (message.event === 'snapshot-end') {
          const end = this.skipErased(message);
          yield end;
          if (end.position !== message.position) next = end.position;
        } else if (message.event === 'restart') {
          yield message;
          next = beginning;
        } else if (message.event === 'erasure' && message.kind === null) {
          // The rows do not show which partition they came from, so the tables must begin again.
          if (this.needs === 'history')
            this.erasures = await this.log.findNamespaceErasures(message.position, signal);
          yield { event: 'restart', reason: 'ERASED' };
          next = beginning;
        } else yield message;
        if (next !== null) break;
      }
    }
  }

  private hasSearched(position: string): boolean {
    return this.erasures !== null && isSameIncarnation(this.erasures, position);
  }

  private isErased(position: string): boolean {
    return hasReached(this.erasures, position);
  }

  private skipErased(end: SnapshotEndMessage): SnapshotEndMessage {
    if (!this.hasSearched(end.position)) return end;
    const horizons = (end.horizons ?? []).filter(({ position }) => !this.isErased(position));
    return { ...end, position: furthestOf(end.position, this.erasures), horizons };
  }
}
