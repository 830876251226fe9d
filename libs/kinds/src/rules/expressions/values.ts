// Converts between the JSON values of records and CEL values.
import { canonicalTime, formatIsoTime } from '@metad/eventsourcing';
import type { CelResult, CelValue } from 'cel-1';
import { cel } from './cel-library.js';
import { EvaluationError } from './evaluation-error.js';
import { EXPRESSION_LIMITS } from './expression-limits.js';
import { canStore, DYN, formatType, TIMESTAMP, type ValueType } from './value-types.js';

let parseTimestamp: ((bindings: { text: string | null }) => CelResult) | undefined;

/** Accepts the same strings as a field of the type `time`. Throws for others. */
export function toTimestamp(text: string): CelValue {
  const { celEnv, isCelError, parse, plan } = cel();
  parseTimestamp ??= plan(celEnv(), parse('timestamp(text)'));
  const result = parseTimestamp({ text: canonicalTime(text) });
  if (isCelError(result)) throw result;
  return result;
}

/**
 * Map keys are sorted, so that equal records give equal results. Undeclared members of an object are
 * left out, so that a record gives the same result before and after the rewrite that removes them.
 */
export function toCelValue(value: unknown, { name, item = DYN, members }: ValueType): CelValue {
  if (name === 'int' && typeof value === 'number') return BigInt(value);
  if (name === TIMESTAMP && typeof value === 'string') return toTimestamp(value);
  // A snapshot stores -0 as 0.
  if (value === 0) return 0;
  if (typeof value !== 'object' || value === null) return value as CelValue;
  if (Array.isArray(value)) return cel().celList(value.map((one) => toCelValue(one, item)));
  const entries = new Map<string, CelValue>();
  const keys = Object.keys(value).filter((key) => members?.has(key) ?? true);
  for (const key of keys.sort()) {
    const one = (value as Record<string, unknown>)[key];
    if (one !== undefined) entries.set(key, toCelValue(one, members?.get(key) ?? item));
  }
  return cel().celMap(entries);
}

/** Throws if a field of this type cannot store the value. A null member of an object is left out. */
export function toJsonValue(value: CelValue, type: ValueType, depth = 0): unknown {
  if (value === null) return null;
  const { celType, isCelList, isCelMap } = cel();
  const { item = DYN, members } = type;
  // A whole number in a `json` value is a double, and may be stored in an integer.
  const name = Number.isSafeInteger(value) ? 'int' : celType(value).name;
  if (!canStore(type, name))
    throw new EvaluationError(`the field cannot store ${formatType({ name })}`);
  if (typeof value === 'string' || typeof value === 'boolean') return value;
  if (typeof value === 'bigint' && Number.isSafeInteger(Number(value))) return Number(value);
  if (Number.isFinite(value)) return value === 0 ? 0 : value;
  if (depth >= EXPRESSION_LIMITS.resultDepthMax)
    throw new EvaluationError('the result is nested too deeply');
  if (isCelList(value)) return Array.from(value, (one) => toJsonValue(one, item, depth + 1));
  if (isCelMap(value)) {
    const entries = [...value].flatMap(([key, one]) => {
      if (typeof key !== 'string' || key === '__proto__')
        throw new EvaluationError('the result has a key that a record cannot have');
      return members && one === null && members.get(key)?.name !== 'dyn'
        ? []
        : [[key, toJsonValue(one, members?.get(key) ?? item, depth + 1)] as const];
    });
    return Object.fromEntries(entries);
  }
  if (name !== TIMESTAMP)
    throw new EvaluationError(`a record cannot store this ${formatType({ name })}`);
  const { message } = value as unknown as { message: { seconds: bigint; nanos: number } };
  return formatIsoTime(Number(message.seconds) * 1_000 + Math.floor(message.nanos / 1e6));
}

/** Returns a very small value of a type, as a record would store it. */
export function sampleValue({ name, item = DYN, members }: ValueType): unknown {
  if (members) return Object.fromEntries([...members].map(([key, one]) => [key, sampleValue(one)]));
  if (name === 'list') return [sampleValue(item)];
  if (name === 'map') return { key: sampleValue(item) };
  return { bool: true, int: 1, double: 1, [TIMESTAMP]: formatIsoTime(0) }[name] ?? '1';
}
