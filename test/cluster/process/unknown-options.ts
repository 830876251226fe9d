/**
 * Throws if `options` has a property that is not among `known`. Tests are not type-checked, so a fixture
 * would otherwise drop a misspelt option, and the test would pass without it. A fixture that
 * destructures its options passes their rest and no names.
 */
export function rejectUnknownOptions<Options extends object>(
  options: Options,
  known: readonly (keyof Options)[] = [],
): void {
  const unknown = Object.keys(options).filter((name) => !known.includes(name as keyof Options));
  if (unknown.length === 0) return;
  const choices = known.length === 0 ? '' : `; its options are ${known.join(', ')}`;
  throw new TypeError(`the fixture has no option ${unknown.join(' or ')}${choices}`);
}
