/**
 * The broker delivers a request even if it has denied the subscription to the request's reply inbox.
 * The request would take effect and then time out, so metactl tests each inbox before it uses it.
 */
import { randomBytes } from 'node:crypto';
import { ALL_NAMESPACES, INBOX_PREFIX, replyInboxPrefixForNamespace } from '@metad/contract';
import { errors, type NatsConnection } from '@nats-io/transport-node';
import { NODE_INBOX_TOKEN } from '@metad/settings/broker/reply-subject-policy.js';
import type { BrokerAddress } from './broker-address.js';
import { LOGIN_HINT, NotPermitted } from './errors.js';

/** At this number of tested prefixes, the results are forgotten, and the prefixes are tested again. */
const prefixesMax = 1_024;

const PREFIX_HINT = `set NATS_INBOX_PREFIX, or inbox_prefix in a context, to a prefix that this user may subscribe to, or ${LOGIN_HINT}`;
const NODE_HINT = `a node's login permits only administrative commands; for records, ${LOGIN_HINT}`;

export class InboxPermissions {
  private readonly isDeniedByPrefix = new Map<string, Promise<boolean>>();
  private readonly probeToken = `metactl${randomBytes(12).toString('hex')}`;

  constructor(
    private readonly connection: NatsConnection,
    private readonly address: Pick<BrokerAddress, 'inboxPrefix' | 'isOfNode'>,
  ) {}

  /** Returns the inboxes for replies in a namespace if the broker denies them, or else null. */
  async findDenied(namespace: string): Promise<string | null> {
    const { inboxPrefix = INBOX_PREFIX } = this.address;
    const prefix = replyInboxPrefixForNamespace(inboxPrefix, namespace);
    const isDenied = this.isDeniedByPrefix.get(prefix) ?? this.probe(prefix);
    if (this.isDeniedByPrefix.size >= prefixesMax) this.forget();
    this.isDeniedByPrefix.set(prefix, isDenied);
    return (await isDenied) ? `${prefix}.>` : null;
  }

  /** Throws `NotPermitted` if the broker denies the inboxes for replies in a namespace. */
  async require(namespace: string): Promise<void> {
    const denied = await this.findDenied(namespace);
    if (denied === null) return;
    throw new NotPermitted(
      `the broker does not permit this user to subscribe to ${denied}, where the replies would arrive`,
      (await this.hasNodeLogin()) ? NODE_HINT : PREFIX_HINT,
    );
  }

  /**
   * Returns what takes the place of the namespace in the inboxes of administrative requests. A node's
   * role may send these requests, but may subscribe only to the nodes' inboxes.
   */
  async chooseForAdministration(): Promise<string> {
    return (await this.hasNodeLogin()) ? NODE_INBOX_TOKEN : ALL_NAMESPACES;
  }

  forget(): void {
    this.isDeniedByPrefix.clear();
  }

  /**
   * Resolves with an error if the broker denies an inbox that is in use, as it does when a reload
   * revokes the permission. Resolves with null when the connection is closed.
   */
  async untilDenied(): Promise<NotPermitted | null> {
    for await (const status of this.connection.status()) {
      if (status.type !== 'error' || !(status.error instanceof errors.PermissionViolationError))
        continue;
      const { operation, subject } = status.error;
      if (operation !== 'subscription' || subject.includes(this.probeToken)) continue;
      return new NotPermitted(
        `the broker does not permit this user to subscribe to ${subject}, so no reply can arrive; a command that was already sent may have taken effect`,
        PREFIX_HINT,
      );
    }
    return null;
  }

  /** Only a node's settings cause the test, because the broker logs each denial as an error. */
  private async hasNodeLogin(): Promise<boolean> {
    const { isOfNode = false, inboxPrefix } = this.address;
    if (!isOfNode || inboxPrefix !== undefined) return false;
    return (await this.findDenied(NODE_INBOX_TOKEN)) === null;
  }

  private async probe(prefix: string): Promise<boolean> {
    const subscription = this.connection.subscribe(`${prefix}.${this.probeToken}.*`, {
      callback: () => undefined,
    });
    // A denial closes the subscription, and arrives before the broker confirms the flush. The flush
    // fails if the connection is lost, which the caller's next request reports or outlasts.
    await this.connection.flush().catch(() => this.forget());
    const isDenied = subscription.isClosed();
    subscription.unsubscribe();
    return isDenied;
  }
}
