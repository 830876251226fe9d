import { renameSync, statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import type { FileHandle } from 'node:fs/promises';
import { parseLogLine, SerialQueue, type LogLine } from '@metad/foundation';

/** Size at which a log file is rotated to `<file>.1`, replacing the previous rotated file. */
const fileBytesMax = 64 * 1024 * 1024;
/** Number of recent log lines kept in memory, to be shown if a node fails. */
const tailLinesMax = 20;
/** Longer log lines are truncated, so that a node's output cannot exhaust the launcher's memory. */
const lineCharsMax = 64 * 1024;

/** Writes a node's output to a log file and parses it line by line. */
export class NodeLogWriter {
  private partial = '';
  private written: number;
  private readonly tailLines: string[] = [];
  private readonly writes = new SerialQueue();
  private handle: FileHandle | null = null;

  constructor(
    readonly file: string,
    private readonly onLine: (line: LogLine) => void,
  ) {
    this.written = statSync(file, { throwIfNoEntry: false })?.size ?? 0;
  }

  get tail(): readonly string[] {
    return this.tailLines;
  }

  add(chunk: Buffer): void {
    void this.writes.run(() => this.write(chunk));
    const lines = (this.partial + chunk.toString('utf8')).split('\n');
    this.partial = (lines.pop() ?? '').slice(-lineCharsMax);
    for (const line of lines) this.take(line);
  }

  /** Waits until all output has been written, and closes the file. */
  async close(): Promise<void> {
    await this.writes.settled();
    await this.handle?.close();
    this.handle = null;
  }

  private take(text: string): void {
    if (text.trim() === '') return;
    this.tailLines.push(text);
    if (this.tailLines.length > tailLinesMax) this.tailLines.shift();
    this.onLine(parseLogLine(text));
  }

  private async write(chunk: Buffer): Promise<void> {
    if (this.written > fileBytesMax) {
      await this.handle?.close();
      this.handle = null;
      renameSync(this.file, `${this.file}.1`);
      this.written = 0;
    }
    this.handle ??= await open(this.file, 'a');
    await this.handle.write(chunk);
    this.written += chunk.length;
  }
}
