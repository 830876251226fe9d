/** Splits the text of an import file into lines, with bounded memory. */

/**
 * Maximum length of a line, a CSV row or a JSON value, in characters. It leaves room for the
 * largest command with escaped characters and indentation.
 */
export const entryCharsMax = 4 * 1024 * 1024;
/** Number of leading characters of an oversized entry that are kept to identify it. */
const excerptChars = 200;
/** Number of leading characters that determine the line ending and the layout of a file. */
const headChars = 64 * 1024;

/** A line of text or a JSON value. */
export interface TextEntry {
  /** Line of the file on which the entry begins, starting at 1. */
  readonly line: number;
  /** The text of the entry, or only its beginning if it is too large. */
  readonly text: string;
  readonly isTooLarge: boolean;
}

export const tooLargeMessage = `the line is longer than the limit of ${entryCharsMax.toLocaleString('en-US')} characters`;

/** Collects the pieces of one entry, and discards them once they exceed the limit. */
export class EntryBuffer {
  private text = '';
  private length = 0;

  get isEmpty(): boolean {
    return this.length === 0;
  }

  append(piece: string): void {
    const wasWithinLimit = this.length <= entryCharsMax;
    this.length += piece.length;
    if (wasWithinLimit) this.text += piece;
  }

  take(line: number): TextEntry {
    const isTooLarge = this.length > entryCharsMax;
    const text = isTooLarge
      ? `${this.text.slice(0, excerptChars)}... (${this.length} characters)`
      : this.text;
    this.text = '';
    this.length = 0;
    return { line, text, isTooLarge };
  }
}

/** Reads the first items of a stream, up to a total length, and returns them with the whole stream. */
export async function peek<T extends { readonly length: number }>(
  source: AsyncIterable<T>,
  length: number,
): Promise<{ head: readonly T[]; all: AsyncIterable<T> }> {
  const iterator = source[Symbol.asyncIterator]();
  const head: T[] = [];
  for (let total = 0; total < length;) {
    const next = await iterator.next();
    if (next.done === true) break;
    head.push(next.value);
    total += next.value.length;
  }
  async function* all(): AsyncGenerator<T> {
    try {
      yield* head;
      yield* { [Symbol.asyncIterator]: () => iterator };
    } finally {
      await iterator.return?.();
    }
  }
  return { head, all: all() };
}

/**
 * Holds chunks back until `isEnough` accepts the text so far, then yields that text as one chunk,
 * followed by the rest. It waits no longer than needed, because stdin may be a slow pipe.
 */
export async function* joinHead(
  chunks: AsyncIterable<string>,
  isEnough: (head: string) => boolean,
): AsyncGenerator<string> {
  let head: string | null = '';
  for await (const chunk of chunks) {
    if (head === null) {
      yield chunk;
      continue;
    }
    head += chunk;
    if (head.length < headChars && !isEnough(head)) continue;
    yield head;
    head = null;
  }
  if (head !== null) yield head;
}

/**
 * Yields the lines that end in each chunk. A line has no line feed, but the carriage return of a
 * CRLF is kept. A carriage return alone ends a line only if the beginning of the file has no line
 * feed.
 */
export async function* readLines(chunks: AsyncIterable<string>): AsyncGenerator<TextEntry[], void> {
  const buffer = new EntryBuffer();
  let ending: string | undefined;
  let line = 1;
  for await (const chunk of joinHead(chunks, (head) => head.includes('\n'))) {
    ending ??= !chunk.includes('\n') && /\r./s.test(chunk) ? '\r' : '\n';
    const lines: TextEntry[] = [];
    let start = 0;
    for (let end = chunk.indexOf(ending); end !== -1; end = chunk.indexOf(ending, start)) {
      buffer.append(chunk.slice(start, end));
      lines.push(buffer.take(line));
      line += 1;
      start = end + 1;
    }
    buffer.append(chunk.slice(start));
    if (lines.length > 0) yield lines;
  }
  if (!buffer.isEmpty) yield [buffer.take(line)];
}
