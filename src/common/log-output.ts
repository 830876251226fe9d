import type { Writable } from 'node:stream';

/** The size of the unwritten log lines at which further lines are dropped. */
export const logBufferBytesMax = 4 * 1024 * 1024;

/**
 * Writes log lines to a stream without waiting for its reader. Node.js writes to standard output at
 * once if it can, so lines are buffered only while a pipe is full.
 *
 * pino's own destination is unsuitable: in synchronous mode it blocks on a full pipe, and otherwise
 * it retries forever at exit, while the process keeps its data directory locked.
 */
export class LogOutput {
  /** The number of lines that were lost to a full buffer or a write error. */
  droppedLines = 0;
  /** Receives the number of newly dropped lines when the reader has caught up. */
  onResumed: (droppedLines: number) => void = () => undefined;
  private reportedLines = 0;

  constructor(private readonly stream: Writable) {
    // Without a listener, a closed pipe would end the process. `afterWrite` counts the errors.
    stream.on('error', () => undefined);
  }

  write(line: string): void {
    if (this.stream.writableLength >= logBufferBytesMax) this.droppedLines += 1;
    else this.stream.write(Buffer.from(line), this.afterWrite);
  }

  private readonly afterWrite = (error?: Error | null): void => {
    if (error) this.droppedLines += 1;
    else if (this.droppedLines > this.reportedLines && this.stream.writableLength === 0) {
      const unreported = this.droppedLines - this.reportedLines;
      this.reportedLines = this.droppedLines;
      this.onResumed(unreported);
    }
  };
}
