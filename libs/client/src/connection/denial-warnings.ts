// The broker reports a denial apart from the operation that it has denied. These warnings cover the
// denials that no call or watch fails with. The denied subjects of leaders and of the partition map
// get none, because the client then sends its requests to any node.
import type { CommandWarning } from '@metad/contract';

type Warn = (warning: CommandWarning, key: string) => void;

/** Further namespaces get no warning of their own, which would use up the client's limit on warnings. */
const deniedNamespacesMax = 16;

/**
 * Reports each cause once. An inbox has a random name, so its subject cannot be the key.
 *
 * A denied login, inbox or acknowledgement keeps a cache from being `live`. If only the subject of
 * the watch is denied, an open watch continues. If only the acknowledgements lack a route between
 * accounts, the cache stays `live` until it stalls, and is `live` again when it has caught up.
 */
export class DenialWarnings {
  private readonly deniedNamespaces = new Set<string>();

  constructor(private readonly warnOnce: Warn) {}

  /** `subject` is an inbox for replies or for the messages of a watch. */
  subscriptionDenied(subject: string, namespace: string): void {
    if (this.deniedNamespaces.size >= deniedNamespacesMax) return;
    this.deniedNamespaces.add(namespace);
    this.warn(
      `inbox ${namespace}`,
      `the broker denied the subscription to ${subject}, so calls get no reply and watches and caches no message; set the client's option inboxPrefix to a prefix that its NATS user may subscribe to`,
    );
  }

  acknowledgementDenied(subject: string): void {
    this.warn(
      'acknowledgement',
      `the broker denied publishing to ${subject}, so watches and caches cannot acknowledge their messages, and stall; the client's NATS user probably lacks the permission allow_responses, unless the broker has just reloaded its configuration`,
    );
  }

  routeMissing(message: string): void {
    this.warn(message, message);
  }

  /** `mayNeedWatchKinds` is true if a watch of one kind has used the subject of its whole namespace. */
  watchRequestDenied(subject: string, mayNeedWatchKinds: boolean): void {
    const hint = mayNeedWatchKinds
      ? ", or set the client's option watchKinds if that user may watch only single kinds"
      : '';
    this.warn(
      subject,
      `the broker denied publishing to ${subject}, so watches and caches cannot open, move or be confirmed; allow the subject for the client's NATS user${hint}`,
    );
  }

  /** Warns if `failure`, the error of the latest attempt to connect, is a rejected login. */
  warnIfLoginDenied(failure: unknown): void {
    if (!(failure instanceof Error) || !/authorization|authentication/i.test(failure.message))
      return;
    this.warn(
      'login',
      `the broker denied the login (${failure.message}), so watches and caches cannot open; check the client's credentials`,
    );
  }

  private warn(cause: string, message: string): void {
    this.warnOnce({ code: 'BROKER_DENIED', message }, `BROKER_DENIED ${cause}`);
  }
}
