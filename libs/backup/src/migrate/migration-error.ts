/** A migration cannot be done or gave a wrong result. The message is written for the operator. */
export class MigrationError extends Error {
  override readonly name = 'MigrationError';
}
