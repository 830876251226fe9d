/**
 * Finds the JSON values of an import file without parsing them. Each value keeps its original
 * text, from which its command id is derived, and a file of any size is read in bounded memory.
 */
import { UsageError } from '@metad/terminal/errors.js';
import { peekText, readLines, requireEntryFits, type TextEntry } from './text-lines.js';

/** The beginning of an array of objects, or of an object that is indented over several lines. */
const DOCUMENT_START = /^\s*(\[\s*(\{|\]\s*$)|\{[ \t]*[\r\n]\s*")/;

/**
 * Yields the values of a file with one value per line, of a JSON array, or of a sequence of
 * indented objects such as `jq` prints. The values come in one group per chunk, which the caller
 * must read to its end before it asks for the next group.
 */
export async function* readJsonValues(
  chunks: AsyncIterable<string>,
): AsyncGenerator<Iterable<TextEntry>> {
  const { head, all } = await peekText(chunks);
  if (DOCUMENT_START.test(head)) {
    const splitter = new DocumentSplitter();
    for await (const chunk of all) yield splitter.write(chunk);
    splitter.end();
    return;
  }
  for await (const lines of readLines(all))
    yield lines.map(trimLine).filter(({ text }) => text.trim() !== '');
}

function trimLine({ line, text }: TextEntry): TextEntry {
  // Files that were concatenated have a byte order mark at the start of each part.
  const start = text.startsWith('\uFEFF') ? 1 : 0;
  return { line, text: text.slice(start, text.endsWith('\r') ? -1 : undefined) };
}

/**
 * Splits JSON text into its top-level values, or into the elements of its top-level arrays. An
 * error in the structure ends the file, because the start of the next value is then unknown.
 */
class DocumentSplitter {
  /** The part of the current value that was in earlier chunks. */
  private beginning = '';
  private line = 1;
  /** Line on which the current value begins, or null between values. */
  private valueLine: number | null = null;
  /** Line on which the current top-level array begins, or null outside an array. */
  private arrayLine: number | null = null;
  private depth = 0;
  private inString = false;
  private isEscaped = false;

  *write(chunk: string): Generator<TextEntry> {
    let start = 0;
    for (let at = 0; at < chunk.length; at += 1) {
      const char = chunk.charAt(at);
      if (this.valueLine === null && !this.skipBetweenValues(char)) {
        this.valueLine = this.line;
        start = at;
      }
      if (this.valueLine !== null && this.endsValue(char)) {
        const line = this.valueLine;
        const text = requireEntryFits(this.beginning + chunk.slice(start, at + 1), line);
        this.beginning = '';
        this.valueLine = null;
        const isScalar = !/^["[{]/.test(text);
        // The end of a number or literal is known only from the character that follows it.
        if (isScalar) this.skipBetweenValues(char);
        yield { line, text: isScalar ? text.slice(0, -1) : text };
      }
      if (char === '\n') this.line += 1;
    }
    if (this.valueLine !== null)
      this.beginning = requireEntryFits(this.beginning + chunk.slice(start), this.valueLine);
  }

  end(): void {
    const line = this.valueLine ?? this.arrayLine;
    if (line === null) return;
    throw new UsageError(
      `the JSON ${this.valueLine === null ? 'array' : 'value'} that begins on line ${line} is not closed: the file is truncated, or a bracket is missing`,
    );
  }

  /** Consumes a character between two values. Returns false if the character begins a value. */
  private skipBetweenValues(char: string): boolean {
    if (char === '[' && this.arrayLine === null) this.arrayLine = this.line;
    else if (char === ']' && this.arrayLine !== null) this.arrayLine = null;
    else return /[\s,]/.test(char);
    return true;
  }

  private endsValue(char: string): boolean {
    if (this.inString) {
      if (char === '\n')
        throw new UsageError(`line ${this.line} is not valid JSON: a string is not closed`);
      this.inString = this.isEscaped || char !== '"';
      this.isEscaped = !this.isEscaped && char === '\\';
      return !this.inString && this.depth === 0;
    }
    if (char === '"') this.inString = true;
    else if (char === '{' || char === '[') this.depth += 1;
    else if (this.depth === 0) {
      if (char === '}' || char === ':' || (char === ']' && this.arrayLine === null))
        throw new UsageError(`line ${this.line} is not valid JSON: unexpected ${char}`);
      return /[\s,\]]/.test(char);
    } else if (char === '}' || char === ']') {
      this.depth -= 1;
      return this.depth === 0;
    }
    return false;
  }
}
