import { hasSameJsonContent } from '@metad/eventsourcing';
import { toNestedRecord } from '@metad/kinds';

type Fields = Readonly<Record<string, unknown>>;

/**
 * Returns an error message if a top-level field of an exported flat record differs from `data`, and
 * null otherwise. An import reads only `data`, so it would lose an edit of the other copy.
 */
export function findFlatRecordFault(flat: Fields): string | null {
  const nested = toNestedRecord(flat);
  if (nested === flat) return null;
  const data = flat['data'] as Fields;
  const isResource = nested['kind'] === 'resource';
  if (isResource && flat['kind'] !== (data['type'] ?? 'resource')) {
    return '"kind" differs from "data.type"; give both the same value';
  }
  const ownerFields = isResource ? ['ttlMs', 'expiresAt'] : [];
  const differing = Object.keys(flat).find(
    (name) =>
      !Object.hasOwn(nested, name) &&
      !ownerFields.includes(name) &&
      !hasSameJsonContent(flat[name], data[name]),
  );
  if (differing === undefined) return null;
  return `"${differing}" differs from "data.${differing}"; give both the same value`;
}
