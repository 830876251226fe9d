/** Splits the text of an import file into lines, with bounded memory. */
import { UsageError } from '@metad/terminal/errors.js';

/**
 * Maximum length of a line, a CSV row or a JSON value, in characters. It leaves room for the
 * largest command with escaped characters and indentation.
 */
export const entryCharsMax = 4 * 1024 * 1024;
/** Number of leading characters that determine the line ending, the layout and the header of a file. */
export const headChars = 256 * 1024;

/** A line of text or a JSON value. */
export interface TextEntry {
  /** Line of the file on which the entry begins, starting at 1. */
  readonly line: number;
  readonly text: string;
}

/** Returns the text that has been read of the entry that begins on `line`, unless it exceeds the limit. */
export function requireEntryFits(text: string, line: number): string {
  if (text.length <= entryCharsMax) return text;
  throw new UsageError(
    `line ${line} is longer than the limit of ${entryCharsMax.toLocaleString('en-US')} characters; shorten or remove it`,
  );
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

/** Returns the beginning of a text, together with the whole text. */
export async function peekText(
  chunks: AsyncIterable<string>,
): Promise<{ head: string; all: AsyncIterable<string> }> {
  const { head, all } = await peek(chunks, headChars);
  return { head: head.join(''), all };
}

/**
 * Yields the lines that end in each chunk. A line has no line feed, but the carriage return of a
 * CRLF is kept. A carriage return alone ends a line only if the beginning of the file has no line
 * feed.
 */
export async function* readLines(chunks: AsyncIterable<string>): AsyncGenerator<TextEntry[], void> {
  const { head, all } = await peekText(chunks);
  const ending = !head.includes('\n') && /\r./s.test(head) ? '\r' : '\n';
  let line = 1;
  let rest = '';
  for await (const chunk of all) {
    const [first, ...others] = chunk.split(ending);
    const entries = [rest + first, ...others].map((text, at) => ({
      line: line + at,
      text: requireEntryFits(text, line + at),
    }));
    ({ line, text: rest } = entries.pop() as TextEntry);
    if (entries.length > 0) yield entries;
  }
  if (rest !== '') yield [{ line, text: rest }];
}
