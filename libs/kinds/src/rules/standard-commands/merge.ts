import type { JsonRecordData } from '@metad/eventsourcing';
import { isObject } from '@metad/foundation';

/**
 * Applies a JSON merge patch (RFC 7396). If the patch replaces every field, the patch object itself
 * is returned, so that the record and the event share one object and its cached JSON.
 */
export function applyMergePatch(target: JsonRecordData, change: JsonRecordData): JsonRecordData {
  if (isWhole(target, change)) return change;
  const merged: Record<string, unknown> = {};
  for (const name of Object.keys(target))
    if (!Object.hasOwn(change, name)) addProperty(merged, name, target[name]);
  for (const name of Object.keys(change)) {
    const value = change[name];
    if (value === null) continue;
    addProperty(
      merged,
      name,
      isObject(value) ? applyMergePatch(objectIn(target, name), value) : value,
    );
  }
  return merged;
}

/** An assignment is several times faster than `Object.fromEntries`, but could set the prototype. */
function addProperty(data: Record<string, unknown>, name: string, value: unknown): void {
  if (name !== '__proto__') data[name] = value;
  else
    Object.defineProperty(data, name, {
      value,
      enumerable: true,
      writable: true,
      configurable: true,
    });
}

/** Returns true if the patch overwrites every field of the target and removes none. */
function isWhole(target: JsonRecordData, change: JsonRecordData): boolean {
  for (const name in target) if (!Object.hasOwn(change, name)) return false;
  for (const name in change) {
    const value = change[name];
    if (value === null) return false;
    if (isObject(value) && !isWhole(objectIn(target, name), value)) return false;
  }
  return true;
}

const NOTHING: JsonRecordData = {};

function objectIn(target: JsonRecordData, name: string): JsonRecordData {
  const value = Object.hasOwn(target, name) ? target[name] : null;
  return isObject(value) ? value : NOTHING;
}

/** Returns the number of labels in a labels object. */
export const countLabels = (labels: unknown): number =>
  Object.keys(labels as JsonRecordData).length;
