import { isObject } from '@metad/foundation';
import { z } from 'zod';
import { fieldPaths, filterNameOf, isFilterableField, type KindDeclaration } from '../../index.js';
import { lastKeyFieldAdvice } from '../../names.js';
import { NOT_FILTERABLE } from './filter-schemas.js';

/**
 * Returns the schema of a list query with the given parameters. A filter on any other field of the
 * kind is rejected with the reason, instead of as an unknown name. Such fields stay out of the
 * object's shape, from which the OpenAPI document is generated.
 */
export function listParamsSchema(
  kind: KindDeclaration,
  params: Readonly<Record<string, z.ZodType>>,
): z.ZodType<Readonly<Record<string, unknown>>> {
  return z.preprocess((given, context) => {
    if (!isObject(given) || Object.keys(given).every((name) => Object.hasOwn(params, name))) {
      return given;
    }
    for (const [name, message] of rejectionReasons(kind)) {
      if (Object.hasOwn(given, name) && !Object.hasOwn(params, name)) {
        context.addIssue({ code: 'custom', path: [name], message });
      }
    }
    return given;
  }, z.strictObject(params));
}

/** Yields each filter name with the reason that applies if the list query lacks that filter. */
function* rejectionReasons(kind: KindDeclaration): Generator<readonly [string, string]> {
  const last = kind.key.at(-1) as string;
  yield [last, `is not a filter, because it ends the key; ${lastKeyFieldAdvice(last)}`];
  for (const [path, field] of fieldPaths(kind)) {
    const reason = `needs an index to be used as a filter; the indexes of ${kind.kind} do not include ${path}`;
    yield [filterNameOf(kind, path), isFilterableField(field) ? reason : NOT_FILTERABLE];
  }
}
