import { Inject, Injectable } from '@nestjs/common';
import type { Subjects } from '@metad/contract';
import type { AppliedEntry } from '@metad/eventsourcing';
import type { NatsConnection } from '@nats-io/transport-node';
import type { Logger } from '../../common/logger.js';
import { CONNECTION, LOGGER, SUBJECTS } from '../../common/tokens.js';
import { Consensus } from '../../consensus/consensus.js';
import { oneHeader } from '../../transport/nats/lean-wire.js';
import type { EventSource } from '../../events/event-source.js';
import { LiveEventSource } from '../../events/live-event-source.js';
import { WatchMessages } from '../watch-message.js';

/**
 * Every committed event as a plain message on `evt.<namespace>.<kind>.<id>`, published by the
 * leader: at most once. Around a change of leader an event can be missing, or come twice with the
 * same `Metad-Position`; who needs all of them opens a watch, or asks `Catchup`.
 *
 * Nobody knows here whether anybody listens, so this must cost next to nothing. Events hold less
 * than what watchers get: not the record before. And they are made in the turn that applies their
 * entry: its texts have just been written for the outcome or will be for the answer, which leaves
 * in the same write to the broker.
 */
@Injectable()
export class EventFeed {
  private stopListening: (() => void) | null = null;

  constructor(
    @Inject(LiveEventSource) private readonly source: EventSource,
    @Inject(Consensus) private readonly consensus: Pick<Consensus, 'serves'>,
    private readonly messages: WatchMessages,
    @Inject(CONNECTION) private readonly connection: Pick<NatsConnection, 'isClosed' | 'publish'>,
    @Inject(SUBJECTS) private readonly subjects: Subjects,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {}

  start(): void {
    this.stopListening = this.source.onApplied((entry) => this.take(entry));
  }

  stop(): void {
    this.stopListening?.();
    this.stopListening = null;
  }

  /** Never throws: the caller is the node that has just applied the entry. */
  private take(entry: AppliedEntry): void {
    if (entry.changes.length === 0 || !this.consensus.serves(entry.partition)) return;
    try {
      this.publish(entry);
    } catch (error) {
      this.logger.error({ err: error }, 'an event could not be published');
    }
  }

  private publish(entry: AppliedEntry): void {
    if (this.connection.isClosed()) return;
    for (const change of entry.changes) {
      const text = this.messages.liveText(entry, change);
      const subject = this.subjects.event(change.namespace, change.kind, change.key);
      const headers = oneHeader('Metad-Position', text.position);
      this.connection.publish(subject, text.plain, { headers });
    }
  }
}
