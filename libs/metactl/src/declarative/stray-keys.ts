import type { QueryReply } from '@metad/contract';
import { isObject } from '@metad/foundation';
import { toNestedRecord } from '@metad/kinds';
import { findUnknownKeys } from '@metad/settings/files/file-warning.js';
import type { YamlDocument } from '@metad/settings/files/yaml-file.js';

const REPLY_KEYS: readonly (keyof QueryReply)[] = ['position', 'lagMs', 'cursor', 'mayBeTorn'];
const LIST_KEYS = [...REPLY_KEYS, 'apiVersion', 'kind', 'metadata'];

/**
 * Finds the unknown keys outside of what `apply` reads: those beside the items of a
 * query reply or Kubernetes list, and those at the top level of a record in the flat form.
 */
export function findStrayKeys(
  document: YamlDocument,
  items: readonly (readonly [prefix: string, item: unknown])[],
): { line: number; column: number; reason: string }[] {
  const check = (prefix: string, object: object, known: readonly string[]) =>
    findUnknownKeys(object, known).map(({ key, subject, hint }) => ({
      ...document.positionOf(prefix + key),
      reason: `${subject} is not allowed${hint}`,
    }));
  const inRecords = items.flatMap(([prefix, item]) => {
    if (!isObject(item) || !('createdAt' in item) || !isObject(item['data'])) return [];
    const known = Object.keys({ ...toNestedRecord(item), ...item['data'] });
    return check(prefix, item, [...known, 'ttlMs', 'expiresAt']);
  });
  const { value } = document;
  if (!isObject(value) || items[0]?.[1] === value) return inRecords;
  return [...check('', value, ['item' in value ? 'item' : 'items', ...LIST_KEYS]), ...inRecords];
}
