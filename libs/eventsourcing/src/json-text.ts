import type { JsonRecordData } from './record.js';

/** A move changes three records: the one that moves, and its old and new targets. */
const cachedValuesMax = 3;

// Caches the last serialized values. Values are immutable, so the same object gives the same JSON.
const values: JsonRecordData[] = [];
const texts: string[] = [];
let oldest = 0;

/**
 * Returns `JSON.stringify(value)` and caches the last results, because the value of each record that
 * a command changes is serialized again in the remembered outcome and in the reply.
 */
export function stringifyJsonCached(value: JsonRecordData): string {
  const at = values.indexOf(value);
  if (at >= 0) return texts[at] as string;
  const text = JSON.stringify(value);
  values[oldest] = value;
  texts[oldest] = text;
  oldest = (oldest + 1) % cachedValuesMax;
  return text;
}

/** Returns `JSON.stringify(key)`. Most keys need no escaping, and testing for that is cheaper. */
export const keyToJson = (key: string): string =>
  /[^\w/.:-]/.test(key) ? JSON.stringify(key) : `"${key}"`;
