type Data = Readonly<Record<string, unknown>>;

/** A command, as `metactl cmd` takes it. */
interface SaidCommand {
  readonly command: string;
  readonly namespace: string;
  readonly data: Data;
  readonly expect?: Data;
}

/** The line for a shell that sends a command: what a person copies, and can read. */
export function commandLine({ command, namespace, data, expect = {} }: SaidCommand): string {
  const expected = Object.entries(expect).flatMap(([name, value]) => {
    if (value === true) return [name];
    return name === 'version' ? [`version=${value as number}`] : assigned([name, value]);
  });
  const set = Object.entries(data).flatMap(assigned);
  const flags = [
    '-n',
    namespace,
    ...(set.length > 0 ? ['--set', ...set] : []),
    ...(expected.length > 0 ? ['--expect', ...expected] : []),
  ];
  return ['metactl', 'cmd', command, ...flags].map(quoted).join(' ');
}

/** `node=a`, `labels.zone=b`; what is no text, or has a name that a path cannot have, is JSON. */
function assigned([name, value]: [string, unknown]): string[] {
  if (typeof value === 'string') return [`${name}=${value}`];
  const inner = isObject(value) ? Object.entries(value) : [];
  const isPlain = ([part, one]: [string, unknown]): boolean =>
    /^[^.=:\s]+$/.test(part) && !(part in {}) && (typeof one === 'string' || one === null);
  if (inner.length === 0 || !inner.every(isPlain)) return [`${name}:=${JSON.stringify(value)}`];
  return inner.flatMap(([part, one]) => assigned([`${name}.${part}`, one]));
}

const isObject = (value: unknown): value is Data =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** One word for a POSIX shell. */
const quoted = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
