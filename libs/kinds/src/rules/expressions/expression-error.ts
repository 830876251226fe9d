/** An expression is invalid. The message continues a sentence that begins with the option's path. */
export class ExpressionError extends Error {}

/** An expression reads a member that `self` lacks. */
export class UnknownInputError extends ExpressionError {
  constructor(private readonly input: string) {
    super(`reads the unknown field ${input}`);
  }

  /** Returns the message if `self` is a record. Its managed fields are declared, but cannot be read. */
  messageFor(fields: Readonly<Record<string, { readonly managed?: true }>>): string {
    return fields[this.input]?.managed === true
      ? `reads ${this.input}, but an expression cannot read a managed field`
      : this.message;
  }
}
