/**
 * Before release 0.11, these features were off unless a variable turned them on. A set-up that has one of
 * them off, or removes its variable with null, must now say so in its files.
 */

const OFF_VALUES: ReadonlyMap<string, string> = new Map([
  ['METAD_FOUNDING_GUARD', 'off'],
  ['METAD_BACKUP_MAX_AGE', 'none'],
  ['NATS_TLS_STRICT_HOST', 'off'],
]);

/** Returns the value of a variable that the operator has removed, or null if it is left out. */
export const valueOfRemoved = (name: string): string | null => OFF_VALUES.get(name) ?? null;

export const withOffValues = <Value>(
  settings: Readonly<Record<string, Value | null>>,
): Record<string, Value | string | null> =>
  Object.fromEntries(
    Object.entries(settings).map(([name, value]) => [name, value ?? valueOfRemoved(name)]),
  );

export const onOrOff = (isOn: boolean): string => (isOn ? 'on' : 'off');
