import { Inject, Injectable } from '@nestjs/common';
import type { NatsSubjectBuilders } from '@metad/contract';
import type { AppliedEntry } from '@metad/eventsourcing';
import {
  headers as createHeaders,
  type MsgHdrs,
  type NatsConnection,
} from '@nats-io/transport-node';
import type { Logger } from '../common/logger.js';
import { NATS_CONNECTION, LOGGER, NATS_SUBJECTS_TOKEN } from '../common/tokens.js';
import { ConsensusService } from '../consensus/consensus.service.js';
import { WatchMessageEncoder, type AppliedLogEntrySource } from '@metad/reads';
import { LocalEntrySource } from '../events/local-entry-source.js';

/**
 * Publishes every committed event from the leader, as a plain NATS message on
 * `evt.<namespace>.<kind>.<id>`. Delivery is not guaranteed: around a leader change, an event can
 * be lost or arrive twice with the same `Metad-Position`. A client that needs every event must open
 * a watch or use `Catchup`.
 *
 * The node cannot know whether there are subscribers, so publishing must be cheap. Feed events omit
 * the record's previous state. They are also encoded in the event-loop turn that applies their
 * entry, so they share JSON text with the command's reply and leave in the same write to NATS.
 */
@Injectable()
export class EventFeed {
  private stopListening: (() => void) | null = null;

  constructor(
    @Inject(LocalEntrySource) private readonly source: AppliedLogEntrySource,
    @Inject(ConsensusService) private readonly consensus: Pick<ConsensusService, 'serves'>,
    private readonly messages: WatchMessageEncoder,
    @Inject(NATS_CONNECTION)
    private readonly connection: Pick<NatsConnection, 'isClosed' | 'publish'>,
    @Inject(NATS_SUBJECTS_TOKEN) private readonly subjects: NatsSubjectBuilders,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {}

  start(): void {
    this.stopListening = this.source.onApplied((entry) => this.take(entry));
  }

  stop(): void {
    this.stopListening?.();
    this.stopListening = null;
  }

  /**
   * Publishes a log entry's events if this node is the partition's leader. Never throws, because it
   * is called from the loop that applies Raft entries.
   */
  private take(entry: AppliedEntry): void {
    if (entry.changes.length === 0 || !this.consensus.serves(entry.partition)) return;
    if (this.connection.isClosed()) return;
    let headers: MsgHdrs | undefined;
    for (const change of entry.changes) {
      try {
        const text = this.messages.liveText(entry, change);
        const subject = this.subjects.event(change.namespace, change.kind, change.key);
        if (headers === undefined) {
          headers = createHeaders();
          headers.set('Metad-Position', text.position);
        }
        this.connection.publish(subject, text.plain, { headers });
      } catch (error) {
        // An event that exceeds the broker's limit must not suppress the entry's other events.
        this.logger.error({ err: error }, 'failed to publish an event to the event feed');
      }
    }
  }
}
