import { isSecretField } from '../../secret-fields.js';
import type { Fields } from '../field-values.js';

/** An expression is invalid. The message continues a sentence that begins with the option's path. */
export class ExpressionError extends Error {}

/** A condition reads a field that its `target` or `parent` lacks. */
export class UnknownTargetInputError extends ExpressionError {
  constructor(
    variable: string,
    readonly input: string,
  ) {
    super(`reads the unknown field ${variable}.${input}`);
  }
}

/** An expression uses a name that is no variable. */
export class UnknownNameError extends ExpressionError {
  constructor(readonly unknownName: string) {
    super(`cannot use the name ${unknownName} here; read a field as self.<field>`);
  }
}

/** An expression reads a member that `self` lacks. */
export class UnknownInputError extends ExpressionError {
  constructor(readonly input: string) {
    super(`reads the unknown field ${input}`);
  }

  /** Returns the message if `self` is a record. Its managed and secret fields cannot be read. */
  messageFor(fields: Fields): string {
    const field = fields[this.input];
    const type = isSecretField(field) ? 'secret' : field?.managed && 'managed';
    return type
      ? `reads ${this.input}, but an expression cannot read a ${type} field`
      : this.message;
  }
}
