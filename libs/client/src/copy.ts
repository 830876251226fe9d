// The client copies the objects that it would otherwise share with the application. Freezing them
// instead would make a program throw that modifies one harmlessly.
import type { RecordBody } from '@metad/contract';
import { addRecordGetters } from './compat/record-getters.js';

/** Also recognizes the plain objects of another realm, such as a test runner's. */
export function isPlainObject(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** Copies arrays and plain objects at any depth. Functions and class instances stay shared. */
export function copyData<Value>(value: Value): Value {
  if (Array.isArray(value)) return value.map(copyData) as Value;
  if (!isPlainObject(value)) return value;
  const copy: Record<string, unknown> = { ...value };
  for (const name in copy) if (typeof copy[name] === 'object') copy[name] = copyData(copy[name]);
  return copy as Value;
}

/** Copies the top level of options. A class instance stays shared, because its methods need it. */
export const copyOptions = <Options>(options: Options): Options =>
  isPlainObject(options) ? { ...options } : options;

export function copyRecord(record: RecordBody): RecordBody {
  const copy = copyData(record);
  addRecordGetters(copy);
  return copy;
}
