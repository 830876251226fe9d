import { MetadError, WATCH_WINDOW } from '@metad/contract';
import type { WatchTransport } from './watch-types.js';

/** The broker gives this prefix to a reply subject that it maps to another account. */
const MAPPED_PREFIX = '_R_.';
/** A node that stalls can also accept a watch and send nothing, but not this often for this long. */
const silentStreamsMax = 3;
const silenceMsMax = 15_000;

const REMEDY =
  "if the client is in another NATS account, that account must export its inboxes as a service to the nodes' account, and not import them as a stream";

const createStream = () => ({
  hasMessage: false,
  /** The reply subjects of the messages that have not been acknowledged yet. */
  replySubjects: new Set<string>(),
  sent: 0,
  sentAtHeartbeat: 0,
  undelivered: 0,
  /** What the node counts against its flow-control window. */
  messages: 0,
  bytes: 0,
});

/**
 * Detects that the broker has no route for the messages or the acknowledgements of a watch, as
 * between two accounts without the right export. The broker reports no denial in that case.
 *
 * An acknowledgement has the watch's inbox as its reply subject, where the broker reports "no
 * responders". A node that has died or a link that was interrupted causes such reports too, so they
 * count only if a heartbeat follows and no acknowledgement of the stream has been delivered.
 *
 * Without acknowledgements, the node still sends one flow-control window on each stream, and resets the
 * stream after 15 s. A watch that needs no more than that keeps following.
 */
export class DeliveryMonitor {
  /** Set while the node's heartbeats arrive, but no acknowledgement reaches it. */
  acknowledgementError: MetadError | null = null;
  private stream = createStream();
  private openedAt = 0;
  /** The consecutive streams that have delivered nothing. */
  private silence: { readonly since: number; streams: number } | null = null;

  constructor(private readonly transport: Pick<WatchTransport, 'clock' | 'warnOfNoRoute'>) {}

  /** True if the node holds back messages until it gets an acknowledgement, which has no route. */
  get isStalled(): boolean {
    const { messages, bytes } = this.stream;
    const isWindowFull = messages >= WATCH_WINDOW.messagesMax || bytes >= WATCH_WINDOW.bytesMax;
    return this.acknowledgementError !== null && isWindowFull;
  }

  get isBlocked(): boolean {
    return this.isStalled || (this.silence?.streams ?? 0) > 1;
  }

  recordOpened(): void {
    this.stream = createStream();
    this.openedAt = this.transport.clock.monotonic();
  }

  recordMessage(reply: string): void {
    this.stream.hasMessage = true;
    this.silence = null;
    if (reply !== '') this.stream.replySubjects.add(reply);
  }

  /** Counts a message that is subject to flow control, which heartbeats and resets are not. */
  countInWindow(bytes: number): void {
    this.stream.messages += 1;
    this.stream.bytes += bytes;
  }

  /** Returns true if the acknowledgement needs the watch's inbox as its reply subject. */
  recordAcknowledgement(subject: string): boolean {
    if (!this.stream.replySubjects.delete(subject)) return false;
    this.stream.sent += 1;
    // A mapped subject has a route, and the broker would keep another mapping for the reply.
    return !subject.startsWith(MAPPED_PREFIX);
  }

  recordUndelivered(): void {
    this.stream.undelivered += 1;
  }

  recordHeartbeat(): void {
    const { sent, sentAtHeartbeat, undelivered } = this.stream;
    this.stream.sentAtHeartbeat = sent;
    if (undelivered < sentAtHeartbeat) this.acknowledgementError = null;
    else if (sent > 0 && undelivered === sent)
      this.acknowledgementError ??= this.report("a watch's acknowledgements to its node");
  }

  /** Records that the heartbeats are overdue. Returns an error if the inbox seems to have no route. */
  recordSilence(): MetadError | null {
    if (this.stream.hasMessage) return null;
    const silence = (this.silence ??= { since: this.openedAt, streams: 0 });
    silence.streams += 1;
    const silenceMs = this.transport.clock.monotonic() - silence.since;
    if (silence.streams < silentStreamsMax || silenceMs < silenceMsMax) return null;
    return this.report("a watch's messages to its inbox");
  }

  private report(what: string): MetadError {
    const message = `the broker does not deliver ${what}; ${REMEDY}`;
    this.transport.warnOfNoRoute?.(message);
    return new MetadError('FORBIDDEN', message);
  }
}
