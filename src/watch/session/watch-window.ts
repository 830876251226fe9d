/** Default limits on the messages and bytes that a watcher has not yet acknowledged. */
export const defaultFlowControlLimits = { messagesMax: 256, bytesMax: 256 * 1024 };
export type FlowControlLimits = Readonly<typeof defaultFlowControlLimits>;

/** Acknowledgements requested per window, so that a responsive consumer's window never fills. */
const marksPerWindow = 4;

/**
 * Flow control for one watcher. It tracks unacknowledged messages and bytes, and how long an
 * acknowledgement has been outstanding. A mark is a message that the consumer must acknowledge. The
 * events of one entry, and control messages, may exceed the window.
 */
export class FlowControlWindow {
  private sentMessages = 0;
  private sentBytes = 0;
  private takenMessages = 0;
  private takenBytes = 0;
  private markedMessages = 0;
  private markedBytes = 0;
  /** The totals sent up to each unacknowledged mark, oldest first. */
  private marks: { readonly messages: number; readonly bytes: number; readonly at: number }[] = [];

  constructor(private readonly limits: FlowControlLimits = defaultFlowControlLimits) {}

  get isOpen(): boolean {
    return (
      this.sentMessages - this.takenMessages < this.limits.messagesMax &&
      this.sentBytes - this.takenBytes < this.limits.bytesMax
    );
  }

  /** Returns how many milliseconds the oldest acknowledgement has been outstanding, or 0. */
  silenceMs(now: number): number {
    const oldest = this.marks[0];
    return oldest === undefined ? 0 : now - oldest.at;
  }

  /** Counts a sent message. Returns its mark if it needs an acknowledgement, and otherwise null. */
  sent(bytes: number, now: number, mustMark: boolean): number | null {
    this.sentMessages += 1;
    this.sentBytes += bytes;
    const { messagesMax, bytesMax } = this.limits;
    const due =
      this.sentMessages - this.markedMessages >= messagesMax / marksPerWindow ||
      this.sentBytes - this.markedBytes >= bytesMax / marksPerWindow;
    if (!mustMark && !due) return null;
    this.markedMessages = this.sentMessages;
    this.markedBytes = this.sentBytes;
    this.marks.push({ messages: this.sentMessages, bytes: this.sentBytes, at: now });
    return this.sentMessages;
  }

  /** Records that all messages up to `mark` were acknowledged. Ignores unknown or old marks. */
  answered(mark: number): void {
    const at = this.marks.findIndex(({ messages }) => messages === mark);
    const found = this.marks[at];
    if (found === undefined) return;
    this.takenMessages = found.messages;
    this.takenBytes = found.bytes;
    this.marks = this.marks.slice(at + 1);
  }
}
