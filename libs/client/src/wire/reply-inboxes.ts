import {
  ALL_NAMESPACES,
  INBOX_PREFIX,
  replyInboxPrefixForNamespace,
  hasNamespacePlaceholder,
} from '@metad/contract';
import type { WireConnection, WireMessage, NatsSubscription } from './wire-connection.js';

export interface ReplyInboxOptions {
  /**
   * Prefix of the NATS subjects on which the client receives replies. The client's NATS user needs
   * permission to subscribe to them. If the prefix ends with `.{namespace}`, the client substitutes
   * each request's namespace. Nodes can be configured to require such a prefix with
   * METAD_INBOX_PREFIX. Default `_INBOX.{namespace}`.
   */
  readonly inboxPrefix?: string;
  /** The namespace to use for requests that do not specify a namespace. Default `_all`. */
  readonly namespace?: string;
}

export type DeniedInboxListener = (subject: string, namespace: string) => void;

interface Inbox {
  /** Prefix of this inbox's reply subjects. Each request appends its own unique token. */
  readonly root: string;
  readonly subscription: NatsSubscription;
}

/**
 * Maximum number of open NATS reply subscriptions. At the limit, the client closes the least
 * recently used subscription, and subscribes again when a request needs it.
 */
const openedMax = 1_024;

/** Manages the subscriptions that receive replies: one wildcard inbox, or one per namespace. */
export class ReplyInboxes {
  /** Open inboxes by namespace, least recently used first. */
  private readonly opened = new Map<string, Inbox>();
  private readonly prefix: string;
  private readonly namespace: string;

  /**
   * `name` must be a single subject token that is unique on the broker. `onReply` receives each
   * reply with the last token of its subject.
   */
  constructor(
    private readonly connection: WireConnection,
    private readonly name: string,
    { inboxPrefix = INBOX_PREFIX, namespace = ALL_NAMESPACES }: ReplyInboxOptions,
    private readonly onReply: (token: string, message: WireMessage) => void,
    private readonly onDenied?: DeniedInboxListener,
  ) {
    this.prefix = inboxPrefix;
    this.namespace = namespace;
  }

  /** Returns the reply subject for a request, opening the inbox if necessary. */
  subjectOf(token: string, about: string = this.namespace): string {
    const { opened } = this;
    const namespace = hasNamespacePlaceholder(this.prefix) ? about : this.namespace;
    const inbox = opened.get(namespace) ?? this.open(namespace);
    if (opened.size > 1) {
      opened.delete(namespace);
      opened.set(namespace, inbox);
    }
    return inbox.root + token;
  }

  close(): void {
    if (this.connection.isClosed()) return;
    for (const { subscription } of this.opened.values()) subscription.unsubscribe();
  }

  private open(namespace: string): Inbox {
    const [oldest] = this.opened;
    if (oldest !== undefined && this.opened.size >= openedMax) {
      oldest[1].subscription.unsubscribe();
      this.opened.delete(oldest[0]);
    }
    const root = `${replyInboxPrefixForNamespace(this.prefix, namespace)}.${this.name}.`;
    const subscription = this.connection.subscribe(`${root}*`, {
      callback: (error, message) => {
        if (!error) return this.onReply(message.subject.slice(root.length), message);
        // The broker denied the subscription. The next request subscribes again.
        this.opened.delete(namespace);
        this.onDenied?.(`${root}*`, namespace);
      },
    });
    const inbox = { root, subscription };
    this.opened.set(namespace, inbox);
    return inbox;
  }
}
