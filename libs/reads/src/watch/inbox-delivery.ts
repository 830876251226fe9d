import { randomBytes } from 'node:crypto';
import { invalidFieldError } from '@metad/contract';
import { z } from 'zod';
import { ConnectionWindows } from './connection-windows.js';
import type { WatchSessions } from './session/watch-sessions.js';
import type { InboxConnection, InboxOptions, WatchSink } from './watch-ports.js';
import type { OpenWatch } from './watch-request.js';
import type { Watcher } from './session/watcher.js';

/**
 * Delay before a watch is reset because of a message that the broker cannot carry. A client that
 * does not know this reason reopens the watch at once and meets the same message again.
 */
const tooLargeResetMs = 1_000;

/** Maximum size of a `snapshot-batch` message. Several must fit into the flow-control window. */
const batchBytesMax = 96 * 1024;
/** Maximum size of a `change-batch` message, which a cache applies without yielding its event loop. */
const changeBatchBytesMax = 32 * 1024;

const HEARTBEAT = Buffer.from('{"event":"heartbeat"}');

type DeliveryRequest = Pick<
  OpenWatch,
  'watchId' | 'inbox' | 'heartbeat' | 'snapshotBatches' | 'changeBatches'
> & {
  /** See `connectionTokenOf`. */
  readonly connection: string | null;
};

interface InboxWatch extends Pick<DeliveryRequest, 'inbox' | 'heartbeat'> {
  watcher: Watcher | null;
}

/**
 * Returns the name under which a watch is found. `scope` is the end of the subject on which the watch was
 * opened: `<namespace>` or `<namespace>.<kind>`. Only a request on that subject may reach the watch,
 * because the broker grants each subject separately.
 */
const nameOf = (scope: string, watchId: string): string => `${scope} ${watchId}`;

const uuidSchema = z.uuid();

/** Clients choose the ids of their watches, so only a UUID identifies a watch without its inbox. */
const identifiesWatch = (watchId: string, inbox: string | undefined): boolean =>
  inbox !== undefined || uuidSchema.safeParse(watchId).success;

/**
 * Delivers watch messages to clients' NATS inboxes. A message that needs an acknowledgement has a
 * reply subject that ends with the watch's token and the message's sequence number. The token is
 * random, so that only the watch's client can acknowledge. If the inbox has no subscriber, NATS
 * sends a 503 to the reply subject, which ends the watch immediately.
 *
 * Any node may receive the request to close a watch. If the watch is not on this node, the request
 * is broadcast to all nodes on an internal subject.
 */
export class InboxDelivery {
  private readonly answers: string;
  private readonly byToken = new Map<string, InboxWatch>();
  /** The watches by name and inbox. Clients choose the ids, so several watches can have one name. */
  private readonly byName = new Map<string, Map<string, Watcher>>();
  private readonly connectionWindows = new ConnectionWindows();
  private readonly subscriptions: { unsubscribe(): void }[] = [];

  constructor(
    private readonly connection: InboxConnection,
    private readonly options: InboxOptions,
    private readonly sessions: WatchSessions,
  ) {
    this.answers = `${options.answerPrefix}.`;
  }

  start(): void {
    const answered = this.connection.subscribe(`${this.answers}*.*`, {
      callback: (error, message) => {
        if (error) return;
        const gone = message.data.length === 0 && message.headers?.code === 503;
        this.onAnswer(message.subject, gone);
      },
    });
    const closing = this.connection.subscribe(this.closeSubject(), {
      callback: (error, message) => {
        if (!error) this.onClose(Buffer.from(message.data).toString());
      },
    });
    this.subscriptions.push(answered, closing);
    void this.resetOnReconnect();
  }

  stop(): void {
    if (!this.connection.isClosed()) for (const one of this.subscriptions) one.unsubscribe();
  }

  /**
   * Opens a watch that delivers its messages to the NATS subject `inbox`. The callback `begin`
   * creates the watcher. Any error that `begin` throws is rethrown.
   */
  open(scope: string, request: DeliveryRequest, begin: (sink: WatchSink) => Watcher): Watcher {
    const { watchId, inbox, heartbeat } = request;
    // A watch with the same id and inbox replaces the earlier one.
    this.closeHere(scope, watchId, inbox);
    const token = randomBytes(16).toString('hex');
    const name = nameOf(scope, watchId);
    const watch: InboxWatch = { inbox, heartbeat, watcher: null };
    this.byToken.set(token, watch);
    const sink = this.sinkOf(token, name, request);
    try {
      const watcher = begin(sink);
      watch.watcher = watcher;
      if (!watcher.ended) {
        const byInbox = this.byName.get(name) ?? new Map<string, Watcher>();
        this.byName.set(name, byInbox.set(inbox, watcher));
      }
      return watcher;
    } catch (error) {
      sink.close();
      throw error;
    }
  }

  find(scope: string, watchId: string, inbox: string): Watcher | null {
    return this.byName.get(nameOf(scope, watchId))?.get(inbox) ?? null;
  }

  /** Throws INVALID_ARGUMENT if the request could mean the watch of another client. */
  close(scope: string, watchId: string, inbox?: string): void {
    if (!identifiesWatch(watchId, inbox)) {
      throw invalidFieldError(
        'inbox',
        'is required unless the id of the watch is a UUID; send the inbox with which the watch was opened',
      );
    }
    if (this.closeHere(scope, watchId, inbox) || this.connection.isClosed()) return;
    const names = inbox === undefined ? [scope, watchId] : [scope, watchId, inbox];
    this.connection.publish(this.closeSubject(), names.join(' '));
  }

  /**
   * Tells the consumers that asked for heartbeats that this node is running, and whether it is
   * stale. Heartbeats bypass flow control, so that a slow consumer does not take its node for
   * dead.
   */
  sendHeartbeats(): void {
    if (this.connection.isClosed() || this.connection.isDraining?.()) return;
    if (this.byToken.size === 0) return;
    const staleMsOf = this.sessions.measureStaleness();
    for (const { inbox, heartbeat, watcher } of this.byToken.values()) {
      if (!heartbeat || watcher === null) continue;
      const staleMs = staleMsOf(watcher.filter);
      if (staleMs !== null) watcher.isReportedStale = true;
      const message =
        staleMs === null ? HEARTBEAT : JSON.stringify({ event: 'heartbeat', staleMs });
      this.connection.publish(inbox, message);
    }
  }

  private sinkOf(token: string, name: string, request: DeliveryRequest): WatchSink {
    const { inbox, snapshotBatches, changeBatches, connection } = request;
    const answers = `${this.answers}${token}.`;
    // After a message that is too large, nothing but the reset may follow, or the client would skip
    // that message.
    let isBlocked = false;
    const reset = (): void => {
      isBlocked = false;
      const watcher = this.byToken.get(token)?.watcher;
      if (watcher) this.sessions.reset(watcher, 'MESSAGE_TOO_LARGE');
    };
    return {
      ...(connection && { connectionWindow: this.connectionWindows.acquire(connection) }),
      ...(snapshotBatches && {
        batchBytesMax: Math.min(batchBytesMax, this.options.payloadBytesMax()),
      }),
      ...(changeBatches && {
        changeBatchBytesMax: Math.min(changeBatchBytesMax, this.options.payloadBytesMax()),
      }),
      send: (message, mark) => {
        if (isBlocked || this.connection.isClosed() || this.connection.isDraining?.()) return;
        if (message.length > this.options.payloadBytesMax()) {
          isBlocked = true;
          setTimeout(reset, tooLargeResetMs).unref();
        } else if (mark === null) this.connection.publish(inbox, message);
        else this.connection.publish(inbox, message, { reply: `${answers}${mark}` });
      },
      close: () => {
        if (!this.byToken.delete(token)) return;
        if (connection) this.connectionWindows.release(connection);
        const byInbox = this.byName.get(name);
        byInbox?.delete(inbox);
        if (byInbox?.size === 0) this.byName.delete(name);
      },
    };
  }

  /**
   * Resets every inbox watch after a NATS reconnect, because messages may have been lost. Consumers
   * then resume from their last position. Runs until the connection is closed.
   */
  private async resetOnReconnect(): Promise<void> {
    for await (const { type } of this.connection.status()) {
      if (type !== 'reconnect') continue;
      for (const { watcher } of [...this.byToken.values()]) {
        if (watcher) this.sessions.reset(watcher, 'CONNECTION_LOST');
      }
    }
  }

  private onAnswer(subject: string, gone: boolean): void {
    const [token = '', mark] = subject.slice(this.answers.length).split('.');
    const watcher = this.byToken.get(token)?.watcher;
    if (!watcher) return;
    if (gone) this.sessions.close(watcher);
    else watcher.answered(Number(mark));
  }

  private closeHere(scope: string, watchId: string, inbox: string | undefined): boolean {
    const byInbox = this.byName.get(nameOf(scope, watchId));
    const watcher = inbox === undefined ? byInbox?.values().next().value : byInbox?.get(inbox);
    if (watcher === undefined) return false;
    this.sessions.close(watcher);
    return true;
  }

  private onClose(text: string): void {
    const [scope = '', watchId = '', inbox] = text.split(' ');
    this.closeHere(scope, watchId, inbox);
  }

  private closeSubject(): string {
    return `${this.options.subjectPrefix}.p._watch.close`;
  }
}
