import { Server, type CustomTransportStrategy } from '@nestjs/microservices';
import { isList, MetadError, type Subjects } from '@metad/contract';
import { FailedAttempts } from '../../limits/failed-attempts.js';
import { Inboxes } from './inboxes.js';
import { headers, type Msg, type NatsConnection, type Subscription } from '@nats-io/transport-node';
import type { Area, Door } from '../door.js';
import { within } from '../../common/within.js';
import { EndpointStatistics } from './endpoint-statistics.js';
import { NatsRequest, takeList, type Endpoint } from './nats-request.js';
import { subjectReader } from './subject-reader.js';

const QUEUE = 'metad';
/** For the broker to confirm that it sends nothing more, ms; it may be away. */
const farewellMsMax = 1_000;
/** Before a subject that the broker refused is subscribed to again, ms. */
const subscribeAgainMs = 1_000;

/**
 * Nest's transport over NATS with the contract's own subjects and bodies. Subjects are many (one
 * pair per led partition) and change at run time; areas are seven. Requests go to the door without
 * Nest's pipeline, which costs a command more than its rules do (docs/adr/0029). The connection is
 * shared with the rest of the node and is not closed here.
 */
export class NatsServerStrategy extends Server implements CustomTransportStrategy {
  private readonly subscriptions = new Map<string, Subscription>();
  /** Nothing is served and no subject opened any more. */
  private isShut = false;
  private readonly inboxes: Inboxes;
  private readonly complaints = new FailedAttempts(() => performance.now());
  /** Requests by area, for discovery and metrics. */
  readonly statistics = new Map<Area, EndpointStatistics>();
  /** Requests that came without a usable reply subject: they cannot be answered, only counted. */
  unanswerable = 0;

  constructor(
    private readonly connection: NatsConnection,
    private readonly subjects: Subjects,
    private readonly node: string,
    private readonly door: Door,
    inboxPrefix: string | null = null,
  ) {
    super();
    this.inboxes = new Inboxes(inboxPrefix);
  }

  listen(callback: (error?: unknown) => void): void {
    callback();
  }

  /** Opens the subjects that any node answers; called once the node is ready to. */
  openShared(): void {
    this.subscribe(this.subjects.commands, QUEUE, 'command');
    this.subscribe(this.subjects.commandsBy, QUEUE, 'command');
    this.subscribe(this.subjects.queries, QUEUE, 'query');
    this.subscribe(this.subjects.watches, QUEUE, 'watch');
    this.subscribe(this.subjects.adminOf('_any'), QUEUE, 'admin');
  }

  /** Opens this node's own administration, useful before it is ready to serve. */
  openAdmin(): void {
    this.subscribe(this.subjects.adminOf(this.node), null, 'admin');
    this.subscribe(this.subjects.peerOf(this.node), null, 'peer');
  }

  openLeader(partition: number): void {
    this.subscribe(this.subjects.leaderCommand(partition), QUEUE, 'leader.command');
    this.subscribe(this.subjects.provedCommands(partition), QUEUE, 'leader.command');
    this.subscribe(this.subjects.leaderQuery(partition), QUEUE, 'leader.query');
  }

  closeLeader(partition: number): void {
    void this.leave(this.subjects.leaderCommand(partition));
    void this.leave(this.subjects.provedCommands(partition));
    void this.leave(this.subjects.leaderQuery(partition));
  }

  async closeShared(): Promise<void> {
    const { commands, commandsBy, queries, watches } = this.subjects;
    const shared = [commands, commandsBy, queries, watches, this.subjects.adminOf('_any')];
    await Promise.all(shared.map((subject) => this.leave(subject)));
  }

  /** Requests taken and not yet answered, without administration: one of them may be asking. */
  pending(): number {
    let pending = 0;
    for (const [area, { inFlight }] of this.statistics) {
      if (area !== 'admin' && area !== 'peer') pending += inFlight;
    }
    return pending;
  }

  /** Answers what is on its way, then no more; replies have left when it resolves. */
  async close(): Promise<void> {
    await Promise.all([...this.subscriptions.keys()].map((subject) => this.leave(subject)));
    this.isShut = true;
    // A broker that is away gets nothing.
    await within(farewellMsMax, this.connection.flush()).catch(() => undefined);
  }

  /**
   * From this turn on nothing is served any more. What the broker sends until it knows is refused:
   * the request surely had no effect, and whoever passed it on may ask another node at once.
   */
  shut(): void {
    this.isShut = true;
    for (const subject of [...this.subscriptions.keys()]) void this.leave(subject);
  }

  on(): void {
    // Connection events are followed by NatsHealth; nothing is emitted here.
  }

  unwrap<T>(): T {
    return this.connection as T;
  }

  private subscribe(subject: string, queue: string | null, area: Area, isAgain = false): void {
    if (this.isShut || this.subscriptions.has(subject)) return;
    const statistics = this.statistics.get(area) ?? new EndpointStatistics();
    this.statistics.set(area, statistics);
    const endpoint: Endpoint = {
      door: this.door,
      handle: this.door.handlerOf(area),
      addressOf: subjectReader(this.subjects, subject),
      since: performance.now(),
      isClients: area === 'command' || area === 'query' || area === 'watch',
      takesLists: area === 'leader.command' || area === 'leader.query',
      statistics,
      unanswered: new Set(),
      publish: this.publish,
    };
    const subscription = this.connection.subscribe(subject, {
      ...(queue !== null && { queue }),
      callback: (error, message) => {
        if (!error) return this.take(endpoint, message);
        // A permission that is still wanting was told of when it was first missed.
        const isKnown = isAgain && performance.now() - endpoint.since < subscribeAgainMs;
        if (!isKnown)
          this.door.logger.warn({ subject, error: error.message }, 'subscription failed');
        this.subscribeAgain(subscription, queue, area);
      },
    });
    this.subscriptions.set(subject, subscription);
  }

  /**
   * The client library drops what the broker refuses once, also when it reconnects: without this
   * a node would stay deaf after its permissions have come back.
   */
  private subscribeAgain(refused: Subscription, queue: string | null, area: Area): void {
    const subject = refused.getSubject();
    const retry = (): void => {
      if (this.subscriptions.get(subject) !== refused) return; // It was left meanwhile.
      this.subscriptions.delete(subject);
      if (!this.connection.isClosed()) this.subscribe(subject, queue, area, true);
    };
    setTimeout(retry, subscribeAgainMs).unref();
  }

  /**
   * What the broker has sent already is still answered: a request that is dropped here would cost
   * its sender a time-out. Never rejects: a connection that is gone brings no more requests.
   */
  private async leave(subject: string): Promise<void> {
    const subscription = this.subscriptions.get(subject);
    this.subscriptions.delete(subject);
    if (subscription === undefined) return;
    await within(farewellMsMax, subscription.drain()).catch(() => undefined);
  }

  private isAnswerable({ isClients, addressOf }: Endpoint, message: Msg): boolean {
    const { inboxes } = this;
    const { subject, reply = '' } = message;
    if (!isClients) return inboxes.isAnswerableToNodes(reply);
    const [namespace = ''] = inboxes.areByNamespace ? addressOf(message.subject).names : [];
    if (inboxes.isAnswerable(reply, namespace)) return true;
    if (this.complaints.fail(namespace) === null) {
      const places = inboxes.placesOf(namespace);
      this.door.logger.warn(
        { subject, reply, places },
        'request ignored: its answer may not go there',
      );
    }
    return false;
  }

  private take(endpoint: Endpoint, message: Msg): void {
    if (!this.isAnswerable(endpoint, message)) {
      this.unanswerable += 1;
    } else if (this.isShut) {
      const stopped = new MetadError('NO_LEADER', 'this node has stopped; ask another');
      new NatsRequest(endpoint, message).refuse(stopped);
    } else if (endpoint.takesLists && isList(message.data)) {
      takeList(endpoint, message);
    } else {
      endpoint.handle(new NatsRequest(endpoint, message));
    }
  }

  private readonly publish: Endpoint['publish'] = (reply, payload, failure) => {
    if (this.connection.isClosed()) return;
    try {
      if (failure === null) return this.connection.publish(reply, payload);
      const header = headers();
      header.set('Nats-Service-Error', failure.text);
      header.set('Nats-Service-Error-Code', String(failure.status));
      this.connection.publish(reply, payload, { headers: header });
    } catch (error) {
      // Larger than the broker takes, or the connection ended just now: the caller learns nothing.
      this.door.logger.error({ err: error, reply }, 'an answer could not be sent');
    }
  };
}
