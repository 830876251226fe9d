/**
 * Go and similar languages encode a field that is not set as its zero value. The node that receives
 * a request removes such fields before it forwards or logs the request. Replicas therefore never
 * see them.
 */
import { isObject, memoizeByObject } from '@metad/foundation';
import { z } from 'zod';

/** Go's zero `time.Time`, which `omitempty` does not omit. */
const ZERO_TIME = '0001-01-01T00:00:00Z';

const fieldsThatRejectZero = new WeakSet<z.ZodType>();

/** Marks an optional field whose absence is so destructive that a zero value must stay an error. */
export function rejectZeroValue<Field extends z.ZodOptional>(field: Field): Field {
  fieldsThatRejectZero.add(field);
  return field;
}

/**
 * Removes the optional fields that have a zero value, from every object that the schema describes
 * field by field. Returns `value` itself if it has no such field. The value need not be valid.
 */
export function omitZeroValues<Value>(schema: z.ZodType, value: Value): Value {
  const { def } = schema as z.ZodOptional<z.ZodType> | z.ZodArray<z.ZodType> | z.ZodObject;
  if (def.type === 'optional') return omitZeroValues(def.innerType, value);
  if (def.type === 'array' && Array.isArray(value)) {
    const items = value.map((item: unknown) => omitZeroValues(def.element, item));
    return items.every((item, at) => item === value[at]) ? value : (items as Value);
  }
  if (def.type !== 'object' || !isObject(value)) return value;
  let copy: Record<string, unknown> | null = null;
  for (const name in value) {
    const given: unknown = value[name];
    const isZero = given === null || given === '' || given === 0 || given === ZERO_TIME;
    if ((!isZero && typeof given !== 'object') || !Object.hasOwn(def.shape, name)) continue;
    const field = def.shape[name] as z.ZodType;
    const isAbsent = isZero && absentValuesOf(field).includes(given);
    const kept = isAbsent ? undefined : omitZeroValues(field, given);
    if (kept === given) continue;
    copy ??= { ...value };
    if (kept === undefined) delete copy[name];
    else copy[name] = kept;
  }
  return (copy ?? value) as Value;
}

/** Returns the zero values which mean that a field is not set. */
const absentValuesOf = memoizeByObject((field: z.ZodType): readonly unknown[] => {
  if (fieldsThatRejectZero.has(field) || !field.safeParse(undefined).success) return [];
  const isTime = field instanceof z.ZodOptional && field.unwrap() instanceof z.ZodISODateTime;
  const zeros = [null, '', 0].filter((zero) => {
    const { error } = field.safeParse(zero);
    // A valid value keeps its meaning, and the zero of another type, as in `dryRun: ""`, is an error.
    if (error === undefined) return false;
    return zero === null || error.issues.every(({ code }) => code !== 'invalid_type');
  });
  return isTime ? [...zeros, ZERO_TIME] : zeros;
});
