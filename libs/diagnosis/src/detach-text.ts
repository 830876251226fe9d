/**
 * Returns a copy of a string that keeps no other string in memory. In V8, the result of `slice`
 * refers to the whole original, so a text that is shortened in order to be kept must be copied.
 *
 * Any operation from string to string, including `structuredClone`, may return its argument. A string
 * that is decoded from bytes cannot refer to it. Unlike UTF-8, UTF-16 preserves lone surrogates.
 */
export const detachText = (text: string): string =>
  Buffer.from(text, 'utf16le').toString('utf16le');
