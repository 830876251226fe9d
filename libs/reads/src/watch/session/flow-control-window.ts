import { WATCH_WINDOW } from '@metad/contract';
import type { ConnectionWindow } from './connection-window.js';

export const defaultFlowControlLimits = WATCH_WINDOW;
export type FlowControlLimits = Readonly<typeof defaultFlowControlLimits>;

/**
 * Number of acknowledgements requested per flow-control window. Requesting several keeps the window
 * from filling up as long as the client responds promptly.
 */
const marksPerWindow = 4;

/** An acknowledgement request, with the totals that had been sent when it was made. */
interface Mark {
  readonly messages: number;
  readonly bytes: number;
  readonly connectionBytes: number;
  readonly at: number;
}

/**
 * Flow control for one watcher. Tracks how many messages and bytes the client has not acknowledged,
 * and for how long. Only some messages, called marks, request an acknowledgement, which also covers
 * all earlier messages. The limits may be exceeded to finish the events of one log entry or to send
 * a control message. Sent and acknowledged bytes are also reported to the connection's window.
 */
export class FlowControlWindow {
  private sentMessages = 0;
  private sentBytes = 0;
  private takenMessages = 0;
  private takenBytes = 0;
  private markedMessages = 0;
  private markedBytes = 0;
  /** The outstanding acknowledgement requests, oldest first. */
  private marks: Mark[] = [];

  constructor(
    private readonly now: () => number,
    private readonly connection: ConnectionWindow,
    private readonly limits: FlowControlLimits = defaultFlowControlLimits,
  ) {}

  get unacknowledgedMessages(): number {
    return this.sentMessages - this.takenMessages;
  }

  get awaitsAcknowledgement(): boolean {
    return this.marks.length > 0;
  }

  get isOpen(): boolean {
    return (
      this.unacknowledgedMessages < this.limits.messagesMax &&
      this.sentBytes - this.takenBytes < this.limits.bytesMax
    );
  }

  /** Returns how many milliseconds the oldest acknowledgement has been outstanding, or 0. */
  silenceMs(): number {
    const oldest = this.marks[0];
    return oldest === undefined ? 0 : this.now() - oldest.at;
  }

  /**
   * Counts a sent message. Returns the message's sequence number if the client must acknowledge it,
   * and otherwise null.
   */
  sent(bytes: number, mustMark: boolean): number | null {
    this.sentMessages += 1;
    this.sentBytes += bytes;
    this.connection.recordSent(bytes);
    const { messagesMax, bytesMax } = this.limits;
    const due =
      this.sentMessages - this.markedMessages >= messagesMax / marksPerWindow ||
      this.sentBytes - this.markedBytes >= bytesMax / marksPerWindow ||
      (!this.awaitsAcknowledgement && this.connection.needsAcknowledgement);
    if (!mustMark && !due) return null;
    this.markedMessages = this.sentMessages;
    this.markedBytes = this.sentBytes;
    this.marks.push({
      messages: this.sentMessages,
      bytes: this.sentBytes,
      connectionBytes: this.connection.sentBytes,
      at: this.now(),
    });
    return this.sentMessages;
  }

  /**
   * Records that the client has acknowledged all messages up to sequence number `mark`. Ignores a
   * number that is unknown or already acknowledged.
   */
  answered(mark: number): void {
    const at = this.marks.findIndex(({ messages }) => messages === mark);
    const found = this.marks[at];
    if (found === undefined) return;
    this.takenMessages = found.messages;
    this.takenBytes = found.bytes;
    this.marks = this.marks.slice(at + 1);
    this.connection.recordReceived(found.connectionBytes);
  }

  /**
   * Stops waiting for the oldest acknowledgement, which is so late that the broker has delivered the
   * message or closed the connection. A client whose acknowledgements are all lost would otherwise never
   * get room again.
   */
  expireOldestMark(): void {
    this.connection.recordReceived(this.marks[0]?.connectionBytes ?? 0);
  }
}
