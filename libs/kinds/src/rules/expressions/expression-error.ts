/** An expression is invalid. The message continues a sentence that begins with the option's path. */
export class ExpressionError extends Error {}
