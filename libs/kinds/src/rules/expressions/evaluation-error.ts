// Says why an expression has failed. Snapshots contain rejections, so these texts are part of the log
// format. They contain no value of a record, and no wording of the JavaScript engine.
import type { CelValue } from 'cel-1';

export class EvaluationError extends Error {}

export const NO_SUCH_ITEM = 'a list or map has no item with the given index or key';
const WRONG_TYPE = 'a value has the wrong type';
const DIVISION_BY_ZERO = 'a number is divided by zero';
const OUT_OF_RANGE = 'a number, time or duration is out of range';

const CAUSE_BY_FUNCTION: Readonly<Record<string, string>> = {
  bool: 'bool() needs a text such as true or false',
  double: 'double() needs a decimal number',
  duration:
    'duration() needs a text such as 1h30m, in the units h, m, s, ms, us and ns, up to 292 years',
  int: 'int() needs a number, or the text of an integer, that fits in 64 bits',
  join: 'join() needs a list of strings',
  substring: 'substring() needs a range within the string',
  timestamp: 'timestamp() needs an RFC 3339 time or Unix seconds, in the years 1 to 9999',
};

const CAUSES = new Set([
  ...Object.values(CAUSE_BY_FUNCTION),
  NO_SUCH_ITEM,
  DIVISION_BY_ZERO,
  OUT_OF_RANGE,
]);

/** Returns the error of a function that has rejected operands of the right types. */
export function errorOfCall(name: string, [, divisor]: readonly CelValue[]): EvaluationError {
  if ((name === '_/_' || name === '_%_') && divisor === 0n)
    return new EvaluationError(DIVISION_BY_ZERO);
  return new EvaluationError(CAUSE_BY_FUNCTION[name] ?? OUT_OF_RANGE);
}

/** Returns null if a rule that is not true is false. */
export const causeOfResult = (result: CelValue): string | null =>
  result === false ? null : 'its result is not a Boolean';

/** Returns the cause of anything that an evaluation has thrown. The library keeps only an error's message. */
export function causeOf(error: unknown): string {
  const { message } = error as Error;
  if (error instanceof EvaluationError || CAUSES.has(message)) return message;
  if (message.startsWith('map key conflict')) return 'a map has the same key twice';
  const [, field] = /^field not found: (.*)/s.exec(message) ?? [];
  return field === undefined ? WRONG_TYPE : `there is no ${field}`;
}
