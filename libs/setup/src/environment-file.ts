/**
 * Quotes a value so that systemd's `EnvironmentFile` and a POSIX shell both read it unchanged. An
 * application's inbox prefix needs no quotes, and Docker and kubectl would keep them in the value.
 */
export const quoteValue = (value: string): string =>
  /^[\w.,:/@+-]+$/.test(value.replace('.{namespace}.', '.'))
    ? value
    : `"${value.replace(/["\\$`]/g, '\\$&')}"`;

/** Settings whose value is null are left out. */
export type Settings = Readonly<Record<string, string | number | null>>;

export function renderEnvironmentFile(comment: string, settings: Settings): string {
  const lines = Object.entries(settings).flatMap(([name, value]) =>
    value === null ? [] : `${name}=${quoteValue(String(value))}\n`,
  );
  return `${comment.replace(/^/gm, '# ')}\n${lines.join('')}`;
}
