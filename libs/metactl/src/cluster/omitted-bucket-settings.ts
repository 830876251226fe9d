import type { BucketSettings } from '@metad/contract';
import type { KindDeclaration } from '@metad/kinds';

/**
 * Describes what a bucket exposes or loses because its new declaration omits a setting of the old one.
 * `bucket set` replaces the whole declaration, which is easy to forget when only one flag is to change.
 */
export function describeOmittedSettings(
  before: BucketSettings,
  after: BucketSettings,
  kind: Pick<KindDeclaration, 'fields'>,
): string[] {
  const effects: string[] = [];
  const { fields, key } = before;
  if (fields !== undefined && after.fields === undefined) {
    const excluded = Object.keys(kind.fields).filter((field) => !fields.includes(field));
    const exposed = excluded.length === 0 ? '' : `, which exposes ${excluded.join(', ')}`;
    effects.push(`Without --fields ${fields.join(',')}, the bucket holds whole records${exposed}.`);
  }
  for (const [field, value] of Object.entries(before.where ?? {})) {
    if (Object.hasOwn(after.where ?? {}, field)) continue;
    effects.push(
      `Without the condition ${field}=${JSON.stringify(value)}, the bucket exposes the records that it excluded.`,
    );
  }
  if (key !== undefined && after.key === undefined)
    effects.push(`Without --key ${key}, the keys of that form are deleted.`);
  return effects;
}
