/**
 * Thrown when an invariant does not hold. This indicates a bug, and the affected code must stop
 * before it returns a wrong result.
 */
export class InvariantViolation extends Error {
  override readonly name = 'InvariantViolation';
}

/**
 * Asserts a condition, in production too. `message` states the expected condition in words that an
 * operator can report. Pass a constant message, because it is evaluated on hot paths.
 */
export function invariant(condition: boolean, message: string): asserts condition {
  if (!condition) throw new InvariantViolation(`invariant broken: ${message}`);
}

/** Marks a branch that the types say cannot be reached. */
export function unreachable(value: never): never {
  throw new InvariantViolation(`unreachable: ${JSON.stringify(value)}`);
}
