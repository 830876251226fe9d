/**
 * Scans the text of valid JSON. An import scans every line, so this module reports offsets and creates
 * no object for a token. It finds the end of a string without a regular expression, because one that
 * matches each escape overflows the stack.
 */

/** A `name` is the string before a colon, and a `literal` is `true`, `false` or `null`. */
type TokenType = 'open' | 'close' | 'name' | 'string' | 'number' | 'literal';

const NUMBER = /[\d.eE+-]+/y;

/** Calls `visit` for each token in order. The offsets of a name or string include its quotes. */
export function forEachJsonToken(
  text: string,
  visit: (type: TokenType, start: number, end: number) => void,
): void {
  for (let start = 0, end: number; start < text.length; start = end) {
    const char = text.charAt(start);
    end = start + 1;
    if (char === '"') {
      end = endOfString(text, start);
      visit(isColonNext(text, end) ? 'name' : 'string', start, end);
    } else if (char === '{' || char === '[') {
      visit('open', start, end);
    } else if (char === '}' || char === ']') {
      visit('close', start, end);
    } else if (char === '-' || (char >= '0' && char <= '9')) {
      NUMBER.lastIndex = start;
      NUMBER.test(text);
      end = NUMBER.lastIndex;
      visit('number', start, end);
    } else if (char === 't' || char === 'f' || char === 'n') {
      end = start + (char === 'f' ? 'false' : 'true').length;
      visit('literal', start, end);
    }
  }
}

/** Returns the text with `substitute` in place of each number for which `isReplaced` returns true. */
export function replaceJsonNumbers(
  text: string,
  isReplaced: (number: string) => boolean,
  substitute: string,
): string {
  let result = '';
  let copiedEnd = 0;
  forEachJsonToken(text, (type, start, end) => {
    if (type !== 'number' || !isReplaced(text.slice(start, end))) return;
    result += text.slice(copiedEnd, start) + substitute;
    copiedEnd = end;
  });
  return result + text.slice(copiedEnd);
}

/** Returns the offset after the closing quote of the string that begins at `start`. */
function endOfString(text: string, start: number): number {
  for (let at = text.indexOf('"', start + 1); at !== -1; at = text.indexOf('"', at + 1)) {
    let backslashes = 0;
    while (text.charAt(at - 1 - backslashes) === '\\') backslashes += 1;
    if (backslashes % 2 === 0) return at + 1;
  }
  return text.length;
}

function isColonNext(text: string, start: number): boolean {
  let at = start;
  // Outside a string, valid JSON has no other character up to the space than white space.
  while (text.charCodeAt(at) <= 0x20) at += 1;
  return text.charAt(at) === ':';
}
