import { forEachJsonToken, parseJson } from '@metad/foundation';
import { printParseErrorCode, visit } from 'jsonc-parser';
import { INEXACT_NUMBER_MESSAGE, isExactNumber } from './exact-number.js';
import { lineAt, readTextFile, type FileSource } from './text-file.js';

const depthMax = 100;

export const readJsonFile = (source: FileSource, bytesMax: number): unknown =>
  parseJsonText(readTextFile(source, bytesMax));

/**
 * Parses JSON, and rejects what `JSON.parse` would change silently: repeated names and inexact
 * numbers. Errors name the line. They never quote a value, because the file may hold a password.
 */
export function parseJsonText(text: string): unknown {
  if (text.trim() === '') throw new SyntaxError('the file is empty');
  let value: unknown;
  try {
    value = parseJson(text);
  } catch {
    throw findSyntaxError(text);
  }
  checkTokens(text);
  return value;
}

/** Returns the line of a top-level key in a valid JSON object. */
export function lineOfJsonKey(text: string, key: string): number {
  let depth = 0;
  let line: number | undefined;
  forEachJsonToken(text, (type, start, end) => {
    if (type === 'open') depth += 1;
    if (type === 'close') depth -= 1;
    if (type === 'name' && depth === 1 && nameAt(text, start, end) === key)
      line ??= lineAt(text, start);
  });
  return line ?? 1;
}

/** Returns the value of the name token at the given offsets. */
function nameAt(text: string, start: number, end: number): string {
  const name = text.slice(start + 1, end - 1);
  return name.includes('\\') ? (parseJson(`"${name}"`) as string) : name;
}

const errorAt = (text: string, offset: number, reason: string): SyntaxError =>
  new SyntaxError(`line ${lineAt(text, offset)}: ${reason}`);

/** Throws a SyntaxError if an object in valid JSON has the same name twice. */
export const rejectRepeatedJsonNames = (text: string): void => checkTokens(text, () => true);

function checkTokens(text: string, isAllowedNumber = isExactNumber): void {
  const namesByDepth: Set<string>[] = [];
  forEachJsonToken(text, (type, start, end) => {
    if (type === 'open') {
      if (namesByDepth.push(new Set()) > depthMax) {
        throw errorAt(text, start, `values are nested deeper than ${depthMax} levels`);
      }
    } else if (type === 'close') {
      namesByDepth.pop();
    } else if (type === 'name') {
      const name = nameAt(text, start, end);
      const names = namesByDepth.at(-1);
      if (names?.has(name) === true) {
        throw errorAt(text, start, `the name ${JSON.stringify(name.slice(0, 64))} appears twice`);
      }
      names?.add(name);
    } else if (type === 'number' && !isAllowedNumber(text.slice(start, end))) {
      throw errorAt(text, start, INEXACT_NUMBER_MESSAGE);
    }
  });
}

/** `JSON.parse` does not always report a position, and its messages quote the text. */
function findSyntaxError(text: string): SyntaxError {
  try {
    visit(
      text,
      {
        onError: (code, offset) => {
          const reason = printParseErrorCode(code)
            .replace(/\B[A-Z]/g, ' $&')
            .toLowerCase();
          const end = text.trimEnd().length;
          const place = offset < end ? describeCharacter(text, offset) : 'the end';
          throw errorAt(text, Math.min(offset, end), `${reason} at ${place} in JSON`);
        },
      },
      { disallowComments: true },
    );
  } catch (error) {
    if (error instanceof SyntaxError) return error;
    // The library is recursive, so it throws a RangeError if the values are nested too deeply.
  }
  return errorAt(text, 0, 'the JSON value is invalid');
}

/** Names a character by its code point unless it is visible ASCII. */
function describeCharacter(text: string, offset: number): string {
  const code = text.codePointAt(offset) ?? 0;
  if (code > 0x20 && code < 0x7f) return `character '${String.fromCodePoint(code)}'`;
  return `character U+${code.toString(16).toUpperCase().padStart(4, '0')}`;
}
