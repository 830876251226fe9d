import { ServerNats, type MessageHandler, type NatsContext } from '@nestjs/microservices';
import type { Msg } from '@nats-io/transport-node';
import { defer, finalize, tap, throwError } from 'rxjs';
import type { Configuration } from '@metad/settings/configuration.js';
import { isNodePattern, type NatsServerStrategy } from '../transport/nats/nats-server.strategy.js';
import { ReplySubjectPolicy } from '@metad/settings/broker/reply-subject-policy.js';
import { EscapedKeyDeserializer } from './escaped-keys.js';

const SUBJECT = /^[^\s.]+(\.[^\s.]+)*$/;

/** Number of messages that an application's handlers may process at once in one node. */
export const inFlightMax = 4_096;

/**
 * Nest's NATS transport for an application's own `@MessagePattern` and `@EventPattern` handlers.
 * `NatsServerStrategy` owns the subscriptions, so they use the node's connection and exist only
 * while the node is serving.
 */
export class ApplicationNatsServer extends ServerNats {
  private readonly replySubjectPolicy: ReplySubjectPolicy;
  /** The reason for each pattern that is not subscribed to. */
  private readonly unusable = new Map<string, string>();
  private inFlight = 0;

  constructor(
    private readonly natsServerStrategy: NatsServerStrategy,
    private readonly configuration: Configuration,
  ) {
    super({ deserializer: new EscapedKeyDeserializer() });
    this.replySubjectPolicy = new ReplySubjectPolicy(configuration.nats.inboxPrefix);
  }

  override addHandler(...args: Parameters<ServerNats['addHandler']>): void {
    const subject = this.normalizePattern(args[0] as string);
    if (isNodePattern(subject)) return;
    const { subjectPrefix } = this.configuration;
    if (!SUBJECT.test(subject)) this.unusable.set(subject, 'it is not a NATS subject');
    else if (matchesBelow(subject, subjectPrefix))
      this.unusable.set(subject, `it matches metad's subjects, ${subjectPrefix}.>`);
    else super.addHandler(...args);
  }

  override async listen(callback: () => void): Promise<void> {
    // Nest gives `NatsServerStrategy` the handlers of every transport.
    for (const pattern of this.natsServerStrategy.getHandlers().keys()) {
      if (isNodePattern(pattern) || this.getHandlers().has(pattern)) continue;
      const reason = this.unusable.get(pattern) ?? 'its transport is not NATS';
      this.logger.warn(`the pattern ${pattern} receives nothing, because ${reason}`);
    }
    const subscriptions = [...this.getHandlers()].map(([subject, { extras }]) => ({
      subject,
      queue: (extras?.['queue'] as string | undefined) ?? this.configuration.cluster,
      changesQueue: extras?.['changesQueue'] === true,
      receive: (message: Msg) => this.receive(subject, message),
    }));
    this.natsServerStrategy.serveApplication({ subscriptions, pending: () => this.inFlight });
    callback();
  }

  /** Counts the calls that are in progress, so that a drain can wait for them. */
  override getHandlerByPattern(pattern: string): MessageHandler | null {
    const handler = super.getHandlerByPattern(pattern);
    if (handler === null) return null;
    // An event has no reply that could carry its error.
    const logEventError = (error: unknown): void => {
      if (handler.isEventHandler) this.logger.error(`the handler of ${pattern} failed`, error);
    };
    return async (data: unknown, context: unknown) =>
      defer(() => {
        this.inFlight += 1;
        if (this.inFlight > inFlightMax) {
          const message = `the node is already handling ${inFlightMax} messages of the application`;
          return throwError(() => ({ status: 'error', message }));
        }
        return this.transformToObservable<unknown>(handler(data, context));
      }).pipe(
        tap({ error: logEventError }),
        finalize(() => (this.inFlight -= 1)),
      );
  }

  /** Keeps a reply that cannot be sent, for example because of its size, from ending the process. */
  override getPublisher(message: Msg, id: string, context: NatsContext): (reply: object) => void {
    const publish = super.getPublisher(message, id, context);
    const tryPublish = (reply: object): boolean => {
      try {
        publish(reply);
        return true;
      } catch (error) {
        this.logger.error(`failed to send the reply to a message on ${message.subject}`, error);
        return false;
      }
    };
    const err = { status: 'error', message: "the reply could not be sent; see the node's log" };
    return (reply) => {
      if (!tryPublish(reply)) tryPublish({ err, isDisposed: true });
    };
  }

  private receive(pattern: string, message: Msg): void {
    if (message.reply && !this.replySubjectPolicy.isAnswerable(message.reply, null)) {
      this.natsServerStrategy.unanswerable += 1;
      return;
    }
    this.handleMessage(pattern, message).catch((error: unknown) => {
      this.logger.error(`failed to handle a message on ${message.subject}`, error);
    });
  }
}

/** Returns true if a subscription to `subject` would receive messages below `prefix`. */
function matchesBelow(subject: string, prefix: string): boolean {
  const tokens = subject.split('.');
  const prefixTokens = prefix.split('.');
  const differs = prefixTokens.findIndex((token, at) => tokens[at] !== token && tokens[at] !== '*');
  return differs < 0 ? tokens.length > prefixTokens.length : tokens[differs] === '>';
}
