/**
 * Thrown when an invariant does not hold. This indicates a bug, and the affected code must stop
 * before it returns a wrong result.
 */
export class InvariantViolation extends Error {
  override readonly name = 'InvariantViolation';
}

/**
 * Throws `InvariantViolation` if `condition` is false. The check also runs in production. `message`
 * states the expected condition in words that an operator can report. Pass a string literal,
 * because building a message on every call would slow down hot paths.
 */
export function invariant(condition: boolean, message: string): asserts condition {
  if (!condition) throw new InvariantViolation(`invariant broken: ${message}`);
}

/** Marks a branch that the types say cannot be reached. */
export function unreachable(value: never): never {
  throw new InvariantViolation(`unreachable: ${JSON.stringify(value)}`);
}
