// The client copies the objects that it would otherwise share with the application. Freezing them
// instead would make a program throw that modifies one harmlessly.
import { types } from 'node:util';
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

/**
 * Copies the top level of options. A getter is still called on the original at every read, because
 * the application wrote it to supply a value that changes. A proxy stays shared for the same
 * reason, and a class instance because its methods need it.
 */
export function copyOptions<Options>(
  options: Options,
  copyValue: (value: unknown) => unknown = (value) => value,
): Options {
  if (!isPlainObject(options) || types.isProxy(options)) return options;
  const prototype = Object.getPrototypeOf(options) as object | null;
  const copy = Object.create(prototype) as Options;
  for (const [name, property] of Object.entries(Object.getOwnPropertyDescriptors(options))) {
    const source = property.get
      ? { get: () => copyValue(options[name]) }
      : { value: copyValue(property.value) };
    Object.defineProperty(copy, name, { ...property, ...source });
  }
  return copy;
}

/** Like `copyOptions`, but also copies the arrays and plain objects within the options. */
export const copyOptionsDeeply = <Options>(options: Options): Options =>
  Array.isArray(options)
    ? (options.map(copyOptionsDeeply) as Options)
    : copyOptions(options, copyOptionsDeeply);

export function copyRecord(record: RecordBody): RecordBody {
  const copy = copyData(record);
  addRecordGetters(copy);
  return copy;
}
