/**
 * Parses the syntax of systemd's `EnvironmentFile`. It differs from that of a shell and of dotenv:
 * nothing is expanded, and quotes and `#` are plain text once an unquoted value has begun.
 */
import { lineAt } from './text-file.js';

const BLANK_OR_COMMENT = /[ \t\n]+|[#;][^\n]*/y;
const NAME = /([A-Za-z_]\w*)[ \t]*=[ \t]*/y;
const QUOTED = /(?:'([^']*)'|"((?:[^"\\]|\\.)*)")[ \t]*/sy;
const UNQUOTED = /(?!['"])((?:[ \t]*(?:[^\\ \t\n]|\\.?))*)[ \t]*/sy;

const unescape = (escape: string): string => (escape === '\\\n' ? '' : escape.slice(1));

/**
 * Returns the variables of a file whose lines end with `\n`. A malformed line, which systemd would
 * skip, throws a SyntaxError. Errors never quote the text, because it holds secrets.
 */
export function parseEnvironmentFile(text: string): Record<string, string> {
  const variables = new Map<string, string>();
  let offset = 0;
  const take = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = offset;
    const match = pattern.exec(text);
    offset += match?.[0].length ?? 0;
    return match;
  };
  const fail = (reason: string): never => {
    throw new SyntaxError(`line ${lineAt(text, offset)} ${reason}`);
  };
  const takeValue = (): string => {
    let value = '';
    for (let quoted = take(QUOTED); quoted !== null; quoted = take(QUOTED)) {
      const [, single, double = ''] = quoted;
      value += single ?? double.replace(/\\["\\`$\n]/g, unescape);
    }
    const rest = take(UNQUOTED)?.[1] ?? fail('has a quote that is never closed');
    return value + rest.replace(/\\.?/gs, unescape);
  };
  while (offset < text.length) {
    if (take(BLANK_OR_COMMENT) !== null) continue;
    const name = take(NAME)?.[1] ?? fail('must be a comment or NAME=value, without "export"');
    variables.set(name, takeValue());
  }
  return Object.fromEntries(variables);
}
