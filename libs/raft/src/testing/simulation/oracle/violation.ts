/** Thrown when the simulation detects a broken invariant. The message names the invariant. */
export class Violation extends Error {
  override readonly name = 'Violation';
}

export function assertInvariant(condition: boolean, message: () => string): asserts condition {
  if (!condition) throw new Violation(message());
}
