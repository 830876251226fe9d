import { columnNameForField } from './columns.js';
import { isJsonObject } from './merge-patch.js';

type Data = Readonly<Record<string, unknown>>;

/** A command with the arguments that `metactl cmd` takes. */
interface CommandArguments {
  readonly command: string;
  readonly namespace: string;
  readonly data: Data;
  readonly expect?: Data;
  /** The names of secret fields. The line takes their values from shell variables. */
  readonly secrets?: readonly string[];
}

/** Formats a command as a readable `metactl cmd` shell line that a user can copy. */
export function formatMetactlCommand({
  command,
  namespace,
  data,
  expect = {},
  secrets = [],
}: CommandArguments): string {
  const expected = Object.entries(expect).flatMap(([name, value]) => {
    if (value === true) return [name];
    return name === 'version' ? [`version=${value as number}`] : assigned([name, value]);
  });
  const set = Object.entries(data).flatMap(([name, value]) =>
    secrets.includes(name) && value !== null
      ? [assignedFromVariable(name)]
      : assigned([name, value]).map(quoteShellWord),
  );
  const flags = [
    '-n',
    quoteShellWord(namespace),
    ...(set.length > 0 ? ['--set', ...set] : []),
    ...(expected.length > 0 ? ['--expect', ...expected.map(quoteShellWord)] : []),
  ];
  return ['metactl', 'cmd', quoteShellWord(command), ...flags].join(' ');
}

/** Formats `apiKey="${SECRET_API_KEY:?}"`, with which a shell refuses to run if the variable is unset. */
const assignedFromVariable = (name: string): string =>
  `${name}="\${SECRET_${columnNameForField(name).toUpperCase()}:?}"`;

/**
 * Formats a field as `--set` arguments such as `node=a` or `labels.zone=b`. Uses JSON (`name:=…`)
 * for values that are not strings and for names that cannot appear in a path.
 */
function assigned([name, value]: [string, unknown]): string[] {
  if (typeof value === 'string') return [`${name}=${value}`];
  const inner = isJsonObject(value) ? Object.entries(value) : [];
  const isPlain = ([part, one]: [string, unknown]): boolean =>
    /^[^.=:\s]+$/.test(part) && !(part in {}) && (typeof one === 'string' || one === null);
  if (inner.length === 0 || !inner.every(isPlain)) return [`${name}:=${JSON.stringify(value)}`];
  return inner.flatMap(([part, one]) => assigned([`${name}.${part}`, one]));
}

/** Quotes a word for a POSIX shell if necessary. */
export const quoteShellWord = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
