/**
 * Decodes the bytes of a user's file as text. UTF-8 and UTF-16 are recognized, with or without a
 * byte order mark. Bytes are never replaced or guessed: single-byte encodings cannot be told
 * apart, and a wrong guess would store different text than the user wrote.
 */
import { isUtf8 } from 'node:buffer';

export type TextEncoding = 'utf-8' | 'utf-16le' | 'utf-16be';

/** Number of leading bytes that determine the encoding. */
const HEAD_BYTES = 4;
const LONE_SURROGATE = /\p{Surrogate}/u;

/** The bytes are not text in a supported encoding. The message names the line, but not the file. */
export class EncodingError extends Error {
  constructor(
    message: string,
    readonly line: number,
  ) {
    super(message);
    this.name = 'EncodingError';
  }
}

/** Formats that are mistaken for text files, by their first bytes in hexadecimal. */
const UNSUPPORTED_FORMATS: readonly (readonly [RegExp, string])[] = [
  [/^(fffe0000|0000feff|(?!00)..000000|000000(?!00)..)/, 'is encoded as UTF-32; save it as UTF-8'],
  [/^504b0304/, 'is a ZIP archive or an office document, not text'],
  [/^d0cf11e0/, 'is an old or encrypted office document, not text; save it as UTF-8 text'],
  [/^1f8b08/, 'is compressed with gzip; decompress it first'],
];

/**
 * Returns the encoding of a file that begins with `head`. Without a byte order mark, UTF-16 is
 * recognized by the zero byte of its first character.
 *
 * @throws EncodingError if the file is UTF-32 or a known binary format.
 */
export function detectEncoding(head: Uint8Array): TextEncoding {
  const hex = Buffer.from(head.subarray(0, HEAD_BYTES)).toString('hex');
  const unsupported = UNSUPPORTED_FORMATS.find(([signature]) => signature.test(hex));
  if (unsupported !== undefined) throw new EncodingError(`the file ${unsupported[1]}`, 1);
  if (/^(fffe|(?!00)..00)/.test(hex)) return 'utf-16le';
  if (/^(feff|00(?!00)..)/.test(hex)) return 'utf-16be';
  return 'utf-8';
}

/**
 * Decodes a file chunk by chunk. A chunk may end anywhere, even inside a character. The leading
 * byte order mark is removed; line endings are left as they are.
 */
export class StrictTextDecoder {
  private encoding: TextEncoding | undefined;
  /** Bytes that were received but do not yet form a whole character. */
  private pending = Buffer.alloc(0);
  private atStart = true;
  private line = 1;

  /** @throws EncodingError */
  write(chunk: Uint8Array): string {
    const bytes = Buffer.concat([this.pending, chunk]);
    if (this.encoding === undefined && bytes.length < HEAD_BYTES) {
      this.pending = bytes;
      return '';
    }
    this.encoding ??= detectEncoding(bytes);
    const whole = wholeCharacterBytes(bytes, this.encoding);
    this.pending = Buffer.from(bytes.subarray(whole));
    return this.decode(bytes.subarray(0, whole), this.encoding);
  }

  /** Returns the remaining text. @throws EncodingError if the file ends inside a character. */
  end(): string {
    return this.decode(this.pending, this.encoding ?? detectEncoding(this.pending));
  }

  private decode(bytes: Buffer, encoding: TextEncoding): string {
    if (bytes.length === 0) return '';
    const text = encoding === 'utf-8' ? this.decodeUtf8(bytes) : this.decodeUtf16(bytes, encoding);
    this.line += countLineFeeds(text);
    const hasMark = this.atStart && text.startsWith('\uFEFF');
    this.atStart = false;
    return hasMark ? text.slice(1) : text;
  }

  private decodeUtf8(bytes: Buffer): string {
    if (isUtf8(bytes)) return bytes.toString('utf8');
    let line = this.line;
    let start = 0;
    let end = bytes.indexOf(0x0a);
    while (end !== -1 && isUtf8(bytes.subarray(start, end))) {
      line += 1;
      start = end + 1;
      end = bytes.indexOf(0x0a, start);
    }
    const cause = bytes.includes(0, start)
      ? 'the file seems to contain UTF-16 or binary data'
      : 'the file is probably encoded as Windows-1252 or another legacy encoding';
    throw new EncodingError(`line ${line} is not valid UTF-8: ${cause}; save it as UTF-8`, line);
  }

  private decodeUtf16(bytes: Buffer, encoding: TextEncoding): string {
    const units = bytes.subarray(0, bytes.length - (bytes.length % 2));
    const text = (encoding === 'utf-16be' ? units.swap16() : units).toString('utf16le');
    const invalid = text.search(LONE_SURROGATE);
    if (invalid === -1 && units.length === bytes.length) return text;
    const line = this.line + countLineFeeds(invalid === -1 ? text : text.slice(0, invalid));
    throw new EncodingError(
      `line ${line} is not valid UTF-16: the file is truncated or mixes encodings; save it as UTF-8`,
      line,
    );
  }
}

/** Decodes a whole file. @throws EncodingError */
export function decodeText(bytes: Uint8Array): string {
  const decoder = new StrictTextDecoder();
  return decoder.write(bytes) + decoder.end();
}

/** Decodes a stream, such as a file or stdin, into non-empty strings. @throws EncodingError */
export async function* decodeChunks(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<string> {
  const decoder = new StrictTextDecoder();
  for await (const chunk of chunks) {
    const text = decoder.write(chunk);
    if (text !== '') yield text;
  }
  const rest = decoder.end();
  if (rest !== '') yield rest;
}

export function countLineFeeds(text: string): number {
  let count = 0;
  for (let at = text.indexOf('\n'); at !== -1; at = text.indexOf('\n', at + 1)) count += 1;
  return count;
}

/** Returns the length of `bytes` without a last character that the next chunk may complete. */
function wholeCharacterBytes(bytes: Buffer, encoding: TextEncoding): number {
  if (encoding === 'utf-8') {
    for (let at = bytes.length - 1; at >= Math.max(0, bytes.length - 3); at -= 1) {
      const byte = bytes.readUInt8(at);
      if (byte < 0x80) break;
      if (byte >= 0xc0) return at;
    }
    return bytes.length;
  }
  const even = bytes.length - (bytes.length % 2);
  if (even === 0) return 0;
  const last =
    encoding === 'utf-16le' ? bytes.readUInt16LE(even - 2) : bytes.readUInt16BE(even - 2);
  const isHighSurrogate = last >= 0xd800 && last <= 0xdbff;
  return isHighSurrogate ? even - 2 : even;
}
