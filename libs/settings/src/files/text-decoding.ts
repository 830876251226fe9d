/**
 * Decodes the bytes of a user's file as UTF-8, or as UTF-16 if its byte order mark says so. Bytes are
 * never replaced and encodings never guessed, because that would store different text than the user wrote.
 */

const REMEDY = 'save it as UTF-8 ("CSV UTF-8" in a spreadsheet)';

/** The bytes are not text in a supported encoding. The message does not name the file. */
export class EncodingError extends Error {
  override readonly name = 'EncodingError';
}

/** Returns the encoding of a file that begins with `head`. */
export function encodingOf([first, second]: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  return first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8';
}

/**
 * Returns a function that decodes the consecutive chunks of a file, and removes the leading byte order
 * mark. The function throws `EncodingError`.
 */
export function createDecoder(head: Uint8Array): (chunk: Uint8Array, isLast: boolean) => string {
  const decoder = new TextDecoder(encodingOf(head), { fatal: true });
  return (chunk, isLast) => {
    let text: string;
    try {
      text = decoder.decode(chunk, { stream: !isLast });
    } catch {
      throw new EncodingError(`the file is not UTF-8 text; ${REMEDY}`);
    }
    // Binary data, UTF-32, and UTF-16 without a mark can be valid UTF-8, but they have zero bytes.
    if (text.includes('\0'))
      throw new EncodingError(
        `the file has a NUL character, so it is binary or not UTF-8; ${REMEDY}`,
      );
    return text;
  };
}

/** Decodes a whole file. @throws EncodingError */
export const decodeText = (bytes: Uint8Array): string => createDecoder(bytes)(bytes, true);
