import { randomBytes } from 'node:crypto';
import { hostname, userInfo } from 'node:os';
import { MetadClient, MetadError, type ClientOptions } from '@metad/client';
import {
  ConnectionStatusTracker,
  NatsRequester,
  readReply,
  systemClock,
  type RequestOutcome,
} from '@metad/wire';
import { headers, type NatsConnection } from '@nats-io/transport-node';
import { connectBroker, type BrokerAddress } from './broker-address.js';
import { CliTimeoutError, NoRespondersError, NotPermitted } from './errors.js';
import { InboxPermissions } from './inbox-permissions.js';

/**
 * Sends JSON requests over NATS without retries. An error reply is thrown as a `MetadError`; other
 * errors state whether the request was delivered.
 */
export interface JsonRequestClient {
  request(subject: string, body: unknown, timeoutMs: number): Promise<unknown>;
  close(): Promise<void>;
}

/**
 * Sends metactl's requests through the client library's NATS transport and converts failures into
 * CLI errors.
 */
export class ServiceRequester implements JsonRequestClient {
  private readonly wire: NatsRequester;
  private readonly clients: MetadClient[] = [];

  private constructor(
    readonly connection: NatsConnection,
    readonly inboxes: InboxPermissions,
    private readonly inboxPrefix: string | undefined,
    /** True if the settings say that the broker denies, and logs, requests to an operator's or a leader's subject. */
    readonly isService: boolean,
  ) {
    const name = `metactl${randomBytes(12).toString('hex')}`;
    const prefix = inboxPrefix === undefined ? {} : { inboxPrefix };
    const said = headers();
    said.set('Metad-Actor', currentUserAtHost());
    this.wire = new NatsRequester(connection, systemClock, name, { ...prefix, headers: said }, () =>
      inboxes.forget(),
    );
    const follower = new ConnectionStatusTracker(connection, systemClock, {
      lost: () => this.wire.interrupt(),
      restored: () => undefined,
      refused: (subject) => this.wire.refuse(subject),
    });
    // This promise resolves when the NATS connection closes, so it is not awaited.
    void follower.follow();
  }

  /**
   * Connects to the broker, or throws `CannotConnect`. `name` is the connection name that the
   * broker displays.
   */
  static async open(address: BrokerAddress, name: string): Promise<ServiceRequester> {
    const { inboxPrefix, isService = false } = address;
    const connection = await connectBroker(address, name);
    const inboxes = new InboxPermissions(connection, address);
    return new ServiceRequester(connection, inboxes, inboxPrefix, isService);
  }

  /**
   * Sends one request. `namespace` is the namespace that it applies to, if any. Throws
   * `MetadError`, `NoRespondersError`, `CliTimeoutError` or `NotPermitted`.
   */
  async request(
    subject: string,
    body: unknown,
    timeoutMs: number,
    namespace?: string,
  ): Promise<unknown> {
    const replyTo = namespace ?? (await this.inboxes.chooseForAdministration());
    await this.inboxes.require(replyTo);
    const outcome = await this.wire.request(subject, JSON.stringify(body), timeoutMs, replyTo);
    if (outcome.kind !== 'reply') throw unanswered(outcome, subject, timeoutMs);
    const reply = readReply(outcome.message.data);
    if (reply instanceof MetadError) throw reply;
    return reply;
  }

  /**
   * Creates a `MetadClient` that uses this NATS connection and is closed with it. By default the
   * client sends requests to any node, because the operator's NATS permissions may not allow
   * addressing partition leaders directly.
   */
  async client(
    namespace: string,
    subjectPrefix: string,
    options: Partial<ClientOptions> = {},
  ): Promise<MetadClient> {
    const prefix = this.inboxPrefix === undefined ? {} : { inboxPrefix: this.inboxPrefix };
    // Leaders reply to the inboxes of the client's own namespace, whichever one a request is for.
    const isDirect =
      options.routing === 'leader' &&
      !this.isService &&
      (await this.inboxes.findDenied(namespace)) === null;
    const client = await MetadClient.over(this.connection, {
      namespace,
      subjectPrefix,
      ...prefix,
      ...options,
      routing: isDirect ? 'leader' : 'any',
    });
    this.clients.push(client);
    return client;
  }

  async close(): Promise<void> {
    for (const client of this.clients) await client.close();
    this.wire.close();
    await this.connection.close();
  }
}

/**
 * Returns `user@host` for this process. metactl sends it as the unauthenticated actor name, which
 * appears in the audit log and in the change history of records.
 */
export function currentUserAtHost(): string {
  const printable = (text: string): string => text.replace(/[^\x21-\x7e]/g, '_').slice(0, 100);
  try {
    return `${printable(userInfo().username)}@${printable(hostname())}`;
  } catch {
    // The operating system has no user name for this process's user id.
    return `unknown@${printable(hostname())}`;
  }
}

function unanswered(
  outcome: Exclude<RequestOutcome, { readonly kind: 'reply' }>,
  subject: string,
  timeoutMs: number,
): Error {
  if (outcome.kind === 'timeout') {
    return new CliTimeoutError(`no reply on ${subject} within ${timeoutMs} ms`);
  }
  if (outcome.reason === 'forbidden') {
    return new NotPermitted(`the broker does not permit this user to publish to ${subject}`);
  }
  if (outcome.reason === 'tooLarge') {
    const message = `the request on ${subject} exceeds the broker's max_payload`;
    return new MetadError('TOO_LARGE', message, { limit: 'max_payload' });
  }
  if (outcome.reason === 'nobody') {
    return new NoRespondersError(
      `no node is listening on ${subject}: check that a node is running`,
    );
  }
  return new NoRespondersError(`the request on ${subject} was not sent (${outcome.reason})`);
}
