import { Inject, Injectable } from '@nestjs/common';
import { randomBytes } from 'node:crypto';
import { LocalNodeInfo } from '../common/local-node-info.js';
import { MetadError, type NatsSubjectBuilders } from '@metad/contract';
import { fitsInto, payloadBytesMaxOf } from '../transport/nats/broker-limits.js';
import { ReplySubjectPolicy } from '@metad/settings/broker/reply-subject-policy.js';
import type { Msg, NatsConnection, Subscription } from '@nats-io/transport-node';
import {
  NODE_CONFIGURATION_TOKEN,
  NATS_CONNECTION,
  NATS_SUBJECTS_TOKEN,
} from '../common/tokens.js';
import type { Configuration } from '@metad/settings/configuration.js';
import { NatsServerStrategy } from '../transport/nats/nats-server.strategy.js';
import { MESSAGE_PATTERNS, type MessagePatternName } from '../transport/patterns.js';

type DiscoveryFacts = Pick<LocalNodeInfo, 'node' | 'cluster' | 'version' | 'startedAt'>;

const NAME = 'metad';
const nanosPerMs = 1_000_000;
const typeOf = (kind: string): string => `io.nats.micro.v1.${kind}_response`;
const patternOf = (endpoint: string): MessagePatternName =>
  endpoint === 'reveal'
    ? MESSAGE_PATTERNS.reveal
    : (endpoint.replace('-', '.') as MessagePatternName);

/**
 * Implements the NATS service discovery protocol, so that `nats micro ls` finds the nodes. It
 * answers `$SRV.PING`, `$SRV.INFO` and `$SRV.STATS` requests addressed to all services, to this
 * service's name or to this instance's id. The NATS services library is not used, because
 * `NatsServerStrategy` serves the subjects. The tests compare these replies with that library's.
 */
@Injectable()
export class ServiceDiscovery {
  readonly id = randomBytes(11).toString('hex').toUpperCase();
  private subscriptions: Subscription[] = [];
  private readonly inboxes: ReplySubjectPolicy;
  private readonly servesReveal: boolean;

  constructor(
    @Inject(NATS_CONNECTION) private readonly connection: NatsConnection,
    @Inject(NATS_SUBJECTS_TOKEN) private readonly subjects: NatsSubjectBuilders,
    @Inject(LocalNodeInfo) private readonly facts: DiscoveryFacts,
    @Inject(NatsServerStrategy) private readonly transport: Pick<
      NatsServerStrategy,
      'statistics' | 'queue'
    >,
    @Inject(NODE_CONFIGURATION_TOKEN) {
      nats,
      fieldKeysFile,
    }: Pick<Configuration, 'nats' | 'fieldKeysFile'>,
  ) {
    this.inboxes = new ReplySubjectPolicy(nats.inboxPrefix);
    this.servesReveal = fieldKeysFile !== null;
  }

  start(): void {
    const subjects = ['$SRV.*', `$SRV.*.${NAME}`, `$SRV.*.${NAME}.${this.id}`];
    this.subscriptions = subjects.map((subject) =>
      this.connection.subscribe(subject, {
        callback: (error, message) => {
          if (!error) this.onRequest(message);
        },
      }),
    );
  }

  stop(): void {
    if (this.connection.isClosed()) return;
    for (const subscription of this.subscriptions) subscription.unsubscribe();
  }

  private onRequest({ subject, reply }: Msg): void {
    if (reply === undefined || !this.inboxes.isAnswerable(reply, null)) return;
    const answer = this.answerTo(subject.split('.')[1] ?? '');
    if (answer === null) return;
    const text = JSON.stringify(answer);
    const max = payloadBytesMaxOf(this.connection);
    if (fitsInto(text, max)) return this.connection.publish(reply, text);
    const details = { limit: 'max_payload', max };
    const error = new MetadError(
      'TOO_LARGE',
      "the reply exceeds the broker's max_payload",
      details,
    );
    const body = JSON.stringify(error.toBody());
    if (fitsInto(body, max)) this.connection.publish(reply, body);
  }

  private answerTo(requestType: string): object | null {
    if (requestType === 'PING') return { ...this.identity(), type: typeOf('ping') };
    if (requestType === 'INFO') return { ...this.identity(), ...this.info(), type: typeOf('info') };
    if (requestType === 'STATS')
      return { ...this.identity(), ...this.stats(), type: typeOf('stats') };
    return null;
  }

  private identity(): object {
    const { node, cluster, version } = this.facts;
    return { name: NAME, id: this.id, version, metadata: { node, cluster } };
  }

  private info(): object {
    const description = 'Control-plane metadata, replicated by Raft';
    return { description, endpoints: this.endpoints().map((one) => ({ ...one, metadata: {} })) };
  }

  private stats(): object {
    const endpoints = this.endpoints().map((endpoint) => {
      const counted = this.transport.statistics.get(patternOf(endpoint.name));
      const { requests = 0, errors = 0, lastError = '', totalMs = 0 } = counted ?? {};
      const nanos = Math.round(totalMs * nanosPerMs);
      return {
        ...endpoint,
        num_requests: requests,
        num_errors: errors,
        ...(lastError !== '' && { last_error: lastError }),
        processing_time: nanos,
        average_processing_time: requests === 0 ? 0 : Math.round(nanos / requests),
      };
    });
    return { started: this.facts.startedAt, endpoints };
  }

  /**
   * Lists the endpoints for service discovery. The leader subjects change at run time, so they are
   * listed with a wildcard. The protocol forbids dots in endpoint names, so hyphens replace them.
   */
  private endpoints() {
    const { commands, queries, reveals, watches, prefix } = this.subjects;
    const shared = { queue_group: this.transport.queue };
    return [
      { name: 'command', subject: commands, ...shared },
      { name: 'query', subject: queries, ...shared },
      ...(this.servesReveal ? [{ name: 'reveal', subject: reveals, ...shared }] : []),
      { name: 'watch', subject: watches, ...shared },
      { name: 'admin', subject: this.subjects.adminOf('_any'), ...shared },
      { name: 'leader-command', subject: `${prefix}.p.*.cmd`, ...shared },
      { name: 'leader-query', subject: `${prefix}.p.*.query`, ...shared },
    ];
  }
}
